package produce

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Ticket stays with a record until its batch has an Outcome.
type Ticket struct {
	// Number and Written are the caller's. The writer does not use them.
	Number  int64
	Written func(partition int32, offset int64)
}

// Outcome is what has become of a batch whose records have tickets.
type Outcome struct {
	// Topic and Partition say where the batch was to go.
	Topic     string
	Partition int32
	// Tickets are in the order of the records. They are valid only during the call of Options.OnOutcome.
	Tickets []Ticket
	// Bytes is the size of the keys and values.
	Bytes int
	// Offset is where the first record is, unless there is an error.
	Offset int64
	// Err says why the writer has given up the batch.
	Err error
	// InDoubt says that the batch may be written in spite of Err, because an attempt got no response.
	InDoubt bool
	// Culprits are the records for which a broker has refused this batch, if it names them.
	Culprits []kmsg.ProduceResponseTopicPartitionErrorRecord
}

// Submit is Append for a writer with Options.OnOutcome. Unless it returns an error, the ticket is part of one Outcome.
// An error concerns only this record: the earlier ones stay on their way.
func (w *Writer) Submit(ctx context.Context, t *Topic, r *kgo.Record, ticket Ticket) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	p, err := w.admit(ctx, t, r)
	switch {
	case err != nil:
		return err
	case w.failure != nil:
		return w.failure
	case p.refusal.Err != nil: // it must not overtake the refused records
		return p.refusal.Err
	}

	w.enqueue(p, r, ticket)
	return nil
}

// LastError returns why a batch that is still on its way was not written at its last attempt, or nil. It is safe for
// concurrent use.
func (w *Writer) LastError() error {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, p := range w.pending {
		if p.delay != nil {
			return p.delay
		}
	}
	return nil
}

// report passes the outcome of some batches to the caller. mu is held.
func (w *Writer) report(err error, batches ...*batch) {
	if w.o.OnOutcome == nil {
		return
	}

	for _, b := range batches {
		p := b.partition
		outcome := Outcome{
			Topic:     p.topic.name,
			Partition: p.index,
			Tickets:   b.tickets,
			Bytes:     b.contentBytes,
			Offset:    b.result.offset,
			Err:       err,
			InDoubt:   err != nil && b.unanswered,
		}
		if refusal, ok := errors.AsType[*ExplainedError](b.result.err); ok {
			outcome.Culprits = refusal.Culprits
		}
		w.o.OnOutcome(outcome)

		clear(b.tickets)
		p.spareTickets = b.tickets[:0]
		b.tickets = nil
	}
}
