package exec

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

var (
	errNoTimestamp = errors.New("the record has no valid timestamp; name a column that has the time with WITH (TIMESTAMP='…')")
	errNoKey       = errors.New("the record has no key, so it is no row of the table; to keep it, declare the topic as a stream")
)

// source reads a task's partition of a topic. It holds one record, and uses the same rows for all.
type source struct {
	*query
	reader *reader
	ctx    context.Context
	next   handler
	watch  *keyWatch // may be nil
	// measureFrom is the size of a record from which its row may be too large for a changelog. Producers can compress it.
	measureFrom int

	key, row types.Row
	raw      *kgo.Record
	out      record
	// err says why the record is unreadable, and timeErr why it has no time. They are reported when its turn comes.
	err, timeErr error
	mismatch     error // see reader
}

func (b *builder) read(s *plan.Step, op *plan.Read) pipeline {
	r := b.newReader(op)
	var options []streams.Option
	if op.IdleAfter > 0 {
		options = append(options, streams.Watermarks(0, op.IdleAfter))
	}

	// A row is at most this many times as large as its record, unless that consists of empty structs.
	const maxExpansion = 16
	measureFrom := math.MaxInt
	if b.stored[s] && b.Limits.StateBytes > 0 {
		measureFrom = b.Limits.StateBytes / maxExpansion
	}

	return pipeline{attach: func(op operator) stream {
		return streams.FromRecords(b.b, r.Topic, func(c *taskContext) streams.RecordDecoder {
			return &source{
				query: b.query, reader: r, ctx: c.Context(), next: start(c, op),
				key: make(types.Row, len(r.keyIndexes)), row: make(types.Row, s.Width),
				watch:       b.Colocations.newKeyWatch(s, c.Partitions(r.Topic), b.warn),
				measureFrom: measureFrom,
			}
		}, options...)
	}}
}

// Decode implements streams.RecordDecoder. It only fails for an outage.
func (s *source) Decode(raw *kgo.Record) (time.Time, error) {
	r, out := s.reader, &s.out
	for i := range s.key {
		s.key[i] = nil
	}
	for _, i := range r.valueIndexes {
		s.row[i] = nil
	}
	s.raw, s.timeErr, out.Key.Values, out.Value, out.Time = raw, nil, s.key, s.row, raw.Timestamp
	var present bool
	if present, s.err = r.decode(s.ctx, raw, &out.Key, s.row); s.err != nil && format.IsOutage(s.err) {
		return out.Time, s.err
	}
	out.NullValue = !present
	s.mismatch = r.mismatch
	if r.timeOf != nil && raw.Value != nil {
		var ms int64 // 0 moves no clock
		if s.err == nil && present {
			ms, s.timeErr = r.timeOf(s.row)
		}
		out.Time = time.UnixMilli(ms)
	} else if ms := raw.Timestamp.UnixMilli(); ms < 0 || ms > maxTime {
		out.Time = time.UnixMilli(0)
		if r.timeOf == nil { // otherwise this deletes a row, which needs no time
			s.timeErr = errNoTimestamp
		}
	}
	return out.Time, nil
}

// Process implements streams.RecordDecoder. A null value keeps its row, for the key.
func (s *source) Process(headers []streams.Header) error {
	r, out, isNullKey := s.reader, &s.out, s.raw.Key == nil
	s.position = Position{s.raw.Topic, s.raw.Partition, s.raw.Offset}
	s.current = s.raw
	s.releaseQueued()

	switch {
	case s.err != nil:
		return s.skip(r.Source, s.err, false)
	case isNullKey && r.Kind == syntax.Table && r.isExact:
		return s.skip(r.Source, errNoKey, false)
	case isNullKey && r.Kind == syntax.Table:
		s.OnFault(Fault{s.position, Dropped, errNoKey})
		return nil
	case s.timeErr != nil:
		return s.skip(r.Source, s.timeErr, true)
	case s.mismatch != nil:
		s.warn(s.mismatch)
	}
	if s.watch != nil && !isNullKey && (!out.NullValue || r.Kind == syntax.Table) {
		if err := s.watch.check(s.ctx, s.raw, &out.Key); err != nil {
			s.warn(err)
			return Fault{s.position, Warning, err}
		}
	}

	out.Headers, out.NullKey = headers, isNullKey || len(r.keyIndexes) == 0 && r.Window == nil
	if r.usesMetadata {
		r.setMetadata(s.row, out.Time.UnixMilli(), s.position, headers)
	}
	s.warnAboutFarTime(r, s.row, r.valueIndexes)
	if len(s.raw.Value) > s.measureFrom && !s.fits(out) {
		return s.dropLarge()
	}
	return s.next(out)
}
