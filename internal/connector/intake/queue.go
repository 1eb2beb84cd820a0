// Package intake has what the sources of logs and telemetry share: listeners, a queue for what they receive, and records as text.
package intake

import (
	"context"
	"sync"

	"github.com/klamm/klamm/connect"
)

const (
	// maxBatchBytes is the size from which a batch takes no more records.
	maxBatchBytes = 8 << 20
	// RecordBytes is about what a record takes besides its value.
	RecordBytes = 256
)

// Queue collects the records of many goroutines while the worker commits the previous ones. It implements the methods Poll and
// Acknowledge of a source task.
type Queue struct {
	ready  chan struct{} // has an element if and only if open has records
	polled *batch        // not committed yet

	mu   sync.Mutex // guards open and its records, and sends to ready
	open *batch
}

type batch struct {
	records       []connect.Record
	bytes         int
	taken, stored chan struct{}
}

// NewQueue returns an empty queue.
func NewQueue() *Queue { return &Queue{ready: make(chan struct{}, 1), open: newBatch()} }

func newBatch() *batch { return &batch{taken: make(chan struct{}), stored: make(chan struct{})} }

// Add appends records from [Record], at least one, and waits while the queue is full. The channel is closed once Kafka has them.
func (q *Queue) Add(ctx context.Context, records ...connect.Record) (stored <-chan struct{}, err error) {
	for {
		b, added := q.add(records)
		if added {
			return b.stored, nil
		}

		select {
		case <-b.taken:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// TryAdd is like Add, but returns false if the queue is full.
func (q *Queue) TryAdd(records ...connect.Record) bool {
	_, added := q.add(records)
	return added
}

// Poll waits for records, and returns all that have been added.
func (q *Queue) Poll(ctx context.Context) ([]connect.Record, error) {
	select {
	case <-q.ready:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	q.polled = q.open
	q.open = newBatch()
	close(q.polled.taken)
	return q.polled.records, nil
}

// Acknowledge implements connect.Acknowledger.
func (q *Queue) Acknowledge(context.Context) error {
	close(q.polled.stored)
	q.polled = nil
	return nil
}

// Unacknowledged returns how many records were added, and are not known to be stored. It must not run beside Poll or Acknowledge.
func (q *Queue) Unacknowledged() int {
	q.mu.Lock()
	defer q.mu.Unlock()

	count := len(q.open.records)
	if q.polled != nil {
		count += len(q.polled.records)
	}
	return count
}

func (q *Queue) add(records []connect.Record) (b *batch, added bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	b = q.open
	if b.bytes >= maxBatchBytes {
		return b, false
	}
	if len(b.records) == 0 {
		q.ready <- struct{}{}
	}

	b.records = append(b.records, records...)
	for i := range records {
		b.bytes += Size(records[i])
	}
	return b, true
}
