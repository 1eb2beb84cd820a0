package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/transact"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	// transactionSlack is how much longer than the commit interval a transaction may take, and so limits a commit. It is also how
	// long the others wait for the transaction of an instance that has died.
	transactionSlack = 10 * time.Second
	// abortTimeout is how long a session that ends tries to abort its transaction.
	abortTimeout = 2 * time.Second
	// minBufferBytes has room for the largest record that brokers take by default.
	minBufferBytes = 1 << 20
	// bufferedRecordBytes is about what a small record takes while it waits.
	bufferedRecordBytes = 400
)

// producer writes a session's records, and commits them with its offsets.
type producer struct {
	s       *session
	cl      *kgo.Client
	txn     *transact.Producer
	records recordPool
	sizes   map[string]outputSize // of the topics with a partitioner of the user
	outputs *outputs
	sent    []*sentTimes
}

// newProducer returns a producer that has aborted the open transaction of its predecessor.
func newProducer(ctx context.Context, s *session) (*producer, error) {
	o := s.in.o
	outputs := &outputs{s: s, prepared: map[string]*output{}}
	opts := []kgo.Opt{
		kgo.RecordPartitioner(partitioner{}),
		kgo.ProducerBatchCompression(o.Compression),
		kgo.ProducerBatchMaxBytesFn(outputs.limit),
		kgo.MaxBufferedBytes(s.bufferBytes),
		kgo.MaxBufferedRecords(max(s.in.budget.produced/bufferedRecordBytes, 1000)),
		kgo.ProduceRequestTimeout(requestTimeout),
		// No delivery timeout: the library counts it from a record's timestamp, which is the time of the event here.
	}
	if !o.AtLeastOnce {
		opts = append(opts, transact.Options(s.name, s.transactionTimeout())...)
	}
	cl, err := s.in.connect("producer", opts...)
	if err != nil {
		return nil, err
	}
	p := &producer{s: s, cl: cl, txn: transact.NewProducer(cl), outputs: outputs, sent: s.newSentTimes()}
	p.records.finished = p.finished

	if err := p.txn.Fence(ctx); err != nil {
		p.txn.Close()
		return nil, classify(fmt.Errorf("start the producer %s: %w", s.name, err))
	}
	return p, nil
}

// send implements task.Env.Send. A failure shows at the next commit.
func (p *producer) send(r *kgo.Record) {
	p.outputs.prepare(r.Topic).note(r.Timestamp.UnixMilli())
	if len(r.Headers) > 0 || len(r.Key)+len(r.Value) > minBufferBytes {
		p.makeRoom(r)
	}

	r, promise := p.records.copy(r)
	p.txn.SendThen(p.s.ctx, r, promise)
}

// finished takes the outcome of a record, in a goroutine of the client.
func (p *producer) finished(r *kgo.Record, err error) {
	if err != nil {
		p.txn.Done(r, p.outputs.explain(r, err))
		return
	}

	for _, sent := range p.sent {
		if sent.topic == r.Topic {
			sent.note(r)
		}
	}
}

// makeRoom ends the session if a record is larger than the client's buffer, and enlarges the next one's. A buffer for the
// largest record that the topics allow would break the memory budget of all applications that have no such record.
func (p *producer) makeRoom(r *kgo.Record) {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value)
	}

	if size > p.s.bufferBytes && size <= int(p.outputs.limit(r.Topic)) {
		p.s.bufferBytes = 2 * size
		err := fmt.Errorf("a record of %d bytes needs a larger buffer; set Config.MaxRecordBytes to avoid this", size)
		p.s.fail(restartError{err})
	}
}

// sendChanges sends the changes of all stores, and returns the last record of each store that has any.
func (p *producer) sendChanges(env *task.Env) map[*state.Store]*kgo.Record {
	last := map[*state.Store]*kgo.Record{}
	env.SendChanges(func(s *state.Store) { last[s] = p.records.keepLast() })
	return last
}

// commit waits for all records, and commits them with the offsets of some tasks. last is from sendChanges.
func (p *producer) commit(slots []*slot, last map[*state.Store]*kgo.Record) error {
	ctx, cancel := context.WithTimeout(p.s.ctx, max(transactionSlack, p.s.in.o.TransactionTimeout))
	defer cancel()

	if err := p.txn.Flush(ctx); err != nil {
		return classify(err)
	}

	p.outputs.checkRetention()
	if err := p.s.noteChangelogEnds(last); err != nil {
		return err
	}

	// Offsets alone need no transaction.
	if !p.txn.InTransaction() {
		return classify(wrap("commit offsets", p.commitOffsets(ctx, slots)))
	}
	if err := p.addOffsets(ctx, slots); err != nil {
		return classify(wrap("add offsets to the transaction", err))
	}
	return classify(wrap("commit the transaction", p.txn.Commit(ctx)))
}

// close aborts an open transaction if the brokers answer soon. Otherwise the next producer or its timeout does.
func (p *producer) close() {
	ctx, cancel := context.WithTimeout(context.Background(), abortTimeout)
	defer cancel()

	_ = p.txn.Abort(ctx)
	p.txn.Close()
}

// commitState commits the local stores after their changelogs. last has the last record that each has written.
func (s *session) commitState(last map[*state.Store]*kgo.Record) error {
	var failed error
	err := s.env.Txn.Commit(func(store *state.Store) state.Position {
		if r := last[store]; r != nil {
			return state.Position{TopicID: s.topics.ids[r.Topic], Offset: r.Offset + 1}
		}
		position, _, err := s.in.db.Position(store.Spec, store.Partition)
		failed = errors.Join(failed, err)
		return position
	})
	return errors.Join(failed, err)
}

// classify marks an error for a new session, unless that would fail in the same way.
func classify(err error) error {
	// The client reports a missing topic only after it has looked for it several times.
	if err == nil || errclass.IsPermanent(err) || errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}

	return restartError{err}
}

// partitioner keeps the partition that a task has chosen. Otherwise it does what Java's producer does.
type partitioner struct{}

// ForTopic implements kgo.Partitioner.
func (partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return &topicPartitioner{sticky: kgo.StickyKeyPartitioner(nil).ForTopic(topic)}
}

type topicPartitioner struct {
	sticky kgo.TopicPartitioner // for records without a key
}

// RequiresConsistency implements kgo.TopicPartitioner.
func (p *topicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition >= 0 || r.Key != nil
}

// Partition implements kgo.TopicPartitioner.
func (p *topicPartitioner) Partition(r *kgo.Record, n int) int {
	if r.Partition >= 0 {
		return int(r.Partition)
	}
	if r.Key != nil {
		return int(task.PartitionOf(task.PartitionKey(r), int32(n)))
	}
	return p.sticky.Partition(r, n)
}

// OnNewBatch implements kgo.TopicPartitionerOnNewBatch.
func (p *topicPartitioner) OnNewBatch() { p.sticky.(kgo.TopicPartitionerOnNewBatch).OnNewBatch() }
