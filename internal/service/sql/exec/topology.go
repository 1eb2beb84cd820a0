package exec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/service/sql/eval"
	"github.com/klamm/klamm/internal/service/sql/format"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
)

type (
	stream = streams.Stream[Key, types.Row]
	table  = streams.Table[Key, types.Row]
	record = streams.Record[Key, types.Row]
)

// Change is a row of a push query.
type Change struct {
	Row types.Row
	// Deleted says that a table has lost a key. The row has only the columns of that key then.
	Deleted bool
}

// builder adds the operators of a plan to a topology.
type builder struct {
	*query
	b *streams.Builder
}

// flow is the result of a step. A table gets a store only when a step needs its earlier rows.
type flow struct {
	step    *plan.Step
	changes stream
	stored  *table
}

// Persistent returns the topology of a persistent query. Its operators share state, so each thread needs a topology of its own.
// The application's group must have offsets already if the query is to start at the end of its input.
func Persistent(p *plan.Plan, env Env) (*streams.Builder, error) {
	return build(p, env, func(b *builder, result stream) { b.sink(result) })
}

// Push returns the topology of a push query, which passes its rows to each. An error of each fails the record. It ignores LIMIT.
func Push(p *plan.Plan, env Env, each func(Change) error) (*streams.Builder, error) {
	return build(p, env, func(_ *builder, result stream) {
		transform(result, func(r record, _ func(record)) error {
			if !r.NullValue {
				return each(Change{Row: slices.Clone(r.Value)})
			}
			if !p.Root.Table {
				return nil
			}
			return each(Change{Row: keyColumns(p.Columns, r.Key), Deleted: true})
		})
	})
}

func keyColumns(columns []plan.Output, k Key) types.Row {
	row := make(types.Row, len(columns))
	for i, c := range columns {
		switch {
		case c.Key == plan.WindowStartKey:
			row[i] = k.Start
		case c.Key == plan.WindowEndKey:
			row[i] = k.End
		case c.Key > 0:
			row[i] = k.Values[c.Key-1]
		}
	}
	return row
}

func build(p *plan.Plan, env Env, end func(*builder, stream)) (*streams.Builder, error) {
	q, err := newQuery(p, env)
	if err != nil {
		return nil, err
	}
	b := &builder{q, streams.NewBuilder()}
	streams.UseSerde(b.b, rowsOf(0))
	streams.UseSerde(b.b, keysOf(plan.Partitioning{}))
	result, err := b.flow(p.Root)
	if err != nil {
		return nil, err
	}
	end(b, result.stream())
	return b.b, b.Err()
}

func (b *builder) flow(s *plan.Step) (out flow, err error) {
	if s.Op == plan.Filter && !s.Table && s.Inputs[0].Op == plan.Read {
		// Passing a record between operators costs more than most conditions.
		return flow{step: s, changes: b.read(s.Inputs[0], b.Compile(s.Condition))}, nil
	}
	inputs := make([]flow, len(s.Inputs))
	for i, in := range s.Inputs {
		if inputs[i], err = b.flow(in); err != nil {
			return out, err
		}
	}
	switch s.Op {
	case plan.Read:
		out.changes = b.read(s, nil)
	case plan.Filter:
		out = b.filter(s, inputs[0])
	case plan.Project:
		out.changes = streams.MapValues(inputs[0].stream(), projection(b.CompileAll(s.Exprs)))
	case plan.Explode:
		out.changes = b.explode(s, inputs[0].stream())
	case plan.Rekey:
		out.changes = b.rekey(s, inputs[0].stream())
	case plan.Join:
		out = b.join(s, inputs[0], inputs[1])
	case plan.Aggregate:
		out.changes = b.aggregate(s, inputs[0])
	case plan.Limit:
		out = inputs[0]
	default:
		return out, fmt.Errorf("the plan has the step %s, which this version cannot run; upgrade this server", s.Op)
	}
	out.step = s
	return out, nil
}

func (f flow) stream() stream {
	if f.stored != nil {
		return f.stored.ToStream()
	}
	return f.changes
}

func (f flow) table() table {
	if f.stored != nil {
		return *f.stored
	}
	return f.changes.ToTable(streams.As(f.step.Name+"-table"), streams.Keys(keysOf(f.step.Keys)), streams.Values(rowsOf(f.step.Width)))
}

