package scheduler

import (
	"bytes"
	"cmp"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// What a message and each of its headers take in memory, besides their bytes.
const (
	messageOverhead = 96
	headerOverhead  = 48
)

// message is a pending record with its contents. It shares no memory with the response that it came from.
type message struct {
	entry
	recordKey, value []byte
	headers          []kgo.RecordHeader // without the schedule's headers
	refusedDue       int64              // see delays.RefusedDue
}

// entryOf returns the entry of a record in a delay topic. Brokers refuse malformed headers, so an error means that the topic is
// not what it seems.
func entryOf(r *kgo.Record) (entry, error) {
	position, err := delays.PositionOf(r)
	if err != nil {
		return entry{}, err
	}

	size := messageOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		if !delay.IsHeader(h.Key) {
			size += headerOverhead + len(h.Key) + len(h.Value)
		}
	}

	return newEntry(position, size), nil
}

func newMessage(e entry, r *kgo.Record) message {
	m := message{entry: e, recordKey: bytes.Clone(r.Key), value: bytes.Clone(r.Value), refusedDue: delays.RefusedDue(r)}
	for _, h := range r.Headers {
		if !delay.IsHeader(h.Key) {
			m.headers = append(m.headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
		}
	}

	return m
}

// delivery returns the record for the target. Its timestamp is the time of the delivery, so that retention starts then.
func (m message) delivery(target string, partition int32) *kgo.Record {
	return &kgo.Record{Topic: target, Partition: partition, Key: m.recordKey, Value: m.value, Headers: m.headers}
}

// renewal returns the record that replaces m at the end of its delay topic.
func (m message) renewal(topic string, partition int32) *kgo.Record {
	r := m.delivery(topic, partition)
	r.Headers = append(r.Headers, timeHeader(delay.HeaderDeliverAt, m.due()))
	return r
}

// retry is renewal for a record that its target has refused.
func (m message) retry(topic string, partition int32, at time.Time) *kgo.Record {
	r := m.delivery(topic, partition)
	r.Headers = append(r.Headers,
		timeHeader(delay.HeaderDeliverAt, at.UnixMilli()), timeHeader(delay.HeaderRefused, m.firstDue()))
	return r
}

// firstDue returns when the record's producer wanted it delivered.
func (m message) firstDue() int64 { return cmp.Or(m.refusedDue, m.due()) }

func timeHeader(key string, millis int64) kgo.RecordHeader {
	return kgo.RecordHeader{Key: key, Value: strconv.AppendInt(nil, millis, 10)}
}
