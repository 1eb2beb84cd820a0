package rabbitmq

import (
	"fmt"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
)

const (
	// propertyBytes is more than a frame needs for everything except the headers from a record.
	propertyBytes = 1024
	// fieldBytes is what a header needs besides its name and value.
	fieldBytes = 6
)

// message is what a record becomes.
type message struct {
	amqp.Publishing
	record connect.Record
}

// newMessage returns an error for a record that the protocol cannot carry. frameSize is the connection's limit, or 0.
func newMessage(c connect.Config, r connect.Record, frameSize int) (m message, err error) {
	m = message{record: r}
	m.Headers, m.DeliveryMode = amqp.Table{}, amqp.Persistent
	if c.String("rabbitmq.delivery.mode") == "TRANSIENT" {
		m.DeliveryMode = amqp.Transient
	}
	// The id tells which record a returned message was. A long topic is cut at its start.
	id := fmt.Sprintf("%s+%d+%d", r.Origin.Topic, r.Origin.Partition, r.Origin.Offset)
	m.MessageId = id[max(0, len(id)-maxShortString):]
	if m.Body, err = connectjson.Payload(r.ValueSchema, r.Value); err != nil {
		return m, err
	}
	if c.Bool("rabbitmq.forward.kafka.key") {
		key, err := connectjson.Payload(r.KeySchema, r.Key)
		if m.CorrelationId = string(key); err != nil || !isShortString(m.CorrelationId) {
			return m, fmt.Errorf("the key must be UTF-8 text of at most %d bytes to be the correlation id", maxShortString)
		}
	}
	if c.Bool("rabbitmq.forward.kafka.headers") {
		if err := m.addHeaders(frameSize); err != nil {
			return m, err
		}
	}
	if c.Bool("rabbitmq.forward.kafka.metadata") {
		m.Headers["KAFKA_TOPIC"], m.Headers["KAFKA_PARTITION"], m.Headers["KAFKA_OFFSET"] = r.Origin.Topic, r.Origin.Partition, r.Origin.Offset
	}
	return m, nil
}

// addHeaders copies the record's headers as text.
func (m message) addHeaders(frameSize int) error {
	const remedy = "remove it with the transform DropHeaders"
	size := propertyBytes
	for _, h := range m.record.Headers {
		value, err := connectjson.Payload(h.Schema, h.Value)
		size += fieldBytes + len(h.Key) + len(value)
		switch {
		case err != nil:
			return fmt.Errorf("header %.300q: %w", h.Key, err)
		case h.Key == "CC" || h.Key == "BCC":
			return fmt.Errorf("RabbitMQ would route the message by its header %s; %s", h.Key, remedy)
		case !isShortString(h.Key):
			return fmt.Errorf("the name of the header %.300q is not UTF-8 text of at most %d bytes; %s", h.Key, maxShortString, remedy)
		case frameSize > 0 && size > frameSize:
			return fmt.Errorf("with the header %q, the headers exceed a frame of %d bytes; %s", h.Key, frameSize, remedy)
		case h.Value == nil:
			m.Headers[h.Key] = nil
		default:
			m.Headers[h.Key] = string(value)
		}
	}
	return nil
}

func isShortString(text string) bool { return len(text) <= maxShortString && utf8.ValidString(text) }
