package mqtt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"github.com/klamm/klamm/connect"
)

// subscriptionRefused is the result of a filter in SUBACK.
const subscriptionRefused = 0x80

// The fields of an offset that say that its session was clean, how many sessions the broker has lost, and when that was last seen.
const (
	cleanField  = "clean"
	lostField   = "lost_sessions"
	lostAtField = "last_lost"
)

// The fields that say how many messages the broker has dropped, and that it hangs up if it is asked for a marker.
const (
	droppedField  = "dropped"
	noMarkerField = "no_marker"
)

const keyDetectDrops = "klamm.mqtt.detect.drops"

var (
	stringSchema  = &connect.Schema{Type: connect.TypeString}
	bytesSchema   = &connect.Schema{Type: connect.TypeBytes}
	int32Schema   = &connect.Schema{Type: connect.TypeInt32}
	booleanSchema = &connect.Schema{Type: connect.TypeBoolean}
)

// Source copies the messages of subscriptions into a topic.
type Source struct{}

// Definition implements connect.Connector.
func (Source) Definition() connect.Definition {
	return definition("io.confluent.connect.mqtt.MqttSourceConnector", append([]connect.Key{
		{Name: "mqtt.topics", Type: connect.KeyList, Required: true, Importance: connect.High, Validate: checkFilters,
			Doc: "The topic filters to subscribe to, such as sensors/+/temperature."},
		{Name: "kafka.topic", Default: "mqtt", Required: true, Importance: connect.High, Doc: "The topic to write to."},
		{Name: "mqtt.clean.session.enabled", Type: connect.KeyBoolean, Default: "false",
			Doc: "Whether the broker forgets the subscriptions, and drops their messages, whenever the task is not connected."},
		{Name: keyDetectDrops, Type: connect.KeyBoolean, Default: "true", Importance: connect.Low,
			Doc: "Whether to read " + markerTopic + " in order to find the messages that Mosquitto has dropped."},
		{Name: "records.buffer.queue.size", Type: connect.KeyInt, Default: "4096", Validate: connect.AtLeast(1), Importance: connect.Low,
			Doc: "The most messages that wait for Kafka."},
	}, connect.NoEffect("records.buffer.queue.max.batch.size", "records.buffer.queue.empty.timeout")...)...)
}

// Check implements connect.Checker.
func (Source) Check(ctx context.Context, env connect.Env) error { return check(ctx, env) }

// OpenSource implements connect.Source.
func (Source) OpenSource(ctx context.Context, env connect.SourceEnv) (_ connect.SourceTask, err error) {
	const maxBuffer = 1 << 20
	c := env.Config
	s := session{clientID: clientID(env.Env), clean: c.Bool("mqtt.clean.session.enabled")}
	if env.DryRun {
		s = trialSession()
	}
	t := &sourceTask{
		env:       env,
		clean:     s.clean,
		qos:       byte(c.Int("mqtt.qos")),
		topic:     c.String("kafka.topic"),
		filters:   c.List("mqtt.topics"),
		partition: map[string]any{"client.id": s.clientID},
		messages:  make(chan paho.Message, min(c.Int("records.buffer.queue.size"), maxBuffer)),
		closed:    make(chan struct{}),
	}
	s.receive = func(m paho.Message) {
		select {
		case t.messages <- m:
		case <-t.closed:
		}
	}
	if t.conn, err = dial(ctx, env.Env, s); err != nil {
		close(t.closed)
		return nil, err
	}

	offset := env.Offset(t.partition)
	t.offset = map[string]any{"filters": strings.Join(t.filters, ",")}
	if s.clean {
		t.offset[cleanField] = true
	} else {
		t.checkSession(offset)
	}

	t.watchDrops(offset)

	previous, _ := offset["filters"].(string)
	t.subscribe(strings.Split(previous, ","))
	return t, nil
}

// checkSession reports it if the broker has lost the session of the task that has committed an offset. The task goes on, because
// stopping would bring no message back, and would lose more.
func (t *sourceTask) checkSession(offset map[string]any) {
	count, _ := offset[lostField].(int64)
	latest, _ := offset[lostAtField].(string)
	if offset != nil && offset[cleanField] != true && !t.conn.resumed {
		count++
		latest = time.Now().UTC().Format(time.RFC3339)
		t.env.Warn("the MQTT broker has lost the session, with the messages since the task was last connected; "+
			"make the broker persist its sessions", "event", "connect_session_lost", "count", count)
	}
	if count == 0 {
		return
	}

	t.offset[lostField] = count
	t.offset[lostAtField] = latest
	t.showLosses()
}

