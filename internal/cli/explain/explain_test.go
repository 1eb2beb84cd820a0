package explain

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/group"
	"github.com/klamm/klamm/internal/cli/share"
	"github.com/klamm/klamm/internal/cli/txn"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// has checks the state of a cause, and that its texts have some words.
func has(t *testing.T, name string, k cause, state, why, try string) {
	t.Helper()
	if k.State != state || !strings.Contains(k.Why, why) || !strings.Contains(k.Try, try) {
		t.Errorf("%s: %+v, want it %s with %q and %q", name, k, state, why, try)
	}
}

func TestAPartitionSaysWhatHoldsItUp(t *testing.T) {
	seconds := func(n float64) *float64 { return &n }
	for name, c := range map[string]struct {
		change          func(p *facts)
		state, why, try string
	}{
		"no leader, and the last one in sync is down": {func(p *facts) { p.Leader, p.ISR, p.up = -1, []int32{2}, map[int32]bool{1: true, 3: true} }, stuck, "broker 2 is down, and only there", "start node 2"},
		"no leader, and all are down":                 {func(p *facts) { p.Leader, p.up = -1, nil }, stuck, "brokers 1, 2 and 3 are down", "start node 1"},
		"no leader, although all run":                 {func(p *facts) { p.Leader = -1 }, stuck, "although brokers 1, 2 and 3 run", "klamm cluster health"},
		"too few in sync":                             {func(p *facts) { p.ISR, p.up = []int32{1}, map[int32]bool{1: true, 2: true} }, stuck, "refused: 1 replica is in sync, and min.insync.replicas is 2. Broker 3 is down", "start node 3"},
		"one is down":                                 {func(p *facts) { p.ISR, p.up = []int32{1, 2}, map[int32]bool{1: true, 2: true} }, stuck, "only 2 of 3 replicas are in sync", "start node 3"},
		"one copies":                                  {func(p *facts) { p.ISR, p.sizes = []int32{1, 2}, map[int32]int64{1: 5e6, 3: 1e6} }, waiting, "Broker 3 still has to copy about 4.0 MB", "--watch"},
		"a transaction is open": {func(p *facts) {
			p.stable = 40
			p.open = []txn.Open{{TransactionalID: "later", Finding: txn.Hanging, Producer: txn.Producer{Start: 60}},
				{TransactionalID: "pay", State: txn.Ongoing, Finding: txn.Fine, OpenSeconds: seconds(90), Timeout: 2 * time.Minute, Producer: txn.Producer{Start: 40}}}
		}, waiting, "wait at offset 40, 60 offsets before the end, because transaction pay has been open for 1 min 30 s. It is aborted after 2 min", "klamm txn describe pay"},
		"a transaction hangs": {func(p *facts) {
			p.stable, p.open = 40, []txn.Open{{Finding: txn.Hanging, Producer: txn.Producer{ProducerID: 7, Start: 40}}}
		}, stuck, "producer 7 that no coordinator knows", "klamm txn abort --hanging t:0"},
		"a transaction is late": {func(p *facts) {
			p.stable, p.open = 40, []txn.Open{{TransactionalID: "pay", State: "PrepareCommit", Finding: txn.Late, OpenSeconds: seconds(900)}}
		}, stuck, "pay has been open for 15 min", "klamm explain txn pay"},
		"the last disk is new":         {func(p *facts) { p.Leader, p.ISR = -1, nil }, stuck, "has lost its data", "klamm partition elect t:0 --unclean"},
		"a transaction has just ended": {func(p *facts) { p.stable = 99 }, waiting, "replicated", ""},
	} {
		p := &facts{PartitionDetail: kadm.PartitionDetail{Topic: "t", Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}},
			up: map[int32]bool{1: true, 2: true, 3: true}, minISR: 2, end: 100, stable: 100}
		if found := p.causes(); len(found) != 0 {
			t.Fatalf("a healthy partition has %+v", found)
		}
		c.change(p)
		found := p.causes()
		if len(found) != 1 {
			t.Errorf("%s: %+v", name, found)
			continue
		}
		has(t, name, found[0], c.state, c.why, c.try)
	}
}

