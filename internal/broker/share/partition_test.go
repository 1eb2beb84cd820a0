package share

import (
	"fmt"
	"testing"
	"time"
)

// group is a share partition whose log has batches of ten records.
type group struct {
	*Partition
	t   *testing.T
	o   Options
	now time.Time
	log int64 // where it ends
}

func newGroup(t *testing.T) *group {
	return &group{New(0), t, Options{MaxDeliveries: 5, Lock: 30 * time.Second, MaxLocks: 2000, MaxWaiting: 10_000,
		MaxDelay: time.Hour}, time.Unix(1_800_000_000, 0), 100}
}

// get acquires records, and returns them as first-last(deliveries).
func (g *group) get(w Want) (s string) {
	g.t.Helper()
	offset, ok := g.Next(g.now, &g.o)
	if !ok {
		return "nothing"
	}
	read := Read{First: offset, Last: g.log - 1}
	for at := offset / 10 * 10; at < g.log; at += 10 {
		read.Batches = append(read.Batches, Span{First: at, Last: at + 9})
	}
	for _, a := range g.Acquire(g.now, &g.o, &w, &read) {
		s += fmt.Sprintf("%d-%d(%d) ", a.First, a.Last, a.Deliveries)
	}
	return s
}

func (g *group) wants(got, want string) {
	g.t.Helper()
	if got != want {
		g.t.Fatalf("got %q, want %q", got, want)
	}
}

// answer acknowledges records, and writes that.
func (g *group) answer(member string, t int8, first, last int64) {
	g.t.Helper()
	if _, err := g.Acknowledge(g.now, &g.o, member, Acks{{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{t}}}); err != nil {
		g.t.Fatal(err)
	}
	if _, ok := g.Write(Instant{}, &g.o); ok {
		g.Written()
	}
}

func TestAMemberGetsWholeBatchesUnlessItWantsExactlySoMany(t *testing.T) {
	g := newGroup(t)
	g.wants(g.get(Want{Member: "a", Records: 15}), "0-19(1) ")
	g.wants(g.get(Want{Member: "b", Records: 15, Exact: true}), "20-34(1) ")
	g.wants(g.get(Want{Member: "b", Records: 30, BatchSize: 12}), "35-49(1) 50-69(1) ")
}

func TestAPartitionHasOnlySoManyLocks(t *testing.T) {
	g := newGroup(t)
	g.o.MaxLocks = 25
	g.wants(g.get(Want{Member: "a", Records: 500}), "0-29(1) ")
	g.wants(g.get(Want{Member: "b", Records: 500}), "nothing")
	g.answer("a", Release, 3, 4)
	g.wants(g.get(Want{Member: "b", Records: 500}), "3-4(2) ")
	g.answer("a", Accept, 0, 2)
	g.answer("b", Accept, 3, 4)
	g.answer("a", Accept, 5, 9)
	g.wants(g.get(Want{Member: "b", Records: 500, Exact: true}), "30-34(1) ")
}

// If one record makes the processing of its whole batch fail, the others must not be lost with it.
func TestABadRecordIsFoundBeforeTheGroupGivesUp(t *testing.T) {
	g := newGroup(t)
	const bad = 37
	given := map[int64]bool{}
	for range 200 {
		offset, ok := g.Next(g.now, &g.o)
		if !ok || offset == g.log {
			break
		}
		read := Read{First: offset, Last: 99, Batches: []Span{{First: 0, Last: 99}}}
		for _, a := range g.Acquire(g.now, &g.o, &Want{Member: "a", Records: 500}, &read) {
			answer := int8(Accept)
			if a.First <= bad && bad <= a.Last {
				answer = Release
			}
			for at := a.First; at <= a.Last; at++ {
				given[at] = answer == Accept
			}
			g.answer("a", answer, a.First, a.Last)
		}
	}
	if g.Start() != 100 {
		t.Fatalf("the group has got to %d of 100", g.Start())
	}
	for at, done := range given {
		if !done && at != bad {
			t.Errorf("the group gave up on offset %d, which is fine", at)
		}
	}
}

func TestARenewedLockLastsLonger(t *testing.T) {
	g := newGroup(t)
	g.get(Want{Member: "a", Records: 10})
	g.now = g.now.Add(20 * time.Second)
	g.answer("a", Renew, 0, 4)
	g.now = g.now.Add(15 * time.Second)
	if !g.Expire(g.now, &g.o) {
		t.Error("no lock has run out")
	}
	g.wants(g.get(Want{Member: "b", Records: 1}), "5-9(2) ")
}

func TestAReleasedRecordIsHeldBackLongerEachTime(t *testing.T) {
	g := newGroup(t)
	g.o.Delay, g.log = time.Second, 10
	for i := range 4 {
		g.wants(g.get(Want{Member: "a", Records: 1, Exact: true}), fmt.Sprintf("0-0(%d) ", i+1))
		g.answer("a", Release, 0, 0)
		delay := g.NextExpiry().Sub(g.now)
		if least := time.Second << i; delay < least || delay > least*6/5 {
			t.Errorf("after %d deliveries the record is available again in %v, want %v and up to a fifth more", i+1, delay, least)
		}
		g.now = g.now.Add(delay - 1)
		g.wants(g.get(Want{Member: "b", Records: 1, Exact: true}), fmt.Sprintf("%d-%d(1) ", i+1, i+1))
		g.now = g.now.Add(1)
		if !g.Expire(g.now, &g.o) {
			t.Error("nobody is told that the record is available again")
		}
	}
}

