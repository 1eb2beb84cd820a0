package cluster

import (
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/settings"
	"github.com/klamm/klamm/internal/client/failure"
)

// nouns is the tree that these tests run.
func nouns(a *app.App) []*cobra.Command { return []*cobra.Command{Noun(a), Nodes(a)} }

// broken is a cluster of three brokers with everything wrong that can be.
func broken() (*survey, map[int32]version, map[string]int, kadm.DescribedAllLogDirs) {
	topic := func(name string, ps ...kadm.PartitionDetail) kadm.TopicDetail {
		t := kadm.TopicDetail{Topic: name, Partitions: kadm.PartitionDetails{}}
		for i, p := range ps {
			p.Topic, p.Partition = name, int32(i)
			t.Partitions[int32(i)] = p
		}
		return t
	}
	three := []int32{1, 2, 3}
	s := &survey{
		controller: -1,
		members:    []member{{ID: 1, Host: "a", Port: 1}, {ID: 2, Host: "b", Port: 2, Fenced: true}, {ID: 3, Host: "c", Port: 3}},
		topics: kadm.TopicDetails{
			"gone": topic("gone", kadm.PartitionDetail{Leader: -1, Replicas: three, ISR: three}),
			"thin": topic("thin", kadm.PartitionDetail{Leader: 1, Replicas: three, ISR: []int32{1}}, kadm.PartitionDetail{Leader: 1, Replicas: three, ISR: three}),
		},
	}
	dirs := kadm.DescribedAllLogDirs{
		1: {"/a": {Broker: 1, Dir: "/a", TotalBytes: 1000, UsableBytes: 10}, "/b": {Broker: 1, Dir: "/b", Err: kerr.KafkaStorageError}},
	}
	return s, map[int32]version{1: {software: "Kafka 4.4"}, 3: {err: errors.New("it hung up")}}, map[string]int{"thin": 2}, dirs
}

func TestHealthNamesWhatIsWrongAndWhereToLook(t *testing.T) {
	s, told, minISR, dirs := broken()
	checks := s.checks(told, minISR, dirs, 5)
	for i, want := range []check{
		{"brokers", statusBad, "2 of 3: broker 2 is fenced; broker 3 at c:3 does not answer: it hung up", "start node 3 again, or look at its log"},
		{"controller", statusBad, "no active controller: topics cannot be changed, and no leader can be elected", startVoters},
		{"quorum", statusUnknown, "the brokers do not report it", ""},
		{"offline_partitions", statusBad, "1 of 3 partitions without a leader: gone/0", "klamm explain gone:0"},
		{"under_replicated_partitions", statusBad, "1 of 3 partitions with replicas out of sync: thin/0", "klamm topic describe thin"},
		{"under_min_isr_partitions", statusBad, "1 of 3 partitions with fewer replicas in sync than min.insync.replicas, so that acks=all fails: thin/0", "klamm topic describe thin"},
		{"single_copies", statusOK, "none", ""},
		{"leaders", statusOK, "from 0 to 2 on each broker", ""},
		{"log_dirs", statusBad, "/b on broker 1: KAFKA_STORAGE_ERROR", "klamm node describe 1"},
		{"disk_space", statusBad, "/a on broker 1 has 10 B of 1.0 kB free (1.0%)", "klamm topic list -o wide, to find large topics"},
	} {
		if checks[i] != want {
			t.Errorf("got  %+v\nwant %+v", checks[i], want)
		}
	}
	f := failure.From(verdict(checks))
	if app.ExitCode(f) != app.ExitUnhealthy || f.Code != failure.CodeUnhealthy || f.What != "the cluster is unhealthy: 7 of 10 checks failed" {
		t.Errorf("%+v", f)
	}
}

func TestHealthNamesTheFullDiskAndNotItsReplicas(t *testing.T) {
	f := failure.From(verdict([]check{{"under_replicated_partitions", statusBad, "out of sync", "describe"}, {"disk_space", statusBad, "full", "make room"}}))
	if f.Why != "full" || f.Try != "make room" {
		t.Errorf("%+v", f)
	}
}

func TestABrokerWithAnExpiredCertificateNeedsNoRestart(t *testing.T) {
	s := &survey{members: []member{{ID: 1, Host: "a", Port: 1}, {ID: 2, Host: "b", Port: 2}}}
	expired := fmt.Errorf("unable to dial: %w", x509.CertificateInvalidError{Cert: &x509.Certificate{}, Reason: x509.Expired})
	if k := s.checkBrokers(map[int32]version{1: {software: "Klamm"}, 2: {err: expired}}); k.Status != statusBad || !strings.Contains(k.Detail, "certificate is not valid now") || !strings.Contains(k.Try, "ssl.keystore.location") {
		t.Errorf("%+v", k)
	}
}

