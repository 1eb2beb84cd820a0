package rabbitmq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"

	amqp "github.com/rabbitmq/amqp091-go"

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
	t := &sourceTask{topic: c.String("kafka.topic"), deliveries: make(chan delivery, min(int(c.Int("batch.size")), prefetch))}
	t.alive, t.end = context.WithCancelCause(context.Background())
	t.conn, err = dial(ctx, env.Env, func(conn *connection) error {
		// Even a message that is given back has changed: it is marked as redelivered, and nearer to its delivery limit.
		if env.DryRun {
			return nil
		}
		return t.consume(conn, c.List("rabbitmq.queue"), prefetch)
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
	conn       *connection
	topic      string
	deliveries chan delivery
	forwarders sync.WaitGroup
	alive      context.Context // ends when a subscription does
	end        context.CancelCauseFunc
	polled     []uint64 // the tags to acknowledge
}

// delivery is a message and the source partition of its queue.
type delivery struct {
	*amqp.Delivery
	partition map[string]any
}

func (t *sourceTask) consume(conn *connection, queues []string, prefetch int) error {
	if err := conn.Qos(prefetch, 0, false); err != nil {
		return serverError("set the prefetch count", err)
	}
	for _, queue := range queues {
		messages, err := conn.Consume(queue, "", false, false, false, false, nil)
		if err != nil {
			return serverError("read the queue "+queue, err)
		}
		t.forwarders.Go(func() { t.forward(queue, messages) })
	}
	return nil
}

func (t *sourceTask) forward(queue string, messages <-chan amqp.Delivery) {
	partition := map[string]any{"queue": queue}
	for m := range messages {
		select {
		case t.deliveries <- delivery{&m, partition}:
		case <-t.alive.Done():
		}
	}
	t.end(fmt.Errorf("the server ended the subscription to the queue %s, which may have been deleted", queue))
}

// Poll implements connect.SourceTask.
func (t *sourceTask) Poll(ctx context.Context) (records []connect.Record, _ error) {
	t.polled = t.polled[:0]
	add := func(d delivery) {
		t.polled, records = append(t.polled, d.DeliveryTag), append(records, record(t.topic, d))
	}
	select {
	case d := <-t.deliveries:
		add(d)
	case <-t.alive.Done():
		cause := context.Cause(t.alive)
		if t.conn.IsClosed() {
			cause = t.conn.reason()
		}
		return nil, serverError("read from RabbitMQ", cause)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for range min(len(t.deliveries), cap(t.deliveries)-1) {
		add(<-t.deliveries)
	}
	return records, nil
}

// Acknowledge implements connect.Acknowledger. It names each tag, because a lower one of another queue may still be on its way.
func (t *sourceTask) Acknowledge(ctx context.Context) error {
	defer t.conn.abortAfter(ctx)()
	for _, tag := range t.polled {
		if err := t.conn.Ack(tag, false); err != nil {
			return serverError("acknowledge to RabbitMQ", err)
		}
	}
	return nil
}

// Close implements connect.SourceTask.
func (t *sourceTask) Close() error {
	t.end(nil)
	t.conn.close()
	t.forwarders.Wait()
	return nil
}
