package commitlog

import (
	"errors"
	"fmt"
	"io"
	"sort"

	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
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
)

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
	l     *Log
	h     *handle
	ch    *chunk
	buf   *buffer
}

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

// Release releases the memory or the file, and empties the slice.
func (s *Slice) Release() {
	if s.h != nil {
		s.h.release()
	}
	if s.ch != nil {
		s.ch.release()
	}
	if s.buf != nil {
		s.l.d.buffers.put(s.buf)
	}
	*s = Slice{}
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
	ends    int64  // offset where its last batch ends, -1 if a cleaner may have removed that
	last    bool   // it is the log's last segment
	cut     int64  // the last indexed position within max bytes of pos, and its offset
	cutAt   int64
}

// Read returns batches, starting with the one that contains offset, below limit and up to max
// bytes. limit is the end of a batch, such as the high watermark. With minOne, it returns one
// batch even if that is larger than max (KIP-74). It may return less than there is, and the
// caller asks again. s is empty if offset is not below limit.
//
// The bytes come from the tail cache, or from the file after a check of their CRC. Read
// allocates nothing. Errors:
//
//	OFFSET_OUT_OF_RANGE  offset is before Start or after End
//	CORRUPT_MESSAGE      the records are damaged; errors.As gives the *Damage
//	KAFKA_STORAGE_ERROR  the log is offline
func (l *Log) Read(s *Slice, offset, limit int64, max int, minOne bool, mode ReadMode) error {
	s.Release()
	s.l, s.first, s.next = l, offset, offset
	if err := l.d.Err(); err != nil {
		return storageError(err)
	}
	l.st.Lock()
	if l.err != nil || l.gone {
		l.st.Unlock()
		return l.Failed()
	}
	if offset < l.start || offset > l.end {
		l.st.Unlock()
		return code.OffsetOutOfRange
	}
	if limit = min(limit, l.end); offset >= limit {
		l.st.Unlock()
		return nil
	}
	if l.damage != nil {
		if d := l.damageFrom(offset); d != nil && d.From < limit {
			l.st.Unlock()
			if d.From > offset {
				err := l.Read(s, offset, d.From, max, minOne, mode)
				if err != nil || s.n > 0 || s.next < d.From {
					return err
				}
			}
			return d
		}
	}
	if len(l.segs) == 0 {
		l.st.Unlock()
		return nil
	}
	t := l.tail
	if t != nil {
		if c := t.find(offset); c != nil {
			c.refs.Add(1)
			n := c.n
			t.unread = 0
			l.st.Unlock()
			s.b, s.first, s.next = cut(c.buf[:n:n], offset, limit, max, minOne)
			if s.n, s.ch = len(s.b), c; s.n == 0 {
				s.first = offset
			}
			return nil
		}
	}
	p := l.place(offset, limit, max)
	if p.last && p.s.size-p.pos <= tailNear && l.d.cache != nil {
		if t == nil {
			l.tail = &tail{}
		} else {
			t.unread = 0
		}
	}
	if p.h = p.s.h; p.h != nil {
		p.h.refs.Add(1)
	}
	indexed := p.s.indexedAt(offset)
	l.st.Unlock()
	var err error
	if p.h == nil {
		if p.h, err = l.acquire(p.s); err == errDropped {
			return l.Read(s, offset, limit, max, minOne, mode)
		} else if err != nil {
			return l.readError(err)
		}
	}
	if !indexed {
		err := l.loadIndex(p.s, p.h)
		p.h.release()
		if err != nil && err != errDropped {
			return l.readError(err)
		}
		return l.Read(s, offset, limit, max, minOne, mode)
	}
	for {
		// What is not a batch is damage: either at the requested offset, or before it.
		if err = l.read(s, &p, offset, limit, max, minOne, mode); err == nil {
			break
		}
		var d *Damage
		if d, err = l.damaged(p.s, &p.w, err); err == nil && offset < d.To {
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
		return l.Read(s, offset, limit, max, minOne, mode)
	case err == io.EOF: // a cleaner removed the last batches of the segment
		return l.Read(s, p.end, limit, max, minOne, mode)
	case err != nil:
		s.Release()
		return l.readError(err)
	}
	if s.n > 0 {
		l.st.Lock()
		if l.hints == nil {
			l.hints = &hints{}
		}
		end := p.w.pos
		if s.h != nil {
			end = s.off + int64(s.n)
		}
		if s.h == nil || end == p.cut {
			h := hint{p.s, s.next, end}
			if l.hints.at[l.hints.next] != h {
				l.hints.next = (l.hints.next + 1) % len(l.hints.at)
				l.hints.at[l.hints.next] = h
			}
		}
		l.st.Unlock()
	}
	return nil
}

func (l *Log) readError(err error) error {
	if c := code.Of(err); c == code.KafkaStorageError || c == code.CorruptMessage || c == code.OffsetOutOfRange {
		return err
	}
	return storageError(fmt.Errorf("read %s: %w", l.name(), err))
}

// place finds the segment that contains offset, and where to read in it. st is held, and
// offset is between start and end.
func (l *Log) place(offset, limit int64, max int) place {
	i := l.segs.search(offset)
	return l.placeIn(l.segs[i], offset, limit, max)
}

func (l *Log) placeIn(s *segment, offset, limit int64, max int) place {
	p := place{s: s, stop: s.size, end: l.end}
	i := sort.Search(len(l.segs), func(i int) bool { return l.segs[i].base >= s.base })
	if p.last = i >= len(l.segs)-1; !p.last {
		p.end = l.segs[i+1].base
	}
	if p.ends = p.end; s.until > 0 {
		p.ends = -1
	}
	p.pos, p.at = s.locate(offset)
	if l.hints != nil {
		for _, h := range l.hints.at {
			if h.s == s && h.offset <= offset && h.offset > p.at && h.pos <= s.size {
				p.pos, p.at = h.pos, h.offset
			}
		}
	}
	if limit < p.end {
		p.stop, _ = s.locate(limit)
	}
	p.cut, p.cutAt = s.floor(min(p.pos+int64(max), p.stop))
	p.w = walker{pool: &l.d.buffers, pos: p.pos, off: p.at, end: s.size, at: p.pos, step: minIndexInterval, last: -1}
	if l.damage != nil {
		p.w.skip = l.damageIn(s)
	}
	return p
}

// read fills s from p. If it returns an error because of the bytes, p.w is where they are.
func (l *Log) read(s *Slice, p *place, offset, limit int64, max int, minOne bool, mode ReadMode) error {
	w := &p.w
	w.f = p.h.f
	defer w.close()
	for w.off < offset {
		b, err := w.header()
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
		return io.EOF
	}
	if mode != ReadBytes {
		least := int64(SendfileMin)
		if mode == ReadSmallRanges {
			least = eagerMin
		}
		if n := min(int64(max), p.stop-pos); n >= least {
			head := l.d.buffers.get(record.HeaderSize)
			_, err := p.h.f.ReadAt(head.b[:record.HeaderSize], pos)
			first, perr := record.Peek(head.b[:record.HeaderSize])
			if err == nil {
				err = perr
			}
			if err == nil {
				err = w.begins(record.Batch(head.b), p.ends)
			}
			base := record.Batch(head.b).BaseOffset()
			l.d.buffers.put(head)
			if err != nil {
				return err
			}
			s.next = base
			if p.cut >= pos+least {
				n = p.cut - pos
				s.next = p.cutAt
			}
			if int64(first) > n && minOne {
				n = int64(first)
			}
			s.h, s.off, s.n, s.first = p.h, pos, int(n), base
			return nil
		}
	}
	want := int(min(int64(max), w.end-pos))
	if want < record.HeaderSize {
		want = int(min(int64(record.HeaderSize), w.end-pos))
	}
	s.buf = l.d.buffers.get(want)
	b, err := pread(p.h.f, pos, s.buf.b[:want])
	if err != nil {
		return err
	}
	first, err := record.Peek(b)
	switch {
	case err != nil:
		return err
	case int64(first) > w.end-pos:
		return fmt.Errorf("%w: its length is %d bytes, and %d are left", errBad, first, w.end-pos)
	case first > want && !minOne:
		return nil
	case first > want:
		if first > len(s.buf.b) {
			l.d.buffers.put(s.buf)
			s.buf = l.d.buffers.get(first)
		}
		if b, err = pread(p.h.f, pos, s.buf.b[:first]); err != nil {
			return err
		}
	}
	if err := w.begins(record.Batch(b), p.ends); err != nil {
		return err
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
			err = c.Check()
		}
		if err == nil {
			w.after = r
			err = w.follows(c, p.ends)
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

func pread(f disk.File, pos int64, b []byte) ([]byte, error) {
	n, err := f.ReadAt(b, pos)
	if n < len(b) {
		if err == nil || errors.Is(err, io.EOF) {
			return nil, io.ErrUnexpectedEOF
		}
		return nil, err
	}
	return b, nil
}

// OffsetForTime returns the first record below limit whose timestamp is at least ts, in ms: its
// offset, timestamp and leader epoch; -1, -1, -1 if there is none. It skips damaged records.
func (l *Log) OffsetForTime(ts, limit int64) (offset, timestamp int64, epoch int32, err error) {
	l.st.Lock()
	segs, start := l.segs, l.start
	limit = min(limit, l.end)
	l.st.Unlock()
	for i, s := range segs {
		l.st.Lock()
		skip := s.greatest.time < ts || i+1 < len(segs) && segs[i+1].base <= start
		l.st.Unlock()
		if skip {
			continue
		}
		if s.base >= limit {
			break
		}
		o, t, e, err := l.timeInSegment(s, ts, start, limit)
		if err == errDropped {
			return l.OffsetForTime(ts, limit)
		}
		if err != nil {
			return -1, -1, -1, l.readError(err)
		}
		if o >= 0 {
			return o, t, e, nil
		}
	}
	return -1, -1, -1, nil
}

func (l *Log) timeInSegment(s *segment, ts, start, limit int64) (int64, int64, int32, error) {
	h, err := l.acquire(s)
	if errors.Is(err, code.CorruptMessage) {
		return -1, -1, -1, nil
	}
	if err != nil {
		return -1, -1, -1, err
	}
	defer h.release()
	l.st.Lock()
	indexed := s.indexed
	l.st.Unlock()
	if !indexed {
		if err := l.loadIndex(s, h); err != nil {
			return -1, -1, -1, err
		}
	}
	l.st.Lock()
	size := s.size
	pos, off := s.locate(start)
	if i := sort.Search(len(s.index), func(i int) bool { return s.index[i].time >= ts }); i > 0 {
		if e := s.index[i-1]; int64(e.pos) > pos {
			pos, off = int64(e.pos), s.base+int64(e.rel)
		}
	}
	l.st.Unlock()
	w := l.walk(s, h, pos, off, size, 64<<10)
	defer w.close()
	for {
		b, err := w.header()
		if err == io.EOF || err == nil && b.BaseOffset() >= limit {
			return -1, -1, -1, nil
		}
		if err == nil && b.MaxTimestamp() >= ts && b.LastOffset() >= start {
			if b, err = w.batch(); err == nil {
				err = b.Check()
			}
			if err == nil {
				if o, t, err := l.recordAt(b, ts, max(start, b.BaseOffset())); err != nil || o >= 0 {
					return o, t, b.LeaderEpoch(), err
				}
			}
		}
		if err == nil {
			w.next(b)
		} else if err = l.over(s, w, err); err != nil {
			return -1, -1, -1, err
		}
	}
}

// recordAt returns the offset and the timestamp of the batch's first record from offset from on
// whose timestamp is at least ts; -1, -1 if there is none.
func (l *Log) recordAt(b record.Batch, ts, from int64) (int64, int64, error) {
	if b.TimestampType() == record.LogAppendTime {
		return from, b.MaxTimestamp(), nil
	}
	it := b.Iter(l.codecs(), record.OutputLimit(l.opts.Load().MaxMessageBytes))
	defer it.Close()
	var r record.Record
	for it.Next(&r) {
		if r.Offset >= from && r.Timestamp >= ts {
			return r.Offset, r.Timestamp, nil
		}
	}
	return -1, -1, it.Err()
}

// MaxTimestamp returns the first record below limit with the greatest timestamp: its offset,
// timestamp and leader epoch; -1, -1, -1 if no record has a timestamp.
func (l *Log) MaxTimestamp(limit int64) (offset, timestamp int64, epoch int32, err error) {
	l.st.Lock()
	segs, start, end := l.segs, l.start, l.end
	best := stamp{-1, -1}
	for i, s := range segs {
		next := end
		if i+1 < len(segs) {
			next = segs[i+1].base
		}
		if next <= start || s.base >= limit {
			continue
		}
		if s.base < start || next > limit { // only a part of the segment counts
			l.st.Unlock()
			part, err := l.greatestIn(s, start, limit)
			if err == errDropped {
				return l.MaxTimestamp(limit)
			}
			if err != nil {
				return -1, -1, -1, l.readError(err)
			}
			if part.time > best.time {
				best = part
			}
			l.st.Lock()
			continue
		}
		if s.greatest.time > best.time {
			best = s.greatest
		}
	}
	l.st.Unlock()
	if best.time < 0 {
		return -1, -1, -1, nil
	}
	return l.OffsetForTime(best.time, limit)
}

// greatestIn returns the greatest timestamp in a segment between start and limit.
func (l *Log) greatestIn(s *segment, start, limit int64) (stamp, error) {
	h, err := l.acquire(s)
	if errors.Is(err, code.CorruptMessage) {
		return stamp{-1, -1}, nil
	}
	if err != nil {
		return stamp{}, err
	}
	defer h.release()
	l.st.Lock()
	size := s.size
	l.st.Unlock()
	w := l.walk(s, h, 0, s.base, size, 64<<10)
	defer w.close()
	best := stamp{-1, -1}
	for {
		b, err := w.header()
		if err == io.EOF || err == nil && b.BaseOffset() >= limit {
			return best, nil
		}
		if err != nil {
			if err = l.over(s, w, err); err != nil {
				return best, err
			}
			continue
		}
		if b.LastOffset() >= start && b.MaxTimestamp() > best.time {
			best = stamp{b.MaxTimestamp(), b.BaseOffset()}
		}
		w.next(b)
	}
}