func TestHealthSaysHowManyVotersMayStillFail(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	of := func(leader int32, ages ...time.Duration) quorum {
		q := quorum{known: true, leader: leader}
		for i, age := range ages {
			q.voters = append(q.voters, voter{id: int32(i + 1), seen: now.Add(-age)})
		}
		return q
	}
	const s = time.Second
	for _, c := range []struct {
		q            quorum
		status, want string
	}{
		{of(1, 0, 0, s), statusOK, "3 voters, of which 1 may fail"},
		{of(1, 0, 0, 9*s), statusBad, "1 voter of 3 silent: 3; if another one fails"},
		{of(1, 0, 0, 0, 0, 9*s), statusBad, "1 voter of 5 silent: 5"},
		{of(-1, 0, 0, 0), statusBad, "no majority"},
		{quorum{lost: true}, statusBad, "no majority"},
		{of(1, 0, 0), statusWarning, "2 voters survive no more failures than 1"},
		{of(1, 0), statusWarning, "1 voter: while node 1 is down"},
		{of(1, 0, 2*s, 2*s), statusBad, "1 voter of 3 silent: 2"}, // its broker is down
	} {
		if got := c.q.check([]int32{2}); got.Status != c.status || !strings.HasPrefix(got.Detail, c.want) || (got.Try == "") != (c.status == statusOK) {
			t.Errorf("%+v: %+v", c.q, got)
		}
	}
}

func TestHealthWarnsAboutSingleCopiesAndSkewedLeaders(t *testing.T) {
	s := &survey{controller: 1, members: []member{{ID: 1}, {ID: 2}}, topics: kadm.TopicDetails{"a": {Topic: "a", Partitions: kadm.PartitionDetails{}}}}
	for i := range int32(12) {
		s.topics["a"].Partitions[i] = kadm.PartitionDetail{Topic: "a", Partition: i, Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1, 2}}
	}
	if got := s.checkLeaders(); got.Status != statusWarning || got.Try != "klamm cluster rebalance" {
		t.Errorf("%+v", got)
	}
	for i := range int32(12) { // a broker that leads nothing, although it has replicas
		s.members = []member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}
		s.topics["a"].Partitions[i] = kadm.PartitionDetail{Topic: "a", Partition: i, Leader: 1 + i%2, Replicas: []int32{1 + i%2, 3}, ISR: []int32{1, 2, 3}}
	}
	if got := s.checkLeaders(); got.Status != statusWarning || got.Detail != "broker 1 leads 6 partitions, and broker 3 leads 0" {
		t.Errorf("%+v", got)
	}
	s.topics["a"].Partitions[0] = kadm.PartitionDetail{Topic: "a", Leader: 1, Replicas: []int32{2, 1}, ISR: []int32{1, 2}}
	if got := s.checkLeaders(); got.Status != statusWarning || !strings.HasPrefix(got.Try, "klamm partition elect") {
		t.Errorf("%+v", got)
	}
	s.topics["a"].Partitions[1] = kadm.PartitionDetail{Topic: "a", Partition: 1, Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}
	if got := s.checkCopies(); got.Status != statusWarning || got.Detail != "1 of 12 partitions on one broker only: a/1" || got.Try != "klamm partition move --single-copies" {
		t.Errorf("%+v", got)
	}
	if f := verdict([]check{s.checkCopies()}); f != nil {
		t.Errorf("a warning is a failure: %v", f)
	}
}

func TestWhatIsNotToldIsNoIllHealth(t *testing.T) {
	s := &survey{controller: 1, members: []member{{ID: 1}}}
	checks := s.checks(map[int32]version{1: {}}, nil, nil, 5)
	if err := verdict(checks); err != nil || checks[len(checks)-1].Status != statusUnknown {
		t.Errorf("%v: %+v", err, checks)
	}
}

func TestMinISRThatIsNotToldIsNotCalledWell(t *testing.T) {
	s, told, _, dirs := broken()
	for _, k := range s.checks(told, nil, dirs, 5) {
		if k.Check == "under_min_isr_partitions" && k.Status != statusUnknown {
			t.Errorf("%+v", k)
		}
	}
}

func TestNodesAreCountedByWhatTheyLeadAndHold(t *testing.T) {
	s, _, _, dirs := broken()
	rows := s.rows(dirs)
	if r := rows[0]; r.Leads != 2 || r.Replicas != 3 || r.OutOfSync != 0 || r.Bytes == nil {
		t.Errorf("%+v", r)
	}
	if r := rows[1]; r.Leads != 0 || r.OutOfSync != 1 || !r.Fenced || r.Bytes != nil {
		t.Errorf("%+v", r)
	}
}

