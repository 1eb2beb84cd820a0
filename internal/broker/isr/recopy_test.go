package isr

import (
	"slices"
	"testing"
	"time"
)

func TestFollowersCopyAgainInTurnAndOnlyWhileTheISRCanSpareThem(t *testing.T) {
	const end = 100
	now := time.Unix(0, 0)
	s := New(1, end, time.Minute)
	s.SetMinISR(2)

	var epoch int32
	decide := func(isr ...int32) {
		epoch++
		s.Become(Partition{Replicas: []int32{1, 2, 3}, ISR: isr, Leader: 1, PartitionEpoch: epoch}, end, now)
	}
	fetch := func(id int32, start, offset int64) {
		if err := s.Fetched(Fetch{Replica: id, Offset: offset}, end, now); err != nil {
			t.Fatal(err)
		}
		s.Starts(id, start)
	}
	expect := func(what string, recopies bool, proposed ...int32) {
		t.Helper()
		if got := s.Recopies(2, 90, end); got != recopies {
			t.Fatalf("%s: broker 2 empties its log: %t", what, got)
		}

		var got []int32
		if c := s.Clone().Propose(0, now); c != nil {
			for _, m := range c.ISR {
				got = append(got, m.ID)
			}
		}
		if !slices.Equal(got, proposed) {
			t.Fatalf("%s: the leader proposes %v", what, got)
		}
	}

	decide(1, 2, 3)
	fetch(2, 90, end)
	fetch(3, 80, end)
	expect("nothing is required", false)

	s.Require(0)
	expect("all are in sync", false, 1, 3)

	decide(1)
	expect("too few are in sync", false, 1, 2, 3)

	decide(1, 3)
	expect("it has left", true)

	decide(1)
	fetch(2, 90, end)
	expect("a late fetch from before the order", true, 1, 3)

	decide(1, 3)
	if s.Recopies(2, 0, 0) {
		t.Fatal("an empty log is emptied again")
	}
	fetch(2, 0, end)
	if !s.Joins(2, now) {
		t.Fatal("the complete log does not join")
	}

	decide(1, 2, 3)
	expect("the next one's turn", false, 1, 2)
}
