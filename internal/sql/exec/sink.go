package exec

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
)

const (
	// recordOverhead is more than a batch adds to its only record, and a window to a key.
	recordOverhead = 128
	// headerOverhead is the most that the lengths of a header take.
	headerOverhead = 10
	// maxClockSkew is how far the clock of a broker may differ from this one.
	maxClockSkew = time.Minute
)

// TopicLimits say which records the topics of a persistent query refuse. One such record would stop the query for good. Zero
// means no limit.
type TopicLimits struct {
	// ResultBytes is the largest batch for the result's topic, and StateBytes for the internal topics.
	ResultBytes, StateBytes int
	// Ahead and Behind are how far the timestamp of a result may be from the wall clock.
	Ahead, Behind time.Duration
	// NeedsKey says that the result's topic is compacted.
	NeedsKey bool
}

// sink encodes the results of a persistent query before they enter package streams, which would stop at one that it cannot write.
type sink struct {
	*query
	*plan.Source
	keys                     *KeyCodec // without the window
	values                   format.Codec
	keyIndexes, valueIndexes []int
	timeOf                   func(types.Row) (int64, error) // nil without a column for the time
	row                      types.Row

	// key and value are the bytes of the current result.
	key, value []byte
	// latest is a time that the topic accepted when the clock was last read.
	latest time.Time
}

func (b *builder) sink(in pipeline) {
	target := b.plan.Sink
	s := &sink{
		query:  b.query,
		Source: target,
		timeOf: timeOf(target),
		row:    make(types.Row, plan.FirstColumn+len(target.Columns)),
	}
	s.keys, s.values = newWritingCodecs(target, b.Registry, b.plan.Settings)
	s.keys.window = nil
	_, s.keyIndexes = target.Part(plan.KeyRole)
	_, s.valueIndexes = target.Part(plan.ValueRole)

	out := in.then(func(c *taskContext, next handler) handler {
		return func(r *record) error { return s.write(c, r, next) }
	}).stream()

	keys := encoded[Key]{&s.key}
	values := streams.Values[types.Row](encoded[types.Row]{&s.value})
	if target.Window == nil {
		out.To(target.Topic, streams.Keys[Key](keys), values)
		return
	}

	// This serde keeps the windows of a key in one partition.
	windows := streams.Tumbling(target.Window.Size)
	if target.Window.Kind == syntax.Session {
		windows = streams.Sessions(time.Millisecond)
	}
	streams.Process(out, withWindowedKeys).To(target.Topic, streams.Keys(streams.WindowedSerde[Key](keys, windows)), values)
}

func withWindowedKeys(c *streams.Context[streams.Windowed[Key], types.Row]) streams.Processor[Key, types.Row] {
	return func(r record) error {
		c.Forward(streams.Record[streams.Windowed[Key], types.Row]{
			Key:   streams.Windowed[Key]{Key: r.Key, Start: time.UnixMilli(r.Key.Start), End: time.UnixMilli(r.Key.End)},
			Value: r.Value, Time: r.Time, Headers: r.Headers, NullKey: r.NullKey, NullValue: r.NullValue,
		})
		return nil
	}
}

func (s *sink) write(c *taskContext, r *record, next handler) error {
	if s.timeOf != nil && !r.NullValue {
		if err := s.setTime(r); err != nil {
			return s.skip(s.Source, err, true)
		}
	}

	r.NullKey = r.NullKey || s.Key.IsNull(r.Key.Values) && (s.Window == nil || len(s.keyIndexes) > 0)
	r.NullValue = r.NullValue || s.Value.IsNull(r.Value)
	if err := s.encode(c.Context(), r); err != nil {
		_, hasNoSchema := errors.AsType[*format.SubjectError](err)
		if hasNoSchema || format.IsOutage(err) {
			return err
		}
		return s.drop(fmt.Errorf("a result is not written to topic %s: %w", s.Topic, err))
	}

	if s.Limits.Behind > 0 || s.Limits.Ahead > 0 && r.Time.After(s.latest) {
		if err := s.limitTime(r, c.Now()); err != nil {
			return err
		}
	}
	return next(r)
}

func (s *sink) setTime(r *record) error {
	clear(s.row)
	for i, v := range r.Key.Values {
		s.row[s.keyIndexes[i]] = v
	}
	for i, v := range r.Value {
		s.row[s.valueIndexes[i]] = v
	}

	ms, err := s.timeOf(s.row)
	r.Time = time.UnixMilli(ms)
	return err
}

// encode sets the key and the value. It returns an error if the topic would refuse them.
func (s *sink) encode(ctx context.Context, r *record) (err error) {
	s.key = s.key[:0]
	if !r.NullKey {
		if s.key, err = s.keys.Append(ctx, s.key, serde.Field{}, r.Key); err != nil {
			return fmt.Errorf("its key does not fit the format %s: %w", s.Key.Format, err)
		}
	} else if s.Kind == syntax.Table && s.plan.IsStrict() {
		return errors.New("its key is NULL, which a table cannot store; use coalesce() in GROUP BY, or a materialized view")
	} else if s.Limits.NeedsKey {
		return errors.New("it has no key, and the topic is compacted; filter such rows with WHERE")
	}

	s.value = s.value[:0]
	if !r.NullValue {
		if s.value, err = s.values.Append(ctx, s.value, r.Value); err != nil {
			return fmt.Errorf("its value does not fit the format %s: %w", s.Value.Format, err)
		}
	}

	size := recordOverhead + len(s.key) + len(s.value) + headersSize(r.Headers)
	if limit := s.Limits.ResultBytes; limit > 0 && size > limit {
		return fmt.Errorf("it has %d bytes, and the limit is %d; raise the topic's max.message.bytes, then PAUSE and "+
			"RESUME the query",
			size, limit)
	}
	return nil
}

func headersSize(headers []streams.Header) (size int) {
	for _, h := range headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}

// limitTime gives a result the current time if the topic would refuse its own. It returns an error if the query must not
// change a result.
func (s *sink) limitTime(r *record, now time.Time) error {
	safe := func(limit time.Duration) time.Duration { return limit - min(limit/10, maxClockSkew) }
	s.latest = now.Add(safe(s.Limits.Ahead))

	var config string
	switch {
	case s.Limits.Ahead > 0 && r.Time.After(s.latest):
		config = "message.timestamp.after.max.ms"
	case s.Limits.Behind > 0 && r.Time.Before(now.Add(-safe(s.Limits.Behind))):
		config = "message.timestamp.before.max.ms"
	default:
		return nil
	}

	remedy := fmt.Sprintf("raise the topic's %s, then PAUSE and RESUME the query", config)
	if s.plan.IsStrict() && s.plan.Fails(settings.FailOnBadResult) {
		return s.drop(fmt.Errorf("topic %s would refuse the ROWTIME of a result; %s", s.Topic, remedy))
	}

	r.Time = now
	s.warn(fmt.Errorf("a result is written with the current time as its ROWTIME, because topic %s would refuse its own; %s",
		s.Topic, remedy))
	return nil
}

// encoded is a serde that writes the bytes which the sink has prepared.
type encoded[T any] struct{ bytes *[]byte }

// Append implements serde.Serde.
func (e encoded[T]) Append(_ context.Context, dst []byte, _ serde.Field, _ T) ([]byte, error) {
	return append(dst, *e.bytes...), nil
}

// Decode implements serde.Serde.
func (encoded[T]) Decode(context.Context, serde.Field, []byte) (zero T, err error) {
	return zero, errors.New("the serde of a sink cannot read")
}
