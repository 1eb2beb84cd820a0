package tier

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

func TestMergesWriteAByteAFewTimesAndLeaveFewExtents(t *testing.T) {
	const uploads, intervalMs = 3000, int64(15 * time.Minute / time.Millisecond)
	widest := tailLimits{bytes: defaultObjectBytes / smallFraction, ageMs: maxMergeAge.Milliseconds()}

	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(seed, 0))
		limits := tailLimits{bytes: widest.bytes, ageMs: widest.ageMs >> r.IntN(5)}
		least, spread := int64(100)<<r.IntN(14), 1+r.IntN(8)

		var extents []tiering.Extent
		var produced, written, settled int64
		for n := range int64(uploads) {
			now := n * intervalMs
			next := tiering.Extent{Base: n, End: n + 1, Bytes: least << r.IntN(spread), FirstUpload: now, LastUpload: now}
			produced += next.Bytes

			parts := limits.toMerge(limits.tail(extents, now), next.Bytes, now)
			next = tiering.Summarize(append(parts, next))
			extents = append(extents[:len(extents)-len(parts)], next)
			written += next.Bytes

			// A restore relies on all that it does not copy.
			if next.Base < settled || next.LastUpload-next.FirstUpload >= limits.ageMs {
				t.Fatalf("seed %d: %+v is too long, or replaces records before %d", seed, next, settled)
			}
			if kept := len(extents) - len(widest.tail(extents, now)); kept > 0 {
				settled = max(settled, extents[kept-1].End)
			}

			if most := produced/limits.bytes + now/(limits.ageMs/2) + 50; int64(len(extents)) > most {
				t.Fatalf("seed %d: %d uploads leave %d extents", seed, n+1, len(extents))
			}
		}
		if written > 5*produced {
			t.Errorf("seed %d: %d bytes were written for %d", seed, written, produced)
		}
	}
}
