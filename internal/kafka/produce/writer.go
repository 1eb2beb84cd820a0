// Package produce writes many small records at little cost, in transactions or idempotently.
//
// It sends its own Produce requests. The library's producer keeps each record until its response and then calls back for it,
// which would take a fifth of a join's time. A Writer encodes a record into its batch at once, and forgets it.
//
// A partition has one batch in flight, which is repeated unchanged, so brokers recognize a duplicate and nothing is reordered.
// A writer recovers from nothing else: after any error, the caller closes it and starts over from what it has committed.
package produce

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// maxBufferBytes keeps requests far below the size that brokers accept.
const maxBufferBytes = 16 << 20

// Options configure a Writer.
type Options struct {
	// Connect returns a new client with some more options.
	Connect func(...kgo.Opt) (*kgo.Client, error)
	// TransactionalID is empty for a writer without transactions.
	TransactionalID string
	// Timeout is how long a batch is repeated, and how long the brokers let a transaction stay open.
	Timeout time.Duration
	// BufferBytes limits the records that are not yet acknowledged. A larger record is sent alone.
	BufferBytes int
	// Compression applies to each batch that it makes smaller.
	Compression kgo.CompressionCodec
	// Partitioner chooses the partition of a record that has none. If the result is negative, any will do.
	Partitioner func(r *kgo.Record, partitions int32) int32
}

// Writer writes records in the background, and never commits after one has failed. One goroutine may use it.
type Writer struct {
	cl         *kgo.Client
	o          Options
	compressor kgo.Compressor // nil without compression
	txn        transaction    // the sender reads its identity, which only changes while the buffer is empty
	topics     []*Topic
	buffers    bufferPool

	stop     context.CancelFunc
	sender   sync.WaitGroup
	queued   chan struct{} // tells the sender that there are batches
	hurry    chan struct{} // ends its linger
	progress chan struct{} // tells the caller that a round has ended

	mu            sync.Mutex   // guards what follows, and the topics with their partitions
	pending       []*partition // those with queued batches
	queuedBytes   int
	inFlightBytes int
	delay         error // why the current round is being repeated, or nil
	failure       error // the first one; later records are dropped
	hasStrayBatch bool  // one that was given up may still reach its leader
}

// Open returns a writer that has fenced all earlier ones with its transactional id, and ended their open transactions.
func Open(ctx context.Context, o Options) (_ *Writer, err error) {
	o.BufferBytes = min(o.BufferBytes, maxBufferBytes)
	w := &Writer{o: o, queued: make(chan struct{}, 1), hurry: make(chan struct{}, 1), progress: make(chan struct{}, 1)}

	if w.compressor, err = kgo.DefaultCompressor(o.Compression); err != nil {
		return nil, err
	}
	if err := w.connect(ctx); err != nil {
		return nil, err
	}
	if err := w.initProducerID(ctx); err != nil {
		w.cl.Close()
		return nil, err
	}

	ctx, w.stop = context.WithCancel(context.WithoutCancel(ctx))
	w.sender.Go(func() { w.runSender(ctx) })
	return w, nil
}

// Client returns the writer's client, for other requests than Produce.
func (w *Writer) Client() *kgo.Client { return w.cl }

// Append copies a record into a batch, and begins a transaction if none is open. It waits while the buffer is full. It ignores
// the record's Topic, and chooses a partition if its Partition is negative. A failure shows in Flush and Commit.
func (w *Writer) Append(ctx context.Context, t *Topic, r *kgo.Record) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.failure != nil {
		return
	}
	if err := w.append(ctx, t, r); err != nil {
		w.fail(t.writeError(err))
	}
}

// Flush waits for all records. If one has ever failed, it returns the *transact.WriteError of the first.
func (w *Writer) Flush(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	err := w.drainTo(ctx, 0)
	return cmp.Or(w.failure, err)
}

// Close gives up the records in flight, and closes the client.
func (w *Writer) Close() {
	w.stop()
	w.cl.Close()
	w.sender.Wait()
}

// append is called with mu held, and releases it while it waits.
func (w *Writer) append(ctx context.Context, t *Topic, r *kgo.Record) error {
	size := sizeOf(r)
	if err := w.drainTo(ctx, max(w.o.BufferBytes-size, 0)); err != nil {
		return err
	}

	p, err := w.partitionOf(ctx, t, r)
	if err != nil || w.failure != nil {
		return err
	}

	b := p.batchWithRoom(size)
	if b == nil {
		b = w.startBatch(p)
	}
	b.reserve(size, &w.buffers)
	w.queuedBytes += b.add(r)
	p.sequence = nextSequence(p.sequence)

	if b.builder.Size() > t.maxBatchBytes {
		return fmt.Errorf("%w; a record has %d bytes", kerr.MessageTooLarge, len(r.Key)+len(r.Value))
	}
	if w.queuedBytes >= w.o.BufferBytes/2 { // the other half fills while this one is in flight
		cadence.Wake(w.hurry)
	}
	return nil
}

// startBatch queues an empty batch. mu is held.
func (w *Writer) startBatch(p *partition) *batch {
	if len(p.batches) == 0 {
		w.pending = append(w.pending, p)
		cadence.Wake(w.queued)
	} else {
		cadence.Wake(w.hurry)
	}

	w.txn.open = w.isTransactional()
	b := newBatch(p, w.txn.Identity)
	p.batches = append(p.batches, b)
	return b
}

// drainTo waits until the buffer has at most so many bytes. mu is held, but not while it waits.
func (w *Writer) drainTo(ctx context.Context, bytes int) error {
	for w.queuedBytes+w.inFlightBytes > bytes {
		if ctx.Err() != nil && w.delay != nil {
			return fmt.Errorf("%w; the last attempt failed: %v", ctx.Err(), w.delay)
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%w before all records were written; check the brokers, the link and the quotas", ctx.Err())
		}

		if w.queuedBytes > 0 {
			cadence.Wake(w.hurry)
		}

		w.mu.Unlock()
		select {
		case <-w.progress:
		case <-ctx.Done():
		}
		w.mu.Lock()
	}

	return nil
}

// fail drops the queued batches, and all later records. mu is held.
func (w *Writer) fail(err error) {
	if w.failure == nil {
		w.failure = err
	}

	for _, p := range w.pending {
		p.batches = nil
	}
	w.pending = nil
	w.queuedBytes = 0
}
