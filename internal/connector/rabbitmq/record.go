package rabbitmq

import (
	"maps"
	"math/big"
	"slices"
	"strconv"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/protocol/queue"
)

var (
	keySchema   = &connect.Schema{Type: connect.TypeString, Optional: true}
	valueSchema = &connect.Schema{Type: connect.TypeBytes}
)

// record returns the record for a message. Properties that are not set become null.
func record(topic string, d delivery) connect.Record {
	var timestamp any
	if !d.Timestamp.IsZero() {
		timestamp = d.Timestamp.UTC()
	}
	headers := []connect.Header{
		{Key: "rabbitmq.consumer.tag", Value: d.ConsumerTag},
		{Key: "rabbitmq.content.type", Value: orNull(d.ContentType)},
		{Key: "rabbitmq.content.encoding", Value: orNull(d.ContentEncoding)},
		{Key: "rabbitmq.delivery.mode", Value: orNull(int32(d.DeliveryMode))},
		{Key: "rabbitmq.priority", Value: orNull(int32(d.Priority))},
		{Key: "rabbitmq.correlation.id", Value: orNull(d.CorrelationId)},
		{Key: "rabbitmq.reply.to", Value: orNull(d.ReplyTo)},
		{Key: "rabbitmq.expiration", Value: orNull(d.Expiration)},
		{Key: "rabbitmq.message.id", Value: orNull(d.MessageId)},
		{Key: "rabbitmq.timestamp", Value: timestamp},
		{Key: "rabbitmq.type", Value: orNull(d.Type)},
		{Key: "rabbitmq.user.id", Value: orNull(d.UserId)},
		{Key: "rabbitmq.app.id", Value: orNull(d.AppId)},
		{Key: "rabbitmq.delivery.tag", Value: int64(d.DeliveryTag)},
		{Key: "rabbitmq.redeliver", Value: d.Redelivered},
		{Key: "rabbitmq.exchange", Value: d.Exchange},
		{Key: "rabbitmq.routing.key", Value: d.RoutingKey},
	}
	for _, name := range slices.Sorted(maps.Keys(d.Headers)) {
		headers = append(headers, connect.Header{Key: "rabbitmq.headers." + name, Value: fieldValue(d.Headers[name])})
	}
	headers = append(headers, jobHeaders(d.Delivery)...)
	body := d.Body
	if body == nil { // it would be a tombstone
		body = []byte{}
	}
	return connect.Record{
		Topic:           topic,
		KeySchema:       keySchema,
		Key:             orNull(d.MessageId),
		ValueSchema:     valueSchema,
		Value:           body,
		Headers:         headers,
		SourcePartition: d.from.partition,
	}
}

// jobHeaders returns the headers with which Klamm does what a message's properties ask for. A topic with a window then drops
// the messages that RabbitMQ delivers again, and a queue lets jobs expire. Their time to live begins anew, so never ends early.
func jobHeaders(d *amqp.Delivery) (headers []connect.Header) {
	if d.MessageId != "" {
		headers = append(headers, connect.Header{Key: queue.HeaderID, Value: d.MessageId})
	}

	// With 0, RabbitMQ delivers a message at once or never, and it has just done that.
	if ttl, err := strconv.ParseInt(d.Expiration, 10, 64); err == nil && ttl > 0 && ttl <= queue.MaxTTL {
		headers = append(headers, connect.Header{Key: queue.HeaderTTL, Value: ttl})
	}
	return headers
}

func orNull[T comparable](value T) any {
	var zero T
	if value == zero {
		return nil
	}
	return value
}

// fieldValue converts a value of an AMQP table to one of Connect's types.
func fieldValue(value any) any {
	switch v := value.(type) {
	case uint8:
		return int16(v)
	case uint16:
		return int32(v)
	case uint32:
		return int64(v)
	case amqp.Decimal:
		return connect.Decimal{Unscaled: big.NewInt(int64(v.Value)), Scale: int(v.Scale)}
	case []any:
		items := make([]any, len(v))
		for i, item := range v {
			items[i] = fieldValue(item)
		}
		return items
	case amqp.Table:
		fields := make(map[string]any, len(v))
		for name, field := range v {
			fields[name] = fieldValue(field)
		}
		return fields
	}
	return value
}
