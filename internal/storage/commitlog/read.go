package commitlog

import (
	"errors"
	"fmt"
	"io"
	"sort"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// ReadMode says in which form Read returns records.
type ReadMode int8

const (
	// ReadBytes returns bytes in memory.
	ReadBytes ReadMode = iota
	// ReadRanges also allows a range of a file, for sendfile, if at least SendfileMin bytes
	// are contiguous.
	ReadRanges
	// ReadSmallRanges also allows a range if there are at least eagerMin bytes. It is for
	// answers that already hold much memory, as those to a reader far behind in many logs do.
	ReadSmallRanges

	// formBits is how many bits of a ReadMode have the form. The class follows.
	formBits = 2
)

// As returns the mode for a read that waits for its turn in that class, if it needs the disk. Other reads go there at once.
func (m ReadMode) As(class iosched.Class) ReadMode { return m.form() | ReadMode(class)<<formBits }

func (m ReadMode) form() ReadMode { return m & (1<<formBits - 1) }

func (m ReadMode) class() iosched.Class { return iosched.Class(m >> formBits) }

// SendfileMin is the number of contiguous bytes from which sendfile is cheaper than reading:
// it costs 0.10 CPU-s/GiB instead of 0.29 at 1 MiB, but six times more at 1 KiB.
const SendfileMin = 256 << 10

// eagerMin is SendfileMin for ReadSmallRanges. A call of sendfile costs a few microseconds.
const eagerMin = 16 << 10

// Slice is the result of a read: batches in memory, or a range of a file. It can be reused, and
// its content is valid until Release. The zero value is empty.
type Slice struct {
	b     []byte
	n     int
	off   int64
	first int64
	next  int64
	end   int64    // see EndOffset; only for a file range
	pool  *buffers // of buf
	h     *handle
	ch    *chunk
	buf   *buffer

	lender Lender
	waited time.Duration
	// emptyInRange says that a file range has a batch without records.
	emptyInRange bool
}

// Waited returns how long the read has waited for the disk.
func (s *Slice) Waited() time.Duration { return s.waited }

// Len returns the number of bytes.
func (s *Slice) Len() int { return s.n }

// Bytes returns the batches, or nil if they are a file range. They are shared and must not be
// changed.
func (s *Slice) Bytes() []byte { return s.b }

// File returns the range, or nil if the batches are in memory. A range may end inside a batch,
// as Kafka's answers may.
func (s *Slice) File() (f disk.File, off int64, n int) {
	if s.h == nil {
		return nil, 0, 0
	}
	return s.h.f, s.off, s.n
}

// FirstOffset returns the base offset of the first batch, which may be before the requested
// offset. For an empty slice it is the requested offset.
func (s *Slice) FirstOffset() int64 { return s.first }

// NextOffset returns the offset where to continue: the one after the last complete batch. If a
// file range ends inside a batch, it may be too low.
func (s *Slice) NextOffset() int64 { return s.next }

// EndOffset returns an offset before which all batches of the slice begin. For a file range it may be a little too high.
func (s *Slice) EndOffset() int64 { return max(s.next, s.end) }

// Release releases the memory or the file, and empties the slice.
func (s *Slice) Release() {
	if s.h != nil {
		s.h.release()
	}
	if s.ch != nil {
		s.ch.release()
	}
	if s.buf != nil {
		s.pool.put(s.buf)
	}
	if s.lender != nil {
		s.lender.Release()
	}
	*s = Slice{}
}

// logReader reads batches from the tail cache and the segments. search.go has its searches by time.
type logReader struct {
	*logBase
	store *segmentStore
	tail  *logTail
	hints *hints // guarded by the store's st
}

// hints are the places where the last reads ended. A consumer that continues there is served
// without a search.
type hints struct {
	at   [4]hint
	next int
}

type hint struct {
	s           *segment // a cleaner may replace it by one with the same base
	offset, pos int64
}

// place is where a read begins and ends.
type place struct {
	s       *segment
	h       *handle
	pos, at int64  // a batch begins at pos, and the one before it ends at offset at or earlier
	w       walker // goes from there to the first batch that ends after the requested offset
	stop    int64  // position where the read has to end
	end     int64  // offset where the segment ends
	last    bool   // it is the log's last segment
	cut     int64  // the last indexed position within max bytes of pos, and its offset
	cutAt   int64
	fresh   freshBytes // zero unless it is the last segment
}

// readStored is Log.Read for the batches as they are stored, with the records that wait for Log.Erase.
func (lr *logReader) readStored(s *Slice, offset, limit int64, max int, minOne bool, mode ReadMode) error {
	s.Release()
	*s = Slice{pool: &lr.d.buffers, first: offset, next: offset}
	if err := lr.d.Err(); err != nil {
		return storageError(err)
	}
	lr.store.st.Lock()
	if lr.failure() != nil || lr.deleted() {
		lr.store.st.Unlock()
		return lr.Failed()
	}
	if offset < lr.store.start || offset > lr.store.end {
		lr.store.st.Unlock()
		return code.OffsetOutOfRange
	}
	limit = min(limit, lr.store.end)
	if offset >= limit {
		lr.store.st.Unlock()
		return nil
	}
	if lr.store.damage != nil {
		if d := lr.store.damageFrom(offset); d != nil && d.From < limit {
			lr.store.st.Unlock()
			if d.From > offset {
				err := lr.readStored(s, offset, d.From, max, minOne, mode)
				if err != nil || s.n > 0 || s.next < d.From {
					return err
				}
			}
			return d
		}
	}
	if len(lr.store.segs) == 0 {
		lr.store.st.Unlock()
		return nil
	}
	t := lr.tail.cached
	if t != nil {
		if c := t.find(offset); c != nil {
			c.refs.Add(1)
			n := c.n
			t.unread = 0
			lr.store.st.Unlock()
			s.b, s.first, s.next = cut(c.mem.Bytes()[:n:n], offset, limit, max, minOne)
			if s.n, s.ch = len(s.b), c; s.n == 0 {
				s.first = offset
			}
			return nil
		}
	}
	p := lr.place(offset, limit, max)
	if p.last && p.s.size-p.pos <= tailNear && lr.d.cache != nil {
		if t == nil {
			lr.tail.cached = &tail{}
		} else {
			t.unread = 0
		}
	}
	if !p.last || p.pos < p.s.clean() || p.s.size-p.pos > tailNear { // otherwise it was only just written
		p.w.cold = lr.d.coldReads(mode.class())
	}
	if p.h = p.s.h; p.h != nil {
		p.h.refs.Add(1)
	}
	indexed := p.s.indexedAt(offset)
	p.s.used = lr.d.indexes.round.Load()
	if !indexed && p.s.evicted && p.at == offset {
		// More consumers may be behind than the cache has room for, and each would load a whole index for every fetch. One that
		// continues where its last read ended can do without, if it gets bytes instead of a range.
		indexed, p.stop = true, p.pos
	}
	lr.store.st.Unlock()
	var err error
	if p.h == nil {
		if p.h, err = lr.store.acquire(p.s); err == errDropped {
			return lr.readStored(s, offset, limit, max, minOne, mode)
		} else if err != nil {
			return lr.readError(err)
		}
	}
	if !indexed {
		err := lr.store.loadIndex(p.s, p.h, mode.class())
		p.h.release()
		if err != nil && err != errDropped {
			return lr.readError(err)
		}
		return lr.readStored(s, offset, limit, max, minOne, mode)
	}
	for {
		// What is not a batch is damage: either at the requested offset, or before it.
		if err = lr.readFile(s, &p, offset, limit, max, minOne, mode); err == nil {
			break
		}
		var d *Damage
		if d, err = lr.store.damaged(p.s, &p.w, err); err == nil && offset < d.To {
			err = d
		}
		if err != nil {
			break
		}
		p.w.pos, p.w.off, p.w.last = d.Position+d.Bytes, d.To, -1
	}
	if s.h == nil {
		p.h.release()
	}
	switch {
	case err == errDropped:
		return lr.readStored(s, offset, limit, max, minOne, mode)
	case err == io.EOF: // a cleaner removed the last batches of the segment
		return lr.readStored(s, p.end, limit, max, minOne, mode)
	case err != nil:
		s.Release()
		if errors.Is(err, syscall.EIO) {
			lr.d.scrubber.suspect(lr.store, p.s)
		}
		return lr.readError(err)
	}
	if s.n > 0 {
		lr.store.st.Lock()
		if lr.hints == nil {
			lr.hints = &hints{}
		}
		end := p.w.pos
		if s.h != nil {
			end = s.off + int64(s.n)
			s.end = min(limit, p.s.ceiling(end, p.end))
		}
		if s.h == nil || end == p.cut {
			h := hint{p.s, s.next, end}
			if lr.hints.at[lr.hints.next] != h {
				lr.hints.next = (lr.hints.next + 1) % len(lr.hints.at)
				lr.hints.at[lr.hints.next] = h
			}
		}
		lr.store.st.Unlock()
	}
	return nil
}

// place finds the segment that contains offset, and where to read in it. st is held, and
// offset is between start and end.
func (lr *logReader) place(offset, limit int64, max int) place {
	i := lr.store.segs.search(offset)
	return lr.placeIn(lr.store.segs[i], offset, limit, max)
}

func (lr *logReader) placeIn(s *segment, offset, limit int64, max int) place {
	p := place{s: s, stop: s.size, end: lr.store.end}
	i := sort.Search(len(lr.store.segs), func(i int) bool { return lr.store.segs[i].Base >= s.Base })
	if p.last = i >= len(lr.store.segs)-1; !p.last {
		p.end = lr.store.segs[i+1].Base
	}
	if p.last {
		p.fresh = s.fresh
	}
	p.pos, p.at = s.locate(offset)
	if lr.hints != nil {
		for _, h := range lr.hints.at {
			if h.s == s && h.offset <= offset && h.offset > p.at && h.pos <= s.size {
				p.pos, p.at = h.pos, h.offset
			}
		}
	}
	if limit < p.end {
		p.stop, _ = s.locate(limit)
	}
	p.cut, p.cutAt = s.floor(min(p.pos+int64(max), p.stop))
	p.w = walker{pool: &lr.d.buffers, pos: p.pos, off: p.at, end: s.size, at: p.pos, step: minIndexInterval, last: -1}
	p.w.facts = lr.store.facts(s, s.size)
	if lr.store.damage != nil {
		p.w.skip = lr.store.damageIn(s)
	}
	return p
}

// readFile fills s from p. If it returns an error because of the bytes, p.w is where they are.
func (lr *logReader) readFile(s *Slice, p *place, offset, limit int64, max int, minOne bool, mode ReadMode) error {
	w := &p.w
	w.f = p.h.f
	defer w.close()
	for w.off < offset {
		b, err := w.header()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if b.LastOffset() >= offset {
			break
		}
		w.next(b)
	}
	w.skipDamage()
	pos := w.pos
	if pos >= w.end {
		return w.ends()
	}
	w.cold.load(w.f, pos, pos+int64(max), w.end)
	s.waited = w.cold.waited
	if mode.form() != ReadBytes {
		least := int64(SendfileMin)
		if mode.form() == ReadSmallRanges {
			least = eagerMin
		}
		if n := min(int64(max), p.stop-pos); n >= least {
			file, ok := w.f.(disk.Loader)
			if ok && p.fresh.covers(pos, lr.Now().UnixMilli()) && file.Cached(pos, n) {
				return p.freshRange(s, n, least, minOne)
			}
			return p.checkedRange(s, n, minOne)
		}
	}
	want := int(min(int64(max), w.end-pos))
	if want < record.HeaderSize {
		want = int(min(int64(record.HeaderSize), w.end-pos))
	}
	s.buf = lr.d.buffers.get(want)
	n, err := p.h.f.ReadAt(s.buf.b[:want], pos)
	if n < want && err != io.EOF {
		return err
	}
	b := s.buf.b[:n] // a file that has lost its end still has the batches before that
	first, err := record.Peek(b)
	switch {
	case err != nil:
		return err
	case int64(first) > w.end-pos:
		return fmt.Errorf("%w: its length is %d bytes, and %d are left", errBad, first, w.end-pos)
	case first > want && !minOne:
		return nil
	case first > n:
		w.cold.load(w.f, pos, pos+int64(first), w.end)
		if first > len(s.buf.b) {
			lr.d.buffers.put(s.buf)
			s.buf = lr.d.buffers.get(first)
		}
		if b, err = disk.ReadFull(p.h.f, pos, s.buf.b[:first]); err != nil {
			return err
		}
	}
	if err := w.begins(record.Batch(b)); err != nil {
		return err
	}

	// If the read begins exactly at an index entry or a hint, nothing has looked at this header yet. With a damaged last offset,
	// cut would pass over the batch, and the reader would take its records for a gap.
	if delta := record.Batch(b).LastOffsetDelta(); delta < 0 {
		return fmt.Errorf("%w: last offset delta %d", errBad, delta)
	}

	out, from, next := cut(b, offset, limit, max, minOne)
	if len(out) == 0 { // max is too small, or a gap extends to limit
		if err := record.Batch(b[:first]).Check(); err != nil {
			return err // a damaged offset looks like a gap
		}
		s.next = next
		return nil
	}
	for rest := out; len(rest) > 0; {
		c, r, err := record.Next(rest)
		if err == nil {
			w.after = r
			err = w.check(c)
		}
		if err != nil && w.pos == pos {
			return err
		}
		if err != nil { // the batches before it are good
			out, next = out[:w.pos-pos], w.off
			break
		}
		w.next(c)
		rest = r
	}
	s.b, s.n, s.first, s.next = out, len(out), from, next
	return nil
}

// freshRange fills s with up to n bytes from the walker's position on, which need no check. It ends the range at an indexed
// batch, if that leaves at least least bytes.
func (p *place) freshRange(s *Slice, n, least int64, minOne bool) error {
	w := &p.w
	w.step = record.HeaderSize
	first, err := w.header()
	if err == nil {
		err = w.begins(first)
	}
	if err != nil {
		return err
	}

	s.first, s.next = first.BaseOffset(), first.BaseOffset()
	if p.cut >= w.pos+least {
		n, s.next = p.cut-w.pos, p.cutAt
	}
	if minOne {
		n = max(n, int64(first.Size()))
		w.cold.load(w.f, w.pos, w.pos+n, w.end)
	}
	s.h, s.off, s.n = p.h, w.pos, int(n)
	return nil
}

// checkStep is how much of a range is checked at a time. It fits into a processor's cache.
const checkStep = 128 << 10

// checkedRange fills s with the intact batches in up to n bytes from the walker's position on. They are read only for the
// check, so a response that a client is slow to take holds no memory.
func (p *place) checkedRange(s *Slice, n int64, minOne bool) error {
	w := &p.w
	pos := w.pos
	w.step = int(min(n, checkStep))
	w.skip = nil // a range is contiguous, so it has to end at known damage

	first, err := w.header()
	if err == nil {
		err = w.begins(first)
	}
	if err != nil || int64(first.Size()) > n && !minOne {
		return err
	}

	base, stop := first.BaseOffset(), pos+max(n, int64(first.Size()))
	for w.pos < stop {
		b, err := w.header()
		if err == nil && w.pos+int64(b.Size()) > stop {
			break
		}
		if err == nil {
			b, err = w.checked()
		}
		if err != nil && w.pos == pos {
			return err
		}
		if err != nil { // the next read begins there, and reports it
			break
		}
		s.emptyInRange = s.emptyInRange || b.Count() == 0
		w.next(b)
	}

	p.cut, p.cutAt = w.pos, w.off
	s.h, s.off, s.n = p.h, pos, int(w.pos-pos)
	s.first, s.next = base, w.off
	s.waited = w.cold.waited
	return nil
}

// cut returns the batches in b that end after offset and begin below limit, at most most bytes, but at
// least one batch if minOne is set. next is the offset after them, or limit if there is none in
// between. b begins with a batch.
func cut(b []byte, offset, limit int64, most int, minOne bool) (out []byte, first, next int64) {
	for len(b) >= record.HeaderSize && record.Batch(b).LastOffset() < offset {
		n := record.Batch(b).Size()
		if n < record.HeaderSize || n > len(b) {
			return nil, offset, offset
		}
		b = b[n:]
	}
	n := 0
	next = offset
	for len(b)-n >= record.HeaderSize {
		c := record.Batch(b[n:])
		size := c.Size()
		if size < record.HeaderSize {
			break
		}
		if c.BaseOffset() >= limit {
			if n == 0 {
				next = limit
			}
			break
		}
		if size > len(b)-n {
			break
		}
		if n+size > most && !(n == 0 && minOne) {
			break
		}
		if n == 0 {
			first = c.BaseOffset()
		}
		n += size
		next = c.NextOffset()
	}
	return b[:n], first, next
}
