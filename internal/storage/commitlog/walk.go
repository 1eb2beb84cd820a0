package commitlog

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/bits"
	"sync"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// buffer is memory from a pool.
type buffer struct {
	b     []byte
	class int
}

// buffers are pools of memory in powers of two, from 4 KiB to 2 MiB. The zero value is ready to use.
type buffers struct{ pools [10]sync.Pool }

func (p *buffers) get(n int) *buffer {
	class := max(0, bits.Len(uint(max(n, 1)-1))-12)
	if class >= len(p.pools) {
		return &buffer{make([]byte, n), -1}
	}
	if b, ok := p.pools[class].Get().(*buffer); ok {
		return b
	}
	return &buffer{make([]byte, 4096<<class), class}
}

func (p *buffers) put(b *buffer) {
	if b != nil && b.class >= 0 {
		p.pools[b.class].Put(b)
	}
}

// errBad is wrapped by errors that say why bytes are not a batch.
var errBad = errors.New("not a batch")

// isBad reports whether an error is about the bytes that were read, and not about reading.
func isBad(err error) bool {
	return errors.Is(err, errBad) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, record.ErrShort) || code.Of(err) == code.CorruptMessage
}

// walker reads the batches of a segment in order.
type walker struct {
	f    disk.File
	pool *buffers
	buf  *buffer
	at   int64 // position of the window
	n    int   // bytes in the window
	pos  int64 // of the next batch
	off  int64 // the next batch begins at this offset or later
	end  int64 // where to stop
	step int   // bytes to read at a time

	cold  coldReads
	facts segmentFacts

	// here are the bytes at pos, and after those behind the current batch, if they are in memory.
	here, after []byte

	last, lastOff int64     // pos and off at the previous batch, or -1
	skip          []*Damage // in this segment
}

// walk returns a walker over the batches from pos to end. off is the offset where the batch before
// pos ends.
func (d *Dir) walk(f disk.File, pos, off, end int64, step int) *walker {
	return &walker{f: f, pool: &d.buffers, pos: pos, off: off, end: end, at: pos, step: step, last: -1, facts: noFacts}
}

// walk returns a walker over the batches of s, which skips known damage.
func (ss *segmentStore) walk(s *segment, h *handle, pos, off, end int64, step int) *walker {
	w := ss.d.walk(h.f, pos, off, end, step)
	ss.st.Lock()
	w.skip, w.facts = ss.damageIn(s), ss.facts(s, end)
	ss.st.Unlock()
	return w
}

func (w *walker) close() {
	w.pool.put(w.buf)
	w.buf = nil
}

// window returns the next n bytes. They must not extend past end.
func (w *walker) window(n int) ([]byte, error) {
	if len(w.here) >= n {
		return w.here[:n], nil
	}
	if off := w.pos - w.at; w.buf != nil && off >= 0 && off+int64(n) <= int64(w.n) {
		return w.buf.b[off : off+int64(n)], nil
	}
	want := int(min(int64(max(n, w.step)), w.end-w.pos))
	if w.buf == nil || len(w.buf.b) < want {
		w.pool.put(w.buf)
		w.buf = w.pool.get(want)
	}
	w.cold.load(w.f, w.pos, w.pos+int64(want), w.end)
	m, err := w.f.ReadAt(w.buf.b[:want], w.pos)
	w.at, w.n = w.pos, m
	if m >= n {
		return w.buf.b[:n], nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return nil, err
}

// skipDamage moves past known damage that begins at the current position.
func (w *walker) skipDamage() {
	for _, d := range w.skip {
		if d.Position == w.pos {
			w.pos, w.off, w.last = d.Position+d.Bytes, d.To, -1
		}
	}
}

// header returns the header of the batch at the current position, or io.EOF at the end. The error
// wraps errBad if there is no batch that can follow the last one. next moves past the batch.
func (w *walker) header() (record.Batch, error) {
	w.skipDamage()
	if w.pos >= w.end {
		return nil, io.EOF
	}
	if w.end-w.pos < record.HeaderSize {
		return nil, fmt.Errorf("%w: %d bytes are too few for a header", errBad, w.end-w.pos)
	}
	h, err := w.window(record.HeaderSize)
	if err != nil {
		return nil, err
	}
	size, err := record.Peek(h)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errBad, err)
	}
	b := record.Batch(h)
	switch {
	case b.Magic() != 2:
		return nil, fmt.Errorf("%w: magic %d", errBad, b.Magic())
	case int64(size) > w.end-w.pos:
		return nil, fmt.Errorf("%w: its length is %d bytes, and %d are left", errBad, size, w.end-w.pos)
	case b.LastOffsetDelta() < 0:
		return nil, fmt.Errorf("%w: last offset delta %d", errBad, b.LastOffsetDelta())
	case b.BaseOffset() < w.off:
		return nil, outOfOrder(b, w.off)
	}
	return b, nil
}