func TestAGroupSaysWhatHoldsItUp(t *testing.T) {
	old, young := 600.0, 0.5
	member := func(id string, partitions int) group.Member {
		return group.Member{MemberID: id, ClientID: id, Host: "h", Partitions: partitions, Assigned: []group.Assignment{{Topic: "t", Partitions: []int32{0}}}}
	}
	held := &facts{PartitionDetail: kadm.PartitionDetail{Topic: "t", Leader: 1}, stable: 40, end: 100}
	for name, c := range map[string]struct {
		g               group.Page
		facts           []*facts
		state, why, try string
		held            int
	}{
		"nobody reads":         {group.Page{Group: "g", State: "Empty", Lag: 5, LagSeconds: &old}, nil, stuck, "no members, so nobody reads the 5 records", "klamm group delete g", 0},
		"members join":         {group.Page{State: "PreparingRebalance"}, nil, waiting, "max.poll.interval.ms", "klamm group members", 0},
		"more than partitions": {group.Page{State: "Stable", ProtocolType: "consumer", Members: []group.Member{member("a", 1), member("b", 0)}}, nil, waiting, "1 of 2 members read nothing, because the group has only 1 partition: b at h", "add partitions", 0},
		"a member must give up a partition": {group.Page{State: "Reconciling", Members: []group.Member{func() group.Member {
			m := member("a", 1)
			m.Target = []group.Assignment{}
			return m
		}()}}, nil, waiting, "member a at h has not given up t/0", "", 0},
		"a member hangs": {group.Page{Group: "g", State: "Stable", Lag: 3, Members: []group.Member{member("a", 1)},
			Offsets: []group.Offset{{Topic: "t", Committed: 7, End: 10, Lag: 3, LagSeconds: &old, MemberID: "a", ClientID: "a", Host: "h"}}}, nil, stuck, "Member a at h is behind in t/0: 3 records are unread, and the oldest has waited for 10 min", "-o 7", 0},
		"a member is busy": {group.Page{Group: "g", State: "Stable", Lag: 3, Members: []group.Member{member("a", 1)},
			Offsets: []group.Offset{{Topic: "t", Committed: 7, End: 10, Lag: 3, LagSeconds: &young, MemberID: "a", ClientID: "a", Host: "h"}}}, nil, waiting, "waited for 500 ms", "klamm group watch g", 0},
		"a transaction is open": {group.Page{Group: "g", State: "Stable", Lag: 60, Members: []group.Member{member("a", 1)},
			Offsets: []group.Offset{{Topic: "t", Committed: 40, End: 100, Lag: 60, LagSeconds: &old, MemberID: "a"}}}, []*facts{held}, waiting, "read everything that is committed", "", 1},
		"nobody is subscribed": {group.Page{Group: "g", State: "Stable", Lag: 3, Members: []group.Member{member("a", 1)},
			Offsets: []group.Offset{{Topic: "t", Committed: 7, End: 10, Lag: 3, LagSeconds: &old}}}, nil, stuck, "No member reads t/0, where 3 records are waiting", "klamm group forget g --topic t", 0},
	} {
		found, held := groupCauses(c.g, c.facts)
		if len(found) != 1 || len(held) != c.held {
			t.Errorf("%s: %+v, held up by %d partitions", name, found, len(held))
			continue
		}
		has(t, name, found[0], c.state, c.why, c.try)
	}
}

