package isr

import (
	"slices"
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

// The controller refuses a whole change for one member, and only it knows whose disk is full.
func TestAnIneligibleReplicaHoldsUpNoOtherChange(t *testing.T) {
	for name, c := range map[string]struct {
		isr, fetching, want []int32
		ineligible          int32
	}{
		"the first of two joins": {[]int32{1}, []int32{2, 3}, []int32{1, 2}, 3},
		"the last of two joins":  {[]int32{1}, []int32{2, 3}, []int32{1, 3}, 2},
		"two of three join":      {[]int32{1}, []int32{2, 3, 4}, []int32{1, 2, 4}, 3},
		"one that lags leaves":   {[]int32{1, 2, 4}, []int32{2, 3}, []int32{1, 2}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			now := time.Unix(1000, 0)
			s := New(1, 0, time.Second)
			p := Partition{Replicas: []int32{1, 2, 3, 4}, ISR: c.isr, Leader: 1}
			s.Become(p, 0, now)
			for range 200 {
				now = now.Add(50 * time.Millisecond)
				for _, id := range c.fetching {
					if err := s.Fetched(Fetch{Replica: id, BrokerEpoch: 5}, 0, now); err != nil {
						t.Fatal(err)
					}
				}
				change := s.Propose(4, now)
				if change == nil {
					continue
				}
				if change.has(c.ineligible) {
					s.Refused(change)
				} else {
					p.ISR = nil
					for _, m := range change.ISR {
						p.ISR = append(p.ISR, m.ID)
					}
				}
				p.PartitionEpoch++
				s.Become(p, 0, now)
			}
			if !slices.Equal(s.ISR(), c.want) {
				t.Errorf("after ten seconds: %s", s)
			}
		})
	}
}
