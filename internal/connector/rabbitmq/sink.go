package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/ledger"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// maxInFlight limits rabbitmq.publish.max.batch.size.
const maxInFlight = 10_000

// cautiousMessages is how many messages are sent one at a time after a refusal. In a batch, those behind a refused one
// would overtake it whenever a consumer makes room.
const cautiousMessages = 500

var errNoConfirmation = errors.New("no confirmation within rabbitmq.publish.ack.timeout; the server may be short of memory or disk space")

// Sink publishes each record's value to an exchange.
type Sink struct{}

// Definition implements connect.Connector.
func (Sink) Definition() connect.Definition {
	return definition("io.confluent.connect.rabbitmq.sink.RabbitMQSinkConnector", append([]connect.Key{
		{Name: "rabbitmq.exchange", Importance: connect.High, Validate: checkShortString,
			Doc: "The exchange. Without one, the routing key names a queue."},
		{Name: "rabbitmq.routing.key", Importance: connect.High, Validate: checkShortString, Doc: "The routing key of all messages."},
		{Name: "rabbitmq.delivery.mode", Default: "PERSISTENT", Values: []string{"PERSISTENT", "TRANSIENT"},
			Doc: "Whether messages survive a restart of the server."},
		{Name: "rabbitmq.forward.kafka.key", Type: connect.KeyBoolean, Default: "false", Doc: "Whether the key becomes the correlation id."},
		{Name: "rabbitmq.forward.kafka.metadata", Type: connect.KeyBoolean, Default: "false",
			Doc: "Whether messages get the headers KAFKA_TOPIC, KAFKA_PARTITION and KAFKA_OFFSET."},
		{Name: "rabbitmq.forward.kafka.headers", Type: connect.KeyBoolean, Default: "false", Doc: "Whether messages get the record's headers."},
		{Name: "rabbitmq.publish.max.batch.size", Type: connect.KeyInt, Default: "100", Validate: connect.AtLeast(0),
			Doc: "The most messages that wait for the server's confirmation."},
		{Name: "rabbitmq.publish.ack.timeout", Type: connect.KeyInt, Default: "10000", Validate: connect.AtLeast(0),
			Doc: "How many milliseconds a confirmation may take; 0 for no limit."},
		{Name: "rabbitmq.format", Unsupported: "strings and bytes are sent as they are, and other values as JSON"},
	}, append(unavailable.Keys(), connect.NoEffect("rabbitmq.publish.max.retries")...)...)...)
}

// Check implements connect.Checker.
func (Sink) Check(ctx context.Context, env connect.Env) error {
	return check(ctx, env, func(c *connection) error {
		if exchange := env.Config.String("rabbitmq.exchange"); exchange != "" {
			return serverError("find the exchange "+exchange, c.ExchangeDeclarePassive(exchange, "", false, false, false, false, nil))
		}
		queue := env.Config.String("rabbitmq.routing.key")
		_, err := c.QueueDeclarePassive(queue, false, false, false, false, nil)
		return serverError(fmt.Sprintf("find the queue %q, which rabbitmq.routing.key names without an exchange", queue), err)
	})
}

// OpenSink implements connect.Sink.
func (Sink) OpenSink(ctx context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	t := &sinkTask{
		env:        env.Env,
		ledger:     ledger.New(env),
		exchange:   env.Config.String("rabbitmq.exchange"),
		routingKey: env.Config.String("rabbitmq.routing.key"),
		batchSize:  int(min(max(env.Config.Int("rabbitmq.publish.max.batch.size"), 1), maxInFlight)),
	}
	if err := t.connect(ctx); err != nil {
		return nil, err
	}
	return t, nil
}

type sinkTask struct {
	env                  connect.Env
	ledger               *ledger.Ledger
	exchange, routingKey string
	batchSize            int
	conn                 *connection      // nil after an outage
	returns              chan amqp.Return // has room for a batch, so that the library never waits for it
	cautious             int              // how many more messages to send one at a time
	overtaking           connect.Tally[struct{}]
}

// Put implements connect.SinkTask.
func (t *sinkTask) Put(ctx context.Context, records []connect.Record) error {
	return t.ledger.PutWhole(records, func(pending []connect.Record) error {
		if err := t.connect(ctx); err != nil {
			return err
		}
		messages := make([]message, 0, len(pending))
		for _, r := range pending {
			if m, err := newMessage(t.env.Config, r, t.conn.conn.Config.FrameSize); err == nil {
				messages = append(messages, m)
			} else if err := t.ledger.Reject(r, err); err != nil {
				return err
			}
		}
		return t.send(ctx, messages, t.batchSize)
	})
}

