// Package produce writes records to Kafka, in transactions or idempotently.
//
// It sends its own Produce requests. The library's producer keeps each record until its response and then calls back for it,
// which would take a fifth of a join's time. A Writer encodes a record into its batch at once, and forgets it.
//
// A partition has one batch in flight, which is repeated unchanged, so brokers recognize a duplicate and nothing is reordered.
// With Options.Bulk and idempotence it has up to five. After a failure, all of them are repeated in their order.
// Only a batch that is refused for its size is split. By default, a writer recovers from nothing else: the caller closes it
// and starts over from what it has committed. The next writer settles a transaction that was in doubt.
//
// Callers that answer for single records, such as the command line, use Submit, and learn the outcome of each batch.
//
// A Request is the single exchange below that. Callers that have whole batches, such as mirrors, send it themselves.
package produce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/cancellation"
)

// maxBufferBytes keeps requests far below the size that brokers accept.
const maxBufferBytes = 16 << 20

// ErrThrottled is the stall of a writer that has exceeded its quota.
var ErrThrottled = errors.New("the brokers throttle this client; raise its produce quota")

var (
	errClosed = errors.New("the writer is closed")
	errSlow   = errors.New("the brokers are slow to acknowledge records; check them and the link")
)

// Options configure a Writer.
type Options struct {
	// Connect returns a new client with some more options. The writer obeys the client's ProducerBatchCompression and
	// AllowAutoTopicCreation. Without transactions, it also obeys RequiredAcks and DisableIdempotentWrite.
	Connect func(...kgo.Opt) (*kgo.Client, error)
	// Client replaces Connect for a writer without transactions. Close leaves it open.
	Client *kgo.Client
	// TransactionalID is empty for a writer without transactions.
	TransactionalID string
	// Timeout is how long a batch is repeated, and how long the brokers let a transaction stay open. Without transactions, 0
	// means no limit.
	Timeout time.Duration
	// MaxAttempts limits how often a batch is sent; 0 means no limit.
	MaxAttempts int64
	// MissingTimeout is how long brokers may take to learn of a new topic or partition; 0 means 5 s.
	MissingTimeout time.Duration
	// ReplicationTimeout is how long a leader waits for its followers; 0 means 5 s.
	ReplicationTimeout time.Duration
	// Linger is how long a batch waits for more records, unless the caller waits for it; 0 means 10 ms, and <0 not at all.
	Linger time.Duration
	// BufferBytes limits the records that are not yet acknowledged; 0 means 16 MiB, the most. A larger record is sent alone.
	BufferBytes int
	// Bulk favors throughput, for a writer without transactions. It uses all of the buffer from the first record on, although a
	// quota may then hold back many records for long, and has several requests in flight to a leader until that asks for a
	// long pause.
	Bulk bool
	// StrongerCodecs are tried in turn for a record that a broker refuses for its size.
	StrongerCodecs []kgo.CompressionCodec
	// Partitioner chooses the partition of a record that has none. If the result is negative, any will do. nil means ByKey.
	Partitioner func(r *kgo.Record, partitions int32) int32
	// SurvivesRefusals keeps the writer and its transaction usable after a broker has refused a batch for its records or
	// for a limit. The caller must then use TakeRefusal, or OnOutcome.
	SurvivesRefusals bool
	// OnOutcome is for callers that use Submit instead of Append. It is called for one batch at a time, in each partition's
	// order, and must not call the writer.
	OnOutcome func(Outcome)
}

// Writer writes records in the background, and never commits after one has failed. One goroutine may use it.
type Writer struct {
	cl            *kgo.Client
	o             Options
	compressor    kgo.Compressor // nil without compression
	createsTopics bool
	txn           transaction // requests read its identity, which only changes while the buffer is empty
	topics        map[string]*Topic
	buffers       bufferPool

	ctx      context.Context // of the requests in the background
	close    func()
	running  sync.WaitGroup
	adding   chan struct{} // has a value while partitions are being added to the transaction
	progress chan struct{} // tells the caller that the buffer may have shrunk

	mu            sync.Mutex // guards what follows, and the topics with their partitions
	leaders       map[int32]*leader
	pending       []*partition // those with batches
	bufferedBytes int          // of all batches
	queuedBytes   int          // of those that are not sealed
	window        window
	throttles     throttleClock
	timer         *time.Timer // calls dispatch
	timerAt       time.Time   // zero if it is not set
	waiting       bool        // the caller waits for the buffer
	failure       error       // the first one; later records are dropped
	hasStrayBatch bool        // one that was given up may still reach its leader
}

