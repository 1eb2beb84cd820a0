package records

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// WriterOptions returns the client options that a Writer needs. They have no delivery timeout, because the client measures
// it from the record's timestamp, which can be old. The Writer has its own.
func WriterOptions() []kgo.Opt {
	r := new(refusals)
	tap := client.WrapConns(func(conn net.Conn) net.Conn { return &responseTap{Conn: conn, first: &r.rejected, last: &r.message} })
	return []kgo.Opt{kgo.MaxBufferedRecords(100_000), kgo.MaxBufferedBytes(64 << 20), kgo.WithLogger(r), tap}
}

// refusals finds out why brokers do not accept records: the client library keeps trying, and mentions the reason only in
// its debug log.
type refusals struct {
	reason   atomic.Pointer[string]
	rejected atomic.Pointer[rejection] // see responseTap
	message  atomic.Pointer[string]    // see responseTap
}

// Level implements kgo.Logger.
func (r *refusals) Level() kgo.LogLevel { return kgo.LogLevelDebug }

// Log implements kgo.Logger.
func (r *refusals) Log(_ kgo.LogLevel, message string, facts ...any) {
	for i := 0; i+1 < len(facts); i += 2 {
		switch {
		case message == "produced" && facts[i] == "to":
			to, _ := facts[i+1].(string)
			_, again, _ := strings.Cut(to, "retrying@")
			_, why, _ := strings.Cut(again, "(")
			if why, _, ok := strings.Cut(why, ")}"); ok {
				r.reason.Store(&why)
			}
		case strings.HasPrefix(message, "produce request failed") && facts[i] == "err":
			why := fmt.Sprint(facts[i+1])
			r.reason.Store(&why)
		}
	}
}

// why returns the last reason after a prefix, or "" while none is known.
func (r *refusals) why(prefix string) string {
	reason := r.reason.Load()
	if reason == nil {
		return ""
	}
	return prefix + r.inBrokersWords(*reason)
}

// inBrokersWords replaces the standard text of an error, which is all that the library has, by the broker's own message.
// It keeps the text if that message is about another error.
func (r *refusals) inBrokersWords(standard string) string {
	name, _, _ := strings.Cut(standard, ":")
	if message := r.message.Load(); message != nil && strings.HasPrefix(*message, name+":") {
		return *message
	}
	return standard
}

const (
	// reportDelay is how long a Writer waits for brokers that accept no records before it reports the reason.
	reportDelay = 2 * time.Second
	// interruptTimeout is how long it waits after an interrupt before it gives up.
	interruptTimeout = time.Second
)

// Writer produces records, counts the acknowledged ones, and gives up when the brokers accept nothing for the client's Timeout. With
// FixedPartitioner, the partitioner places records with a negative partition. Only one goroutine may call Write and Flush.
type Writer struct {
	note     func(format string, args ...any)
	cl       *client.Client
	asked    context.Context // ends with an interrupt
	ctx      context.Context
	cancel   context.CancelFunc
	progress func(records, bytes int64)
	read     int64

	producer   *kgo.Client   // for records that fit into a batch
	batchBytes int           // the size limit of its batches
	large      []*kgo.Client // for other records, by attempt
	owned      []*kgo.Client // all that the Writer has created

	mu      sync.Mutex // guards the fields below
	pending int64      // records without a result
	done    int64
	bytes   int64
	last    time.Time                  // of the last acknowledgement, or when there was nothing to write
	failed  int64                      // number of the first record that was not written, counted from 1
	failure error                      // why
	invalid map[topicPartition][]int64 // the numbers of the records that failed as invalid, in order
	ended   chan struct{}
	watch   sync.WaitGroup
}

// NewWriter returns a Writer that produces with cl. progress counts acknowledged records, and note receives messages; both may be nil.
// Records that were passed to Write are produced even if ctx ends. The caller must close the Writer.
func NewWriter(ctx context.Context, cl *client.Client, progress func(records, bytes int64), note func(format string, args ...any)) *Writer {
	w := &Writer{note: note, cl: cl, asked: ctx, progress: progress, last: time.Now(), ended: make(chan struct{})}
	w.invalid = map[topicPartition][]int64{}
	limit, _ := cl.OptValue(kgo.ProducerBatchMaxBytes).(int32)
	w.producer, w.batchBytes = cl.Client, int(limit)
	w.ctx, w.cancel = context.WithCancel(context.WithoutCancel(ctx))
	w.watch.Go(w.watchStall)
	return w
}

