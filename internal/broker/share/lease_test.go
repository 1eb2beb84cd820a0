package share

import (
	"testing"
	"time"
)

func TestAJobThatEndsItsWorkersTakesNoOtherWithIt(t *testing.T) {
	const jobs, poison = 20, 7

	for _, ordered := range []bool{false, true} {
		o := Options{MaxDeliveries: 2, Lock: time.Minute, MaxLocks: 100, MaxWaiting: 100, Ordered: ordered}
		o.Queue, o.MaxRun = true, time.Hour
		now := time.Unix(1_800_000_000, 0)
		p := New(0)

		for p.Start() < jobs {
			next, _ := p.Next(now, &o)
			read := Read{First: next, Last: jobs - 1, Batches: []Span{{First: 0, Last: jobs - 1}}}
			got := p.Acquire(now, &o, &Want{Member: "m", Records: 10, Exact: true, Leased: true}, &read)

			var acks Acks
			crashes := false
			for _, g := range got {
				crashes = crashes || g.First <= poison && poison <= g.Last
				acks = append(acks, Acks{{FirstOffset: g.First, LastOffset: g.Last, AcknowledgeTypes: []int8{Accept}}}...)
			}

			if crashes {
				p.Leave("m", &o)
			} else if _, err := p.Acknowledge(now, &o, "m", acks); err != nil || len(got) == 0 {
				t.Fatalf("the worker got %v: %v", got, err)
			}
			if _, ok := p.Write(Instant{}, &o); ok {
				p.Written()
			}
		}

		if dead := p.TakeDropped(); dead != (Dropped{Records: 1, Last: poison}) {
			t.Errorf("ordered %t: the queue has given up on %+v", ordered, dead)
		}
	}
}