// batch returns the complete batch at the current position, or an error like header.
func (w *walker) batch() (record.Batch, error) {
	h, err := w.header()
	if err != nil {
		return nil, err
	}
	b, err := w.window(h.Size())
	return record.Batch(b), err
}

// next moves past the batch b, which is at the current position.
func (w *walker) next(b record.Batch) {
	w.last, w.lastOff = w.pos, w.off
	w.pos += int64(b.Size())
	w.off = b.NextOffset()
}

// follows returns what is wrong with the offsets of the batch b at the current position. Offsets
// increase, and a log cleaner may have left a gap. The CRC does not cover the base offset, so a gap
// counts only if the next batch agrees with it. Without an intact header there, b has to be the last batch, and agree
// with end, the offset where the segment ends, unless that is -1.
func (w *walker) follows(b record.Batch, end int64) error {
	base, next := b.BaseOffset(), b.NextOffset()
	switch {
	case base == w.off:
		return nil
	case base < w.off || next <= base:
		return outOfOrder(b, w.off)
	}
	v := w.behind(b)
	defer v.close()

	agrees := true
	switch c, err := v.header(); {
	case err == nil:
		agrees = c.BaseOffset() >= next || c.BaseOffset() < w.off // in the second case, that batch is wrong
	case end < 0:
	case err == io.EOF:
		agrees = next == end
	case isBad(err): // b can only be the last batch if prepared space follows, and only recovery walks into that
		written, _ := v.written()
		agrees = next == end && w.facts.lastEnd < 0 && written == v.pos
	}

	if !agrees {
		return outOfOrder(b, w.off)
	}
	return nil
}

// begins is checkHeader for the first batch of a read. Only the header of the batch before it was read. If
// there seems to be a gap between them, the header may be damaged, and the requested record in that batch.
func (w *walker) begins(b record.Batch) error {
	if err := w.checkHeader(b); err != nil || b.BaseOffset() == w.off {
		return err
	}
	return w.checkSkipped()
}

// ends is begins for a read that has found no batch before the end of the segment. It returns io.EOF if that is a real gap.
func (w *walker) ends() error {
	if err := w.checkSkipped(); err != nil {
		return err
	}
	return io.EOF
}

// checkSkipped checks the batch before the current position, of which only the header was read.
func (w *walker) checkSkipped() error {
	if w.last < 0 {
		return nil
	}

	v := walker{f: w.f, pool: w.pool, pos: w.last, at: w.last, off: w.lastOff, end: w.end, step: record.HeaderSize, facts: w.facts}
	defer v.close()
	_, err := v.checked()
	return err
}

// behind returns a walker at the batch after b, to look at its header. In a log that was compacted, that happens for almost every
// batch, so it reads nothing that is in memory.
func (w *walker) behind(b record.Batch) walker {
	pos := w.pos + int64(b.Size())
	v := walker{f: w.f, pool: w.pool, pos: pos, at: pos, end: w.end, step: record.HeaderSize, here: w.after}
	if off := pos - w.at; v.here == nil && w.buf != nil && off >= 0 && off < int64(w.n) {
		v.here = w.buf.b[off:w.n]
	}
	return v
}

