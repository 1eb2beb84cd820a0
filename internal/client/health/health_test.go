package health

import (
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
)

// broken is a cluster of three brokers with everything wrong that can be.
func broken() (*Cluster, map[int32]Version, map[string]int, kadm.DescribedAllLogDirs) {
	topic := func(name string, ps ...kadm.PartitionDetail) kadm.TopicDetail {
		t := kadm.TopicDetail{Topic: name, Partitions: kadm.PartitionDetails{}}
		for i, p := range ps {
			p.Topic, p.Partition = name, int32(i)
			t.Partitions[int32(i)] = p
		}
		return t
	}
	three := []int32{1, 2, 3}
	s := &Cluster{
		Controller: -1,
		Members:    []Member{{ID: 1, Host: "a", Port: 1}, {ID: 2, Host: "b", Port: 2, Fenced: true}, {ID: 3, Host: "c", Port: 3}},
		Topics: kadm.TopicDetails{
			"gone": topic("gone", kadm.PartitionDetail{Leader: -1, Replicas: three, ISR: three}),
			"thin": topic("thin", kadm.PartitionDetail{Leader: 1, Replicas: three, ISR: []int32{1}}, kadm.PartitionDetail{Leader: 1, Replicas: three, ISR: three}),
		},
	}
	dirs := kadm.DescribedAllLogDirs{
		1: {"/a": {Broker: 1, Dir: "/a", TotalBytes: 1000, UsableBytes: 10}, "/b": {Broker: 1, Dir: "/b", Err: kerr.KafkaStorageError}},
	}
	return s, map[int32]Version{1: {Software: "Kafka 4.4"}, 3: {Err: errors.New("it hung up")}}, map[string]int{"thin": 2}, dirs
}

func TestHealthNamesWhatIsWrongAndWhereToLook(t *testing.T) {
	s, told, minISR, dirs := broken()
	checks := s.checks(told, minISR, dirs, 5)
	for i, want := range []Result{
		{"brokers", statusBad, "2 of 3 brokers are unavailable: broker 2 is down or cut off, " +
			"so the controller has fenced it; broker 3 at c:3 does not answer: it hung up",
			"start node 3 again, or look at its log"},
		{"controller", statusBad, "there is no active controller, so topics cannot be changed, " +
			"and no leader can be elected", startVoters},
		{"quorum", statusUnknown, "the brokers do not report it", ""},
		{"offline_partitions", statusBad, "1 of 3 partitions has no leader: gone/0", "klamm explain gone:0"},
		{"under_replicated_partitions", statusBad, "1 of 3 partitions has replicas out of sync: thin/0",
			"klamm topic describe thin"},
		{"under_min_isr_partitions", statusBad,
			"1 of 3 partitions has fewer replicas in sync than min.insync.replicas, so acks=all fails: thin/0",
			"klamm topic describe thin"},
		{"single_copies", statusOK, "none", ""},
		{"leaders", statusOK, "from 0 to 2 on each broker", ""},
		{"log_dirs", statusBad, "/b on broker 1: KAFKA_STORAGE_ERROR", "klamm node describe 1"},
		{"disk_space", statusBad, "/a on broker 1 has 10 B of 1.0 kB free (1.0%)", "klamm topic list -o wide, to find large topics"},
	} {
		if checks[i] != want {
			t.Errorf("got  %+v\nwant %+v", checks[i], want)
		}
	}
	f := failure.From(checks.Err())
	if f.Code != failure.CodeUnhealthy || f.What != "the cluster is unhealthy: 7 of 10 checks failed" {
		t.Errorf("%+v", f)
	}
}

func TestHealthNamesTheFullDiskAndNotItsReplicas(t *testing.T) {
	f := failure.From((Report{{"under_replicated_partitions", statusBad, "out of sync", "describe"}, {"disk_space", statusBad, "full", "make room"}}).Err())
	if f.Why != "full" || f.Try != "make room" {
		t.Errorf("%+v", f)
	}
}

func TestABrokerWithAnExpiredCertificateNeedsNoRestart(t *testing.T) {
	s := &Cluster{Members: []Member{{ID: 1, Host: "a", Port: 1}, {ID: 2, Host: "b", Port: 2}}}
	expired := fmt.Errorf("unable to dial: %w", x509.CertificateInvalidError{Cert: &x509.Certificate{}, Reason: x509.Expired})
	if k := s.checkBrokers(map[int32]Version{1: {Software: "Klamm"}, 2: {Err: expired}}); k.Status != statusBad || !strings.Contains(k.Detail, "certificate is not valid now") || !strings.Contains(k.Try, "ssl.keystore.location") {
		t.Errorf("%+v", k)
	}
}

