package isr

import (
	"testing"
	"time"
)

// Each refusal writes to the metadata log. A replica that stays ineligible, for example because its disk is full, must not
// fill it.
func TestARefusedChangeIsProposedLessAndLessOften(t *testing.T) {
	now := time.Unix(1000, 0)
	s := New(1, 0, time.Hour)
	p := Partition{Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1}
	s.Become(p, 0, now)
	proposed := 0
	for range 60_000 {
		now = now.Add(time.Millisecond)
		if err := s.Fetched(Fetch{Replica: 2, BrokerEpoch: 5}, 0, now); err != nil {
			t.Fatal(err)
		}
		if c := s.Propose(4, now); c != nil {
			proposed++
			p.PartitionEpoch++ // the metadata may come before the answer
			s.Become(p, 0, now)
			s.Refused(c)
		}
	}
	if proposed < 5 || proposed > 15 {
		t.Errorf("%d proposals in a minute", proposed)
	}
}
