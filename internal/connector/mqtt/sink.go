package mqtt

import (
	"context"
	"fmt"
	"slices"
	"strings"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/internal/connector/ledger"
	"github.com/klamm/klamm/internal/data/unavailable"
)

const (
	// maxPacketBytes is the protocol's limit for a topic, a payload and their lengths and id.
	maxPacketBytes = 1<<28 - 1
	// The most messages without an answer. Brokers keep state for each one with QoS 2, and drop those beyond their limit.
	maxInFlight     = 100
	maxInFlightQoS2 = 10
)

// Sink publishes each record's value to the MQTT topic that has the name of the record's topic.
type Sink struct{}

// Definition implements connect.Connector.
func (Sink) Definition() connect.Definition {
	return definition("io.confluent.connect.mqtt.MqttSinkConnector", append([]connect.Key{
		{Name: "mqtt.retained.enabled", Type: connect.KeyBoolean, Default: "true",
			Doc: "Whether the broker keeps the last message of each topic for new subscribers."},
		{Name: "klamm.mqtt.max.message.bytes", Type: connect.KeyInt, Default: fmt.Sprint(maxPacketBytes), Validate: connect.AtLeast(1),
			Doc: "The broker's limit for a message. A larger record is a bad record."},
	}, append(unavailable.Keys(), connect.NoEffect("mqtt.clean.session.enabled")...)...)...)
}

// Check implements connect.Checker.
func (Sink) Check(ctx context.Context, env connect.Env) error { return check(ctx, env) }

// OpenSink implements connect.Sink.
func (Sink) OpenSink(ctx context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	t := &sinkTask{env: env.Env, ledger: ledger.New(env), qos: byte(env.Config.Int("mqtt.qos"))}
	if err := t.connect(ctx); err != nil {
		return nil, err
	}
	return t, nil
}

type sinkTask struct {
	env    connect.Env
	ledger *ledger.Ledger
	qos    byte
	conn   *connection // nil after an outage
}

// publication is a record that waits for the broker's answer.
type publication struct {
	record connect.Record
	token  paho.Token
	size   int
}

// Put implements connect.SinkTask.
func (t *sinkTask) Put(ctx context.Context, records []connect.Record) error {
	return t.ledger.PutWhole(records, func(pending []connect.Record) error {
		if err := t.connect(ctx); err != nil {
			return err
		}
		err := t.publish(ctx, pending)
		if err != nil {
			_ = t.Close()
		}
		return err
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

// connect uses a clean session, because Kafka has whatever must be sent again.
func (t *sinkTask) connect(ctx context.Context) (err error) {
	if t.conn == nil || t.conn.lost.Err() != nil {
		t.conn, err = dial(ctx, t.env, session{clientID: fmt.Sprintf("%s-%d", clientID(t.env), t.env.Task), clean: true})
	}
	return err
}

func (t *sinkTask) publish(ctx context.Context, records []connect.Record) error {
	window, retain := maxInFlight, t.env.Config.Bool("mqtt.retained.enabled")
	if t.qos == 2 {
		window = maxInFlightQoS2
	}
	var inFlight []publication
	awaitUntil := func(left int) error {
		for ; len(inFlight) > left; inFlight = inFlight[1:] {
			if err := t.conn.await(ctx, inFlight[0].token); err != nil {
				return explainUnconfirmed(err, inFlight)
			}
			t.ledger.Done(inFlight[0].record)
		}
		return nil
	}
	for _, r := range records {
		payload, err := t.payload(r)
		if err != nil {
			if err := t.ledger.Reject(r, err); err != nil {
				return err
			}
			continue
		}
		token := t.conn.client.Publish(r.Topic, t.qos, retain, payload)
		inFlight = append(inFlight, publication{r, token, len(payload)})
		left := window - 1
		if token.Error() != nil { // no later record may overtake it
			left = 0
		}
		if err := awaitUntil(left); err != nil {
			return err
		}
	}
	return awaitUntil(0)
}

// explainUnconfirmed names the largest message in flight, because a broker can refuse one only by hanging up.
func explainUnconfirmed(err error, inFlight []publication) error {
	largest := slices.MaxFunc(inFlight, func(a, b publication) int { return a.size - b.size })
	at := largest.record.Origin

	return fmt.Errorf("%w; if that repeats, check the user's rights, and set klamm.mqtt.max.message.bytes "+
		"to the broker's limit: the unconfirmed record at topic %s, partition %d, offset %d has %d bytes",
		err, at.Topic, at.Partition, at.Offset, largest.size)
}

// payload also checks the topic, which a transform may have taken from the record's data.
func (t *sinkTask) payload(r connect.Record) ([]byte, error) {
	if !isText(r.Topic) || strings.ContainsAny(r.Topic, "+#") || strings.HasPrefix(r.Topic, "$") {
		return nil, fmt.Errorf("%.300q is not a valid MQTT topic: it must be text without +, #, control characters or a leading $", r.Topic)
	}
	payload, err := connectjson.Payload(r.ValueSchema, r.Value)
	const overhead = 4 // the topic's length and the packet's id
	limit := min(t.env.Config.Int("klamm.mqtt.max.message.bytes"), maxPacketBytes)
	if size := int64(overhead + len(r.Topic) + len(payload)); size > limit {
		return nil, fmt.Errorf("its message has %d bytes, and klamm.mqtt.max.message.bytes allows %d", size, limit)
	}
	return payload, err
}