// WriteError says that a record was not written.
type WriteError struct {
	// Topic is the record's topic.
	Topic string
	// Err is the cause.
	Err error
}

// Error names the topic and the cause.
func (e *WriteError) Error() string { return fmt.Sprintf("write to topic %s: %v", e.Topic, e.Err) }

// Unwrap returns the cause.
func (e *WriteError) Unwrap() error { return e.Err }

// Open returns a writer that has fenced all earlier ones with its transactional id, and ended their open transactions.
func Open(ctx context.Context, o Options) (*Writer, error) {
	if o.Partitioner == nil {
		o.Partitioner = ByKey
	}
	o.MissingTimeout = cmp.Or(o.MissingTimeout, defaultMissingTimeout)
	o.ReplicationTimeout = cmp.Or(o.ReplicationTimeout, defaultReplicationTimeout)
	o.Linger = max(cmp.Or(o.Linger, defaultLinger), 0)

	w := &Writer{
		o:        o,
		topics:   map[string]*Topic{},
		adding:   make(chan struct{}, 1),
		progress: make(chan struct{}, 1),
		leaders:  map[int32]*leader{},
		window:   newWindow(min(cmp.Or(o.BufferBytes, maxBufferBytes), maxBufferBytes)),
	}
	if o.Bulk {
		w.window.open()
	}
	if err := w.connect(ctx); err != nil {
		return nil, cancellation.Wrap(ctx, err)
	}

	var stop context.CancelFunc
	w.ctx, stop = context.WithCancel(context.WithoutCancel(ctx))
	w.timer = time.AfterFunc(defaultLinger, w.onTimer)
	w.timer.Stop()
	w.close = sync.OnceFunc(func() {
		stop()
		if o.Client == nil {
			w.cl.Close()
		}
		w.running.Wait()
		w.timer.Stop()
	})

	// Some of the library's requests end only with their client.
	keepOpen := context.AfterFunc(ctx, w.Close)
	err := cmp.Or(w.readClientOptions(), w.initProducerID(ctx))
	keepOpen()

	// This check comes after keepOpen, so that a writer which the end of ctx has closed is never returned.
	if ctx.Err() != nil && (err == nil || errors.Is(err, kgo.ErrClientClosed)) {
		err = ctx.Err()
	}
	if err != nil {
		w.Close()
		return nil, cancellation.Wrap(ctx, err)
	}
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

// Flush waits for all records. If one has ever failed, it returns the *WriteError of the first. If ctx ends first, the records
// stay on their way, and Flush may be called again.
func (w *Writer) Flush(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	err := w.drainTo(ctx, 0)
	w.window.filled = false
	return cmp.Or(w.failure, err)
}

// Stall returns why Append or Flush is waiting at the moment, or nil if neither is. It is safe for concurrent use.
func (w *Writer) Stall() error {
	w.mu.Lock()
	defer w.mu.Unlock()

	if !w.waiting {
		return nil
	}
	return w.delay()
}

// Close gives up the records in flight, and closes its own client. It is safe for concurrent use, and may be called again.
func (w *Writer) Close() {
	w.mu.Lock()
	w.fail(errClosed) // so that no more goroutines start
	w.mu.Unlock()

	w.close()
}

func (w *Writer) readClientOptions() (err error) {
	w.createsTopics = w.cl.OptValue(kgo.AllowAutoTopicCreation).(bool)

	codecs := w.cl.OptValue(kgo.ProducerBatchCompression).([]kgo.CompressionCodec)
	w.compressor, err = kgo.DefaultCompressor(slices.Clone(codecs)...)
	return err
}

// append is called with mu held, and releases it while it waits.
func (w *Writer) append(ctx context.Context, t *Topic, r *kgo.Record) error {
	p, err := w.admit(ctx, t, r)
	if err != nil || w.failure != nil {
		return err
	}

	if p.refusal.Err != nil { // it must not overtake the refused records
		p.refusal.Records++
		return nil
	}

	w.enqueue(p, r, Ticket{})
	return nil
}

// admit waits until the buffer has room for a record, and returns its partition. mu is held, but not while it waits.
func (w *Writer) admit(ctx context.Context, t *Topic, r *kgo.Record) (*partition, error) {
	if room := max(w.window.bytes-sizeOf(r), 0); w.bufferedBytes > room {
		w.window.filled = true
		if err := w.drainTo(ctx, room); err != nil {
			return nil, err
		}
	}

	return w.partitionOf(ctx, t, r)
}

// enqueue adds a record to a partition's last batch, or to a new one. mu is held.
func (w *Writer) enqueue(p *partition, r *kgo.Record, ticket Ticket) {
	size := sizeOf(r)
	wasHurried := w.isHurried()
	b := p.batchWithRoom(size)
	if b == nil {
		b = w.startBatch(p)
	}

	b.reserve(size, &w.buffers)
	growth := b.add(r, w.window.recordBytes)
	w.queuedBytes += growth
	w.bufferedBytes += growth
	p.sequence = nextSequence(p.sequence)

	if w.o.OnOutcome != nil {
		b.tickets = append(b.tickets, ticket)
	}
	if b.builder.Size() > p.topic.maxBatchBytes {
		w.fail(p.topic.writeError(b.tooLarge(kerr.MessageTooLarge)))
		return
	}

	followsFullBatch := b.builder.Count() == 1 && len(p.batches) > 1 && (p.inFlight == 0 || p.canFollow())
	if followsFullBatch || !wasHurried && w.isHurried() {
		w.dispatch()
	}
}

// startBatch queues an empty batch. mu is held.
func (w *Writer) startBatch(p *partition) *batch {
	if len(p.batches) == 0 {
		w.pending = append(w.pending, p)
	}

	w.txn.open = w.isTransactional()
	b := newBatch(p, w.txn.identity, p.sequence)
	b.started = time.Now()
	b.lingerEnd = b.started.Add(w.o.Linger)
	b.tickets, p.spareTickets = p.spareTickets, nil
	if len(p.batches) > 0 {
		w.follow(p.batches[len(p.batches)-1], b)
	}
	p.batches = append(p.batches, b)

	w.dispatchAt(b.lingerEnd)
	return b
}

// follow prepares the next batch of a partition. mu is held.
func (w *Writer) follow(previous, next *batch) {
	if previous.sealed {
		return
	}

	// It is full, so the next will probably grow as large. It gets no more records either, and can be compressed while an
	// earlier batch is in flight.
	next.reserve(min(previous.builder.Size(), previous.partition.topic.batchBytes), &w.buffers)
	if w.compressor != nil {
		w.running.Go(func() { previous.encode(w.compressor, 0, &w.buffers) })
	}
}

// drainTo waits until the buffer has at most so many bytes. mu is held, but not while it waits.
func (w *Writer) drainTo(ctx context.Context, bytes int) error {
	w.waiting = true
	defer func() { w.waiting = false }()

	w.dispatch()
	for w.bufferedBytes > bytes {
		if ctx.Err() != nil {
			return fmt.Errorf("%w before all records were written: %v", ctx.Err(), w.delay())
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

// delay returns why the buffer is not empty yet. mu is held.
func (w *Writer) delay() error {
	for _, p := range w.pending {
		if p.delay != nil {
			return fmt.Errorf("the last attempt failed: %w", p.delay)
		}
	}

	if w.throttles.remaining(time.Now()) > 0 {
		return ErrThrottled
	}
	return errSlow
}

// fail drops the batches that are not in flight, and all later records. mu is held.
func (w *Writer) fail(err error) {
	if w.failure == nil {
		w.failure = err
	}

	w.dropBatches()
	cadence.Wake(w.progress)
}

// dropBatches leaves only the batches that are in flight. mu is held.
func (w *Writer) dropBatches() {
	var inFlight []*partition
	w.queuedBytes = 0
	w.bufferedBytes = 0

	for _, p := range w.pending {
		if p.inFlight > 0 {
			w.report(w.failure, p.batches[p.inFlight:]...)
			p.batches = p.batches[:p.inFlight]
			for _, b := range p.batches {
				w.bufferedBytes += b.bytes
			}
			inFlight = append(inFlight, p)
			continue
		}

		w.hasStrayBatch = w.hasStrayBatch || len(p.batches) > 0 && p.batches[0].unanswered
		w.report(w.failure, p.batches...)
		p.batches = nil
	}

	w.pending = inFlight
}
