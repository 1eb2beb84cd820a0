package task

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

const (
	// transactionTimeout is how long the transaction of a crashed task holds readers up if no other task fences it.
	transactionTimeout = 30 * time.Second
	abortTimeout       = 2 * time.Second
	// defaultMaxBytes is the limit for a batch that all brokers accept by default.
	defaultMaxBytes = 1_000_012
	// batchOverhead is more than a batch needs around one record.
	batchOverhead = 128
)

// producer writes the records of a source.
type producer struct {
	task     *Task
	writer   *produce.Writer
	maxBytes int
	created  map[string]bool // topics
}

// openProducer also fences the task's predecessors if it writes exactly once, which ends their open transactions.
func openProducer(ctx context.Context, t *Task) (*producer, error) {
	config, err := t.Spec.Client("producer", t.ID)
	if err != nil {
		return nil, err
	}
	properties := t.Spec.ClientProperties("producer")
	o := produce.Options{Timeout: millis(properties, "delivery.timeout.ms", "message.timeout.ms")}
	if o.Partitioner, err = partitionerOf(cmp.Or(properties["partitioner.class"], properties["partitioner"])); err != nil {
		return nil, err
	}
	if t.Spec.ExactlyOnce {
		o.TransactionalID = t.Spec.Worker.TransactionalID(t.Spec.Name, t.ID)
		o.Timeout = cmp.Or(millis(properties, "transaction.timeout.ms"), transactionTimeout)
	}
	o.Connect = func(opts ...kgo.Opt) (*kgo.Client, error) {
		return config.ConnectPlain(ctx, append(opts, kgo.AllowAutoTopicCreation())...)
	}

	writer, err := produce.Open(ctx, o)
	if err != nil && t.Spec.ExactlyOnce {
		err = fmt.Errorf("transactional id %s: %w", o.TransactionalID, err)
	}
	if err != nil {
		return nil, KafkaError(err)
	}

	maxBytes := cmp.Or(number(properties, "max.request.size", "message.max.bytes"), defaultMaxBytes)
	return &producer{task: t, writer: writer, maxBytes: maxBytes, created: map[string]bool{}}, nil
}

// number returns the value of a client property that has several names, or 0.
func number(properties map[string]string, names ...string) (n int) {
	for _, name := range names {
		value, _ := strconv.Atoi(strings.TrimSpace(properties[name]))
		n = cmp.Or(n, value)
	}
	return n
}

func millis(properties map[string]string, names ...string) time.Duration {
	return time.Duration(number(properties, names...)) * time.Millisecond
}

// Fence keeps the first tasks of a source from committing any more transactions.
func Fence(ctx context.Context, c *spec.Connector, tasks int) error {
	for id := range tasks {
		fencer := *c
		fencer.ExactlyOnce = true // earlier tasks may have been, even if the next are not
		p, err := openProducer(ctx, &Task{ID: id, Spec: &fencer})
		if err != nil {
			return err
		}
		p.writer.Close()
	}
	return nil
}

// checkSize refuses a record that no batch can hold, which would otherwise fail all records around it.
func (p *producer) checkSize(r *kgo.Record) error {
	size := batchOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value) + 10
	}
	if size > p.maxBytes {
		return &recordError{stageProduce, "producer", fmt.Errorf("it needs %d bytes, and the limit is %d; raise "+
			"producer.override.max.request.size and the topic's max.message.bytes", size, p.maxBytes)}
	}
	return nil
}

// write returns once the brokers have acknowledged all records.
func (p *producer) write(ctx context.Context, batch []kgo.Record) error {
	if err := p.prepareTopics(ctx, batch); err != nil {
		return err
	}
	return p.produce(ctx, batch, nil)
}

// transact commits records and their offsets together.
func (p *producer) transact(ctx context.Context, batch []kgo.Record, offsets []*kgo.Record) error {
	if err := p.prepareTopics(ctx, batch); err != nil {
		return err
	}
	return p.finish(ctx, p.produce(ctx, batch, offsets))
}

// finish commits the open transaction, or aborts it if err says that a record has failed.
func (p *producer) finish(ctx context.Context, err error) error {
	if err == nil {
		// The task shows no failure while it waits.
		ctx, cancel := context.WithTimeout(ctx, transactionTimeout)
		defer cancel()

		// A commit that fails may have happened, so it is not aborted. The next attempt fences it, and then reads the offsets.
		return KafkaError(p.writer.Commit(ctx))
	}
	// The next task would abort it too, but readers would wait until then.
	ctx, cancel := context.WithTimeout(ctx, abortTimeout)
	defer cancel()
	_ = p.writer.Abort(ctx)
	return err
}

func (p *producer) produce(ctx context.Context, batch []kgo.Record, offsets []*kgo.Record) error {
	for i := range batch {
		p.writer.Append(ctx, p.topic(batch[i].Topic), &batch[i])
	}
	for _, r := range offsets {
		r.Partition = byKeyAlways
		p.writer.Append(ctx, p.writer.Topic(r.Topic, max(p.maxBytes, defaultMaxBytes), nil), r)
	}

	return writeError(p.writer.Flush(ctx))
}

func (p *producer) topic(name string) *produce.Topic { return p.writer.Topic(name, p.maxBytes, nil) }

func writeError(err error) error {
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = fmt.Errorf("%w; create the topic, or set topic.creation.default.partitions and .replication.factor", err)
	}

	return KafkaError(err)
}

// prepareTopics creates the topics of a batch if the connector has rules for that, and notes that it uses them.
func (p *producer) prepareTopics(ctx context.Context, batch []kgo.Record) error {
	for i := range batch {
		name := batch[i].Topic
		if i > 0 && batch[i-1].Topic == name {
			continue
		}
		p.task.Observer.UsedTopic(name)
		if p.created[name] {
			continue
		}
		if topic, ok := p.task.Spec.NewTopic(name); ok {
			if err := WithClient(ctx, p.task.Spec, "admin", func(cl *client.Client) error { return topic.Create(ctx, cl) }); err != nil {
				return KafkaError(err)
			}
		}
		p.created[name] = true
	}
	return nil
}

// WithClient calls f with a connector's producer, consumer or admin client.
func WithClient(ctx context.Context, c *spec.Connector, kind string, f func(*client.Client) error) error {
	cl, err := dial(ctx, c, kind, 0)
	if err != nil {
		return err
	}
	defer cl.Close()
	return f(cl)
}

func dial(ctx context.Context, c *spec.Connector, kind string, task int, opts ...kgo.Opt) (*client.Client, error) {
	config, err := c.Client(kind, task)
	if err != nil {
		return nil, err
	}
	return config.Connect(ctx, opts...)
}
