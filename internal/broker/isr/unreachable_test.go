package isr

import (
	"slices"
	"testing"
)

func TestUnreachableFollowersLeaveOnlyIfEnoughStay(t *testing.T) {
	for name, c := range map[string]struct{ isr, unreachable, proposed []int32 }{
		"one":                 {[]int32{1, 2, 3}, []int32{3}, []int32{1, 2}},
		"both":                {[]int32{1, 2, 3}, []int32{2, 3}, nil},
		"the last one":        {[]int32{1, 2}, []int32{2, 3}, nil},
		"one outside the ISR": {[]int32{1, 2}, []int32{3}, nil},
		"it has returned":     {[]int32{1, 2}, nil, []int32{1, 2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			s := New(1, 0, maxLag)
			s.SetMinISR(2)
			s.Become(Partition{Replicas: []int32{1, 2, 3}, ISR: c.isr, Leader: 1}, 0, epoch)
			for _, id := range []int32{2, 3} {
				if err := s.Fetched(Fetch{Replica: id}, 0, epoch); err != nil {
					t.Fatal(err)
				}
			}

			s.NoteUnreachable(func(id int32) bool { return slices.Contains(c.unreachable, id) })
			var proposed []int32
			if change := s.Propose(0, epoch); change != nil {
				for _, m := range change.ISR {
					proposed = append(proposed, m.ID)
				}
			}
			if !slices.Equal(proposed, c.proposed) {
				t.Errorf("it proposes %v", proposed)
			}
		})
	}
}