// watchDrops continues what the task that has committed an offset knew about dropped messages.
func (t *sourceTask) watchDrops(offset map[string]any) {
	t.copiesMarker = slices.ContainsFunc(t.filters, func(filter string) bool { return overlap(filter, markerTopic) })
	t.drops.needsGap = t.clean // which would lose messages with its connection
	t.drops.off = !t.env.Config.Bool(keyDetectDrops) || t.env.DryRun || t.copiesMarker || anyOverlap(t.filters)

	if offset[noMarkerField] == true {
		t.offset[noMarkerField] = true
		t.drops.off = true
	}
	if n, _ := offset[droppedField].(int64); n > 0 {
		t.addDropped(n)
	}
}

// addDropped adds to the count in the offset, and shows it.
func (t *sourceTask) addDropped(n int64) (total int64) {
	total, _ = t.offset[droppedField].(int64)
	total += n
	t.offset[droppedField] = total

	t.showLosses()
	return total
}

func (t *sourceTask) showLosses() {
	var losses []string
	if count := t.offset[lostField]; count != nil {
		losses = append(losses,
			fmt.Sprintf("lost the session, last before %s (%d in all)", t.offset[lostAtField], count))
	}
	if count := t.offset[droppedField]; count != nil {
		losses = append(losses, fmt.Sprintf("dropped about %d messages", count))
	}

	text := "messages may be missing: the MQTT broker has " + strings.Join(losses, ", and ")
	t.env.Progress(connect.Progress{Step: text})
}

func checkFilters(list string) error {
	if strings.Trim(list, ", ") == "" {
		return errors.New("expected a topic filter")
	}
	for filter := range strings.SplitSeq(list, ",") {
		if filter = strings.TrimSpace(filter); filter == "" {
			continue
		}
		levels := strings.Split(filter, "/")
		for i, level := range levels {
			if strings.ContainsAny(level, "+#") && len(level) > 1 || level == "#" && i < len(levels)-1 {
				return fmt.Errorf("in %q, + and # must be whole levels, and # the last one", filter)
			}
		}
		if !isText(filter) {
			return fmt.Errorf("%q is too long or has a control character", filter)
		}
	}
	return nil
}

type sourceTask struct {
	env       connect.SourceEnv
	conn      *connection
	clean     bool // the session ends with the connection
	qos       byte
	offset    map[string]any // is committed once the broker has confirmed the subscription
	topic     string
	filters   []string
	partition map[string]any
	messages  chan paho.Message
	closed    chan struct{}

	drops        dropWatch
	copiesMarker bool  // a filter matches markerTopic
	warnedAt     int64 // the count of dropped messages in the last warning

	subscription *paho.SubscribeToken // nil once it is answered
	polled       []paho.Message       // not acknowledged yet
}

// subscribe does not wait for the answer, which comes after the queued messages. A session also keeps the filters of an earlier
// configuration, so the task's offset remembers them.
func (t *sourceTask) subscribe(previous []string) {
	outdated := slices.DeleteFunc(previous, func(filter string) bool { return filter == "" || slices.Contains(t.filters, filter) })
	if len(outdated) > 0 {
		t.conn.client.Unsubscribe(outdated...)
	}
	levels := map[string]byte{}
	for _, filter := range t.filters {
		levels[filter] = t.qos
	}
	t.subscription = t.conn.client.SubscribeMultiple(levels, nil).(*paho.SubscribeToken)
}

