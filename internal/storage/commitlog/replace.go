package commitlog

import (
	"errors"
	"io"
	"sort"
	"time"

	"github.com/klamm/klamm/internal/protocol/code"
)

// replace is the only way by which records leave a log. It replaces old, which are consecutive
// segments, by with, or by nothing if with is nil.
//
//	retention   old are the first segments, and the log begins at start from now on
//	reset       old are all, and only generations from since on count
//	truncation  old are the last ones, and with is empty
//	cleaning    with holds what is left of old, and with.until is where they end
//
// It takes effect by renaming one file in the partition's directory: either the file of with,
// which is complete and has .tmp added to its name, or the file that marks the log's start. A crash
// before that leaves the log as it was, and a crash after it leaves the log as it is now. Recovery
// removes the files of old. publish shows the change to readers. change is held.
func (l *Log) replace(old []*segment, with *segment, start int64, since uint32, publish func()) error {
	var err error
	if with != nil {
		err = l.d.fs.Rename(l.path(with.logName()+".tmp"), l.path(with.logName()))
	} else {
		err = l.dir().putMark(start, since)
	}
	if err == nil && !l.d.hooks.noNameSync {
		err = l.syncNames()
	}
	if err != nil {
		return l.wrote(err)
	}
	publish()
	for _, s := range old {
		l.remove(s)
	}
	return nil
}

// Truncate removes all records from offset to on. If to is inside a batch, the whole batch is
// removed. Leader epochs and producers are truncated too, epochs even if to is the end of the log.
func (l *Log) Truncate(to int64) error {
	if l.opts.Load().FlushBeforeAck {
		// Commits that are under way tell nobody about the records that are left.
		defer l.RequestFlush()
	}
	l.change.Lock()
	defer l.change.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fmu.Lock() // a running flush would count what is being removed
	defer l.fmu.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	if to < l.start {
		return code.Errorf(code.OffsetOutOfRange, "cannot truncate %s to %d, which is before its start at %d; reset it instead", l.name(), to, l.start)
	}
	return l.truncate(to)
}

// truncate implements Truncate. New records go into a segment of a new generation. change, mu and
// fmu are held.
func (l *Log) truncate(to int64) error {
	if to >= l.end {
		l.st.Lock()
		l.eps = l.eps.cut(to)
		l.stale = true
		l.st.Unlock()
		return nil
	}
	i := max(0, l.segs.search(to))
	s := l.segs[i]
	pos, at, first, greatest, firstTime, err := l.boundary(s, to)
	if err != nil {
		return err
	}
	end := max(at, l.start)
	if first < l.start { // the batch that contains the start is removed as a whole, and nothing is left
		end = first
	}
	if !l.prod.cut(at) {
		if err := l.rebuildProducers(at); err != nil {
			return err
		}
	}
	id := segmentID{base: end, gen: l.gen + 1}
	_ = l.d.fs.Remove(l.path(id.logName() + ".tmp")) // left by a truncation that failed
	with, err := l.dir().create(id, ".tmp", l.opts.Load())
	if err != nil {
		return l.wrote(err)
	}
	with.h.release() // it is opened again under its final name
	with.h = nil
	old := l.segs[i+1:]
	if pos == 0 {
		old = l.segs[i:]
	}
	l.dropTail(false)
	err = l.replace(old, with, 0, 0, func() {
		l.st.Lock()
		defer l.st.Unlock()
		if pos > 0 {
			s.size, s.synced, s.greatest, s.firstTime = pos, min(s.synced, pos), greatest, firstTime
			n := sort.Search(len(s.index), func(i int) bool { return int64(s.index[i].pos) >= pos })
			s.index, s.indexFile = s.index[:n:n], false
		}
		l.segs = l.segs.replace(old, with)
		l.gen++
		l.endAt(end)
	})
	if err != nil {
		return err
	}
	if pos > 0 { // only to free the space: readers stop there, and so does recovery
		if h, err := l.acquire(s); err == nil {
			_ = h.f.Truncate(pos)
			h.release()
		}
	}
	if end >= l.start {
		return nil
	}
	return l.replace(nil, nil, end, 0, func() {
		l.st.Lock()
		l.start = end
		l.st.Unlock()
	})
}

// endAt ends the log at offset at. st is held.
func (l *Log) endAt(at int64) {
	l.end, l.flushed, l.hw, l.direct = at, min(l.flushed, at), min(l.hw, at), at
	l.cuts++
	l.cleaned.truncate(at)
	l.eps = l.eps.cut(at)
	l.txns.truncate(at, &l.prod)
	l.records = max(0, l.end-l.flushed)
	l.hints = nil
	l.keepDamage()
	l.stale = true
}

