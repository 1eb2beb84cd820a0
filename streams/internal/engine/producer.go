package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/streams/internal/eventtime"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	// transactionSlack is how much longer than the commit interval a transaction may take, and so limits a commit. It is also how
	// long the others wait for the transaction of an instance that has died.
	transactionSlack = 10 * time.Second
	// abortTimeout is how long a session that ends tries to abort its transaction.
	abortTimeout = 2 * time.Second
	// minBufferBytes keeps the batches of a small memory budget large enough.
	minBufferBytes = 1 << 20
)

// producer writes a session's records, and commits them with its offsets.
type producer struct {
	s       *session
	writer  *produce.Writer
	outputs *outputs
	sent    []*eventtime.Sent
	// throttled is the writer's Throttled at the last commit.
	throttled time.Duration
	opened    time.Time
}

// changelogs has the changelog of each store that a commit changes.
type changelogs map[*state.Store]*output

// newProducer returns a producer that has aborted the open transaction of its predecessor.
func newProducer(ctx context.Context, s *session) (_ *producer, err error) {
	p := &producer{s: s, sent: s.newSent(), opened: time.Now()}
	o := produce.Options{
		Connect: func(opts ...kgo.Opt) (*kgo.Client, error) {
			return s.in.connect("producer", append(opts, kgo.ProducerBatchCompression(s.in.o.Compression))...)
		},
		Timeout:     s.transactionTimeout(),
		BufferBytes: max(s.in.budget.produced, minBufferBytes),
		Partitioner: partitionByKey,
	}
	if !s.in.o.AtLeastOnce {
		o.TransactionalID = s.name
	}

	if p.writer, err = produce.Open(ctx, o); err != nil {
		return nil, classify(fmt.Errorf("start the producer %s: %w", s.name, err))
	}

	p.outputs = &outputs{s: s, prepared: map[string]*output{}}
	return p, nil
}

// send implements task.Env.Send. A failure shows at the next commit.
func (p *producer) send(r *kgo.Record) {
	out := p.outputs.prepare(r.Topic)
	out.note(r.Timestamp.UnixMilli())
	p.writer.Append(p.s.ctx, out.target, r)
}

// partitions implements task.Env.Partitions.
func (p *producer) partitions(topic string) (int32, error) {
	partitions, err := p.writer.Partitions(p.s.ctx, p.outputs.prepare(topic).target)
	return partitions, classify(p.outputs.explain(err))
}

// onWritten returns the function that notes the times of a topic's records, or nil if nobody needs them.
func (p *producer) onWritten(topic string) produce.OnWritten {
	for _, sent := range p.sent {
		if sent.Topic == topic {
			return sent.Note
		}
	}

	return nil
}

// sendChanges sends the changes of all stores.
func (p *producer) sendChanges() (changelogs, error) {
	written := changelogs{}
	note := func(s *state.Store, changelog string) { written[s] = p.outputs.prepare(changelog) }
	if p.s.in.o.AtLeastOnce {
		return written, p.sendChangesInOrder(note)
	}

	task.SendChanges(p.s.env, note)
	return written, nil
}

// commitContext limits a step of a commit.
func (p *producer) commitContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(p.s.ctx, max(transactionSlack, p.s.in.o.TransactionTimeout))
}

// flush waits for all records. It has no time limit while a quota holds them up, because a new session would fare no better.
func (p *producer) flush() error {
	for {
		throttled := p.writer.Throttled()
		ctx, cancel := p.commitContext()
		err := p.writer.Flush(ctx)
		timedOut := errors.Is(ctx.Err(), context.DeadlineExceeded)
		cancel()

		if err == nil || !timedOut || p.writer.Throttled() == throttled {
			return classify(p.outputs.explain(err))
		}
		for _, sl := range p.s.active {
			p.s.in.board.setStall(sl.id, fmt.Errorf("the commit waits: %w", produce.ErrThrottled))
		}
	}
}

// commit waits for all records, and commits them with the offsets of some tasks.
func (p *producer) commit(slots []*slot, written changelogs) error {
	if err := p.flush(); err != nil {
		return err
	}

	ctx, cancel := p.commitContext()
	defer cancel()

	p.outputs.checkRetention()
	if err := p.s.noteChangelogEnds(written); err != nil {
		return err
	}

	// Offsets alone need no transaction.
	if !p.writer.InTransaction() {
		return classify(wrap("commit offsets", p.commitOffsets(ctx, slots)))
	}
	if err := p.addOffsets(ctx, slots); err != nil {
		return classify(wrap("add offsets to the transaction", err))
	}
	return classify(wrap("commit the transaction", p.writer.Commit(ctx)))
}

// close aborts an open transaction if the brokers answer soon. Otherwise the next producer or its timeout does.
func (p *producer) close() {
	ctx, cancel := context.WithTimeout(context.Background(), abortTimeout)
	defer cancel()

	_ = p.writer.Abort(ctx)
	p.writer.Close()
}

// commitState commits the local stores after their changelogs.
func (s *session) commitState(written changelogs) error {
	var failed error
	err := s.storage.Txn.Commit(func(store *state.Store) state.Position {
		if out := written[store]; out != nil {
			return state.Position{TopicID: s.topics.ids[out.topic], Offset: out.target.End(store.Partition)}
		}
		position, _, err := s.in.db.Position(store.Spec, store.Partition)
		failed = errors.Join(failed, err)
		return position
	})
	return errors.Join(failed, err)
}

// classify marks an error for a new session, unless that would fail in the same way.
func classify(err error) error {
	// The writer reports a missing topic only after it has looked for it several times.
	if err == nil || errclass.IsPermanent(err) || errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}

	return restartError{err}
}

// partitionByKey chooses the same partition as Java's producer.
func partitionByKey(r *kgo.Record, partitions int32) int32 {
	if r.Key == nil {
		return -1
	}

	return task.PartitionOf(task.PartitionKey(r), partitions)
}