// Poll implements connect.SourceTask. It never waits for a second message, because a broker sends only a few without their
// acknowledgements.
func (t *sourceTask) Poll(ctx context.Context) ([]connect.Record, error) {
	var answered <-chan struct{}
	if t.subscription != nil {
		answered = t.subscription.Done()
	}
	t.polled = t.polled[:0]
	select {
	case m := <-t.messages:
		t.polled = append(t.polled, m)
	case <-answered:
		return t.subscribed()
	case <-t.drops.due:
		t.drops.ask(t.conn.client)
		return t.Poll(ctx)
	case <-t.conn.lost.Done():
		if t.drops.wasRefused() {
			t.drops.off = true
			t.offset[noMarkerField] = true
			return t.offsetRecord(), nil
		}

		// Messages with QoS 0 would not come again.
		if len(t.messages) == 0 {
			return nil, connect.Retriable(context.Cause(t.conn.lost))
		}
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for range len(t.messages) {
		t.polled = append(t.polled, <-t.messages)
	}
	return t.polledRecords(), nil
}

func (t *sourceTask) polledRecords() []connect.Record {
	records := make([]connect.Record, 0, len(t.polled))
	for _, m := range t.polled {
		t.drops.see(m)
		if !t.isMarker(m) {
			records = append(records, t.record(m))
		}
	}

	dropped := t.drops.dropped()
	if dropped > 0 {
		t.reportDropped(dropped)
	}

	// The worker acknowledges a marker only if there is something to commit.
	if dropped > 0 || len(records) == 0 {
		records = append(records, t.offsetRecord()...)
	}
	return records
}

// isMarker is also true for one that an earlier task has asked for.
func (t *sourceTask) isMarker(m paho.Message) bool {
	return m.Topic() == markerTopic && !t.copiesMarker
}

// reportDropped warns each time the count has doubled. The task goes on, because stopping would lose more.
func (t *sourceTask) reportDropped(n int64) {
	if total := t.addDropped(n); total >= 2*t.warnedAt {
		t.warnedAt = total
		t.env.Warn("the MQTT broker has dropped messages, usually because the session's queue was full; "+
			"raise its max_queued_messages", "event", "connect_messages_dropped", "count", total)
	}
}

// subscribed checks the broker's answer, and returns the offset with the filters.
func (t *sourceTask) subscribed() ([]connect.Record, error) {
	answer := t.subscription
	t.subscription = nil
	if err := answer.Error(); err != nil {
		return nil, connect.Retriable(fmt.Errorf("subscribe: %w", err))
	}
	for filter, result := range answer.Result() {
		switch {
		case result == subscriptionRefused:
			return nil, fmt.Errorf("the MQTT broker refused the subscription to %s; check the user's rights", filter)
		case result == 0 && t.qos > 0: // the task is at least once with QoS 1 and 2 alike
			return nil, fmt.Errorf("the MQTT broker grants only QoS 0 for %s, which can lose messages; "+
				"raise the broker's limit, or accept that with mqtt.qos=0", filter)
		}
	}
	return t.offsetRecord(), nil
}

func (t *sourceTask) offsetRecord() []connect.Record {
	return []connect.Record{{SourcePartition: t.partition, SourceOffset: maps.Clone(t.offset)}}
}

func (t *sourceTask) record(m paho.Message) connect.Record {
	return connect.Record{
		Topic:           t.topic,
		KeySchema:       stringSchema,
		Key:             m.Topic(),
		ValueSchema:     bytesSchema,
		Value:           append([]byte{}, m.Payload()...), // never nil, which would be a tombstone
		SourcePartition: map[string]any{"topic": m.Topic()},
		Headers: []connect.Header{
			{Key: "mqtt.message.id", Schema: int32Schema, Value: int32(m.MessageID())},
			{Key: "mqtt.qos", Schema: int32Schema, Value: int32(m.Qos())},
			{Key: "mqtt.retained", Schema: booleanSchema, Value: m.Retained()},
			{Key: "mqtt.duplicate", Schema: booleanSchema, Value: m.Duplicate()},
		},
	}
}

// Acknowledge implements connect.Acknowledger.
func (t *sourceTask) Acknowledge(context.Context) error {
	for _, m := range t.polled {
		m.Ack()
	}
	clear(t.polled)
	t.polled = t.polled[:0]
	return nil
}

// Hold implements connect.Holder. A broker sends no message again that has QoS 0 or belongs to a clean session.
func (t *sourceTask) Hold() []connect.Record { return nil }

// Close implements connect.SourceTask.
func (t *sourceTask) Close() error {
	close(t.closed)
	t.conn.close()

	for range len(t.messages) {
		t.polled = append(t.polled, <-t.messages)
	}
	lost := slices.DeleteFunc(t.polled, func(m paho.Message) bool { return m.Qos() > 0 && !t.clean || t.isMarker(m) })
	if len(lost) > 0 && !t.env.DryRun {
		t.env.Warn("the task has stopped with messages that the MQTT broker will not send again; "+
			"use QoS 1 without a clean session", "event", "connect_messages_dropped", "count", len(lost))
	}
	return nil
}
