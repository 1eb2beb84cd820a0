package commitlog

import (
	"errors"
	"io"
	"slices"
	"sort"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// offsetForTime implements Log.OffsetForTime.
func (lr *logReader) offsetForTime(ts, limit int64) (offset, timestamp int64, epoch int32, err error) {
	lr.store.st.Lock()
	segs := lr.store.segs
	start := lr.store.start
	erased := lr.store.erased.Load()
	limit = min(limit, lr.store.end)
	lr.store.st.Unlock()
	for i, s := range segs {
		lr.store.st.Lock()
		skip := s.greatest.time < ts || i+1 < len(segs) && segs[i+1].Base <= start
		lr.store.st.Unlock()
		if skip {
			continue
		}
		if s.Base >= limit {
			break
		}
		o, t, e, err := lr.timeInSegment(s, erased, ts, start, limit)
		if err == errDropped || lr.store.erased.Load() != erased {
			return lr.offsetForTime(ts, limit)
		}
		if err != nil {
			return -1, -1, -1, lr.readError(err)
		}
		if o >= 0 {
			return o, t, e, nil
		}
	}
	return -1, -1, -1, nil
}

func (lr *logReader) timeInSegment(s *segment, erased *erasure.Set, ts, start, limit int64) (int64, int64, int32, error) {
	h, err := lr.store.acquire(s)
	if errors.Is(err, code.CorruptMessage) {
		return -1, -1, -1, nil
	}
	if err != nil {
		return -1, -1, -1, err
	}
	defer h.release()
	if err := lr.store.needIndex(s, h, s.Base, iosched.Consume); err != nil {
		return -1, -1, -1, err
	}
	lr.store.st.Lock()
	size := s.size
	pos, off := s.locate(start)
	if i := sort.Search(len(s.index), func(i int) bool { return s.index[i].Time >= ts }); i > 0 {
		if e := s.index[i-1]; int64(e.Pos) > pos {
			pos, off = int64(e.Pos), s.Base+int64(e.Rel)
		}
	}
	lr.store.st.Unlock()
	w := lr.store.walk(s, h, pos, off, size, 64<<10)
	defer w.close()
	for {
		b, err := w.checked() // a changed timestamp must not make the search pass over a batch
		if err == io.EOF || err == nil && b.BaseOffset() >= limit {
			return -1, -1, -1, nil
		}
		if err == nil && b.MaxTimestamp() >= ts && b.LastOffset() >= start {
			if o, t, err := lr.recordAt(b, erased, ts, max(start, b.BaseOffset())); err != nil || o >= 0 {
				return o, t, b.LeaderEpoch(), err
			}
		}
		if err == nil {
			w.next(b)
		} else if err = lr.store.over(s, w, err); err != nil {
			return -1, -1, -1, err
		}
	}
}

// recordAt returns the offset and the timestamp of the batch's first record from offset from on
// whose timestamp is at least ts; -1, -1 if there is none. erased may be nil.
func (lr *logReader) recordAt(b record.Batch, erased *erasure.Set, ts, from int64) (int64, int64, error) {
	b, err := lr.withoutErased(erased, b)
	if err != nil {
		return -1, -1, err
	}

	if b.TimestampType() == record.LogAppendTime && !lacksRecords(b) {
		return from, b.MaxTimestamp(), nil
	}
	it := b.Iter(lr.codecs(), lr.outputLimit())
	defer it.Close()
	var r record.Record
	for it.Next(&r) {
		if r.Offset >= from && r.Timestamp >= ts {
			return r.Offset, r.Timestamp, nil
		}
	}
	return -1, -1, it.Err()
}

// maxTimestamp implements Log.MaxTimestamp.
func (lr *logReader) maxTimestamp(limit int64) (offset, timestamp int64, epoch int32, err error) {
	lr.store.st.Lock()
	segs, start, end := lr.store.segs, lr.store.start, lr.store.end
	best := stamp{-1, -1}
	for i, s := range segs {
		next := end
		if i+1 < len(segs) {
			next = segs[i+1].Base
		}
		if next <= start || s.Base >= limit {
			continue
		}
		if s.Base < start || next > limit { // only a part of the segment counts
			lr.store.st.Unlock()
			part, err := lr.greatestIn(s, start, limit)
			if err == errDropped {
				return lr.maxTimestamp(limit)
			}
			if err != nil {
				return -1, -1, -1, lr.readError(err)
			}
			if part.time > best.time {
				best = part
			}
			lr.store.st.Lock()
			continue
		}
		if s.greatest.time > best.time {
			best = s.greatest
		}
	}
	lr.store.st.Unlock()
	if best.time < 0 {
		return -1, -1, -1, nil
	}

	offset, timestamp, epoch, err = lr.offsetForTime(best.time, limit)
	if err != nil || offset >= 0 {
		return offset, timestamp, epoch, err
	}

	// That record was erased or compacted away, and only its batch or its segment still has the timestamp.
	greatest, err := lr.greatestOfRecords(limit)
	if err != nil || greatest < 0 {
		return -1, -1, -1, err
	}
	return lr.offsetForTime(greatest, limit)
}

// greatestOfRecords returns the greatest timestamp of the batches below limit that still have records, or -1. It reads the
// segments that may have it, newest first.
func (lr *logReader) greatestOfRecords(limit int64) (greatest int64, err error) {
	var read Slice
	defer read.Release()

	lr.store.st.Lock()
	segs, start := lr.store.segs, lr.store.start
	lr.store.st.Unlock()

	greatest = -1
	for i, s := range slices.Backward(segs) {
		lr.store.st.Lock()
		most := s.greatest.time
		lr.store.st.Unlock()

		end := min(limit, segs.endOf(i, limit))
		for next := max(start, s.Base); next < end && greatest < most; {
			err := lr.read(&read, next, end, rewriteStep, true, ReadBytes.As(iosched.Consume))
			if d, damaged := errors.AsType[*Damage](err); damaged {
				next = max(next+1, d.To)
				continue
			}
			if errors.Is(err, code.OffsetOutOfRange) || err == nil && read.n == 0 {
				break
			}
			if err != nil {
				return -1, err
			}

			for b := record.Batch(read.b); len(b) > 0; b = b[b.Size():] {
				if b.Count() > 0 {
					greatest = max(greatest, b.MaxTimestamp())
				}
			}
			next = read.next
		}
	}
	return greatest, nil
}

// greatestIn returns the greatest timestamp in a segment between start and limit.
func (lr *logReader) greatestIn(s *segment, start, limit int64) (stamp, error) {
	h, err := lr.store.acquire(s)
	if errors.Is(err, code.CorruptMessage) {
		return stamp{-1, -1}, nil
	}
	if err != nil {
		return stamp{}, err
	}
	defer h.release()

	if start <= s.Base {
		return lr.store.greatestBefore(s, h, limit, iosched.Consume)
	}
	return lr.store.greatestBetween(s, h, start, limit, iosched.Consume)
}