func TestHealthSaysHowManyVotersMayStillFail(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	of := func(leader int32, ages ...time.Duration) Quorum {
		q := Quorum{known: true, leader: leader}
		for i, age := range ages {
			q.Voters = append(q.Voters, Voter{ID: int32(i + 1), seen: now.Add(-age)})
		}
		return q
	}
	const s = time.Second
	for _, c := range []struct {
		q            Quorum
		status, want string
	}{
		{of(1, 0, 0, s), statusOK, "3 voters, of which 1 may fail"},
		{of(1, 0, 0, 9*s), statusBad, "1 of 3 voters is silent: node 3; if another one fails"},
		{of(1, 0, 0, 0, 0, 9*s), statusBad, "1 of 5 voters is silent: node 5"},
		{of(-1, 0, 0, 0), statusBad, "no majority"},
		{Quorum{lost: true}, statusBad, "no majority"},
		{of(1, 0, 0), StatusWarning, "2 voters survive no more failures than 1"},
		{of(1, 0), StatusWarning, "node 1 is the only voter"},
		{of(1, 0, 2*s, 2*s), statusBad, "1 of 3 voters is silent: node 2"}, // its broker is down
	} {
		if got := c.q.check([]int32{2}); got.Status != c.status || !strings.HasPrefix(got.Detail, c.want) || (got.Try == "") != (c.status == statusOK) {
			t.Errorf("%+v: %+v", c.q, got)
		}
	}
}

func TestHealthWarnsAboutSingleCopiesAndSkewedLeaders(t *testing.T) {
	s := &Cluster{Controller: 1, Members: []Member{{ID: 1}, {ID: 2}}, Topics: kadm.TopicDetails{"a": {Topic: "a", Partitions: kadm.PartitionDetails{}}}}
	for i := range int32(12) {
		s.Topics["a"].Partitions[i] = kadm.PartitionDetail{Topic: "a", Partition: i, Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{1, 2}}
	}
	if got := s.checkLeaders(); got.Status != StatusWarning || got.Try != "klamm cluster rebalance" {
		t.Errorf("%+v", got)
	}
	for i := range int32(12) { // a broker that leads nothing, although it has replicas
		s.Members = []Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}
		s.Topics["a"].Partitions[i] = kadm.PartitionDetail{Topic: "a", Partition: i, Leader: 1 + i%2, Replicas: []int32{1 + i%2, 3}, ISR: []int32{1, 2, 3}}
	}
	if got := s.checkLeaders(); got.Status != StatusWarning || got.Detail != "broker 1 leads 6 partitions, and broker 3 leads 0" {
		t.Errorf("%+v", got)
	}
	s.Topics["a"].Partitions[0] = kadm.PartitionDetail{Topic: "a", Leader: 1, Replicas: []int32{2, 1}, ISR: []int32{1, 2}}
	if got := s.checkLeaders(); got.Status != StatusWarning || !strings.HasPrefix(got.Try, "klamm partition elect") {
		t.Errorf("%+v", got)
	}

	s.queues = map[string]bool{"a": true} // which may be waiting for a long job
	if got := s.checkLeaders(); strings.HasPrefix(got.Try, "klamm partition elect") {
		t.Errorf("%+v", got)
	}
	s.queues = nil
	s.Topics["a"].Partitions[1] = kadm.PartitionDetail{Topic: "a", Partition: 1, Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}
	if got := s.checkCopies(); got.Status != StatusWarning ||
		got.Detail != "1 of 12 partitions is on one broker only: a/1" || got.Try != "klamm partition move --single-copies" {
		t.Errorf("%+v", got)
	}
	if f := (Report{s.checkCopies()}).Err(); f != nil {
		t.Errorf("a warning is a failure: %v", f)
	}
}

