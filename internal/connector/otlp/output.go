package otlp

import (
	"context"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/intake"
	"github.com/klamm/klamm/internal/data/otlpdata"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxOutputBytes limits the work for a request, in which each record repeats its resource and its scope.
	maxOutputBytes = 256 << 20
	// maxPartBytes limits how much of a request's records is in memory at a time.
	maxPartBytes = 8 << 20
	// partShare divides a small budget, and gives a lower limit.
	partShare = 16
	// recordCopies covers a record as text, as bytes, and in the producer's batch.
	recordCopies = 3
)

// output stores the records of a request. It keeps their first part while the request is checked, so most requests
// are decoded only once. The rest follows in parts, each once Kafka has the one before it.
type output struct {
	queue          *intake.Queue
	topic          string
	maxRecordBytes int
	partBytes      int
	memory         budget.Reservation

	part     []connect.Record
	bytes    int // of part
	rejected int

	inspected int // records
	added     int // records, including the rejected ones
	total     int // the least bytes of the inspected records
}

// inspect is the visitor of the first pass. It applies all limits, so no request is refused after a part is stored.
func (o *output) inspect(key string, value object) error {
	size := minJSONBytes(value)
	o.inspected++
	o.total += size + intake.RecordBytes
	if o.total > maxOutputBytes {
		return tooLarge("256 MiB of records")
	}

	// The record is in the encoder's buffers too.
	needed := min(o.bytes, o.partBytes) + intake.RecordBytes + 2*min(size, o.maxRecordBytes)
	if err := o.memory.Grow("the records", recordCopies*needed); err != nil {
		return err
	}

	if o.bytes < o.partBytes {
		o.add(key, value, size)
	}
	return nil
}

// enqueue hands over all records of an inspected request. The channel is closed once Kafka has the last of them, and
// nil if there is nothing to wait for.
func (o *output) enqueue(ctx context.Context, r *request) (<-chan struct{}, error) {
	if o.added < o.inspected {
		if err := o.addRest(ctx, r); err != nil {
			return nil, err
		}
	}

	if len(o.part) == 0 {
		return nil, nil
	}
	return o.queue.Add(ctx, o.part...)
}

func (o *output) addRest(ctx context.Context, r *request) error {
	skip := o.added

	return r.each(func(key string, value object) error {
		if skip > 0 {
			skip--
			return nil
		}

		if o.bytes >= o.partBytes {
			if err := o.storePart(ctx); err != nil {
				return err
			}
		}

		o.add(key, value, minJSONBytes(value))
		return nil
	})
}

func (o *output) storePart(ctx context.Context) error {
	stored, err := o.queue.Add(ctx, o.part...)
	if err != nil {
		return err
	}

	o.part = nil
	o.bytes = 0
	return awaitStored(ctx, stored)
}

// add does not encode a value whose least size is already too large.
func (o *output) add(key string, value object, minBytes int) {
	o.added++
	if minBytes > o.maxRecordBytes {
		o.rejected++
		return
	}

	text := intake.JSON(value)
	if len(key)+len(text) > o.maxRecordBytes {
		o.rejected++
		return
	}

	r := intake.Record(o.topic, nil, text)
	if key != "" {
		r.Key = key
	}
	o.part = append(o.part, r)
	o.bytes += len(key) + intake.Size(r)
}

func partBytes(memory *budget.Pool) int {
	if memory == nil {
		return maxPartBytes
	}
	return int(min(maxPartBytes, memory.Limit()/partShare))
}

func awaitStored(ctx context.Context, stored <-chan struct{}) error {
	select {
	case <-stored:
	case <-ctx.Done():
	}

	// The last commit of a task comes just before it is closed.
	select {
	case <-stored:
		return nil
	default:
		return ctx.Err()
	}
}

// minJSONBytes returns a lower bound for the size of a value as JSON.
func minJSONBytes(value any) int {
	size := 1

	switch v := value.(type) {
	case string:
		return minQuotedBytes(v)
	case otlpdata.Base64:
		return minQuotedBytes(string(v))
	case []any:
		for _, element := range v {
			size += minJSONBytes(element) + len(",")
		}
	case object:
		for name, member := range v {
			size += minQuotedBytes(name) + minJSONBytes(member) + len(":,")
		}
	}
	return size
}

func minQuotedBytes(text string) int {
	const shortEscapes = "\b\f\n\r\t"

	size := len(text) + len(`""`)
	for i := range len(text) {
		if text[i] < ' ' && strings.IndexByte(shortEscapes, text[i]) < 0 {
			size += len("u0000")
		}
	}
	return size
}
