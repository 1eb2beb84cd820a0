package queue

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/protocol/record"
)

// KeyTTL is the time to live of the jobs that have no HeaderTTL, in milliseconds. With 0, they never expire.
const KeyTTL = "klamm.queue.ttl.ms"

// The headers with a job's time to live. Their values are milliseconds, as decimal digits.
const (
	// HeaderTTL counts from when the job was sent, or was due if it has a delay.
	HeaderTTL = "x-ttl"
	// HeaderMessageTTL is RabbitMQ's name for it.
	HeaderMessageTTL = "x-message-ttl"
)

// MaxTTL is the longest time to live, in milliseconds: a hundred years. It keeps the sum with a time within an int64.
const MaxTTL = 100 * 365 * 24 * 3600 * 1000

// ReasonExpired is the reason of a job that is dead because its time to live has ended.
const ReasonExpired = "expired while it waited"

// Deadline returns when a job of a queue expires, in milliseconds since 1970, or math.MaxInt64 for never. queueTTL is the
// queue's KeyTTL. Brokers refuse malformed headers, but an adopted topic may have some, and those count as missing.
func Deadline(queue string, job *record.Record, queueTTL int64) int64 {
	var ttl TTL
	begin := job.Timestamp

	headers := job.Headers.Iter()
	for h, ok := headers.Next(); ok; h, ok = headers.Next() {
		_ = ttl.Add(string(h.Key), h.Value)

		if IsDueHeader(string(h.Key), queue) {
			if due, err := strconv.ParseInt(string(h.Value), 10, 64); err == nil && due > 0 {
				begin = due
			}
		}
	}

	millis := cmp.Or(int64(ttl), queueTTL)
	if millis == 0 || begin < 0 || begin > math.MaxInt64-millis {
		return math.MaxInt64
	}
	return begin + millis
}

// TTL is what the headers of a job say about its time to live, in milliseconds. The zero value means that they say nothing.
type TTL int64

// Add reads one header of the job, and ignores those with other names. It allocates only for an error.
func (t *TTL) Add(key string, value []byte) error {
	var header string // not key, which may stay on the caller's stack
	switch {
	case strings.EqualFold(key, HeaderTTL):
		header = HeaderTTL
	case strings.EqualFold(key, HeaderMessageTTL):
		header = HeaderMessageTTL
	default:
		return nil
	}

	// RabbitMQ reads 0 as "at once", and other systems as "never".
	millis, err := strconv.ParseUint(string(value), 10, 63)
	if err != nil || millis == 0 || millis > MaxTTL {
		return fmt.Errorf("header %s is %.40q; send the milliseconds as text, from 1 to %d, or leave it out",
			header, string(value), MaxTTL)
	}
	if *t != 0 && *t != TTL(millis) {
		return fmt.Errorf("it has the times to live %d and %d; send only one of the headers %s and %s",
			int64(*t), millis, HeaderTTL, HeaderMessageTTL)
	}

	*t = TTL(millis)
	return nil
}