func TestAShareGroupSaysWhoHasItsRecords(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	lag := int64(5)
	at := func(start int64) []share.Offset { return []share.Offset{{Topic: "t", Start: start, Lag: &lag}} }
	workers := []share.Member{{MemberID: "a", ClientID: "worker", Host: "h"}}
	for name, c := range map[string]struct {
		g               share.Page
		d               share.Deliveries
		facts           []*facts
		committed       bool
		state, why, try string
	}{
		"nobody works": {share.Page{Group: "g", Lag: &lag, Offsets: at(0)}, share.Deliveries{}, nil, false, stuck, "no members, so nobody processes the 5 records", "klamm share delete g"},
		"a worker is busy": {share.Page{Members: workers, Offsets: at(0)}, share.Deliveries{Known: true, Records: []share.Unfinished{{Topic: "t", Last: 1, Deliveries: 1, Member: "a", Until: 1_010_000}, {Topic: "t", First: 4, Last: 4, Deliveries: 2, Member: "a", Until: 1_020_000}}},
			nil, false, waiting, "Member worker at h has 3 records, and has not acknowledged them. Its lock ends in 20 s.", "others get its records"},
		"a record comes back again and again": {share.Page{Members: workers, Offsets: at(0)}, share.Deliveries{Known: true, Records: []share.Unfinished{{Topic: "t", First: 7, Last: 7, Deliveries: 4, Member: "a"}}},
			nil, false, stuck, "Offset 7 of t/0 has been delivered 4 times", "klamm consume t -o 7 --partition 0 -n 1"},
		"a record is held back":    {share.Page{Members: workers, Offsets: at(0)}, share.Deliveries{Known: true, Records: []share.Unfinished{{Topic: "t", Deliveries: 1, Until: 1_003_000}}}, nil, false, waiting, "1 record was released, and the last one is delivered again in 3 s", ""},
		"dead letters are written": {share.Page{Members: workers, Offsets: at(0)}, share.Deliveries{Known: true, Records: []share.Unfinished{{Topic: "t", Last: 1, Deliveries: 5, GivenUp: true}}}, nil, false, waiting, "gives up on 2 records, which are being written to its dead letter topic", ""},
		"dead letters are lost":    {share.Page{Members: workers}, share.Deliveries{Known: true, LetterTopic: "dlq.t", LetterProblem: "the topic does not exist"}, nil, false, stuck, "dead letter topic dlq.t cannot be used: the topic does not exist", "klamm config explain"},
		"nobody polls":             {share.Page{Group: "g", Members: workers, Offsets: at(0)}, share.Deliveries{Known: true}, nil, false, waiting, "No member has asked for the 5 records in t/0", "klamm share describe g"},
		"Apache Kafka":             {share.Page{Group: "g", Members: workers, Offsets: at(0)}, share.Deliveries{}, nil, false, waiting, "has not finished 5 records in t/0", ""},
		"a transaction is open":    {share.Page{Members: workers, Offsets: at(40)}, share.Deliveries{Known: true}, []*facts{{PartitionDetail: kadm.PartitionDetail{Topic: "t", Leader: 1}, stable: 40, end: 45}}, true, waiting, "everything that is committed, up to offset 40", ""},
	} {
		found, _ := shareCauses(c.g, c.d, c.facts, c.committed, now)
		if len(found) != 1 {
			t.Errorf("%s: %+v", name, found)
			continue
		}
		has(t, name, found[0], c.state, c.why, c.try)
	}
}

func TestAStreamsGroupSaysWhichTaskNobodyRuns(t *testing.T) {
	topics := kadm.TopicDetails{}
	for name, n := range map[string]int32{"lines": 2, "words": 3} {
		d := kadm.TopicDetail{Topic: name, Partitions: kadm.PartitionDetails{}}
		for i := range n {
			d.Partitions[i] = kadm.PartitionDetail{Topic: name, Partition: i}
		}
		topics[name] = d
	}
	runs := func(id string, active ...string) group.Member {
		return group.Member{ClientID: id, Host: "h", Tasks: &group.Tasks{Active: active}}
	}
	part := func(reads ...string) []group.Subtopology { return []group.Subtopology{{ID: "0", Reads: reads}} }
	for name, c := range map[string]struct {
		g               group.Page
		state, why, try string
	}{
		"a topic is missing":           {group.Page{State: "NotReady", Members: []group.Member{runs("a")}, Topology: part("none")}, stuck, "reads topic none, which does not exist", "klamm topic create none"},
		"an internal topic is missing": {group.Page{State: "NotReady", Members: []group.Member{runs("a")}, Topology: []group.Subtopology{{ID: "0", Reads: []string{"lines"}, Writes: []string{"between"}}, {ID: "1", Reads: []string{"between"}}}}, stuck, "internal topic between does not exist", "log"},
		"topics do not fit":            {group.Page{State: "NotReady", Members: []group.Member{runs("a")}, Topology: part("lines", "words")}, stuck, "lines has 2 and words has 3", "add-partitions"},
		"a changelog is missing":       {group.Page{State: "NotReady", Members: []group.Member{runs("a")}, Topology: part("lines")}, stuck, "some of its internal topics are missing", "log"},
		"a task waits":                 {group.Page{State: "Reconciling", Members: []group.Member{runs("a", "0_0")}, Topology: part("lines")}, waiting, "No member runs 1 of its 2 tasks, such as 0_1", "--watch"},
		"too many members":             {group.Page{State: "Stable", Members: []group.Member{runs("a", "0_0", "0_1"), runs("b")}, Topology: part("lines")}, waiting, "1 of 2 members have no task, because the application has only 2: b at h", "fewer threads"},
	} {
		found := streamsCauses(c.g, topics)
		if len(found) != 1 {
			t.Errorf("%s: %+v", name, found)
			continue
		}
		has(t, name, found[0], c.state, c.why, c.try)
	}
	if found := streamsCauses(group.Page{State: "Stable", Members: []group.Member{runs("a", "0_0", "0_1")}, Topology: part("lines")}, topics); found != nil {
		t.Errorf("a healthy group has %+v", found)
	}
}