func TestVersionsAreToldTogetherWhereTheyAgree(t *testing.T) {
	for want, all := range map[string]map[int32]version{
		"Kafka 4.4":                  {1: {software: "Kafka 4.4"}, 2: {software: "Kafka 4.4"}, 3: {}},
		"Kafka 3.9 (2), Klamm (1,3)": {1: {software: "Klamm"}, 2: {software: "Kafka 3.9"}, 3: {software: "Klamm"}},
		"":                           {1: {}},
	} {
		if got, _ := together(all); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestBrokersThatDifferHaveARowEach(t *testing.T) {
	row := func(key, value string) settings.Row {
		return settings.Row{Key: key, Value: &value, Source: "STATIC_BROKER_CONFIG"}
	}
	got := map[string]*settings.Resource{
		"1": {Name: "1", Rows: []settings.Row{row("log.dirs", "/a"), row("same", "x")}},
		"2": {Name: "2", Rows: []settings.Row{row("log.dirs", "/b"), row("same", "x")}},
		"3": {Name: "3", Err: kerr.BrokerNotAvailable},
	}
	var rows []setting
	var out strings.Builder
	a := apptest.Discard()
	a.Out = &out
	form := &app.Form{}
	if err := form.Set("json"); err != nil {
		t.Fatal(err)
	}
	err := show(a, form, got, []int32{1, 2, 3}, nil, nil, false)
	if f := failure.From(err); app.ExitCode(f) != app.ExitPartly || json.Unmarshal([]byte(out.String()), &rows) != nil {
		t.Fatalf("%v: %s", err, out.String())
	}
	var text []string
	for _, r := range rows {
		text = append(text, brokerText(r.Broker)+" "+r.Key+"="+*r.Value)
	}
	if s := strings.Join(text, ", "); s != "1 log.dirs=/a, 2 log.dirs=/b, all same=x" {
		t.Error(s)
	}
}

func TestMistakesAreRefusedBeforeABrokerIsAsked(t *testing.T) {
	for _, c := range []struct{ line, want string }{
		{"cluster health --exit-when soon", "the only state is ready"},
		{"cluster health --min-free 101", "0 to 100"},
		{"cluster config --broker -2", "not a broker id"},
		{"cluster config a --set b=c", "keys to show and changes"},
		{"cluster config --dry-run", "--dry-run needs"},
		{"cluster info x", "unexpected argument"},
		{"node describe", "ID is missing"},
		{"node describe one", "is not a node id"},
		{"node log-level server=LOUD", "the levels are TRACE"},
		{"node log-level server root=INFO", "loggers to show and changes"},
		{"node log-level =INFO", "expected LOGGER=LEVEL"},
		{"node log-level --dry-run", "--dry-run needs"},
	} {
		r := apptest.Run(t, nouns, "127.0.0.1:1", "", strings.Fields(c.line)...)
		if r.Exit != app.ExitUsage || r.Out != "" || !strings.Contains(r.Err, c.want) {
			t.Errorf("%s: exit %d, %s; want %s", c.line, r.Exit, r.Err, c.want)
		}
	}
}

func TestWaitingForAClusterEndsInTime(t *testing.T) {
	began := time.Now()
	r := apptest.Run(t, nouns, "127.0.0.1:1", "", "cluster", "health", "--exit-when", "ready", "--timeout", "1s")
	if r.Exit != app.ExitTimeout || !strings.Contains(r.Err, "not ready after 1 s") || !strings.Contains(r.Err, "no broker answers") {
		t.Errorf("%+v", r)
	}
	if d := time.Since(began); d > 20*time.Second {
		t.Errorf("it took %s", d)
	}
	broker := apptest.Broker(t)
	if r = apptest.Run(t, nouns, broker, "", "cluster", "health", "--exit-when", "ready", "--min-free", "0", "-o", "name"); r.Exit != 0 || !strings.HasPrefix(r.Out, "brokers\n") {
		t.Errorf("%+v", r)
	}
	if r = apptest.Run(t, nouns, broker, "", "cluster", "health", "--min-free", "100"); r.Exit != app.ExitUnhealthy || !strings.Contains(r.Err, "K1012") {
		t.Errorf("%+v", r)
	}
}

// After an election, the leader says of each voter that it has never fetched, until it has.
func TestVotersThatHaveJustBeenAddedAreNotTakenForDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		never := time.UnixMilli(-1)
		for from, want := range map[time.Duration]string{500 * time.Millisecond: statusOK, time.Hour: statusBad} {
			began := time.Now()
			q, err := settled(nil, func() (quorum, error) {
				now, other := time.Now(), never
				if now.Sub(began) >= from {
					other = now
				}
				return quorum{known: true, leader: 1, voters: []voter{{id: 1, seen: now}, {id: 2, seen: other}, {id: 3, seen: other}}}, nil
			})
			if got := q.check(nil).Status; err != nil || got != want {
				t.Errorf("voters that fetch after %s: %v, %v", from, got, err)
			}
		}
	})
}

func TestAVoterWhoseBrokerHasJustDiedIsMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, want := range map[string]string{"dead": statusBad, "alive": statusOK} {
			died := time.Now()
			time.Sleep(100 * time.Millisecond)
			q, err := settled([]int32{3}, func() (quorum, error) {
				now, last := time.Now(), died
				if name == "alive" { // it fetches every half second
					last = died.Add(now.Sub(died).Truncate(500 * time.Millisecond))
				}
				return quorum{known: true, leader: 1, voters: []voter{{id: 1, seen: now}, {id: 2, seen: now}, {id: 3, seen: last}}}, nil
			})
			if got := q.check([]int32{3}); err != nil || got.Status != want {
				t.Errorf("a voter that is %s: %+v, %v", name, got, err)
			}
		}
	})
}
