package journal

import (
	"bytes"
	"testing"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzJournal(f *testing.F) {
	u := &Unit{ID: layout.ID{Topic: "t", Partition: 3}, Start: 1, HighWatermark: 2, Point: 9,
		Segments: []layout.Segment{{Size: 100, MaxTime: 1, MaxTimeOffset: 2, FirstTime: 1, Appended: 2}},
		Epochs:   leaderepoch.History{{Epoch: 1, Start: 2}}, Producers: []producer.Producer{{ID: 4, N: 1, TxnStart: -1, LastMarker: -1, Coordinator: -1}}, Ended: []producer.Ended{{Start: 1, Marker: 2}}}
	whole := new(file).appendHead(nil)
	whole = framing.Append(whole, frameGroup, func(b []byte) []byte {
		return framing.Append(b, frameUnit, func(b []byte) []byte { return appendUnit(b, u) })
	})
	whole = framing.Append(whole, frameClean, nil)
	mutate.Add(f, 100, whole)
	mutate.Add(f, 100, appendUnit(nil, u))
	mutate.Add(f, 100, []byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		l, err := loadJournal(b)
		if err == nil {
			for name, r := range l.units {
				p, n := framing.Next(b[r.pos : r.pos+r.n])
				if _, _, amendment := amendedName(p); n == 0 || p[0] != frameUnit && !amendment {
					t.Fatalf("the unit of %s is no unit", name)
				}
			}
			if l.clean && l.end != int64(len(b)) {
				t.Fatal("clean with bytes behind")
			}
		}
		if u, err := parseUnit(b); err == nil {
			again, err := parseUnit(appendUnit(nil, u))
			if err != nil || !bytes.Equal(appendUnit(nil, again), appendUnit(nil, u)) {
				t.Fatalf("%+v is not what it encodes to: %v", u, err)
			}
		}
		// The bytes in a frame with a sum that holds.
		framed := framing.Append(new(file).appendHead(nil), frameGroup, func(c []byte) []byte {
			return framing.Append(c, frameUnit, func(c []byte) []byte { return append(c, b...) })
		})
		if _, err := loadJournal(framed); err != nil {
			t.Fatal(err)
		}
	})
}

func FuzzAmendment(f *testing.F) {
	base := func() *Unit {
		return &Unit{ID: layout.ID{Topic: "t"}, Point: 9, Segments: []layout.Segment{{Size: 100}, {Base: 5}}}
	}
	u := base()
	u.Segments, u.StoredTo, u.Idle = u.Segments[1:], 5, []producer.IdleRef{{ID: 3, Size: 90}}
	payload, _ := framing.Next(appendAmendment(nil, u))
	_, amendment, _ := amendedName(payload)
	mutate.Add(f, 100, amendment)

	f.Fuzz(func(t *testing.T, b []byte) {
		if u, err := amend(base(), b); err == nil && (len(u.Segments) != 2 || u.Segments[1].Base != 5 || u.StoredTo > 5) {
			t.Fatalf("%+v", u)
		}
	})
}