// refusals returns what the options of WriterOptions have found out.
func (w *Writer) refusals() *refusals {
	if r, ok := w.cl.OptValue(kgo.WithLogger).(*refusals); ok {
		return r
	}
	return new(refusals)
}

// watchStall reports why brokers accept nothing, and gives up after the client's Timeout, or soon after an interrupt.
func (w *Writer) watchStall() {
	refused := w.refusals()
	t := time.NewTicker(min(w.cl.Timeout/4+1, interruptTimeout/4))
	defer t.Stop()
	reported := false
	for {
		select {
		case <-w.ended:
			return
		case <-t.C:
		}
		w.mu.Lock()
		if w.pending == 0 {
			w.last = time.Now()
		}
		stalled := time.Since(w.last)
		w.mu.Unlock()
		if why := refused.why("the broker does not accept records: "); stalled > reportDelay && why != "" && !reported && w.note != nil {
			reported = true
			w.note("%s; still trying", why)
		}
		switch {
		case stalled > w.cl.Timeout:
			w.giveUp(fmt.Errorf("%w: the broker accepted nothing for %s%s", context.DeadlineExceeded, humanize.Duration(w.cl.Timeout), refused.why("; its last answer was ")))
			return
		case w.asked.Err() != nil && stalled > interruptTimeout:
			w.giveUp(fmt.Errorf("%w while the broker accepted nothing%s", context.Canceled, refused.why("; its last answer was ")))
			return
		}
	}
}

// giveUp cancels all records that are still waiting.
func (w *Writer) giveUp(why error) {
	w.mu.Lock()
	if w.failure == nil {
		w.failure, w.failed = why, w.done+1
	}
	w.mu.Unlock()
	w.cancel()
}

// Write produces one record. If written is not nil, it is called when the record is acknowledged, in order for each
// partition, usually by another goroutine.
func (w *Writer) Write(r *kgo.Record, written func(*kgo.Record)) {
	w.read++
	n, size := w.read, int64(len(r.Key)+len(r.Value))
	w.mu.Lock()
	w.pending++
	w.mu.Unlock()
	finish := func(r *kgo.Record, err error) {
		if err == nil {
			if w.progress != nil {
				w.progress(1, size)
			}
			if written != nil {
				written(r)
			}
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.pending--
		if err == kerr.InvalidRecord {
			at := topicPartition{r.Topic, r.Partition}
			w.invalid[at] = append(w.invalid[at], n)
		}
		switch {
		case err == nil:
			w.done++
			w.bytes += size
			w.last = time.Now()
		case w.failure == nil || n < w.failed && w.ctx.Err() == nil:
			w.failure, w.failed = err, n
		}
	}
	if batchSize(r) <= w.batchBytes {
		w.producer.Produce(w.ctx, r, finish)
		return
	}
	w.Flush() // to keep the order
	if err := w.Err(); err != nil {
		finish(r, err)
		return
	}
	finish(w.produceAlone(r))
}

// Flush waits until every record is acknowledged or has failed.
func (w *Writer) Flush() {
	_ = w.producer.Flush(w.ctx)
}

// Close ends the Writer. It does not close the client.
func (w *Writer) Close() {
	close(w.ended)
	w.watch.Wait()
	w.cancel()
	for _, cl := range w.owned {
		cl.Close()
	}
}

// Err returns the error of the first record that failed.
func (w *Writer) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failure
}

// Written returns the number of acknowledged records, and the size of their keys and values.
func (w *Writer) Written() (records, bytes int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.done, w.bytes
}

// Failure returns the failure for Err, or nil. to is the destination of the records.
func (w *Writer) Failure(to string) *failure.Error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failure == nil {
		return nil
	}
	f := failure.Wrap(w.failure, "could not write record %d to %s; %s before it were written", w.failed, to, humanize.Count(w.done, "record"))
	f.Why = w.refusals().inBrokersWords(f.Why)
	if f.Code == failure.CodeStopped {
		f.Why = strings.Replace(w.failure.Error(), context.Canceled.Error(), "interrupted", 1)
	}
	if f.Code == failure.CodeNotFound && w.failure == kerr.UnknownTopicOrPartition {
		f.Try = fmt.Sprintf("klamm topic create %s, or klamm topic list", to)
	}
	if isTooLarge(w.failure) {
		f.Try = fmt.Sprintf("klamm topic alter %s --set max.message.bytes=BYTES, with a higher limit", to)
	}
	if w.failure == kerr.InvalidRecord {
		w.explainInvalid(f, to)
	}
	return f
}
