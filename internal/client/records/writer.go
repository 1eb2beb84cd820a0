package records

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/kafka/produce"
)

const (
	// reportDelay is how long a Writer waits for brokers that accept no records before it reports the reason.
	reportDelay = 2 * time.Second
	// interruptTimeout is how long it waits after an interrupt before it gives up.
	interruptTimeout = time.Second
	// missingTimeout is how long it waits for a topic that the brokers do not know.
	missingTimeout = time.Second
)

// Writer produces records, counts the acknowledged ones, and gives up when the brokers accept nothing for the client's Timeout,
// unless a quota is the cause. It obeys the client's options for producers. With FixedPartitioner, the partitioner places records
// with a negative partition. Only one goroutine may call Write and Flush.
//
// When a broker refuses a batch for its records, that partition takes no more, and the others continue.
type Writer struct {
	note     func(format string, args ...any)
	cl       *client.Client
	asked    context.Context // ends with an interrupt
	ctx      context.Context
	cancel   context.CancelFunc
	progress func(records, bytes int64)
	ended    chan struct{}
	watch    sync.WaitGroup

	batchBytes int
	producer   atomic.Pointer[produce.Writer] // nil before the first record
	topics     map[string]*destination
	latest     *destination // of the last record, or nil
	read       atomic.Int64 // the number of the last record
	hasFailed  atomic.Bool  // so that Err needs no lock for each record

	mu      sync.Mutex // guards the fields below
	done    int64
	dropped int64 // records that were given up
	inDoubt int64 // dropped records that may have been written after all
	bytes   int64
	last    time.Time // of the last acknowledgement, or when there was nothing to write
	failure *writeFailure

	hasGivenUp bool // later errors are only a consequence
}

// destination is a topic that records go to.
type destination struct {
	name  string
	topic *produce.Topic
	err   error // why it takes no records
}

// NewWriter returns a Writer that produces with cl. progress counts acknowledged records, and note receives messages; both may be nil.
// Records that were passed to Write are produced even if ctx ends. The caller must close the Writer.
func NewWriter(ctx context.Context, cl *client.Client, progress func(records, bytes int64), note func(format string, args ...any)) *Writer {
	w := &Writer{
		note:       note,
		cl:         cl,
		asked:      ctx,
		progress:   progress,
		ended:      make(chan struct{}),
		batchBytes: int(cl.OptValue(kgo.ProducerBatchMaxBytes).(int32)),
		topics:     map[string]*destination{},
		last:       time.Now(),
	}

	w.ctx, w.cancel = context.WithCancel(context.WithoutCancel(ctx))
	w.watch.Go(w.watchStall)
	return w
}

// Write produces one record, which the caller may reuse afterwards. If written is not nil, it is called when the record is
// acknowledged, in order for each partition, by another goroutine. It must not call the Writer.
func (w *Writer) Write(r *kgo.Record, written func(partition int32, offset int64)) {
	number := w.read.Add(1)
	if w.latest == nil || w.latest.name != r.Topic {
		w.latest = w.destination(r.Topic)
	}

	err := w.latest.err
	if err == nil {
		err = w.producer.Load().Submit(w.ctx, w.latest.topic, r, produce.Ticket{Number: number, Written: written})
	}
	if err != nil {
		w.count(produce.Outcome{Topic: r.Topic, Tickets: []produce.Ticket{{Number: number}}, Err: err})
		return
	}

	// Only the broker knows whether the topic takes such a record. If not, no later one should have been sent.
	if batchSize(r) > w.batchBytes {
		w.Flush()
	}
}

// Flush waits until every record is acknowledged or has failed.
func (w *Writer) Flush() {
	if producer := w.producer.Load(); producer != nil {
		_ = producer.Flush(w.ctx) // count or giveUp has the error
	}
}

// Close ends the Writer. It does not close the client.
func (w *Writer) Close() {
	close(w.ended)
	w.watch.Wait()
	w.cancel()

	if producer := w.producer.Load(); producer != nil {
		producer.Close()
	}
}