// transform adds an operator that leaves each record in its partition.
func transform[V any](s streams.Stream[Key, V], f func(r streams.Record[Key, V], forward func(record)) error) stream {
	return streams.ProcessValues(s, func(c *streams.Context[Key, types.Row]) streams.Processor[Key, V] {
		forward := c.Forward
		return func(r streams.Record[Key, V]) error { return f(r, forward) }
	})
}

var errOnlyReads = errors.New("the serde of a source cannot write")

// sourceKeys and sourceValues are serdes that only read. They return an error only for an outage: the operator after the source knows
// the position of a bad record, and reports it.
type (
	sourceKeys   struct{ reader *reader }
	sourceValues struct{ reader *reader }
)

// Append implements serde.Serde.
func (sourceKeys) Append(context.Context, []byte, serde.Field, Key) ([]byte, error) {
	return nil, errOnlyReads
}

// Decode implements serde.Serde.
func (s sourceKeys) Decode(ctx context.Context, f serde.Field, data []byte) (k Key, _ error) {
	s.reader.decodeKey(ctx, f.SchemaHeader, data, &k)
	return k, ifOutage(k.err)
}

// Append implements serde.Serde.
func (sourceValues) Append(context.Context, []byte, serde.Field, decoded) ([]byte, error) {
	return nil, errOnlyReads
}

// Decode implements serde.Serde.
func (s sourceValues) Decode(ctx context.Context, f serde.Field, data []byte) (decoded, error) {
	v := s.reader.decodeValue(ctx, f.SchemaHeader, data)
	return v, ifOutage(v.err)
}

func ifOutage(err error) error {
	if err != nil && format.IsOutage(err) {
		return err
	}
	return nil
}

// read returns the records of a source. With a condition, it keeps only the values for which that holds.
func (b *builder) read(s *plan.Step, condition eval.Func) stream {
	r := newReader(s, b.Registry)
	options := []streams.Option{streams.Keys[Key](sourceKeys{r}), streams.Values[decoded](sourceValues{r})}
	if r.timeOf != nil {
		options = append(options, streams.Timestamps(func(k Key, v decoded) time.Time {
			if v.row == nil || k.err != nil {
				return time.UnixMilli(0)
			}
			r.setKey(v.row, k)
			ms, _ := r.timeOf(v.row) // 0 moves no clock, and the operator finds the error again
			return time.UnixMilli(ms)
		}))
	}
	if s.IdleAfter > 0 {
		options = append(options, streams.Watermarks(0, s.IdleAfter))
	}
	source := streams.From[Key, decoded](b.b, r.Topic, options...)
	return streams.ProcessValues(source, func(c *streams.Context[Key, types.Row]) streams.Processor[Key, decoded] {
		return func(in streams.Record[Key, decoded]) error {
			b.position.Topic, b.position.Offset = c.Position()
			b.position.Partition = c.Partition()
			err := b.accept(r, &in, condition, c)
			r.recycle(in.Key, in.Value)
			return err
		}
	})
}

// accept completes the row of a record and forwards it, unless it is unreadable. A null value keeps its row, for the key.
func (b *builder) accept(r *reader, in *streams.Record[Key, decoded], condition eval.Func, c *streams.Context[Key, types.Row]) error {
	if in.Key.err != nil || in.Value.err != nil {
		return b.skip(errors.Join(in.Key.err, in.Value.err), false)
	}
	out := record{Key: in.Key, Value: in.Value.row, Time: in.Time, Headers: in.Headers, NullValue: in.Value.row == nil}
	if out.NullKey = in.NullKey || len(r.keyIndexes) == 0 && r.Window == nil; in.NullKey && r.Kind == syntax.Table {
		return nil
	}
	if out.NullValue {
		out.Value = make(types.Row, r.rows.width)
	}
	if !in.NullKey {
		r.setKey(out.Value, in.Key)
	}
	if r.timeOf != nil && !out.NullValue && in.Time.UnixMilli() == 0 {
		if _, err := r.timeOf(out.Value); err != nil {
			return b.skip(err, true)
		}
	}
	r.setMetadata(out.Value, in.Time.UnixMilli(), b.position, in.Headers)
	if condition == nil || !out.NullValue && condition(out.Value) == true {
		c.Forward(out)
	}
	return nil
}

