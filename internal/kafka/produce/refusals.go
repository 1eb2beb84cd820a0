package produce

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Refusal says that a partition has not taken the last records that were appended for it.
type Refusal struct {
	// Records is how many. They begin with the refused batch, and none of them was written.
	Records int
	// Err is a *WriteError, or nil if nothing was refused.
	Err error
}

// BlamesRecord reports whether one of the records is at fault, so that the partition may take others.
func (r Refusal) BlamesRecord() bool { return blamesRecord(r.Err) }

// TakeRefusal returns what a partition has refused, and lets it take records again. A writer with
// Options.SurvivesRefusals must be asked after each Flush, for each partition that got records.
func (w *Writer) TakeRefusal(t *Topic, partition int32) Refusal {
	w.mu.Lock()
	defer w.mu.Unlock()

	p := t.partitions[partition]
	refusal := p.refusal
	p.refusal = Refusal{}
	return refusal
}

// survives reports whether the writer continues without a batch that has failed. Its sequence numbers are used again
// then, so no attempt may have reached the log. mu is held.
func (w *Writer) survives(b *batch, err error) bool {
	if !w.o.SurvivesRefusals || w.failure != nil || b.unanswered || b.partition.inDoubt {
		return false
	}

	return blamesRecord(err) || errors.Is(err, kerr.PolicyViolation)
}

// dropRefused drops all batches of a partition. mu is held.
func (w *Writer) dropRefused(p *partition, err error) {
	p.refusal.Err = p.topic.writeError(err)
	p.sequence = p.batches[0].sequence

	for _, b := range p.batches {
		p.refusal.Records += int(b.builder.Count())
		w.bufferedBytes -= b.bytes
		if !b.sealed {
			w.queuedBytes -= b.bytes
		}
	}

	w.report(p.refusal.Err, p.batches...)
	p.batches = nil
	p.attempts = nil
	p.delay = nil
}

func blamesRecord(err error) bool { return errors.Is(err, kerr.InvalidRecord) || isTooLarge(err) }

func isTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

// mayHaveWritten reports whether an attempt can have reached the log although it has failed.
func mayHaveWritten(err error) bool {
	return !errors.Is(err, kerr.ConcurrentTransactions) && !errors.Is(err, kerr.OperationNotAttempted)
}
