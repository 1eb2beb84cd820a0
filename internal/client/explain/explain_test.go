package explain

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/client/txns"
)

// has checks the state of a cause, and that its texts have some words.
func has(t *testing.T, name string, k Cause, state, why, try string) {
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
		"no leader, and the last one in sync is down": {func(p *facts) { p.Leader, p.ISR, p.up = -1, []int32{2}, map[int32]bool{1: true, 3: true} }, Stuck, "broker 2 is down, and only there", "start node 2"},
		"no leader, and all are down":                 {func(p *facts) { p.Leader, p.up = -1, nil }, Stuck, "brokers 1, 2 and 3 are down", "start node 1"},
		"no leader, although all run":                 {func(p *facts) { p.Leader = -1 }, Stuck, "although brokers 1, 2 and 3 run", "klamm cluster health"},
		"too few in sync":                             {func(p *facts) { p.ISR, p.up = []int32{1}, map[int32]bool{1: true, 2: true} }, Stuck, "refused: 1 replica is in sync, and min.insync.replicas is 2. Broker 3 is down", "start node 3"},
		"one is down":                                 {func(p *facts) { p.ISR, p.up = []int32{1, 2}, map[int32]bool{1: true, 2: true} }, Stuck, "only 2 of 3 replicas are in sync", "start node 3"},
		"one copies":                                  {func(p *facts) { p.ISR, p.sizes = []int32{1, 2}, map[int32]int64{1: 5e6, 3: 1e6} }, Waiting, "Broker 3 still has to copy about 4.0 MB", "--watch"},
		"a transaction is open": {func(p *facts) {
			p.stable = 40
			p.open = []txns.Open{{TransactionalID: "later", Finding: txns.Hanging, Producer: txns.Producer{Start: 60}},
				{TransactionalID: "pay", State: txns.Ongoing, Finding: txns.Fine, OpenSeconds: seconds(90), Timeout: 2 * time.Minute, Producer: txns.Producer{Start: 40}}}
		}, Waiting, "wait at offset 40, 60 offsets before the end, because transaction pay has been open for 1 min 30 s. It is aborted after 2 min", "klamm txn describe pay"},
		"a transaction hangs": {func(p *facts) {
			p.stable, p.open = 40, []txns.Open{{Finding: txns.Hanging, Producer: txns.Producer{ProducerID: 7, Start: 40}}}
		}, Stuck, "producer 7 that no coordinator knows", "klamm txn abort --hanging t:0"},
		"a transaction is late": {func(p *facts) {
			p.stable, p.open = 40, []txns.Open{{TransactionalID: "pay", State: "PrepareCommit", Finding: txns.Late, OpenSeconds: seconds(900)}}
		}, Stuck, "pay has been open for 15 min", "klamm explain txn pay"},
		"a broker without a store": {func(p *facts) { p.Leader, p.tiered, p.storeless = -1, true, []int32{1} }, Stuck,
			"broker 1 has no store", "restart node 1"},
		"only the store is left": {func(p *facts) { p.Leader, p.tiered, p.up = -1, true, nil }, Stuck,
			"The store has", "continues from the store"},
		"the last disk is new":           {func(p *facts) { p.Leader, p.ISR = -1, nil }, Stuck, "has lost its data", "klamm partition elect t:0 --unclean"},
		"the only disk is new":           {func(p *facts) { p.Leader, p.Replicas, p.ISR = -1, []int32{1}, nil }, Stuck, "its only replica has lost", "starts again empty"},
		"the only replica is down":       {func(p *facts) { p.Leader, p.Replicas, p.ISR, p.up = -1, []int32{1}, nil, nil }, Stuck, "has its only replica", "start again empty"},
		"one runs and stays out of sync": {func(p *facts) { p.ISR = []int32{1, 2} }, Waiting, "Broker 3 runs, but is not in sync", "replica_truncation_refused"},
		"a dead leader is not replaced":  {func(p *facts) { p.stale, p.up = true, map[int32]bool{3: true} }, Stuck, "controller: brokers 1 and 2 are down", "start node 1"},
		"a transaction has just ended":   {func(p *facts) { p.stable = 99 }, Waiting, "replicated", ""},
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

func TestTheLackOfAControllerComesFirst(t *testing.T) {
	e := &explainer{down: map[int32]string{3: "c", 2: "b"}}
	e.add("partition", "t/0", nil, "fine")
	has(t, "first", e.result()[0], Stuck, "brokers 2 and 3 do not answer", "start the missing nodes")
}

func TestAGroupSaysWhatHoldsItUp(t *testing.T) {
	old, young := 600.0, 0.5
	member := func(id string, partitions int) groups.Member {
		return groups.Member{MemberID: id, ClientID: id, Host: "h", Partitions: partitions, Assigned: []groups.Assignment{{Topic: "t", Partitions: []int32{0}}}}
	}
	held := &facts{PartitionDetail: kadm.PartitionDetail{Topic: "t", Leader: 1}, stable: 40, end: 100}
	for name, c := range map[string]struct {
		g               groups.Description
		facts           []*facts
		state, why, try string
		held            int
	}{
		"nobody reads":         {groups.Description{Group: "g", State: "Empty", Lag: 5, LagSeconds: &old}, nil, Stuck, "no members, so nobody reads the 5 records", "klamm group delete g", 0},
		"a sink is paused":     {groups.Description{Group: "connect-a", State: "Empty", Lag: 5}, nil, Stuck, "no members", "klamm connect status a", 0},
		"a query is paused":    {groups.Description{Query: "Q", State: "Empty", Lag: 5}, nil, Stuck, "no members", "SHOW QUERIES", 0},
		"members join":         {groups.Description{State: "PreparingRebalance"}, nil, Waiting, "max.poll.interval.ms", "klamm group members", 0},
		"more than partitions": {groups.Description{State: "Stable", ProtocolType: "consumer", Members: []groups.Member{member("a", 1), member("b", 0)}}, nil, Waiting, "1 of 2 members read nothing, because the group has only 1 partition: b at h", "add partitions", 0},
		"a member must give up a partition": {groups.Description{State: "Reconciling", Members: []groups.Member{func() groups.Member {
			m := member("a", 1)
			m.Target = []groups.Assignment{}
			return m
		}()}}, nil, Waiting, "member a at h has not given up t/0", "", 0},
		"a member hangs": {groups.Description{Group: "g", State: "Stable", Lag: 3, Members: []groups.Member{member("a", 1)},
			Offsets: []groups.Offset{{Topic: "t", Committed: 7, End: 10, Lag: 3, LagSeconds: &old, MemberID: "a", ClientID: "a", Host: "h"}}}, nil, Stuck, "Member a at h is behind in t/0: 3 records are unread, and the oldest has waited for 10 min", "-o 7", 0},
		"a member is busy": {groups.Description{Group: "g", State: "Stable", Lag: 3, Members: []groups.Member{member("a", 1)},
			Offsets: []groups.Offset{{Topic: "t", Committed: 7, End: 10, Lag: 3, LagSeconds: &young, MemberID: "a", ClientID: "a", Host: "h"}}}, nil, Waiting, "waited for 500 ms", "klamm group watch g", 0},
		"a transaction is open": {groups.Description{Group: "g", State: "Stable", Lag: 60, Members: []groups.Member{member("a", 1)},
			Offsets: []groups.Offset{{Topic: "t", Committed: 40, End: 100, Lag: 60, LagSeconds: &old, MemberID: "a"}}}, []*facts{held}, Waiting, "read everything that is committed", "", 1},
		"nobody is subscribed": {groups.Description{Group: "g", State: "Stable", Lag: 3, Members: []groups.Member{member("a", 1)},
			Offsets: []groups.Offset{{Topic: "t", Committed: 7, End: 10, Lag: 3, LagSeconds: &old}}}, nil, Stuck, "No member reads t/0, where 3 records are waiting", "klamm group forget g t", 0},
	} {
		found, held := groupCauses(c.g, c.facts, nil)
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
	at := func(start int64) []shares.Offset { return []shares.Offset{{Topic: "t", Start: start, Lag: &lag}} }
	workers := []shares.Member{{MemberID: "a", ClientID: "worker", Host: "h"}}
	for name, c := range map[string]struct {
		g               shares.Description
		d               shares.Deliveries
		facts           []*facts
		committed       bool
		state, why, try string
	}{
		"nobody works": {shares.Description{Group: "g", Lag: &lag, Offsets: at(0)}, shares.Deliveries{}, nil, false, Stuck, "no members, so nobody processes the 5 records", "klamm share delete g"},
		"a worker is busy": {shares.Description{Members: workers, Offsets: at(0)}, shares.Deliveries{Known: true, Records: []shares.Unfinished{{Topic: "t", Last: 1, Deliveries: 1, Member: "a", Until: 1_010_000}, {Topic: "t", First: 4, Last: 4, Deliveries: 2, Member: "a", Until: 1_020_000}}},
			nil, false, Waiting, "Member worker at h has 3 records, and has not acknowledged them. Its lock ends in 20 s.", "others get its records"},
		"a record comes back again and again": {shares.Description{Members: workers, Offsets: at(0)}, shares.Deliveries{Known: true, Records: []shares.Unfinished{{Topic: "t", First: 7, Last: 7, Deliveries: 4, Member: "a"}}},
			nil, false, Stuck, "Offset 7 of t/0 has been delivered 4 times", "klamm consume t -o 7 -p 0 -n 1"},
		"a record is held back":    {shares.Description{Members: workers, Offsets: at(0)}, shares.Deliveries{Known: true, Records: []shares.Unfinished{{Topic: "t", Deliveries: 1, Until: 1_003_000}}}, nil, false, Waiting, "1 record was released, and the last one is delivered again in 3 s", ""},
		"dead letters are written": {shares.Description{Members: workers, Offsets: at(0)}, shares.Deliveries{Known: true, Records: []shares.Unfinished{{Topic: "t", Last: 1, Deliveries: 5, GivenUp: true}}}, nil, false, Waiting, "gives up on 2 records, which are being written to its dead letter topic", ""},
		"dead letters are lost":    {shares.Description{Members: workers}, shares.Deliveries{Known: true, LetterTopic: "dlq.t", LetterProblem: "the topic does not exist"}, nil, false, Stuck, "dead letter topic dlq.t cannot be used: the topic does not exist", "klamm config explain"},
		"too many wait": {shares.Description{Members: workers},
			shares.Deliveries{Known: true, Blocked: []shares.Blocked{{Topic: "t", Waiting: 9}}},
			nil, false, Stuck, "In t/0, 9 records wait", "klamm.share.max.waiting.records"},
		"nobody polls": {shares.Description{Group: "g", Members: workers, Offsets: at(0)},
			shares.Deliveries{Known: true}, nil, false, Waiting, "No member has asked for the 5 records in t/0",
			"klamm share describe g"},
		"Apache Kafka": {shares.Description{Group: "g", Members: workers, Offsets: at(0)}, shares.Deliveries{},
			nil, false, Waiting, "has not finished 5 records in t/0", ""},
		"a transaction is open": {shares.Description{Members: workers, Offsets: at(40)}, shares.Deliveries{Known: true},
			[]*facts{{PartitionDetail: kadm.PartitionDetail{Topic: "t", Leader: 1}, stable: 40, end: 45}}, true, Waiting,
			"everything that is committed, up to offset 40", ""},
	} {
		found, _ := shareCauses(c.g, c.d, c.facts, shareRules{committed: c.committed}, now)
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
	runs := func(id string, active ...string) groups.Member {
		return groups.Member{ClientID: id, Host: "h", Tasks: &groups.Tasks{Active: active}}
	}
	part := func(reads ...string) []groups.Subtopology { return []groups.Subtopology{{ID: "0", Reads: reads}} }
	for name, c := range map[string]struct {
		g               groups.Description
		state, why, try string
	}{
		"a topic is missing":           {groups.Description{State: "NotReady", Members: []groups.Member{runs("a")}, Topology: part("none")}, Stuck, "reads topic none, which does not exist", "klamm topic create none"},
		"an internal topic is missing": {groups.Description{State: "NotReady", Members: []groups.Member{runs("a")}, Topology: []groups.Subtopology{{ID: "0", Reads: []string{"lines"}, Writes: []string{"between"}}, {ID: "1", Reads: []string{"between"}}}}, Stuck, "internal topic between does not exist", "log"},
		"topics do not fit":            {groups.Description{State: "NotReady", Members: []groups.Member{runs("a")}, Topology: part("lines", "words")}, Stuck, "lines has 2 and words has 3", "add-partitions"},
		"a changelog is missing":       {groups.Description{State: "NotReady", Members: []groups.Member{runs("a")}, Topology: part("lines")}, Stuck, "some of its internal topics are missing", "log"},
		"a task waits":                 {groups.Description{State: "Reconciling", Members: []groups.Member{runs("a", "0_0")}, Topology: part("lines")}, Waiting, "No member runs 1 of its 2 tasks, such as 0_1", "--watch"},
		"too many members":             {groups.Description{State: "Stable", Members: []groups.Member{runs("a", "0_0", "0_1"), runs("b")}, Topology: part("lines")}, Waiting, "1 of 2 members have no task, because the application has only 2: b at h", "fewer threads"},
	} {
		found := streamsCauses(c.g, topics)
		if len(found) != 1 {
			t.Errorf("%s: %+v", name, found)
			continue
		}
		has(t, name, found[0], c.state, c.why, c.try)
	}
	if found := streamsCauses(groups.Description{State: "Stable", Members: []groups.Member{runs("a", "0_0", "0_1")}, Topology: part("lines")}, topics); found != nil {
		t.Errorf("a healthy group has %+v", found)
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
	has(t, "open", transactionCause(open(txns.Ongoing, 10), nil, now), Waiting, "open for 10 s, with 1 partition. If it does not end it, it is aborted in 50 s", "klamm txn abort pay")
	has(t, "late", transactionCause(open(txns.Ongoing, 600), nil, now), Stuck, "broker 2, should have aborted it", "klamm txn abort pay")
	has(t, "marked", transactionCause(open("PrepareCommit", 10), nil, now), Waiting, "It is committed, and 1 partition has to note it", "")
	has(t, "offline", transactionCause(open("PrepareAbort", 10), offline, now), Stuck, "It is aborted, but 1 partition has no leader", "")
	has(t, "ended", transactionCause(open("CompleteCommit", 10), nil, now), Moving, "no open transaction", "")
}

func TestASlowMemberThatCommitsIsNotStuck(t *testing.T) {
	behind := groups.Offset{Topic: "t", Committed: 1, End: 9, Lag: 8, LagSeconds: new(3600.0), MemberID: "m"}
	g := groups.Description{Group: "g", State: "Stable", Lag: 8, LagSeconds: behind.LagSeconds, Offsets: []groups.Offset{behind}}
	for _, c := range []struct {
		advances   advancing
		state, why string
	}{
		{advancing{behind.Key(): time.Second}, Waiting, "It is advancing."},
		{advancing{behind.Key(): 35 * time.Second}, Waiting, "It last advanced 35 s ago"},
		{nil, Stuck, "Its offset does not advance."},
	} {
		found, _ := groupCauses(g, nil, c.advances)
		if len(found) != 1 {
			t.Fatalf("%+v", found)
		}

		has(t, c.why, found[0], c.state, c.why, "")
	}
}

func TestAMemberThatHasNeverCommittedHasNotReadEverything(t *testing.T) {
	never := groups.Offset{Topic: "t", Committed: -1, End: 500, Lag: -1, MemberID: "m", Note: groups.NoCommit}

	found, _ := groupCauses(groups.Description{Group: "g", State: "Stable", Offsets: []groups.Offset{never}}, nil, nil)
	if len(found) != 1 {
		t.Fatalf("%+v", found)
	}

	has(t, "never", found[0], Waiting, "in t/0 yet, so up to 500 records may be unread", "klamm group members g")
}

func TestAStalledQueryGetsOneSentenceAndAdvice(t *testing.T) {
	k := queryCauses(health.QueryDescription{ID: "Q", State: "RUNNING", Stall: "the topic is gone."})[0]
	if k.Why != "It has stalled: the topic is gone." || !strings.Contains(k.Try, "EXPLAIN Q") {
		t.Errorf("got %+v", k)
	}
}