func (b *builder) filter(s *plan.Step, in flow) flow {
	condition := b.Compile(s.Condition)
	keep := func(_ Key, row types.Row) bool { return condition(row) == true }
	if s.Table {
		return flow{stored: new(in.table().Filter(keep))}
	}
	return flow{changes: in.changes.DropNullValues().Filter(keep)}
}

func (b *builder) explode(s *plan.Step, in stream) stream {
	calls := b.CompileAll(s.Exprs)
	return transform(in.DropNullValues(), func(r record, forward func(record)) error {
		return explode(calls, r.Value, func(row types.Row) error {
			r.Value = row
			forward(r)
			return nil
		})
	})
}

func (b *builder) rekey(s *plan.Step, in stream) stream {
	columns := b.CompileAll(s.Exprs)
	out := transform(in, func(r record, forward func(record)) error {
		if s.Table { // only its partition changes, and a deletion may have no row
			forward(r)
			return nil
		}
		r.Key.Values = make(types.Row, len(columns))
		for i, column := range columns {
			if !r.NullValue || s.OfKey[i] && r.Value != nil {
				r.Key.Values[i] = column(r.Value)
			}
		}
		r.NullKey = len(columns) == 0 || s.Repartition && r.Key.hasNull()
		forward(r)
		return nil
	})
	if !s.Repartition {
		return out
	}
	return out.Repartition(streams.As(s.Name), streams.Keys(keysOf(s.Keys)), streams.Values(rowsOf(s.Width)))
}

// encoding is a serde that only writes.
type encoding struct{ format.Codec }

// Append implements serde.Serde.
func (e encoding) Append(ctx context.Context, dst []byte, _ serde.Field, row types.Row) ([]byte, error) {
	return e.Codec.Append(ctx, dst, row)
}

// Decode implements serde.Serde.
func (encoding) Decode(context.Context, serde.Field, []byte) (types.Row, error) {
	return nil, errors.New("the serde of a sink cannot read")
}

func (b *builder) sink(in stream) {
	sink := b.plan.Sink
	_, keyIndexes := sink.Part(plan.KeyRole)
	_, valueIndexes := sink.Part(plan.ValueRole)
	rowTime, row := timeOf(sink), make(types.Row, plan.FirstColumn+len(sink.Columns))
	out := transform(in, func(r record, forward func(record)) error {
		if rowTime != nil && !r.NullValue {
			clear(row)
			for i, v := range r.Key.Values {
				row[keyIndexes[i]] = v
			}
			for i, v := range r.Value {
				row[valueIndexes[i]] = v
			}
			ms, err := rowTime(row)
			if err != nil {
				return b.skip(err, true)
			}
			r.Time = time.UnixMilli(ms)
		}
		r.NullKey = r.NullKey || sink.Key.IsNull(r.Key.Values) && (sink.Window == nil || len(keyIndexes) > 0)
		r.NullValue = r.NullValue || sink.Value.IsNull(r.Value)
		forward(r)
		return nil
	})
	values := streams.Values[types.Row](encoding{format.New(sink.FormatOptions(plan.ValueRole, b.Registry))})
	keys := NewKeyCodec(sink, b.Registry)
	if sink.Window == nil {
		out.To(sink.Topic, streams.Keys[Key](keys), values)
		return
	}
	// This serde keeps the windows of a key in one partition.
	windows := streams.Tumbling(sink.Window.Size)
	if keys.window = nil; sink.Window.Kind == syntax.Session {
		windows = streams.Sessions(time.Millisecond)
	}
	streams.Process(out, func(c *streams.Context[streams.Windowed[Key], types.Row]) streams.Processor[Key, types.Row] {
		return func(r record) error {
			c.Forward(streams.Record[streams.Windowed[Key], types.Row]{
				Key:   streams.Windowed[Key]{Key: r.Key, Start: time.UnixMilli(r.Key.Start), End: time.UnixMilli(r.Key.End)},
				Value: r.Value, Time: r.Time, Headers: r.Headers, NullKey: r.NullKey, NullValue: r.NullValue,
			})
			return nil
		}
	}).To(sink.Topic, streams.Keys(streams.WindowedSerde[Key](keys, windows)), values)
}
