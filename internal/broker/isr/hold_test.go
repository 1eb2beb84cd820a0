package isr

import (
	"testing"
	"time"
)

func TestTheWatermarkWaitsBrieflyForAFollowerThatIsOneFetchBehind(t *testing.T) {
	now := time.Unix(1000, 0)
	s := New(1, 0, time.Hour)
	s.Become(Partition{Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1}, 0, now)
	fetch := func(offset, end int64) {
		now = now.Add(time.Second)
		s.Advance(end)
		if err := s.Fetched(Fetch{Replica: 2, Offset: offset}, end, now); err != nil {
			t.Fatal(err)
		}
	}

	fetch(0, 10)
	fetch(5, 20)
	if s.Hold(2, now) {
		t.Fatal("it waits for a follower that is far behind")
	}

	fetch(20, 30)
	if s.Joins(2, now) || !s.Hold(2, now) {
		t.Fatalf("it does not wait: %v", s)
	}
	fetch(30, 40)
	if !s.Joins(2, now) {
		t.Fatalf("the follower cannot join: %v", s)
	}

	now = now.Add(HoldTimeout)
	if !s.ExpireHolds(now) || !s.Advance(40) || s.Hold(2, now) {
		t.Errorf("it keeps waiting for a follower that has not joined: %v", s)
	}
}
