package commitlog

import (
	"math"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// Truncate removes all records from offset to on. If to is inside a batch, the whole batch is
// removed. Leader epochs and producers are truncated too, epochs even if to is the end of the log.
func (l *Log) Truncate(to int64) error { return l.truncateWith(to, l.producers.prepareTruncate) }

// producersAt returns a function that takes the producers' state back to offset to. mu is held.
type producersAt func(to int64) (commit func(), err error)

func (l *Log) truncateWith(to int64, producers producersAt) error {
	if l.opts.Load().FlushBeforeAck {
		// Commits that are under way tell nobody about the records that are left.
		defer l.RequestFlush()
	}
	l.change.Lock()
	defer l.change.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flusher.fmu.Lock() // a running flush would count what is being removed
	defer l.flusher.fmu.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	if to < l.store.start {
		return code.Errorf(code.OffsetOutOfRange,
			"cannot truncate %s to %d, which is before its start at %d; reset it instead", l.name(), to, l.store.start)
	}
	return l.truncate(to, producers)
}

// truncate implements Truncate. New records go into a segment of a new generation. change, mu and
// fmu are held.
func (l *Log) truncate(to int64, producers producersAt) error {
	if to >= l.store.end {
		l.store.st.Lock()
		l.store.eps = l.store.eps.Cut(to)
		l.store.stale = true
		l.store.st.Unlock()
		return nil
	}
	i := max(0, l.store.segs.search(to))
	s := l.store.segs[i]
	cut, err := l.store.boundary(s, to)
	if err != nil {
		return err
	}
	pos, at, first := cut.pos, cut.at, cut.first
	end := max(at, l.store.start)
	if first < l.store.start { // the batch that contains the start is removed as a whole, and nothing is left
		end = first
	}
	cutProducers, err := producers(at)
	if err != nil {
		return err
	}
	unstore, err := l.txns.unstoreAborted(i, at)
	if err != nil {
		return err
	}

	id := layout.SegmentID{Base: end, Gen: l.store.gen + 1}
	_ = l.d.fs.Remove(l.path(id.LogName() + ".tmp")) // left by a truncation that failed
	with, err := l.dir().create(id, ".tmp", l.opts.Load())
	if err != nil {
		return l.wrote(err)
	}
	with.h.release() // it is opened again under its final name
	with.h = nil
	old := l.store.segs[i+1:]
	if pos == 0 {
		old = l.store.segs[i:]
	}
	l.tail.drop(false)
	err = l.store.replace(old, with, 0, 0, func() {
		cutProducers()
		l.producers.changed()

		l.store.st.Lock()
		defer l.store.st.Unlock()
		unstore()
		if pos > 0 {
			s.truncate(cut)
		}
		l.store.segs = l.store.segs.replace(old, with)
		l.store.gen++
		l.endAt(end)
	})
	if err != nil {
		return err
	}
	if pos > 0 { // only to free the space: readers stop there, and so does recovery
		if h, err := l.store.acquire(s); err == nil {
			_ = h.f.Truncate(pos)
			h.release()
		}
		l.store.dropKeys(s)
		l.summarizer.summarizeLast(s)
	}
	if end >= l.store.start {
		return nil
	}
	return l.store.replace(nil, nil, end, 0, func() {
		l.store.st.Lock()
		l.store.start = end
		l.store.st.Unlock()
	})
}

// endAt ends the log at offset at. st is held.
func (l *Log) endAt(at int64) {
	l.store.end = at
	l.store.hw = min(l.store.hw, at)
	l.store.eps = l.store.eps.Cut(at)
	l.store.truncations++
	l.store.keepDamage()
	l.store.stale = true

	l.flusher.truncate(at)
	l.compactor.cleaned.truncate(at)
	l.compactor.floor.truncate(at)
	l.txns.truncate(at, &l.producers.table)
	l.reader.hints = nil
}

// ResetTo empties the log, which continues at offset. A follower that has fallen behind its
// leader's start needs this, and a log that begins with a snapshot. Leader epochs and producers are
// forgotten.
func (l *Log) ResetTo(offset int64) error { return l.ResetWith(offset, nil) }

// ResetWith is ResetTo for a log that continues with the producers in a seed.
func (l *Log) ResetWith(offset int64, seed Seed) error {
	known, err := seed.producers()
	if err != nil {
		return err
	}

	l.change.Lock()
	defer l.change.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.flusher.fmu.Lock()
	defer l.flusher.fmu.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	if err := l.writer.makeDir(); err != nil {
		return l.wrote(err)
	}
	return l.producers.withSeed(offset, seed, func() error { return l.reset(offset, known) })
}

// reset implements ResetWith. change, mu and fmu are held.
func (l *Log) reset(offset int64, known []producer.Producer) error {
	l.tail.drop(false)
	gen := l.store.gen
	if len(l.store.segs) > 0 {
		gen++
	}
	return l.store.replace(l.store.segs, nil, offset, gen, func() {
		var seeded producer.Table
		seeded.Restore(known, nil)
		l.producers.replace(&seeded)
		l.producers.changed()
		l.compactor.dropReaches(math.MaxInt64)
		l.store.st.Lock()
		defer l.store.st.Unlock()
		l.store.segs, l.store.eps = nil, nil
		l.store.gen = gen
		l.store.start = offset
		l.txns.txnIndex = txnIndex{}
		l.endAt(offset)
		l.flusher.flushed, l.store.hw = offset, offset
	})
}

// AdvanceStart moves the log's start to offset, which is at most the high watermark. Records before
// it can no longer be read, even after a crash, and segments before it are deleted.
func (l *Log) AdvanceStart(offset int64) error {
	l.change.Lock()
	defer l.change.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	if err := l.sealIfEmptied(offset); err != nil {
		return err
	}
	l.store.st.Lock()
	start, hw, segs := l.store.start, l.store.hw, l.store.segs
	l.store.st.Unlock()
	if offset <= start {
		return nil
	}
	if offset > hw {
		return code.Errorf(code.OffsetOutOfRange, "cannot move the start of %s to %d, which is after its high watermark %d",
			l.name(), offset, hw)
	}
	return l.moveStart(offset, segs)
}

// moveStart lets the log begin at offset, and deletes the segments in segs that are before it. change is held.
func (l *Log) moveStart(offset int64, segs segmentList) error {
	old := segs.before(offset)
	if len(old) == 0 {
		return l.startAt(offset, nil)
	}
	first := segs[len(old)].Base
	return l.producers.withSeed(first, l.producers.SeedAt(first), func() error { return l.startAt(offset, old) })
}

// startAt implements moveStart. old are the segments before offset. change is held.
func (l *Log) startAt(offset int64, old segmentList) error {
	return l.store.replace(old, nil, offset, 0, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.store.st.Lock()
		defer l.store.st.Unlock()
		l.store.segs = l.store.segs.replace(old)
		l.store.start = offset
		l.txns.forgetBefore(l.store.start)
		l.store.eps = l.store.eps.Advance(offset)
		l.store.keepDamage()
		l.store.stale = true
		l.d.metrics.deleted.Add(float64(len(old)))
	})
}

