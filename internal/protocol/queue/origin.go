package queue

import (
	"fmt"
	"strconv"
	"strings"
)

// HeaderID has the id that a sender has given to a record.
const HeaderID = "x-message-id"

// HeaderResent asks a queue to keep the OriginHeader of a record. It removes that from other producers' records, and this
// header from all.
const HeaderResent = "klamm-resent"

// The names of the headers that Klamm adds when it sends a job again end with the name of the queue. So they mean nothing
// if a worker copies them to a job for another queue.
const (
	originPrefix = "klamm-origin-"
	duePrefix    = "klamm-due-"
)

// OriginHeader returns the name of the header with the Origin of a record that was sent to a topic again: by the scheduler,
// by a retry or by a redrive. A record without it is at its origin.
func OriginHeader(topic string) string { return originPrefix + topic }

// DueHeader returns the name of the header that says when a delayed job was due, in milliseconds since 1970.
func DueHeader(topic string) string { return duePrefix + topic }

// IsOriginHeader reports whether a name is OriginHeader(topic). It allocates nothing.
func IsOriginHeader(name, topic string) bool { return isHeaderFor(name, originPrefix, topic) }

// IsDueHeader reports whether a name is DueHeader(topic). It allocates nothing.
func IsDueHeader(name, topic string) bool { return isHeaderFor(name, duePrefix, topic) }

func isHeaderFor(name, prefix, topic string) bool {
	rest, ok := strings.CutPrefix(name, prefix)
	return ok && rest == topic
}

// Origin is where and when a job was first sent.
//
// The place alone is not enough to tell jobs apart, because a restore, a failover and a new topic of the same name all use
// offsets again. They do so at a later time, and all of them keep the timestamps of the records that survive. So an origin
// needs no state besides the record, and a worker in any language can work it out.
type Origin struct {
	Topic     string
	Partition int32
	Offset    int64
	// Time is the record's timestamp, in milliseconds since 1970.
	Time int64
}

// String returns TOPIC:PARTITION:OFFSET:TIME. That is the value of OriginHeader, and the id of a job without HeaderID.
func (o Origin) String() string {
	return fmt.Sprintf("%s:%d:%d:%d", o.Topic, o.Partition, o.Offset, o.Time)
}

// ParseOrigin reads what String has returned.
func ParseOrigin(text string) (o Origin, ok bool) {
	fields := strings.SplitN(text, ":", 4)
	if len(fields) != 4 {
		return Origin{}, false
	}

	partition, partitionErr := strconv.ParseInt(fields[1], 10, 32)
	offset, offsetErr := strconv.ParseInt(fields[2], 10, 64)
	sent, sentErr := strconv.ParseInt(fields[3], 10, 64)
	if partitionErr != nil || offsetErr != nil || sentErr != nil {
		return Origin{}, false
	}

	return Origin{Topic: fields[0], Partition: int32(partition), Offset: offset, Time: sent}, true
}
