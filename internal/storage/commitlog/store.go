package commitlog

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/indexfile"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// segmentStore owns the segments of a log: their list and their open files, the offsets and leader epochs in them, and what is
// known to be damaged. It depends on no other part of the log. damage.go, index.go and missingfiles.go have more of its methods.
type segmentStore struct {
	*logBase
	held atomic.Pointer[Damage] // why appends are refused, or nil

	// erased is the set from SetErased, or nil if that is empty. It changes with st held.
	erased atomic.Pointer[erasure.Set]

	// saving allows one write to the index files at a time. Nobody waits for it.
	saving sync.Mutex

	// st guards what follows, and the fields of the segments. The log's other parts use it too for what readers have to see
	// together with the offsets. It is never held across I/O.
	st sync.Mutex
	segmentState
	truncations uint32  // counts truncations since the log was opened
	views       []*View // the open ones
	copies      copyLock
	// erasures counts the changes of erased, and erasedAt is the count for which Erase has last succeeded.
	erasures, erasedAt uint32
}

// epochAt implements Log.EpochAt.
func (ss *segmentStore) epochAt(offset int64) int32 {
	ss.st.Lock()
	defer ss.st.Unlock()
	return ss.eps.At(offset)
}

// close closes the files of all segments, and marks the log as gone.
func (ss *segmentStore) close() {
	ss.st.Lock()
	ss.gone.Store(true)
	ss.setDamage(nil)

	var open []*handle
	for _, s := range ss.segs {
		if s.h != nil {
			open = append(open, s.h)
			s.h = nil
		}
	}
	ss.st.Unlock()

	for _, h := range open {
		h.release()
	}
}

// closeSealed closes the file of a sealed segment. It reports false if the segment still needs an fsync, and so stays open.
func (ss *segmentStore) closeSealed(s *segment) bool {
	ss.st.Lock()
	h := s.h
	if h == nil || s.synced < s.size {
		ss.st.Unlock()
		return h == nil
	}

	s.h = nil
	ss.st.Unlock()

	h.release()
	return true
}

// publish shows readers the written batches. mu and st are held.
func (ss *segmentStore) publish(s *segment, pieces [][]byte, now, end int64) {
	interval := ss.d.indexInterval(ss.opts.Load())
	pos, room := s.size, cap(s.index)
	s.fresh.note(s.size, now)
	for _, p := range pieces {
		for len(p) > 0 {
			b := record.Batch(p)
			n := b.Size()
			s.note(pos, b.BaseOffset(), b.MaxTimestamp(), interval)
			if b.Count() == 0 { // fresh bytes are sent unseen, and Slice.HasEmpty has to know of empty batches
				s.fresh = freshBytes{}
			}
			pos += int64(n)
			p = p[n:]
		}
	}
	ss.d.indexes.grow(cap(s.index)-room, indexfile.EntrySize)
	s.size, s.appended = pos, now
	ss.end = end
	ss.stale = true
}

// open opens the segment's file, unless it is open.
func (ss *segmentStore) open(s *segment) error {
	h, err := ss.acquire(s)
	if err == nil {
		h.release()
	}
	return err
}

// acquire returns the segment's open file. The caller releases it.
func (ss *segmentStore) acquire(s *segment) (*handle, error) {
	ss.st.Lock()
	if h := s.h; h != nil {
		h.refs.Add(1)
		ss.st.Unlock()
		return h, nil
	}
	ss.st.Unlock()
	f, err := ss.d.fs.Open(ss.path(s.LogName()))
	if err != nil {
		return nil, ss.unopened(s, err)
	}
	size, err := f.Size()
	if err != nil {
		f.Close()
		return nil, ss.unopened(s, err)
	}
	h := newHandle(f)
	ss.st.Lock()
	if s.h != nil { // somebody else was faster
		other := s.h
		other.refs.Add(1)
		ss.st.Unlock()
		h.release()
		return other, nil
	}
	short := size < s.size
	h.refs.Add(1)
	s.h = h
	s.alloc = max(s.alloc, size)
	sealed := len(ss.segs) > 0 && ss.segs.last() != s
	ss.st.Unlock()
	if sealed {
		ss.d.openSegments.add(ss, s)
	}
	if short { // what is left of it may be the last intact copy of some batches, so it stays readable
		ss.d.scrubber.suspect(ss, s)
	}
	return h, nil
}

// unopened handles a segment whose file cannot be opened. In a sealed segment this is damage, and the rest of the log can
// still be used. So it is if the last segment is missing, but then the log refuses appends until it is repaired.
func (ss *segmentStore) unopened(s *segment, err error) error {
	missing := false
	if errors.Is(err, fs.ErrNotExist) {
		_, dirErr := ss.d.fs.Stat(ss.path(""))
		missing = dirErr == nil
	}

	ss.st.Lock()
	i := slices.Index(ss.segs, s)
	dropped := i < 0 && !ss.deleted()
	var d *Damage
	if i >= 0 && (i+1 < len(ss.segs) || missing && s.size > 0) {
		d = &Damage{From: s.Base, To: ss.segs.endOf(i, ss.end), Path: ss.path(s.LogName()), reason: err, seg: s}
		d.tail = i+1 == len(ss.segs)
	}
	ss.st.Unlock()

	switch {
	case dropped:
		return errDropped
	case errors.Is(err, disk.ErrNoDescriptor):
		return storageError(err)
	case d == nil:
		return ss.lost(ss.path(s.LogName()), retryable{err})
	}
	if err := ss.d.reachable(); err != nil {
		return err
	}

	ss.report(d)
	return d
}

