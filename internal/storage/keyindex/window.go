package keyindex

import (
	"context"
	"errors"
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

const (
	// minReadBytes is the least that a window reads at a time.
	minReadBytes = 16 << 10
	// maxWindowBytes is how much a window reads before it gives up its first half. A segment's average record decides how
	// many offsets a window has, and its own may be far larger.
	maxWindowBytes = 2 * maxBlockBytes
)

// errAborted ends the read of a batch whose transaction was aborted.
var errAborted = errors.New("aborted")

// scan searches a segment backwards to an offset, one window after another.
func (s *search) scan(ctx context.Context, segment commitlog.KeySegment, to int64) error {
	offsets := max(int64(float64(segment.End-segment.Base)*readBytes/float64(max(segment.Size, 1))), 1)

	for s.before > max(to, s.from) {
		if err := s.mayContinue(); err != nil {
			return err
		}

		w := window{search: s, from: max(to, s.from, s.before-offsets)}
		size := bytesIn(segment, w.from, s.before)
		err := w.read(ctx, int(min(size+size/8+minReadBytes, readBytes)))

		// The log forgets aborted transactions when it deletes their segments, so records before its start do not count.
		if start := s.reader.log.Bounds().Start; start > s.from {
			s.from = start
			continue
		}
		if err != nil {
			return err
		}
		w.commit()
	}
	return nil
}

// window is some offsets that a search reads forwards. They end at the search's before.
type window struct {
	*search
	from int64

	matches []*match       // in the order of their offsets
	last    map[int]*match // of each key, unless the search wants all records
	bytes   int64          // of the matches
	isFull  bool           // matches were dropped, because the answer has no room
}

// match is a record of a key.
type match struct {
	offset int64
	batch  []byte
	keys   int // for how many keys it is the last record
}

// read collects the matches. It may move the window's start in either direction.
func (w *window) read(ctx context.Context, size int) error {
	if !w.all {
		if damage := w.reader.log.Txns().Undecided(w.from, w.before); damage != nil {
			return damage
		}
	}

	for {
		began, isFirst := w.reader.read, true
		err := w.reader.batches(ctx, w.from, w.before, size, func(b record.Batch) error {
			if isFirst { // the next window would read this batch again for its first records
				w.from, isFirst = min(w.from, max(b.BaseOffset(), w.search.from)), false
			} else if w.reader.read-began > maxWindowBytes && b.NextOffset() < w.before {
				w.from = b.BaseOffset() + (w.before-b.BaseOffset())/2
				return errStop
			}
			return w.readBatch(b)
		})
		if err != errStop {
			return err
		}

		*w = window{search: w.search, from: w.from}
	}
}

// readBatch collects the matches in a batch.
func (w *window) readBatch(b record.Batch) error {
	isChecked := w.all || !b.IsTransactional()

	err := w.reader.records(b, w.from, w.before, func(r *record.Record) error {
		if !w.matcher.MayMatch(r.Key) {
			return nil
		}

		keys := w.matcher.Match(r.Key, func(name string) bool { return hasHeader(r, name) })
		keys = slices.DeleteFunc(keys, func(key int) bool { return w.isFound[key] })
		if len(keys) == 0 {
			return nil
		}

		if !isChecked {
			if err := w.checkCommitted(b); err != nil {
				return err
			}
			isChecked = true
		}
		return w.add(b, r, keys)
	})
	if err == errAborted {
		return nil
	}
	return err
}

// checkCommitted returns errAborted if the transaction of a batch below the last stable offset was aborted.
func (w *window) checkCommitted(b record.Batch) error {
	aborted, err := w.reader.log.Txns().Aborted(b.BaseOffset(), b.NextOffset())
	if err == nil && slices.ContainsFunc(aborted, func(t commitlog.AbortedTxn) bool { return t.Producer == b.ProducerID() }) {
		return errAborted
	}
	return err
}

// add adds a record of some keys. If the answer has no room for all matches, the window begins after the first ones.
func (w *window) add(b record.Batch, r *record.Record, keys []int) error {
	batch, err := alone(b, r)
	if err != nil {
		return err
	}

	m := &match{offset: r.Offset, batch: batch, keys: len(keys)}
	w.matches = append(w.matches, m)
	w.bytes += int64(len(batch))
	if !w.all {
		w.supersede(keys, m)
	}

	for w.bytes > w.budget.AnswerBytes && len(w.matches) > 1 {
		first := w.matches[0]
		w.matches = w.matches[1:]
		if first.batch != nil {
			w.from, w.isFull = first.offset+1, true
			w.drop(first)
		}
	}
	return nil
}

// supersede makes a match the last one of some keys.
func (w *window) supersede(keys []int, m *match) {
	if w.last == nil {
		w.last = map[int]*match{}
	}

	for _, key := range keys {
		if old := w.last[key]; old != nil {
			if old.keys--; old.keys == 0 {
				w.drop(old)
			}
		}
		w.last[key] = m
	}
}

func (w *window) drop(m *match) {
	w.bytes -= int64(len(m.batch))
	m.batch = nil
}

// commit hands the matches to the search, and moves that to the window's start.
func (w *window) commit() {
	for _, m := range slices.Backward(w.matches) {
		if m.batch != nil {
			w.batches = append(w.batches, m.batch)
		}
	}
	for key, m := range w.last {
		if m.batch != nil {
			w.isFound[key] = true
		}
	}

	w.budget.AnswerBytes -= w.bytes
	if w.isFull {
		w.budget.AnswerBytes = 0
	}
	w.moveTo(w.from)
}

func hasHeader(r *record.Record, name string) bool {
	headers := r.Headers.Iter()
	for h, ok := headers.Next(); ok; h, ok = headers.Next() {
		if string(h.Key) == name {
			return true
		}
	}
	return false
}

// alone returns a batch with only one record of another one, without compression.
func alone(b record.Batch, r *record.Record) ([]byte, error) {
	o := record.BuilderOptions{
		BaseOffset:    r.Offset,
		LeaderEpoch:   b.LeaderEpoch(),
		TimestampType: b.TimestampType(),
		AppendTime:    b.MaxTimestamp(),
		Transactional: b.IsTransactional(),
	}
	if b.ProducerID() != record.NoProducerID {
		o.Producer = &record.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), Sequence: record.NoSequence}
	}

	builder := record.NewBuilder(nil, o)
	builder.AppendRecord(*r)
	return builder.Finish()
}
