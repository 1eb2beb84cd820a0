package commitlog

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"syscall"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
)

// segmentWriter writes to the end of a log's last segment, and starts new ones. The log's mu guards it.
type segmentWriter struct {
	*logBase
	store *segmentStore

	sealed      bool         // the directory is stopping, or the log is being set aside; appends are refused from then on
	appended    int64        // bytes since the log was opened, to tell busy logs from idle ones
	rolledEarly int64        // when Log.rollEarly has last sealed a segment, in ms, or 0
	dirtyRanges atomic.Int32 // in the queue of the directory's writeback
	copying     atomic.Bool  // Log.WriteOut was called after the last append, and so will probably follow the next
}

// ensure returns the segment to append to, and creates it and the partition's directory if
// there is none. mu is held.
func (sw *segmentWriter) ensure() (*segment, error) {
	sw.store.st.Lock()
	segs, end := sw.store.segs, sw.store.end
	sw.store.st.Unlock()
	if s := segs.last(); s != nil {
		return s, sw.store.open(s)
	}
	if err := sw.makeDir(); err != nil {
		return nil, err
	}
	return sw.begin(end)
}

// lastSegment returns the segment to append to, or what it will be if there is none. mu is held.
func (sw *segmentWriter) lastSegment() *segment {
	if s := sw.store.segs.last(); s != nil {
		return s
	}
	return newSegment(layout.SegmentID{Base: sw.store.end})
}

// put writes the pieces to the end of the segment. After an error nothing of them is left,
// or the log is offline. mu is held.
func (sw *segmentWriter) put(s *segment, pieces [][]byte, n int, o *Options, buf *[]byte) error {
	f := s.h.f
	sw.makeRoom(s, n, o)
	sw.prefill(s, n, o)
	var done int
	var err error
	switch {
	case len(pieces) == 1 && sw.copying.Load():
		sw.copying.Store(false)
		done, err = sw.d.writeback.writeInSteps(f, pieces[0], s.size)
	case len(pieces) == 1:
		done, err = f.WriteAt(pieces[0], s.size)
	case n <= copyPieces:
		b := (*buf)[:0]
		for _, p := range pieces {
			b = append(b, p...)
		}
		*buf = b
		done, err = f.WriteAt(b, s.size)
	default:
		done, err = f.WriteVecAt(pieces, s.size)
	}
	if err == nil {
		s.alloc = max(s.alloc, s.size+int64(done))
		return nil
	}
	if sw.d.hooks.keepHalf {
		s.size += int64(done)
		return err
	}
	if terr := f.Truncate(s.size); terr != nil {
		if errors.Is(err, syscall.EROFS) { // no other log of the directory can be written to either
			sw.d.fail(fmt.Errorf("write to the log of %s: %w", sw.name(), err))
		}
		sw.fail(retryable{fmt.Errorf("a write failed, and its incomplete records could not be removed: %w (%w)", err, terr)})
		return err
	}
	s.alloc = s.size
	return err
}

// mustRoll reports whether n more bytes after pending ones have to start a new segment. The
// rules are Kafka's: size, age by the batches' timestamps, and offsets that an index entry
// could not hold (KAFKA-5413). mu is held.
func (sw *segmentWriter) mustRoll(o *Options, pending, n, last, time, now int64) bool {
	s := sw.lastSegment()
	if s.size+pending == 0 {
		return false
	}
	if s.full.Load() || s.size+pending+n > o.SegmentBytes || last-s.Base > math.MaxInt32 {
		return true
	}
	if o.SegmentMs == math.MaxInt64 || s.size == 0 {
		return false
	}
	age := now - s.appended
	if s.firstTime >= 0 {
		age = time - s.firstTime
	}
	return age > o.SegmentMs-min(s.jitter, o.SegmentMs)
}

// roll seals the last segment and starts a new one at base. mu is held.
func (sw *segmentWriter) roll(base int64) error {
	s := sw.store.segs.last()
	if s.alloc > s.size && s.h != nil {
		if err := s.h.f.Truncate(s.size); err != nil {
			return sw.wrote(err)
		}
		s.alloc = s.size
	}
	if _, err := sw.begin(base); err != nil {
		return sw.wrote(err)
	}

	round := sw.store.walRound(s)
	sw.store.st.Lock()
	s.walRound = round
	if !sw.opts.Load().FlushBeforeAck {
		sw.queueDirty(s, s.size, 1)
	}
	sw.store.st.Unlock()

	sw.d.openSegments.add(sw.store, s)
	return nil
}

// writable reports whether the last segment accepts writes, and removes what a failed one has left. mu is held.
func (sw *segmentWriter) writable() bool {
	s := sw.store.segs.last()
	h, err := sw.store.acquire(s)
	if err != nil {
		return false
	}
	defer h.release()
	if h.f.Gone() {
		return false
	}
	if _, err := h.f.WriteAt([]byte{0}, s.size); err != nil || h.f.Truncate(s.size) != nil {
		return false
	}
	s.alloc = s.size
	return true
}

// makeDir creates the partition's directory, with the file that marks the log's start. mu is
// held.
func (sw *segmentWriter) makeDir() error {
	if sw.store.made {
		return nil
	}
	if err := sw.d.fs.MkdirAll(sw.path("")); err != nil {
		return err
	}
	if err := sw.dir().putMark(sw.store.start, 0); err != nil {
		return err
	}
	sw.store.st.Lock()
	sw.store.made = true
	sw.store.st.Unlock()
	return nil
}

// begin starts a new last segment at base. mu is held.
func (sw *segmentWriter) begin(base int64) (*segment, error) {
	s, err := sw.dir().create(layout.SegmentID{Base: base, Gen: sw.store.gen}, "", sw.opts.Load())
	if err != nil {
		return nil, err
	}
	sw.store.st.Lock()
	sw.store.segs = sw.store.segs.add(s)
	sw.store.stale = true // also if nothing can be written to the file; otherwise the next start would create it again
	sw.store.st.Unlock()
	return s, nil
}

// makeRoom prepares space at the end of a busy log, in steps that double. A durable log gets none, because each of
// its fsyncs would have to mark a part of that space as written.
func (sw *segmentWriter) makeRoom(s *segment, n int, o *Options) {
	need := s.size + int64(n)
	if need <= s.alloc || sw.appended < sw.d.opt.hot || sw.d.opt.NoPreallocation || o.FlushBeforeAck {
		return
	}
	to := min(need+min(sw.appended, allocStep), o.SegmentBytes)
	if to <= need || sw.d.noAlloc.Load() {
		return
	}
	switch err := s.h.f.Allocate(s.size, to-s.size, false); {
	case err == nil:
		s.alloc = to
	case errors.Is(err, errors.ErrUnsupported):
		sw.d.noAlloc.Store(true)
	}
}

// releaseSpace gives back the space that was prepared at the end of the last segment. mu is held.
func (sw *segmentWriter) releaseSpace() {
	s := sw.store.segs.last()
	if s != nil && s.alloc > s.size && s.h != nil && s.h.f.Truncate(s.size) == nil {
		s.alloc = s.size
	}
}

// checkOpen returns an error if the directory is stopping. mu is held.
func (sw *segmentWriter) checkOpen() error {
	if sw.sealed || sw.deleted() {
		return code.Errorf(code.KafkaStorageError, "log %s is being closed", sw.name())
	}
	return nil
}