// Close implements connect.SinkTask.
func (t *sinkTask) Close() error {
	if t.conn != nil {
		t.conn.close()
		t.conn = nil
	}
	return nil
}

func (t *sinkTask) connect(ctx context.Context) (err error) {
	if t.conn != nil && !t.conn.IsClosed() {
		return nil
	}
	_ = t.Close()
	t.conn, err = dial(ctx, t.env, func(c *connection) error {
		t.returns = c.NotifyReturn(make(chan amqp.Return, t.batchSize))
		return serverError("ask for confirmations", c.Confirm(false))
	})
	return err
}

// send publishes messages in batches. The server answers a message that is too large by closing the channel, so the rest of that
// batch is sent one at a time to find it.
func (t *sinkTask) send(ctx context.Context, messages []message, batchSize int) error {
	for len(messages) > 0 {
		batch := messages[:min(len(messages), batchSize)]
		if t.cautious > 0 {
			t.cautious--
			batch = batch[:1]
		}
		messages = messages[len(batch):]

		if err := t.connect(ctx); err != nil {
			return err
		}
		unconfirmed, err := t.publish(ctx, batch)
		refusal, _ := errors.AsType[*amqp.Error](err)
		switch {
		case refusal == nil || refusal.Code != amqp.PreconditionFailed || !strings.Contains(refusal.Reason, "message size"):
			err = serverError("publish to RabbitMQ", err)
		case len(batch) == 1:
			err = t.ledger.Reject(batch[0].record, err)
		default:
			err = t.send(ctx, unconfirmed, 1)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// publish sends one batch and waits for the server's answers. After an error, it returns the messages that no queue is known to have.
func (t *sinkTask) publish(ctx context.Context, batch []message) (unconfirmed []message, err error) {
	if timeout := t.env.Config.Millis("rabbitmq.publish.ack.timeout"); timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, timeout, errNoConfirmation)
		defer cancel()
	}
	defer t.conn.abortAfter(ctx)()
	confirmed, sendErr := t.transmit(ctx, batch)
	// The server also confirms a message that no queue wanted, after it has returned it.
	returned := map[string]bool{}
	for range len(t.returns) {
		returned[(<-t.returns).MessageId] = true
	}
	for i, m := range batch {
		switch {
		case returned[m.MessageId]:
			err = fmt.Errorf("no queue is bound to the exchange %q for the routing key %q", t.exchange, t.routingKey)
		case confirmed[i]:
			t.ledger.Done(m.record)
			if len(unconfirmed) > 0 {
				t.countOvertaking()
			}
			continue
		default:
			err = errors.New("a queue refused a message; it may be full or unavailable")
		}
		unconfirmed = append(unconfirmed, m)
	}
	switch {
	case err == nil:
		return nil, nil
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case t.conn.IsClosed():
		err = t.conn.reason()
	case sendErr != nil:
		err = sendErr
	default:
		t.cautious = cautiousMessages
		return unconfirmed, err
	}
	_ = t.Close()
	return unconfirmed, err
}

func (t *sinkTask) countOvertaking() {
	if n, warn := t.overtaking.Add(struct{}{}); warn {
		t.env.Warn("messages have overtaken one that RabbitMQ did not take at first; "+
			"rabbitmq.publish.max.batch.size=1 keeps their order", "event", "connect_messages_reordered", "count", n)
	}
}

// transmit sends messages, and reports which of them the server has confirmed.
func (t *sinkTask) transmit(ctx context.Context, batch []message) (confirmed []bool, err error) {
	const mandatory, immediate = true, false
	var answers []*amqp.DeferredConfirmation
	for _, m := range batch {
		var answer *amqp.DeferredConfirmation
		if answer, err = t.conn.PublishWithDeferredConfirm(t.exchange, t.routingKey, mandatory, immediate, m.Publishing); err != nil {
			break
		}
		answers = append(answers, answer)
	}
	confirmed = make([]bool, len(batch))
	for i, answer := range answers {
		confirmed[i], _ = answer.WaitContext(ctx)
		// Messages after a gap are sent again with it, to keep their order.
		if !confirmed[i] && (ctx.Err() != nil || t.conn.IsClosed()) {
			break
		}
	}
	return confirmed, err
}
