package scheduler

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/protocol/delay"
	jobqueue "github.com/klamm/klamm/internal/protocol/queue"
)

// What a message and each of its headers take in memory, besides their bytes.
const (
	messageOverhead = 112
	headerOverhead  = 48
)

// message is a pending record with its contents. It shares no memory with the response that it came from.
type message struct {
	entry
	recordKey, value []byte
	headers          []kgo.RecordHeader // without the schedule's headers
	refusedDue       int64              // see delays.RefusedDue
	appended         int64
	hasTime          bool // the record has a header that says when it is due
}

// entryOf returns the entry of a record in a delay topic. Brokers refuse malformed headers, so an error means that the topic is
// not what it seems. The entry of a schedule has the time of its append.
func entryOf(r *kgo.Record) (entry, error) {
	position := delay.Position{Due: min(max(r.Timestamp.UnixMilli(), 0), delay.MaxDue), Offset: r.Offset}
	if !delays.IsSchedule(r) {
		var err error
		if position, err = delays.PositionOf(r); err != nil {
			return entry{}, err
		}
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
	m.appended = r.Timestamp.UnixMilli()
	for _, h := range r.Headers {
		if !delay.IsHeader(h.Key) {
			m.headers = append(m.headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
		} else {
			m.hasTime = true
		}
	}

	return m
}

// delivery returns the record for the target. Its timestamp is the time of the delivery, so that retention starts then.
func (m message) delivery(topic delay.Topic, partition int32) *kgo.Record {
	r := m.record(topic, partition)
	r.Topic = topic.Target
	if !topic.FeedsQueue {
		return r
	}

	// A job that a worker has sent again with a new delay still has the due time of its last one.
	key := jobqueue.DueHeader(topic.Target)
	r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == key })
	r.Headers = append(r.Headers, timeHeader(key, m.firstDue(topic)))
	return r
}

// renewal returns the record that replaces m at the end of its delay topic.
func (m message) renewal(topic delay.Topic, partition int32) *kgo.Record {
	r := m.record(topic, partition)
	r.Headers = append(r.Headers, timeHeader(delay.HeaderDeliverAt, m.due()))
	return r
}

// retry is renewal for a record that its target has refused.
func (m message) retry(topic delay.Topic, partition int32, at time.Time) *kgo.Record {
	r := m.record(topic, partition)
	r.Headers = append(r.Headers,
		timeHeader(delay.HeaderDeliverAt, at.UnixMilli()), timeHeader(delay.HeaderRefused, m.firstDue(topic)))
	return r
}

// record returns a copy of m for its delay topic, without a time. The copy of a job says where the job was first sent.
func (m message) record(topic delay.Topic, partition int32) *kgo.Record {
	r := &kgo.Record{Topic: topic.Name, Partition: partition, Key: m.recordKey, Value: m.value, Headers: m.headers}
	if !topic.FeedsQueue {
		return r
	}

	r.Headers = append(make([]kgo.RecordHeader, 0, len(m.headers)+2), m.headers...)
	key := jobqueue.OriginHeader(topic.Target)
	if !slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == key }) {
		origin := jobqueue.Origin{Topic: topic.Name, Partition: partition, Offset: m.offset, Time: m.appended}
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: []byte(origin.String())})
	}

	return r
}

// firstDue returns when the record's producer wanted it delivered. The job of a schedule has no delay, and says that itself.
func (m message) firstDue(topic delay.Topic) int64 {
	if !m.hasTime && topic.FeedsQueue {
		key := jobqueue.DueHeader(topic.Target)
		if i := slices.IndexFunc(m.headers, func(h kgo.RecordHeader) bool { return h.Key == key }); i >= 0 {
			if due, err := strconv.ParseInt(string(m.headers[i].Value), 10, 64); err == nil && due > 0 && due <= delay.MaxDue {
				return due
			}
		}
	}

	return cmp.Or(m.refusedDue, m.due())
}

func timeHeader(key string, millis int64) kgo.RecordHeader {
	return kgo.RecordHeader{Key: key, Value: strconv.AppendInt(nil, millis, 10)}
}