func TestWhatIsNotToldIsNoIllHealth(t *testing.T) {
	s := &Cluster{Controller: 1, Members: []Member{{ID: 1}}}
	checks := s.checks(map[int32]Version{1: {}}, nil, nil, 5)
	if err := checks.Err(); err != nil || checks[len(checks)-1].Status != statusUnknown {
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
	rows := s.Nodes(dirs)
	if r := rows[0]; r.Leads != 2 || r.Replicas != 3 || r.OutOfSync != 0 || r.Bytes == nil {
		t.Errorf("%+v", r)
	}
	if r := rows[1]; r.Leads != 0 || r.OutOfSync != 1 || !r.Fenced || r.Bytes != nil {
		t.Errorf("%+v", r)
	}
}

func TestVersionsAreToldTogetherWhereTheyAgree(t *testing.T) {
	for want, all := range map[string]map[int32]Version{
		"Kafka 4.4":                  {1: {Software: "Kafka 4.4"}, 2: {Software: "Kafka 4.4"}, 3: {}},
		"Kafka 3.9 (2), Klamm (1,3)": {1: {Software: "Klamm"}, 2: {Software: "Kafka 3.9"}, 3: {Software: "Klamm"}},
		"":                           {1: {}},
	} {
		if got, _ := CommonVersion(all); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// After an election, the leader says of each voter that it has never fetched, until it has.
func TestVotersThatHaveJustBeenAddedAreNotTakenForDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		never := time.UnixMilli(-1)
		for from, want := range map[time.Duration]string{500 * time.Millisecond: statusOK, time.Hour: statusBad} {
			began := time.Now()
			q, err := settled(t.Context(), nil, func() (Quorum, error) {
				now, other := time.Now(), never
				if now.Sub(began) >= from {
					other = now
				}
				return Quorum{known: true, leader: 1, Voters: []Voter{{ID: 1, seen: now}, {ID: 2, seen: other}, {ID: 3, seen: other}}}, nil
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
			q, err := settled(t.Context(), []int32{3}, func() (Quorum, error) {
				now, last := time.Now(), died
				if name == "alive" { // it fetches every half second
					last = died.Add(now.Sub(died).Truncate(500 * time.Millisecond))
				}
				return Quorum{known: true, leader: 1, Voters: []Voter{{ID: 1, seen: now}, {ID: 2, seen: now}, {ID: 3, seen: last}}}, nil
			})
			if got := q.check([]int32{3}); err != nil || got.Status != want {
				t.Errorf("a voter that is %s: %+v, %v", name, got, err)
			}
		}
	})
}

func TestAQuorumIsUnhealthyUntilAReplacedVoterVotes(t *testing.T) {
	type state = kmsg.DescribeQuorumResponseTopicPartitionReplicaState
	replica := func(id int32, dir byte, seen int64) state {
		return state{ReplicaID: id, ReplicaDirectoryID: [16]byte{dir}, LastFetchTimestamp: seen}
	}
	for _, c := range []struct {
		voter, observer state
		want            string
	}{
		{replica(3, 3, 9_500), replica(3, 4, 10_000), "node 3 has a new disk"},
		{replica(3, 4, 10_000), replica(3, 3, 9_500), "3 voters"},
		{replica(3, 3, 9_500), replica(4, 4, 10_000), "3 voters"},
	} {
		q, err := quorumOf(&kmsg.DescribeQuorumResponse{Topics: []kmsg.DescribeQuorumResponseTopic{{
			Partitions: []kmsg.DescribeQuorumResponseTopicPartition{{
				LeaderID:      1,
				CurrentVoters: []state{replica(1, 1, 10_000), replica(2, 2, 10_000), c.voter},
				Observers:     []state{c.observer},
			}},
		}}})
		if got := q.check(nil); err != nil || !strings.HasPrefix(got.Detail, c.want) || (got.Status == statusOK) != (c.want == "3 voters") {
			t.Errorf("got %+v, %v; want %s", got, err, c.want)
		}
	}
}

func TestHealthWarnsBeforeANodeRevivesTheOldCluster(t *testing.T) {
	for epoch, warns := range map[int32]bool{3: false, 1004: true} {
		s := &Cluster{Members: []Member{{ID: 1}, {ID: 2, Fenced: true}}, quorum: Quorum{known: true, epoch: epoch, Voters: []Voter{{ID: 1}}}}
		if try := s.checkBrokers(nil).Try; strings.Contains(try, "first delete its __cluster_metadata-0") != warns {
			t.Errorf("in epoch %d: %s", epoch, try)
		}
	}
}
