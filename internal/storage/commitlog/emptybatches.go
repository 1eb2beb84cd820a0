package commitlog

import "github.com/klamm/klamm/internal/protocol/record"

// Erasure and compaction leave batches without records, which followers need and consumers do not. Some clients take their next
// offset only from records, and so repeat a fetch for ever if its answer has only such batches (sarama#2053, kafkajs#562).
// kafka-go, up to at least 0.4.51, panics at two of them in a row.

const (
	// emptyStep is how much is read at a time to get past empty batches, and maxEmptySteps how often. That is enough for two
	// million of them in a row.
	emptyStep     = 1 << 20
	maxEmptySteps = 128
)

// ReadRecords is Read for a consumer. The result has no two empty batches in a row. If it would have only empty ones, it begins
// with the next batch that has records instead. If there is none below limit, it has the last batch, which tells the offset to
// go on from.
func (l *Log) ReadRecords(s *Slice, offset, limit int64, max int, minOne bool, mode ReadMode) error {
	err := l.Read(s, offset, limit, max, minOne, mode)
	if err != nil || !s.mayHaveEmpty() {
		return err
	}

	from, err := l.skipEmpty(s, offset, limit, mode)
	if err != nil {
		return err
	}

	// A file range cannot leave anything out.
	most := max
	if mode.form() != ReadBytes {
		most = min(max, filteredBytes)
	}
	if err := l.Read(s, from, limit, most, true, ReadBytes.As(mode.class())); err != nil {
		return err
	}

	if s.n > max && !minOne { // the consumer has to ask again from where it is
		s.Release()
		s.first, s.next = offset, offset
	}
	s.DropEmptyRuns()
	return nil
}

// skipEmpty returns the offset of the first batch from offset on that has records, or else of the last one. It reads into s.
func (l *Log) skipEmpty(s *Slice, offset, limit int64, mode ReadMode) (int64, error) {
	if b, found := firstWithRecords(s.b); found {
		return max(offset, b.BaseOffset()), nil
	}

	for next, steps := offset, 0; next < limit && steps < maxEmptySteps; next, steps = s.next, steps+1 {
		err := l.Read(s, next, limit, emptyStep, true, ReadBytes.As(mode.class()))
		if err != nil || s.n == 0 {
			return offset, err
		}

		b, found := firstWithRecords(s.b)
		offset = max(offset, b.BaseOffset())
		if found {
			break
		}
	}
	return offset, nil
}

// firstWithRecords returns the first of some complete batches that has records, or else the last one and false.
func firstWithRecords(batches []byte) (b record.Batch, found bool) {
	for len(batches) > 0 && !found {
		b = record.Batch(batches)
		batches, found = batches[b.Size():], b.Count() > 0
	}
	return b, found
}

// OnlyEmptyBatches reports whether a slice in memory has batches, and none of them has a record.
func (s *Slice) OnlyEmptyBatches() bool {
	_, found := firstWithRecords(s.b)
	return len(s.b) > 0 && !found
}

// mayHaveEmpty reports whether a slice may have a batch without records.
func (s *Slice) mayHaveEmpty() bool {
	for b := record.Batch(s.b); len(b) > 0; b = b[b.Size():] {
		if b.Count() == 0 {
			return true
		}
	}
	return s.emptyInRange
}

// DropEmptyRuns leaves of each run of empty batches only the last, as ReadRecords does. The slice is in memory.
func (s *Slice) DropEmptyRuns() {
	var out *buffer
	n, copied := 0, 0
	for at := 0; at < len(s.b); {
		b := record.Batch(s.b[at:])
		end := at + b.Size()
		if b.Count() == 0 && end < len(s.b) && record.Batch(s.b[end:]).Count() == 0 {
			if out == nil {
				out = s.newBuffer(len(s.b))
			}
			n += copy(out.b[n:], s.b[copied:at])
			copied = end
		}
		at = end
	}
	if out == nil {
		return
	}
	n += copy(out.b[n:], s.b[copied:])

	// The old bytes may be shared with other readers, so they are not moved in place.
	dropped := Slice{b: out.b[:n], n: n, first: s.first, next: s.next, pool: s.pool, buf: out, waited: s.waited}
	s.Release()
	*s = dropped
}

// newBuffer returns memory that Release can take back.
func (s *Slice) newBuffer(n int) *buffer {
	if s.pool == nil { // the bytes were borrowed
		return &buffer{make([]byte, n), -1}
	}
	return s.pool.get(n)
}
