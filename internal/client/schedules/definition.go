// Package schedules lists, adds and removes the schedules of job queues. Package protocol/recurring says how they are stored.
package schedules

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

// Definition says when a schedule runs, and which job it sends.
type Definition struct {
	// Cron is a cron expression, and Zone the name of a time zone.
	Cron, Zone string
	// Key, Value and Headers are the job's. The first two may be nil.
	Key, Value []byte
	Headers    []kgo.RecordHeader
}

// SameJob reports whether two definitions send the same job. The order of headers with different names does not count.
func (d Definition) SameJob(other Definition) bool {
	same := func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
	sorted := func(headers []kgo.RecordHeader) []kgo.RecordHeader {
		byName := func(a, b kgo.RecordHeader) int { return cmp.Compare(a.Key, b.Key) }
		return slices.SortedStableFunc(slices.Values(headers), byName)
	}
	sameHeader := func(a, b kgo.RecordHeader) bool { return a.Key == b.Key && bytes.Equal(a.Value, b.Value) }

	return same(d.Key, other.Key) && same(d.Value, other.Value) &&
		slices.EqualFunc(sorted(d.Headers), sorted(other.Headers), sameHeader)
}

// Equal reports whether two definitions send the same job at the same times.
func (d Definition) Equal(other Definition) bool {
	return recurring.Normalize(d.Cron) == recurring.Normalize(other.Cron) && d.Zone == other.Zone && d.SameJob(other)
}

// Digest returns a hash of the times and the whole job.
func (d Definition) Digest() string {
	hash := sha256.New()
	fmt.Fprintf(hash, "%q %q %q %q %q", d.Cron, d.Zone, d.Key, d.Value, d.Headers)
	return hex.EncodeToString(hash.Sum(nil))
}

// TTL returns the time to live that the job's headers give it, in milliseconds, or 0.
func (d Definition) TTL() int64 {
	var ttl queue.TTL
	for _, h := range d.Headers {
		_ = ttl.Add(h.Key, h.Value) // brokers refuse a malformed one
	}
	return int64(ttl)
}

// WithTTL returns the definition with another time to live, in milliseconds.
func (d Definition) WithTTL(millis int64) Definition {
	d.Headers = slices.DeleteFunc(slices.Clone(d.Headers), func(h kgo.RecordHeader) bool {
		return strings.EqualFold(h.Key, queue.HeaderTTL) || strings.EqualFold(h.Key, queue.HeaderMessageTTL)
	})
	d.Headers = append(d.Headers, kgo.RecordHeader{Key: queue.HeaderTTL, Value: strconv.AppendInt(nil, millis, 10)})
	return d
}

// definitionOf returns the definition in a schedule's record. It shares no memory with the record.
func definitionOf(s recurring.Schedule, r *kgo.Record) Definition {
	d := Definition{Cron: s.Cron, Zone: s.Zone, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	for _, h := range r.Headers {
		if !recurring.IsHeader(h.Key) {
			d.Headers = append(d.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
		}
	}

	return d
}
