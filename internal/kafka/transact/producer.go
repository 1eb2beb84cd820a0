// Package transact writes records to Kafka, all or none.
//
// A caller creates a client with Options and its own options, and hands it to NewProducer. After any error, it closes the
// producer and starts over with a new one, whose Fence settles the transaction that was in doubt.
package transact

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// markerDelay is the pause while the coordinator is still ending the previous transaction. The library's default is 20 ms.
const markerDelay = 2 * time.Millisecond

// Options returns the options of a transactional client. The brokers abort a transaction that is open for longer than timeout;
// 0 leaves that to the client's other options.
func Options(id string, timeout time.Duration) []kgo.Opt {
	opts := []kgo.Opt{kgo.TransactionalID(id), kgo.ConcurrentTransactionsBackoff(markerDelay)}
	if timeout > 0 {
		opts = append(opts, kgo.TransactionTimeout(timeout))
	}

	return opts
}

// Producer writes records, and never commits a transaction that has lost one. If its client has no transactional id, it writes
// at least once: Commit only waits for the records, and Abort does nothing.
//
// One goroutine may use it. Close is safe for concurrent use.
type Producer struct {
	cl      *kgo.Client
	id      string // the transactional id, or ""
	close   func()
	done    func(*kgo.Record, error) // noteResult, allocated once
	failure atomic.Pointer[WriteError]

	open  bool   // a transaction has begun
	group string // whose offsets are part of it, or ""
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

// NewProducer returns a producer that owns cl. The caller may still send other requests with cl.
func NewProducer(cl *kgo.Client) *Producer {
	p := &Producer{cl: cl, close: sync.OnceFunc(cl.Close)}
	p.done = p.noteResult
	p.id, _ = cl.OptValue(kgo.TransactionalID).(string)

	return p
}

// Fence gets the producer's id. That fences all earlier producers with the same transactional id, and ends their open
// transactions. If ctx ends first, the producer is closed.
func (p *Producer) Fence(ctx context.Context) error {
	defer context.AfterFunc(ctx, p.close)()

	_, _, err := p.cl.ProducerID(ctx)
	return err
}

// Send writes a record in the background, and begins a transaction if none is open. A failure shows in Flush and Commit.
func (p *Producer) Send(ctx context.Context, r *kgo.Record) {
	if p.id != "" && !p.open {
		p.open = true
		p.noteResult(r, p.cl.BeginTransaction())
	}

	p.cl.Produce(ctx, r, p.done)
}

func (p *Producer) noteResult(r *kgo.Record, err error) {
	if err != nil {
		p.failure.CompareAndSwap(nil, &WriteError{Topic: r.Topic, Err: err})
	}
}

// InTransaction reports whether a transaction is open.
func (p *Producer) InTransaction() bool { return p.open }

// Flush waits for all records. If one has ever failed, it returns the *WriteError of the first. The library does not give up a
// record that is in flight when ctx ends; only Close does that.
func (p *Producer) Flush(ctx context.Context) error {
	if err := p.cl.Flush(ctx); err != nil {
		return err
	}

	if failure := p.failure.Load(); failure != nil {
		return failure
	}

	return nil
}

// Commit waits for all records and commits them. After an error, they may or may not be committed.
func (p *Producer) Commit(ctx context.Context) error {
	if err := p.Flush(ctx); err != nil || !p.open {
		return err
	}

	p.open = false
	p.group = ""
	return End(ctx, p.cl, true)
}

// Abort aborts the open transaction, so that readers need not wait for the next Fence or for its timeout. If the brokers have not
// answered when ctx ends, the producer is closed. A transaction that Commit has left in doubt may stay as it is.
func (p *Producer) Abort(ctx context.Context) error {
	if p.id == "" {
		return nil
	}

	defer context.AfterFunc(ctx, p.close)()

	p.open = false
	p.group = ""
	if err := p.cl.AbortBufferedRecords(ctx); err != nil {
		return err
	}

	return End(ctx, p.cl, false)
}

// Close closes the client, which fails the records in flight. It may be called more than once.
func (p *Producer) Close() { p.close() }