// Err returns the error of the first record that failed.
func (w *Writer) Err() error {
	if !w.hasFailed.Load() {
		return nil
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failure.err
}

// Written returns the number of acknowledged records, and the size of their keys and values.
func (w *Writer) Written() (records, bytes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.done, w.bytes
}

// destination returns a topic. It asks the brokers once, so that not every record waits for one that is missing.
func (w *Writer) destination(name string) *destination {
	if d := w.topics[name]; d != nil {
		return d
	}

	d := &destination{name: name}
	w.topics[name] = d

	producer := w.producer.Load()
	if producer == nil {
		if producer, d.err = produce.Open(w.ctx, w.producerOptions()); d.err != nil {
			return d
		}
		w.producer.Store(producer)
	}

	d.topic = producer.Topic(name, maxBatchBytes, nil)
	d.topic.SetBatchBytes(w.batchBytes)
	d.topic.UsePartitioner(w.cl.OptValue(kgo.RecordPartitioner).(kgo.Partitioner))
	_, d.err = producer.Partitions(w.ctx, d.topic)
	return d
}

// producerOptions translates the client's options.
func (w *Writer) producerOptions() produce.Options {
	o := produce.Options{
		Client:             w.cl.Client,
		Timeout:            w.cl.OptValue(kgo.RecordDeliveryTimeout).(time.Duration),
		MissingTimeout:     missingTimeout,
		ReplicationTimeout: w.cl.OptValue(kgo.ProduceRequestTimeout).(time.Duration),
		Linger:             w.cl.OptValue(kgo.ProducerLinger).(time.Duration),
		Bulk:               true,
		StrongerCodecs:     strongerCodecs(w.cl),
		SurvivesRefusals:   true,
		OnOutcome:          w.count,
	}

	if o.Linger == 0 {
		o.Linger = -1
	}
	if retries := w.cl.OptValue(kgo.RecordRetries).(int64); retries < math.MaxInt64 {
		o.MaxAttempts = retries + 1
	}
	return o
}

// count takes the outcome of some records.
func (w *Writer) count(o produce.Outcome) {
	records := int64(len(o.Tickets))
	if o.Err == nil {
		for i, ticket := range o.Tickets {
			if ticket.Written != nil {
				ticket.Written(o.Partition, o.Offset+int64(i))
			}
		}
		if w.progress != nil {
			w.progress(records, int64(o.Bytes))
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	if o.Err == nil {
		w.done += records
		w.bytes += int64(o.Bytes)
		w.last = time.Now()
		return
	}

	w.dropped += records
	if o.InDoubt {
		w.inDoubt += records
	}

	first := o.Tickets[0].Number
	if w.failure == nil || first < w.failure.number && !w.hasGivenUp {
		w.failure = newWriteFailure(o)
		w.hasFailed.Store(true)
	}
	w.failure.number = min(w.failure.number, first)
}

// watchStall reports why brokers accept nothing, and gives up after the client's Timeout, or soon after an interrupt.
func (w *Writer) watchStall() {
	t := time.NewTicker(min(w.cl.Timeout/4+1, interruptTimeout/4))
	defer t.Stop()

	var reported, reportedQuota bool
	var throttled time.Duration
	var throttledAt time.Time
	for {
		select {
		case <-w.ended:
			return
		case <-t.C:
		}
		w.mu.Lock()
		if w.done+w.dropped == w.read.Load() {
			w.last = time.Now()
		}
		stalled := time.Since(w.last)
		w.mu.Unlock()

		if total := w.throttled(); total > throttled {
			throttled = total
			throttledAt = time.Now()
		}
		if throttled > reportDelay && !reportedQuota && w.note != nil {
			reportedQuota = true
			w.note("a quota slows down this client; see klamm quota list")
		}

		if why := w.why("the broker does not accept records: "); stalled > reportDelay && why != "" && !reported && w.note != nil {
			reported = true
			w.note("%s; still trying", why)
		}
		switch {
		case stalled > w.cl.Timeout && time.Since(throttledAt) > w.cl.Timeout:
			w.giveUp(fmt.Errorf("%w: the broker accepted nothing for %s%s",
				context.DeadlineExceeded, humanize.Duration(w.cl.Timeout), w.why("; its last answer was ")))
			return
		case w.asked.Err() != nil && stalled > interruptTimeout:
			w.giveUp(fmt.Errorf("%w while the broker accepted nothing%s", context.Canceled, w.why("; its last answer was ")))
			return
		}
	}
}

// throttled returns for how long quotas have made the Writer pause.
func (w *Writer) throttled() time.Duration {
	if producer := w.producer.Load(); producer != nil {
		return producer.Throttled()
	}
	return 0
}

// why returns why records are being sent again, after a prefix, or "" if none are.
func (w *Writer) why(prefix string) string {
	producer := w.producer.Load()
	if producer == nil {
		return ""
	}

	if failed, ok := errors.AsType[*produce.WriteError](producer.LastError()); ok {
		return prefix + inBrokersWords(failed.Err)
	}
	return ""
}

// giveUp cancels all records that are still waiting.
func (w *Writer) giveUp(why error) {
	w.mu.Lock()
	if w.failure == nil {
		w.failure = &writeFailure{number: w.read.Load() + 1, err: why} // count lowers the number
		w.hasFailed.Store(true)
	}
	w.hasGivenUp = true
	w.mu.Unlock()

	w.cancel()
	if producer := w.producer.Load(); producer != nil {
		producer.Close()
	}
}
