package commitlog

import (
	"fmt"
	"math"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/indexfile"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
)

// A batch's CRC leaves out its base offset, its length and its leader epoch. A wrong length makes the CRC fail. The other two
// are compared with the neighboring batches, and with what the log knows apart from the segment's bytes.

// segmentFacts is what a log knows about a segment at one moment, without reading it. The slices are shared, and never change.
type segmentFacts struct {
	// base and end are the offsets between which all batches lie.
	base, end int64
	// lastEnd is the offset after the last batch of the walk, or -1 if that is unknown.
	lastEnd int64
	// uncleaned says that no cleaner has written the segment, so that a gap in it is unlikely.
	uncleaned bool
	// index may lack its first entries, or all of them.
	index  []indexfile.Entry
	epochs leaderepoch.History
}

// noFacts contradicts no batch.
var noFacts = segmentFacts{end: math.MaxInt64, lastEnd: -1}

// facts returns what is known about s, for a walk that stops at position stop. st is held.
func (ls *segmentState) facts(s *segment, stop int64) segmentFacts {
	i := ls.segs.search(s.Base)
	if i < 0 || ls.segs[i] != s { // only a view still has it
		return noFacts
	}

	f := segmentFacts{base: s.Base, end: ls.segs.endOf(i, ls.end), lastEnd: -1, index: s.index, epochs: ls.eps}
	f.uncleaned = s.Until == 0
	if f.uncleaned && stop == s.size { // a cleaner may have removed the last batches of its own segments
		f.lastEnd = f.end
	}
	return f
}

// nextIndexed returns the position and the offset of the first indexed batch after pos.
func (f *segmentFacts) nextIndexed(pos int64) (at, offset int64, ok bool) {
	later := entriesAfter(f.index, uint32(pos))
	if len(later) == 0 {
		return 0, 0, false
	}
	return int64(later[0].Pos), f.base + int64(later[0].Rel), true
}

// allow returns an error if the segment cannot have a batch with the offsets and the epoch of b.
func (f *segmentFacts) allow(b record.Batch) error {
	if b.NextOffset() > f.end {
		return fmt.Errorf("%w: offset %d, and the segment ends at %d", errBad, b.LastOffset(), f.end)
	}

	epoch, want := b.LeaderEpoch(), f.epochs.At(b.LastOffset())
	if want >= 0 && epoch != want {
		return fmt.Errorf("%w: leader epoch %d, and %d was expected", errBad, epoch, want)
	}

	// The history begins after a first batch that recovery has found damaged. A repair must not copy that one as intact.
	if want < 0 && len(f.epochs) > 0 && (epoch < -1 || epoch > f.epochs[0].Epoch) {
		return fmt.Errorf("%w: leader epoch %d before batches of epoch %d", errBad, epoch, f.epochs[0].Epoch)
	}
	return nil
}

// check returns what is wrong with the complete batch b at the walker's position.
func (w *walker) check(b record.Batch) error {
	if err := b.Check(); err != nil {
		return err
	}
	return w.checkHeader(b)
}

// checkHeader is check for the fields that the CRC leaves out. It needs only the header of b.
func (w *walker) checkHeader(b record.Batch) error {
	if err := w.follows(b, w.facts.lastEnd); err != nil {
		return err
	}

	// Misplaced batches agree with each other, and would pass for the records after a gap.
	if b.BaseOffset() != w.off {
		if _, offset, ok := w.facts.nextIndexed(w.pos); ok && b.NextOffset() > offset {
			return outOfOrder(b, w.off)
		}
	}

	return w.facts.allow(b)
}

// checked returns the batch at the walker's position once it has passed check, or an error like header.
func (w *walker) checked() (record.Batch, error) {
	b, err := w.batch()
	if err == nil {
		err = w.check(b)
	}
	return b, err
}

// freshFor is for how long bytes that this process has written are sent without a check, if the page cache has them. They
// were checked on their way in. After a longer time, the cache may have dropped them and read them from the disk again.
const freshFor = 4000 // ms

// freshBytes says from where on a segment was written within freshFor. The zero value says that nothing was.
type freshBytes struct {
	// Each mark is the position and the broker's time of an append. The newer one is at least half of freshFor later.
	older, newer freshMark
}

type freshMark struct{ pos, time int64 }

// note records an append at a position.
func (f *freshBytes) note(pos, now int64) {
	if age := now - f.newer.time; age < 0 || age >= freshFor/2 {
		f.older, f.newer = f.newer, freshMark{pos, now}
	}
}

// covers reports whether everything from pos on is fresh.
func (f *freshBytes) covers(pos, now int64) bool {
	return f.older.covers(pos, now) || f.newer.covers(pos, now)
}

func (m freshMark) covers(pos, now int64) bool {
	return m.time > 0 && pos >= m.pos && now >= m.time && now-m.time < freshFor
}