// tooFar reports whether b ends further from the offset next than a segment can span. Neither a cleaner nor a follower
// leaves such a gap.
func tooFar(b record.Batch, next int64) bool {
	return b.LastOffset()-next > math.MaxInt32
}

func outOfOrder(b record.Batch, next int64) error {
	return fmt.Errorf("%w: offset %d, and %d was expected", errBad, b.BaseOffset(), next)
}

// seek moves from bytes that are not a batch to the next complete batch, and reports whether there is
// one whose base offset is below most.
func (w *walker) seek(most int64) (bool, error) {
	v := walker{f: w.f, pool: w.pool, end: w.end, step: record.HeaderSize}
	defer v.close()
	whole := func(pos int64) (record.Batch, error) {
		v.pos, v.off = pos, w.off
		b, err := v.batch()
		if err == nil && b.BaseOffset() >= most {
			err = errBad
		}
		if err == nil {
			err = b.Check()
		}
		return b, err
	}
	if w.end-w.pos >= record.HeaderSize {
		h, err := w.window(record.HeaderSize)
		if err != nil {
			return false, err
		}
		if size, err := record.Peek(h); err == nil { // the length is right if a batch follows it
			c, err := whole(w.pos + int64(size))
			if err == nil { // no batch before it confirms its offset, so the next one must not contradict it
				err = v.follows(c, -1)
			}
			if err == nil && !(w.facts.uncleaned && v.gapAfter(c)) { // the search below doubts such a batch
				w.pos = v.pos
				return true, nil
			}
			if err != nil && !isBad(err) && err != io.EOF {
				return false, err
			}
		}
	}
	doubt := w.facts.uncleaned
	for w.pos++; w.end-w.pos >= record.HeaderSize; {
		b, err := w.window(int(min(64<<10, w.end-w.pos)))
		if err != nil {
			return false, err
		}
		i := 0
		for ; i+record.HeaderSize <= len(b); i++ {
			h := record.Batch(b[i:])
			if o := h.BaseOffset(); h.Magic() != 2 || o < w.off || o >= most {
				continue
			}
			c, err := whole(w.pos + int64(i))
			if err == nil {
				// A record can contain a batch. One of the log is followed by another, or by
				// nothing.
				v.next(c)
				var after record.Batch
				after, err = v.header()
				if err == nil && doubt && after.BaseOffset() > v.off {
					// The damage may reach into this batch's base offset, which no earlier batch confirms. Its records
					// would then take the place of lost ones. A copy of a compacted log has real gaps, so only one
					// batch is given up for this.
					doubt = false
					continue
				}
				if err != nil && err != io.EOF {
					var written int64
					if written, err = v.written(); err == nil && written > v.pos {
						err = errBad
					}
				}
				if err == nil || err == io.EOF {
					w.pos += int64(i)
					return true, nil
				}
			}
			if !isBad(err) && err != io.EOF {
				return false, err
			}
		}
		w.pos += int64(i)
	}
	w.pos = w.end
	return false, nil
}

// gapAfter reports whether offsets are missing between the batch b at the current position and the next one.
func (w *walker) gapAfter(b record.Batch) bool {
	v := w.behind(b)
	defer v.close()

	next, err := v.header()
	return err == nil && next.BaseOffset() > b.NextOffset()
}

// written returns the position after the last byte that is not zero. Prepared space reads as zeros.
func (w *walker) written() (int64, error) {
	buf := w.pool.get(64 << 10)
	defer w.pool.put(buf)
	for to := w.end; to > w.pos; {
		from := max(w.pos, to-int64(len(buf.b)))
		b := buf.b[:to-from]
		if n, err := w.f.ReadAt(b, from); n < len(b) {
			return 0, err
		}
		for i := len(b); i > 0; i-- {
			if b[i-1] != 0 {
				return from + int64(i), nil
			}
		}
		to = from
	}
	return w.pos, nil
}