// The brokers say who has the records of a share group.
func TestAWorkerThatKeepsARecordIsNamed(t *testing.T) {
	addr := apptest.Broker(t, "group.share.record.lock.duration.ms=3600000", "group.share.max.record.lock.duration.ms=3600000") // however slow the machine is
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if _, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 1, nil, "jobs"); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) apptest.Result {
		return apptest.Run(t, func(a *app.App) []*cobra.Command { return []*cobra.Command{Command(a), share.Noun(a)} }, addr, "", args...)
	}
	if r := run("share", "seek", "work", "--to", "start", "--topic", "jobs", "--apply"); r.Exit != app.ExitOK {
		t.Fatalf("%+v", r)
	}
	if err := cl.ProduceSync(ctx, &kgo.Record{Topic: "jobs", Value: []byte("x")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	worker, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ConsumeTopics("jobs"), kgo.ShareGroup("work"), kgo.ClientID("slow"))
	if err != nil {
		t.Fatal(err)
	}
	defer worker.Close()
	for worker.PollFetches(ctx).Empty() && ctx.Err() == nil {
	}
	if r := run("explain", "work"); !strings.Contains(r.Out, "Member slow at 127.0.0.1 has 1 record, and has not acknowledged it. Its lock ends in ") {
		t.Errorf("%+v", r)
	}
}

func TestATransactionSaysWhatItWaitsFor(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	at := kadm.TopicsSet{}
	at.Add("t", 1)
	open := func(state string, seconds int64) kadm.DescribedTransaction {
		return kadm.DescribedTransaction{TxnID: "pay", State: state, TimeoutMillis: 60_000, StartTimestamp: 1_000_000 - seconds*1000, Topics: at, Coordinator: 2}
	}
	offline := []kadm.PartitionDetail{{Topic: "t", Partition: 1, Leader: -1}}
	has(t, "open", transactionCause(open(txn.Ongoing, 10), nil, now), waiting, "open for 10 s, with 1 partition. If it does not end it, it is aborted in 50 s", "klamm txn abort pay")
	has(t, "late", transactionCause(open(txn.Ongoing, 600), nil, now), stuck, "broker 2, should have aborted it", "klamm txn abort pay")
	has(t, "marked", transactionCause(open("PrepareCommit", 10), nil, now), waiting, "It is committed, and 1 partition has to note it", "")
	has(t, "offline", transactionCause(open("PrepareAbort", 10), offline, now), stuck, "It is aborted, but 1 partition has no leader", "")
	has(t, "ended", transactionCause(open("CompleteCommit", 10), nil, now), moving, "no open transaction", "")
}

// Groups of both protocols are explained from what the broker says: here, the second member has nothing to read.
func TestAMemberWithoutPartitionsIsNamed(t *testing.T) {
	addr := apptest.Broker(t, "group.initial.rebalance.delay.ms=0", "group.consumer.heartbeat.interval.ms=100", "group.consumer.min.heartbeat.interval.ms=100")
	admin := testclient.Connect(t, addr)
	if _, err := admin.Admin.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	//lint:ignore SA1029 the library asks for this key
	newer := context.WithValue(context.Background(), "opt_in_kafka_next_gen_balancer_beta", true)
	for name, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.WithContext(newer)}} {
		for range 2 {
			cl, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addr), kgo.ConsumerGroup(name), kgo.ConsumeTopics("t"), kgo.ClientID("reader"), kgo.HeartbeatInterval(100 * time.Millisecond)}, opts...)...)
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
		}
		want := "1 of 2 members read nothing, because the group has only 1 partition: reader at 127.0.0.1."
		var r apptest.Result
		for until := time.Now().Add(3 * time.Minute); !strings.Contains(r.Out, want); {
			if time.Now().After(until) {
				t.Fatalf("%s: %+v", name, r)
			}
			r = apptest.Run(t, func(a *app.App) []*cobra.Command { return []*cobra.Command{Command(a)} }, addr, "", "explain", "group", name)
		}
		rows, _, err := group.List(t.Context(), admin)
		if i := slices.IndexFunc(rows, func(r group.Row) bool { return r.Group == name }); err != nil || i < 0 || rows[i].Type != name {
			t.Errorf("%+v, %v", rows, err)
		}
	}
}
