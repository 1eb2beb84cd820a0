package isr

import "testing"

// elected returns a leader that is alone in the ISR. It has ten records of earlier epochs, and knows that four are committed.
func elected(elr ...int32) *State {
	s := New(1, 4, maxLag)
	s.SetMinISR(2)
	s.Become(Partition{Replicas: []int32{1, 2, 3}, ISR: []int32{1}, ELR: elr, Leader: 1, LeaderEpoch: 1}, 10, epoch)
	return s
}

func TestTheELRConfirmsOnlyRecordsOfEarlierEpochs(t *testing.T) {
	for name, c := range map[string]struct {
		elr       []int32
		ends      map[int32]int64
		watermark int64
		caughtUp  bool
	}{
		"no eligible replica":       {nil, map[int32]int64{2: 10, 3: 10}, 4, false},
		"it is silent":              {[]int32{2}, map[int32]int64{3: 10}, 4, false},
		"it has everything":         {[]int32{2}, map[int32]int64{2: 12}, 10, true},
		"it lacks the last records": {[]int32{2}, map[int32]int64{2: 7, 3: 5}, 7, true},
		"it is an old copy":         {[]int32{2}, map[int32]int64{2: 3}, 4, false},
		"one of two is silent":      {[]int32{2, 3}, map[int32]int64{2: 7}, 4, false},
		"one of two has less":       {[]int32{2, 3}, map[int32]int64{2: 7, 3: 6}, 6, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := elected(c.elr...)
			for id, end := range c.ends {
				if err := s.Fetched(Fetch{Replica: id, LeaderEpoch: 1, Offset: end}, 12, epoch); err != nil {
					t.Fatal(err)
				}
			}
			s.Advance(12)
			for _, id := range c.elr {
				s.Complete(id, 0)
			}

			if s.Watermark() != c.watermark || s.CaughtUp() != c.caughtUp {
				t.Errorf("the high watermark is %d; caught up: %t", s.Watermark(), s.CaughtUp())
			}
		})
	}
}