// sealIfEmptied seals a large active segment if a new start deletes all its records, and no retention would ever free it,
// or the disk is full.
func (l *Log) sealIfEmptied(start int64) error {
	const worthBytes = 1 << 20

	if o := l.opts.Load(); o.Tiered || !o.Delete || o.RetentionMs >= 0 && !l.d.Full() {
		return nil
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	n := len(l.store.segs)
	if n == 0 || l.store.segs[n-1].size < worthBytes || start != l.store.end {
		return nil
	}
	return l.summarizer.roll(l.store.end)
}

// retain deletes the segments that retention no longer protects, and seals an active segment that
// is too old. now is the broker's time.
func (l *Log) retain(now time.Time) error {
	o := l.opts.Load()
	if o.Tiered || !o.Delete || o.RetentionMs < 0 && o.RetentionBytes < 0 || l.Failed() != nil {
		return nil
	}
	ms := now.UnixMilli()
	l.mu.Lock()
	to, err := l.expired(o, ms)
	start := l.store.start
	l.mu.Unlock()
	if err != nil || to <= start {
		return err
	}
	l.logger().Info("segments deleted by retention", "event", "segments_deleted", "from", start, "to", to)
	return l.AdvanceStart(to)
}

// expired returns the offset below which retention deletes. mu is held.
func (l *Log) expired(o *Options, ms int64) (int64, error) {
	l.store.st.Lock()
	hw, size := l.store.hw, l.store.segs.size()
	l.store.st.Unlock()
	if n := len(l.store.segs); n > 0 && o.RetentionMs >= 0 {
		// Only the broker's clock can end an active segment that is then deleted at once. Otherwise a
		// producer with a wrong clock could delete records that nobody had time to read.
		var err error
		if s := l.store.segs[n-1]; s.size > 0 && l.store.end <= hw && ms-s.appended > o.RetentionMs {
			err = l.summarizer.roll(l.store.end)
		} else if s.straddlesRetention(o, ms) {
			_, err = l.rollEarlyLocked(s, ms, o.RetentionMs)
		}
		if err != nil {
			return 0, err
		}
	}
	return l.store.segs.retainFrom(o, l.store.start, hw, size, ms), nil
}
