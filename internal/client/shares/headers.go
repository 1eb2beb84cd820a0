package shares

import (
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/identity"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// LetterHeader returns what a dead letter says about its record: its topic, partition, offset, group, delivery.count or
// message.
func LetterHeader(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == letterHeader+name {
			return string(h.Value)
		}
	}
	return ""
}

// JobOf returns the identity of a dead letter's job. If the letter lacks the job's origin, as in release 0.7, its own time
// takes the place of the job's.
func JobOf(letter *kgo.Record) identity.Job {
	partition, _ := strconv.ParseInt(LetterHeader(letter, "partition"), 10, 32) // the broker has written both
	offset, _ := strconv.ParseInt(LetterHeader(letter, "offset"), 10, 64)

	place := queue.Origin{
		Topic:     LetterHeader(letter, "topic"),
		Partition: int32(partition),
		Offset:    offset,
		Time:      letter.Timestamp.UnixMilli(),
	}
	return identity.At(place, letter.Headers)
}

// JobHeaders returns the headers with which a dead letter's job goes back to its queue.
func JobHeaders(letter *kgo.Record, name string) []kgo.RecordHeader {
	return withOrigin(asNewJob(ownHeaders(letter), name), name, letter)
}

// ownHeaders returns the headers of a dead letter that its record had.
func ownHeaders(letter *kgo.Record) []kgo.RecordHeader {
	return slices.DeleteFunc(slices.Clone(letter.Headers), func(h kgo.RecordHeader) bool {
		return strings.HasPrefix(h.Key, letterHeader)
	})
}

// asNewJob removes the headers that a queue would refuse. It also removes the due time, so that the time to live begins again.
func asNewJob(headers []kgo.RecordHeader, name string) []kgo.RecordHeader {
	var ttl queue.TTL
	return slices.DeleteFunc(headers, func(h kgo.RecordHeader) bool {
		return delay.IsHeader(strings.ToLower(h.Key)) || queue.IsDueHeader(h.Key, name) || ttl.Add(h.Key, h.Value) != nil
	})
}

// withOrigin adds the origin of a letter's record to the headers for a topic, unless they have one.
func withOrigin(headers []kgo.RecordHeader, topic string, letter *kgo.Record) []kgo.RecordHeader {
	if hasOrigin(headers, topic) {
		return headers
	}

	return append(headers, kgo.RecordHeader{Key: queue.OriginHeader(topic), Value: []byte(JobOf(letter).Origin.String())})
}

func hasOrigin(headers []kgo.RecordHeader, topic string) bool {
	return slices.ContainsFunc(headers, func(h kgo.RecordHeader) bool { return queue.IsOriginHeader(h.Key, topic) })
}
