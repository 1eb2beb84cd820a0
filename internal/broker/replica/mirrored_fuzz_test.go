package replica

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// Batches are refused without a trace, or else the log gives them back, also after a restart.
func FuzzAppendMirrored(f *testing.F) {
	producer := &record.Producer{ID: 1}
	marker, _ := Marker{ProducerID: 1}.batch(now)
	marker.SetBaseOffset(1 << 33)
	mutate.Add(f, 300, slices.Concat[[]byte](
		batch(record.BuilderOptions{BaseOffset: 5}, "a", "b"),
		batch(record.BuilderOptions{BaseOffset: 9, Producer: producer, Transactional: true}, "c"),
		record.EmptyBatch(12, 0),
		marker,
	), uint16(6))

	f.Fuzz(func(t *testing.T, batches []byte, start uint16) {
		batches = slices.Clone(batches)
		var want []int64
		for b, rest, err := record.Next(batches); err == nil; b, rest, err = record.Next(rest) {
			b.Seal() // or few changes would get past the CRC
			if b.Count() > 0 && b.LastOffset() >= int64(start) {
				want = append(want, b.BaseOffset())
			}
		}

		b := startBroker(t)
		b.topic("t", 1, 1, sole, mirroring.KeyName+"=m")
		p := b.get("t", 0)
		a := mirroring.Append{Mirror: "m", Start: int64(start)}
		err := p.AppendMirrored(t.Context(), &Produced{Records: batches}, a, plain())
		if err != nil {
			if c := code.Of(err); c != code.CorruptMessage && c != code.InvalidRecord || p.Log().Bounds().End != 0 {
				t.Fatalf("the log ends at %d after %v", p.Log().Bounds().End, err)
			}
			return
		}

		must(t, b.stop())
		b = startBrokerOn(t, b.disk, 1)
		b.topic("t", 1, 1, sole, mirroring.KeyName+"=m")
		log := b.get("t", 0).Log()

		var got []int64
		var s commitlog.Slice
		defer s.Release()
		for at, end := log.Bounds().Start, log.Bounds().End; at < end; at = s.NextOffset() {
			must(t, log.Read(&s, at, end, 1, true, commitlog.ReadBytes))
			if read := record.Batch(s.Bytes()); read.Count() > 0 {
				got = append(got, read.BaseOffset())
			}
		}
		same(t, got, want)
	})
}
