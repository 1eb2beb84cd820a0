package api

import (
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// refusals are the batches of idempotent producers that a connection was told to send again. A producer has several batches under way
// at a time. If this broker refuses the first one, for example because it learns only now that it leads the partition, and then takes
// the second, the log has no place for the first any more, and the producer fails (KAFKA-15591).
type refusals map[batchOrigin]refusal

// batchOrigin is a producer's way to a partition, which may not exist yet.
type batchOrigin struct {
	topic    string
	id       wire.UUID
	index    int32
	producer int64
	epoch    int16
}

// refusal is the first sequence number that was refused, and when.
type refusal struct {
	sequence int32
	at       time.Time
}

// Limits of what is remembered.
const (
	mostRefusals  = 1000
	refusalMatter = 30 * time.Second // what a client sent before it knew of the refusal has arrived by then
)

// originOf returns where a slot's batch comes from, and its first sequence number. ok is false if its producer is not idempotent.
func originOf(l *slot) (o batchOrigin, sequence int32, ok bool) {
	b := record.Batch(l.produced.Records)
	if record.Magic(b) != 2 || len(b) < record.HeaderSize || b.ProducerID() < 0 {
		return o, 0, false
	}
	return batchOrigin{l.topic, l.id, l.index, b.ProducerID(), b.ProducerEpoch()}, b.BaseSequence(), true
}

// noteRefusal remembers that a slot was refused with an error after which its client sends the batch again.
func noteRefusal(c *rpc.Call, l *slot) {
	if !code.Of(l.err).Retriable() {
		return
	}
	o, sequence, ok := originOf(l)
	if !ok {
		return
	}
	r, now := &stateOf(c.Conn).refusals, c.Arrived
	if before, known := (*r)[o]; known && follows(sequence, before.sequence) && now.Sub(before.at) < refusalMatter {
		return
	}
	if *r == nil {
		*r = make(refusals)
	}
	if len(*r) >= mostRefusals {
		clear(*r)
	}
	o.topic = strings.Clone(o.topic)
	(*r)[o] = refusal{sequence, now}
}

// followsRefusal reports whether a batch comes after one that was refused and has not been sent again.
func followsRefusal(c *rpc.Call, l *slot) bool {
	s, _ := c.Conn.Attach.(*connState)
	if s == nil || len(s.refusals) == 0 {
		return false
	}
	r, now := s.refusals, c.Arrived
	o, sequence, ok := originOf(l)
	before, known := r[o]
	if !ok || !known {
		return false
	}
	if follows(sequence, before.sequence) && now.Sub(before.at) < refusalMatter {
		return true
	}
	delete(r, o)
	return false
}

// follows reports whether sequence number a comes after b. The number after 2^31-1 is 0.
func follows(a, b int32) bool { return a != b && (a-b)&0x7fffffff < 1<<30 }
