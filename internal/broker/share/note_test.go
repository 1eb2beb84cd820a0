package share

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// FuzzNote checks that no note keeps a job from its workers for longer than a lock or its delay.
func FuzzNote(f *testing.F) {
	for _, note := range []string{"\x01\x01\x80\x80\xf1\xc5\xb1\x34", "\x01\x02worker", "\x01\x03exit code 1", "\x02\x01"} {
		mutate.Add(f, 100, []byte(note))
	}

	f.Fuzz(func(t *testing.T, note []byte) {
		o := Options{MaxDeliveries: 5, Lock: time.Minute, MaxLocks: 10, MaxWaiting: 10, Delay: time.Second, MaxDelay: time.Hour}
		o.Queue, o.Notes = true, true
		now := time.Unix(1_800_000_000, 0)

		p, err := Load(0, []wire.ReadShareGroupStateResponseStateBatch{{DeliveryCount: 2, Tags: noteTags(note)}})
		if err != nil {
			t.Fatal(err)
		}
		p.Resume(Instant{Now: now, Wall: now}, &o)

		now = now.Add(o.Lock)
		p.Expire(now, &o)
		got := p.Acquire(now, &o, &Want{Member: "next", Records: 1}, &Read{Batches: []Span{{}}})
		if len(got) != 1 || got[0].Deliveries != 3 {
			t.Errorf("after a lock, a worker gets %+v", got)
		}
	})
}
