package engine

import (
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// sentTimes notes the times of the records that a transaction has written to a repartition topic. The writer's goroutine
// changes it, so the session may only use it while no record is in flight.
type sentTimes struct {
	topic       string
	spanRecords int64 // how many offsets share a span
	partitions  []sentSpans
}

// sentSpans are the spans of a partition, which follow each other without gaps.
type sentSpans struct {
	spans []span
	end   int64 // the offset after the last one
}

// span has the lowest timestamp of the records from an offset up to the next span.
type span struct{ offset, oldest int64 }

// noteBatch implements produce.OnWritten.
func (t *sentTimes) noteBatch(partition int32, offset int64, timestamps []int64) {
	for i, timestamp := range timestamps {
		t.note(partition, offset+int64(i), timestamp)
	}
}

// note adds a record that the broker has acknowledged.
func (t *sentTimes) note(partition int32, offset, timestamp int64) {
	if int(partition) >= len(t.partitions) {
		return
	}

	p := &t.partitions[partition]
	if offset != p.end { // somebody else has written in between
		p.spans = p.spans[:0]
	}
	p.end = offset + 1

	if last := len(p.spans) - 1; last >= 0 && offset < p.spans[last].offset+t.spanRecords {
		p.spans[last].oldest = min(p.spans[last].oldest, timestamp)
	} else {
		p.spans = append(p.spans, span{offset, timestamp})
	}
}

// steps returns the bounds within the records of a partition, if no record after them is older than reached. It returns nil
// if they are too few to need any.
func (t *sentTimes) steps(partition int32, reached int64) []task.Step {
	p := &t.partitions[partition]
	if len(p.spans) < 2 {
		return nil
	}

	steps := make([]task.Step, len(p.spans)+1)
	steps[len(p.spans)] = task.Step{Offset: p.end, Time: reached}
	for i, s := range slices.Backward(p.spans) {
		steps[i] = task.Step{Offset: s.offset, Time: min(s.oldest, steps[i+1].Time)}
	}
	return steps
}

func (t *sentTimes) forget() { clear(t.partitions) }
