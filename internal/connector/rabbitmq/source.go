package rabbitmq

import (
	"cmp"
	"context"
	"errors"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/connect"
)

// defaultPrefetch replaces 0, with which the server would send the whole queue into the worker's memory.
const defaultPrefetch = 1024

// Source copies the messages of queues into a topic.
type Source struct{}

// Definition implements connect.Connector.
func (Source) Definition() connect.Definition {
	return definition("io.confluent.connect.rabbitmq.RabbitMQSourceConnector", append([]connect.Key{
		{Name: "rabbitmq.queue", Type: connect.KeyList, Required: true, Importance: connect.High, Validate: checkQueues,
			Doc: "The queues to read."},
		{Name: "kafka.topic", Required: true, Importance: connect.High, Doc: "The topic to write to."},
		{Name: "rabbitmq.prefetch.count", Type: connect.KeyInt, Default: strconv.Itoa(defaultPrefetch), Validate: connect.AtLeast(0),
			Doc: "The most messages of a queue that wait for Kafka; 0 means the default."},
		{Name: "batch.size", Type: connect.KeyInt, Default: "1024", Validate: connect.AtLeast(1), Doc: "The most messages in one commit."},
		{Name: "message.converter", Unsupported: "values are bytes; change them with value.converter or a transform"},
		{Name: "rabbitmq.queue.topic.mapping", Unsupported: "run one connector for each topic"},
	}, connect.NoEffect("rabbitmq.prefetch.global", "backoff.time.ms")...)...)
}

// Split implements connect.Splitter. All tasks read all queues, and the server spreads the messages.
func (Source) Split(_ context.Context, _ connect.Env, maxTasks int) ([]map[string]string, error) {
	return make([]map[string]string, maxTasks), nil
}

// Check implements connect.Checker.
func (Source) Check(ctx context.Context, env connect.Env) error {
	return check(ctx, env, func(c *connection) error {
		for _, queue := range env.Config.List("rabbitmq.queue") {
			if _, err := c.QueueDeclarePassive(queue, false, false, false, false, nil); err != nil {
				return serverError("find the queue "+queue, err)
			}
		}
		return nil
	})
}

// OpenSource implements connect.Source.
func (Source) OpenSource(ctx context.Context, env connect.SourceEnv) (_ connect.SourceTask, err error) {
	c := env.Config
	prefetch := min(cmp.Or(int(c.Int("rabbitmq.prefetch.count")), defaultPrefetch), math.MaxUint16)
	t := &sourceTask{
		topic:      c.String("kafka.topic"),
		prefetch:   prefetch,
		deliveries: make(chan delivery, min(int(c.Int("batch.size")), prefetch)),
		watchlist:  newWatchlist(env),
	}
	t.alive, t.end = context.WithCancelCause(context.Background())
	_, err = dial(ctx, env.Env, func(conn *connection) error {
		t.conn = conn

		// Even a message that is given back has changed: it is marked as redelivered, and nearer to its delivery limit.
		if env.DryRun {
			return nil
		}

		for _, queue := range c.List("rabbitmq.queue") {
			if _, err := t.subscribe(queue, 1, nil); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.end(err)
		t.forwarders.Wait()
		return nil, err
	}
	return t, nil
}

func checkQueues(list string) error {
	if strings.Trim(list, ", ") == "" {
		return errors.New("expected the name of a queue")
	}
	for queue := range strings.SplitSeq(list, ",") {
		if err := checkShortString(strings.TrimSpace(queue)); err != nil {
			return err
		}
	}
	return nil
}

type sourceTask struct {
	conn          *connection
	topic         string
	prefetch      int
	subscriptions []*subscription
	deliveries    chan delivery
	forwarders    sync.WaitGroup
	alive         context.Context // ends when a subscription does
	end           context.CancelCauseFunc
	polled        []delivery // not acknowledged yet
	watchlist     *watchlist
	nudgeDue      <-chan time.Time
}

// Poll implements connect.SourceTask.
func (t *sourceTask) Poll(ctx context.Context) ([]connect.Record, error) {
	t.polled = nil
	if t.watchlist.changed() {
		return t.watchlist.offset(), nil
	}

	select {
	case d := <-t.deliveries:
		t.polled = append(t.polled, d)
	case <-t.nudgeDue:
		if err := t.nudge(ctx); err != nil {
			return nil, err
		}
		return t.Poll(ctx)
	case <-t.watchlist.overdue():
		t.watchlist.reportMissing()
		return t.watchlist.offset(), nil
	case <-t.alive.Done():
		cause := context.Cause(t.alive)
		if t.conn.IsClosed() {
			cause = t.conn.reason()
		}
		return nil, serverError("read from RabbitMQ", cause)
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	// A message at risk ends its batch, so that it does not fail together with another one.
	for len(t.deliveries) > 0 && len(t.polled) < cap(t.deliveries) && !t.endsAtRisk() {
		t.polled = append(t.polled, <-t.deliveries)
	}

	records := make([]connect.Record, len(t.polled))
	for i, d := range t.polled {
		records[i] = record(t.topic, d)
	}
	return records, nil
}

// endsAtRisk reports whether the last polled message is at risk, and not acknowledged.
func (t *sourceTask) endsAtRisk() bool {
	return len(t.polled) > 0 && t.polled[len(t.polled)-1].atRisk()
}

// Hold implements connect.Holder.
func (t *sourceTask) Hold() []connect.Record {
	if !t.endsAtRisk() {
		return nil
	}

	t.watchlist.add(t.polled[len(t.polled)-1])
	return t.watchlist.offset()
}

// Acknowledge implements connect.Acknowledger. It names each tag, because a lower one of another queue may still be on its way.
func (t *sourceTask) Acknowledge(ctx context.Context) error {
	defer t.conn.abortAfter(ctx)()

	for _, d := range t.polled {
		if d.atRisk() {
			t.watchlist.remove(d)
		} else if d.from.prefetch < t.prefetch && !d.from.canceled.Load() {
			if err := t.widen(d.from); err != nil {
				return err
			}
		}

		if err := t.conn.Ack(d.DeliveryTag, false); err != nil {
			return serverError("acknowledge to RabbitMQ", err)
		}
	}

	t.polled = nil
	return nil
}

// Close implements connect.SourceTask.
func (t *sourceTask) Close() error {
	t.end(nil)

	// Tasks with a wide prefetch would otherwise pass a bad message to each other together with all those behind it.
	if t.endsAtRisk() {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		defer t.conn.abortAfter(ctx)()

		t.requeueUnread()
	}

	t.conn.close()
	t.forwarders.Wait()
	return nil
}