// boundary returns where the last batch of s before offset to ends, the first offset that is
// removed, and the timestamps up to there.
func (l *Log) boundary(s *segment, to int64) (pos, at, first int64, greatest stamp, firstTime int64, err error) {
	h, err := l.acquire(s)
	if err != nil {
		return 0, 0, 0, stamp{}, 0, err
	}
	defer h.release()
	greatest, firstTime, at = stamp{-1, -1}, -1, s.base
	w := l.walk(s, h, 0, s.base, s.size, 64<<10)
	defer w.close()
	for {
		b, err := w.header()
		if err == io.EOF {
			return pos, at, to, greatest, firstTime, nil
		}
		if err == nil && b.LastOffset() >= to {
			return pos, at, min(to, b.BaseOffset()), greatest, firstTime, nil
		}
		if err != nil {
			if err = l.over(s, w, err); err != nil {
				return 0, 0, 0, greatest, firstTime, l.readError(err)
			}
			continue
		}
		if w.pos == 0 {
			firstTime = b.MaxTimestamp()
		}
		if b.MaxTimestamp() > greatest.time {
			greatest = stamp{b.MaxTimestamp(), b.BaseOffset()}
		}
		w.next(b)
		pos, at = w.pos, w.off
	}
}

// ResetTo empties the log, which continues at offset. A follower that has fallen behind its
// leader's start needs this, and a log that begins with a snapshot. Leader epochs and producers are
// forgotten.
func (l *Log) ResetTo(offset int64) error {
	l.change.Lock()
	defer l.change.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fmu.Lock()
	defer l.fmu.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	if err := l.makeDir(); err != nil {
		return l.wrote(err)
	}
	l.dropTail(false)
	gen := l.gen
	if len(l.segs) > 0 {
		gen++
	}
	return l.replace(l.segs, nil, offset, gen, func() {
		l.prod = producers{}
		l.st.Lock()
		defer l.st.Unlock()
		l.segs, l.gen, l.start, l.eps, l.txns.aborted = nil, gen, offset, nil, nil
		l.endAt(offset)
		l.flushed, l.hw = offset, offset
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
	l.st.Lock()
	start, hw, segs := l.start, l.hw, l.segs
	l.st.Unlock()
	if offset <= start {
		return nil
	}
	if offset > hw {
		return code.Errorf(code.OffsetOutOfRange, "cannot move the start of %s to %d, which is after its high watermark %d", l.name(), offset, hw)
	}
	old := segs.before(offset)
	return l.replace(old, nil, offset, 0, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.st.Lock()
		defer l.st.Unlock()
		l.segs = l.segs.replace(old)
		l.start = offset
		l.txns.forgetBefore(l.start)
		l.eps = l.eps.advance(offset)
		l.keepDamage()
		l.stale = true
		l.d.metrics.deleted.Add(float64(len(old)))
	})
}

// remove closes a replaced segment and deletes its files.
func (l *Log) remove(s *segment) {
	l.st.Lock()
	h := s.h
	s.h = nil
	l.st.Unlock()
	if h != nil {
		h.release()
	}
	l.dir().delete(s.segmentID, l.opts.Load())
}

// retain deletes the segments that retention no longer protects, and seals an active segment that
// is too old. now is the broker's time.
func (l *Log) retain(now time.Time) error {
	o := l.opts.Load()
	if !o.Delete || o.RetentionMs < 0 && o.RetentionBytes < 0 || l.Failed() != nil {
		return nil
	}
	ms := now.UnixMilli()
	l.mu.Lock()
	to, err := l.expired(o, ms)
	start := l.start
	l.mu.Unlock()
	if err != nil || to <= start {
		return err
	}
	l.logger().Info("segments deleted by retention", "event", "segments_deleted", "from", start, "to", to)
	return l.AdvanceStart(to)
}

// expired returns the offset below which retention deletes. mu is held.
func (l *Log) expired(o *Options, ms int64) (int64, error) {
	l.st.Lock()
	hw, size := l.hw, l.segs.size()
	l.st.Unlock()
	if n := len(l.segs); n > 0 && o.RetentionMs >= 0 {
		// Only the broker's clock can end the active segment. Otherwise a producer with a
		// wrong clock could delete records that nobody had time to read.
		if s := l.segs[n-1]; s.size > 0 && l.end <= hw && ms-s.appended > o.RetentionMs {
			if err := l.roll(l.end); err != nil {
				return 0, err
			}
		}
	}
	return l.segs.retainFrom(o, l.start, hw, size, ms), nil
}

// errDropped is returned for a segment that was replaced or truncated after a reader found it.
// The reader tries again.
var errDropped = errors.New("the segment was replaced")

// rebuildProducers builds the producers' state from the batches below to. mu is held.
func (l *Log) rebuildProducers(to int64) error {
	l.prod = producers{}
	now := l.Now().UnixMilli()
	for _, s := range l.segs {
		if s.base >= to {
			break
		}
		if err := l.producersIn(s, to, now); err != nil {
			return l.readError(err)
		}
	}
	l.prod.ended, l.prod.aborted = nil, nil // the log has them
	return nil
}

func (l *Log) producersIn(s *segment, to, now int64) error {
	h, err := l.acquire(s)
	if errors.Is(err, code.CorruptMessage) {
		return nil
	}
	if err != nil {
		return err
	}
	defer h.release()
	w := l.walk(s, h, 0, s.base, s.size, 64<<10)
	defer w.close()
	for {
		b, err := w.header()
		if err == io.EOF || err == nil && b.BaseOffset() >= to {
			return nil
		}
		if err == nil && b.IsControl() {
			b, err = w.batch()
		}
		if err != nil {
			if err = l.over(s, w, err); err != nil {
				return err
			}
			continue
		}
		l.prod.apply(b, now, nil)
		w.next(b)
	}
}
