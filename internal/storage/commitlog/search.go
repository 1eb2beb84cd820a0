package commitlog

import (
	"errors"
	"io"
	"sort"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// offsetForTime implements Log.OffsetForTime.
func (lr *logReader) offsetForTime(ts, limit int64) (offset, timestamp int64, epoch int32, err error) {
	lr.store.st.Lock()
	segs, start := lr.store.segs, lr.store.start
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
		o, t, e, err := lr.timeInSegment(s, ts, start, limit)
		if err == errDropped {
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

func (lr *logReader) timeInSegment(s *segment, ts, start, limit int64) (int64, int64, int32, error) {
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
			if o, t, err := lr.recordAt(b, ts, max(start, b.BaseOffset())); err != nil || o >= 0 {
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
// whose timestamp is at least ts; -1, -1 if there is none.
func (lr *logReader) recordAt(b record.Batch, ts, from int64) (int64, int64, error) {
	if b.TimestampType() == record.LogAppendTime {
		return from, b.MaxTimestamp(), nil
	}
	it := b.Iter(lr.codecs(), record.OutputLimit(lr.opts.Load().MaxMessageBytes))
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
	return lr.offsetForTime(best.time, limit)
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
