package commitlog

import "github.com/klamm/klamm/internal/protocol/record"

// Erasure and compaction leave batches without records. Some clients take their next offset only from records, and so repeat
// a fetch for ever if its answer has only such batches (sarama#2053, kafka-go#874, kafkajs#562).

const (
	// emptyStep is how much is read at a time to get past empty batches, and maxEmptySteps how often. That is enough for two
	// million of them in a row.
	emptyStep     = 1 << 20
	maxEmptySteps = 128
)

// ReadRecords is Read for a consumer, which needs no empty batches. If the result would have only those, it begins with the next
// batch that has records instead. If there is none below limit, it has the last batch, which tells the offset to go on from.
func (l *Log) ReadRecords(s *Slice, offset, limit int64, max int, minOne bool, mode ReadMode) error {
	err := l.Read(s, offset, limit, max, minOne, mode)
	if err != nil || !s.mayLackRecords() {
		return err
	}

	from := offset
	for next, steps := offset, 0; next < limit && steps < maxEmptySteps; steps++ {
		if err := l.Read(s, next, limit, emptyStep, true, ReadBytes.As(mode.class())); err != nil {
			return err
		}
		if s.n == 0 {
			break
		}

		b, found := firstWithRecords(s.b)
		if b.BaseOffset() > from {
			from = b.BaseOffset()
		}
		if found {
			break
		}
		next = s.next
	}

	err = l.Read(s, from, limit, max, minOne, mode)
	if s.n == 0 { // the batch is larger than max, and the consumer has to ask again from where it is
		s.first, s.next = offset, offset
	}
	return err
}

// mayLackRecords reports whether a slice has batches, and none of them is known to have a record.
func (s *Slice) mayLackRecords() bool {
	if s.h != nil || s.n == 0 {
		return s.beginsEmpty
	}

	_, found := firstWithRecords(s.b)
	return !found
}

// firstWithRecords returns the first of some complete batches that has records, or else the last one and false.
func firstWithRecords(batches []byte) (b record.Batch, found bool) {
	for len(batches) > 0 && !found {
		b = record.Batch(batches)
		batches, found = batches[b.Size():], b.Count() > 0
	}
	return b, found
}