// walkFrom returns a walker over s that begins at or before the batch with offset. It reads in the background.
func (ss *segmentStore) walkFrom(s *segment, h *handle, offset int64, step int) *walker {
	ss.st.Lock()
	pos, off := s.locate(offset)
	size := s.size
	ss.st.Unlock()

	w := ss.walk(s, h, pos, off, size, step)
	w.cold = ss.d.coldReads(iosched.Bulk)
	return w
}

// boundary is where a truncation ends a segment.
type boundary struct {
	pos, at  int64 // where the last batch that stays ends, in the file and in the log
	first    int64 // the first offset that is removed
	greatest stamp // of the batches that stay
}

// boundary returns the boundary after the last batch of s that ends before offset to. The log's mu is held.
func (ss *segmentStore) boundary(s *segment, to int64) (boundary, error) {
	if to <= s.Base { // its file may be missing
		return boundary{at: s.Base, first: to, greatest: stamp{-1, -1}}, nil
	}

	h, err := ss.acquire(s)
	if err != nil {
		return boundary{}, err
	}
	defer h.release()

	// The walk has to see the last batch that stays, because a gap may follow it. That batch begins before the one with to.
	if err := ss.needIndex(s, h, s.Base, iosched.Foreground); err != nil {
		return boundary{}, ss.readError(err)
	}
	ss.st.Lock()
	pos, _ := s.locate(to)
	pos, at := s.floor(pos - 1)
	ss.st.Unlock()

	w := ss.walk(s, h, pos, at, s.size, 64<<10)
	defer w.close()

	end := boundary{pos: pos, at: at, first: to}
	for {
		b, err := w.header()
		if err == io.EOF {
			break
		}
		if err != nil {
			if err = ss.over(s, w, err); err != nil {
				return boundary{}, ss.readError(err)
			}
			continue
		}
		if b.LastOffset() >= to {
			end.first = min(to, b.BaseOffset())
			break
		}

		w.next(b)
		end.pos, end.at = w.pos, w.off
	}

	if end.greatest, err = ss.greatestBefore(s, h, end.at, iosched.Foreground); err != nil {
		return boundary{}, ss.readError(err)
	}
	return end, nil
}

// replacement returns an empty segment, without a file, that can replace old, which end at offset until.
func (ss *segmentStore) replacement(old segmentList, until int64) *segment {
	id := layout.SegmentID{Base: old[0].Base, Until: until}
	appended := int64(0)
	ss.st.Lock()
	for _, s := range old {
		id.Gen = max(id.Gen, s.Gen+1)
		appended = max(appended, s.appended)
	}
	ss.st.Unlock()
	s := newEmptySegment(id)
	s.appended = appended
	return s
}

// replace is the only way by which records leave a log. It replaces old, which are consecutive
// segments, by with, or by nothing if with is nil.
//
//	retention   old are the first segments, and the log begins at start from now on
//	reset       old are all, and only generations from since on count
//	truncation  old are the last ones, and with is empty
//	cleaning    with holds what is left of old, and with.until is where they end; so it is in a repair or a rewrite
//
// It takes effect by renaming one file in the partition's directory: either the file of with,
// which is complete and has .tmp added to its name, or the file that marks the log's start. A crash
// before that leaves the log as it was, and a crash after it leaves the log as it is now. Recovery
// removes the files of old. publish shows the change to readers. change is held.
func (ss *segmentStore) replace(old []*segment, with *segment, start int64, since uint32, publish func()) error {
	var err error
	if with != nil {
		err = ss.d.fs.Rename(ss.path(with.LogName()+".tmp"), ss.path(with.LogName()))
	} else {
		err = ss.dir().putMark(start, since)
	}
	if err == nil && !ss.d.hooks.noNameSync {
		err = ss.syncNames()
	}
	if err != nil {
		return ss.wrote(err)
	}
	publish()
	for _, s := range old {
		ss.keepForViews(s)
		ss.remove(s)
	}
	return nil
}

// remove closes a replaced segment and deletes its files.
func (ss *segmentStore) remove(s *segment) {
	ss.st.Lock()
	h := s.h
	s.h = nil
	ss.st.Unlock()
	if h != nil {
		h.release()
	}
	ss.dir().delete(s.SegmentID, ss.opts.Load())
	ss.d.noteObsolete(ss.walRound(s))
}

// syncNames makes the partition's directory and the names of its files durable.
func (ss *segmentStore) syncNames() error {
	ss.st.Lock()
	durable := ss.durable
	ss.st.Unlock()
	if !durable {
		if err := ss.dir().syncParent(); err != nil {
			return err
		}
		ss.st.Lock()
		ss.durable = true
		ss.st.Unlock()
	}
	return ss.dir().sync(ss.lost)
}

// markStale notes that the journal is behind.
func (ss *segmentStore) markStale() {
	ss.st.Lock()
	ss.stale = true
	ss.st.Unlock()
}

// errDropped is returned for a segment that was replaced or truncated after a reader found it.
// The reader tries again.
var errDropped = errors.New("the segment was replaced")