func TestRejectedRecordsAreDoneOnceTheyAreDeadLetters(t *testing.T) {
	g := newGroup(t)
	g.o.DeadLetters = true
	g.get(Want{Member: "a", Records: 10})
	g.answer("a", Reject, 0, 1)
	g.answer("a", Accept, 2, 9)
	l, ok := g.Dead()
	if want := (Letter{First: 0, Last: 1, Deliveries: 1, Rejected: true}); !ok || l != want || g.Start() != 0 {
		t.Errorf("the dead letter is %+v (%t), want %+v; the start offset is %d", l, ok, want, g.Start())
	}
	g.Buried(l)
	if g.Start() != 10 {
		t.Errorf("the start offset is %d, want 10", g.Start())
	}
}

func TestKeysAreDeliveredInOrderToOneMemberAtATime(t *testing.T) {
	g := newGroup(t)
	g.o.Ordered = true
	read := Read{First: 0, Last: 9, Batches: []Span{{First: 0, Last: 9}}}
	for at := range int64(10) {
		read.Keys = append(read.Keys, Key{at, uint64(at % 3)}) // 0, 3, 6 and 9 have no key
	}
	get := func(member string, records int) string {
		return fmt.Sprint(g.Acquire(g.now, &g.o, &Want{Member: member, Records: records}, &read))
	}
	g.wants(get("a", 2), "[{0 1 1}]")
	g.wants(get("b", 3), "[{2 3 1} {5 5 1}]")
	g.wants(get("a", 9), "[{6 6 1} {9 9 1}]") // it holds offset 1, and may release it
	g.answer("a", Release, 1, 1)
	g.wants(get("c", 2), "[{1 1 2} {4 4 1}]")
	g.answer("b", Accept, 2, 2)
	g.wants(get("a", 9), "[]")
	g.answer("b", Release, 5, 5)
	g.wants(get("a", 9), "[{5 5 2} {8 8 1}]")
}

func TestOtherRecordsFlowWhileOneWaitsForItsRetry(t *testing.T) {
	g := newGroup(t)
	g.o.Delay, g.log = time.Minute, 1
	g.wants(g.get(Want{Member: "a", Records: 1, Exact: true}), "0-0(1) ")
	g.answer("a", Release, 0, 0)

	// The records end in different ways, as they do between transactions' markers.
	for at := int64(1); at < 50_000; at++ {
		g.log = at + 1
		g.wants(g.get(Want{Member: "a", Records: 1, Exact: true}), fmt.Sprintf("%d-%[1]d(1) ", at))
		acks := Acks{{FirstOffset: at, LastOffset: at, AcknowledgeTypes: []int8{[]int8{Accept, Gap}[at%2]}}}
		if _, err := g.Acknowledge(g.now, &g.o, "a", acks); err != nil {
			t.Fatal(err)
		}

		w, _ := g.Write(Instant{}, &g.o)
		g.Written()
		if len(w.StateBatches) != 1 || w.StateBatches[0].FirstOffset != 1 || len(g.runs) != 2 {
			t.Fatalf("at offset %d, the write has %+v, and there are %d runs", at, w.StateBatches, len(g.runs))
		}
	}

	g.now = g.now.Add(time.Minute * 6 / 5)
	g.wants(g.get(Want{Member: "a", Records: 1, Exact: true}), "0-0(2) ")
}

func TestAPartitionAtItsLimitOfWaitingRecordsSaysSo(t *testing.T) {
	g := newGroup(t)
	g.o.Delay, g.o.MaxWaiting = time.Minute, 10
	g.wants(g.get(Want{Member: "a", Records: 10}), "0-9(1) ")
	g.answer("a", Release, 0, 9)
	g.wants(g.get(Want{Member: "a", Records: 10}), "nothing")
	if records, full := g.Waiting(g.now, &g.o); records != 10 || !full {
		t.Errorf("%d records wait, and the partition is full: %t", records, full)
	}
}

func TestRecordsThatFailTogetherDoNotAllReturnTogether(t *testing.T) {
	g := newGroup(t)
	g.o.Delay, g.o.MaxDelay = 50*time.Minute, time.Hour
	times := map[time.Time]bool{}
	for at := range int64(100) {
		r := run{first: at, last: at, deliveries: 4}
		g.holdBack(&r, g.now, &g.o)
		if wait := r.until.Sub(g.now); wait < g.o.Delay || wait > g.o.MaxDelay {
			t.Fatalf("offset %d waits for %s", at, wait)
		}
		times[r.until] = true
	}
	if len(times) < 50 {
		t.Errorf("100 records return at %d times", len(times))
	}
}
