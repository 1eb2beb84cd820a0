package commitlog

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"slices"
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
		err = l.putMark(start, since)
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

// swap returns the log's segments, with old replaced by with. st is held.
func (l *Log) swap(old []*segment, with ...*segment) []*segment {
	at := len(l.segs)
	if len(old) > 0 {
		at = slices.Index(l.segs, old[0])
	}
	return slices.Concat(l.segs[:at], with, l.segs[at+len(old):])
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
	i := max(0, sort.Search(len(l.segs), func(i int) bool { return l.segs[i].base > to })-1)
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
	with, err := l.create(id, ".tmp")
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
		l.segs = l.swap(old, with)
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
	l.cleaned, l.purges = min(l.cleaned, at), purges{end: min(l.purges.end, at)}
	l.eps = l.eps.cut(at)
	l.ended = slices.DeleteFunc(l.ended, func(t endedTxn) bool { return t.marker >= at })
	l.aborted = slices.DeleteFunc(slices.Clone(l.aborted), func(t abortedTxn) bool { return t.marker >= at })
	l.firstOpen = l.prod.firstOpen()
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
		l.segs, l.gen, l.start, l.eps, l.aborted = nil, gen, offset, nil, nil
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
	n := 0
	for n+1 < len(segs) && segs[n+1].base <= offset {
		n++
	}
	old := segs[:n:n]
	return l.replace(old, nil, offset, 0, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.st.Lock()
		defer l.st.Unlock()
		l.segs = l.swap(old)
		l.start = offset
		l.forgetAborted()
		l.eps = l.eps.advance(offset)
		l.keepDamage()
		l.stale = true
		l.d.metrics.deleted.Add(float64(n))
	})
}

// remove deletes the files of a replaced segment, or renames them first if
// Options.FileDeleteDelayMs asks for it.
func (l *Log) remove(s *segment) {
	l.st.Lock()
	h := s.h
	s.h = nil
	l.st.Unlock()
	if h != nil {
		h.release()
	}
	err := l.d.fs.Remove(l.path(s.indexName()))
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		name := l.path(s.logName())
		if delay := l.opts.Load().FileDeleteDelayMs; delay <= 0 {
			err = l.d.fs.Remove(name)
		} else if err = l.d.fs.Rename(name, name+".deleted"); err == nil {
			l.d.discard(name+".deleted", time.Now().Add(time.Duration(min(delay, maxDelay))*time.Millisecond))
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		l.logger().Warn("a deleted file could not be removed", "event", "file_not_removed", "path", l.path(s.logName()), "err", err)
	}
}

// maxDelay is the greatest delay in milliseconds that fits into a time.Duration.
const maxDelay = math.MaxInt64 / int64(time.Millisecond) / 2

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
	hw, size := l.hw, l.size()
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
	to := l.start
	for i := 0; i+1 < len(l.segs); i++ {
		s, next := l.segs[i], l.segs[i+1].base
		age := s.appended
		if s.greatest.time >= 0 {
			age = min(age, s.greatest.time)
		}
		if age <= o.DeletedAt {
			age += o.AwayMs
		}
		old := o.RetentionMs >= 0 && ms-age > o.RetentionMs
		large := o.RetentionBytes >= 0 && size-s.size >= o.RetentionBytes
		if next > hw || !old && !large {
			break
		}
		to, size = next, size-s.size
	}
	return to, nil
}

// errDropped is returned for a segment that was replaced or truncated after a reader found it.
// The reader tries again.
var errDropped = errors.New("the segment was replaced")
