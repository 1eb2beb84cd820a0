package exec

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/incremental"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// viewTick is how often a view that uses now() moves on without input.
const viewTick = time.Second

// ViewEnv is what a materialized view runs with. Each run has a Meter of its own.
type ViewEnv struct {
	Env
	// Spill is for the changes of a step. Its Reserve is not used; a run charges the account of its context.
	Spill spill.Options
	// StepBytes is how many changes are collected for a step at most.
	StepBytes int
	// Decoders belong to the view's pool, or are nil.
	Decoders *Decoders
}

// View describes a materialized view for package materialize. Its expressions are aborted when ctx ends.
func View(ctx context.Context, p *plan.Plan, env ViewEnv) materialize.Options {
	keys := NewKeyCodec(p.Sink, env.Registry)
	o := materialize.Options{
		Inputs:    p.Topics(),
		Result:    p.Sink.Topic,
		Interval:  time.Duration(p.Settings.Int(settings.CommitInterval)) * time.Millisecond,
		Withholds: p.View.Withheld,
		Rules:     incremental.Rules(p),
		Respell:   func(key []byte) []byte { return respellViewKey(ctx, keys, key) },
		Open:      func(state *materialize.State) (materialize.Program, error) { return openView(ctx, p, env, state) },
	}

	for _, source := range p.Sources() {
		if source.Kind == syntax.Table {
			o.Tables = append(o.Tables, source.Topic)
		}
	}
	if p.UsesClock() {
		o.Tick = max(viewTick, o.Interval)
	}

	return o
}

// view decodes records as a pull query does, and passes them to the operators. It implements materialize.Program.
type view struct {
	*puller
	circuit *incremental.Circuit
	sources map[string][]*viewSource // by topic
	close   func()
	env     ViewEnv
	state   *materialize.State
}

type viewSource struct {
	*incremental.Source
	reader   *reader
	key, row types.Row
	// decoder may be nil. shared is what it has made of the current records, or nil.
	decoder *sharedDecoder
	shared  []sharedRecord
}

func openView(ctx context.Context, p *plan.Plan, env ViewEnv, state *materialize.State) (_ materialize.Program, err error) {
	ctx, account := budget.Scope(ctx)
	defer func() {
		if err != nil {
			account.Close()
		}
	}()
	defer recoverAbort(&err)

	env.Meter = meter.New(ctx, "a row of the view")
	q, err := newQuery(p, env.Env)
	if err != nil {
		return nil, err
	}
	q.Strict = true

	held, memory := 0, q.meter.NewReservation()
	env.Spill.Reserve = func(bytes int) error {
		held += bytes
		return memory.Resize("the changes of the view", held)
	}

	v := &view{
		puller:  &puller{query: q, ctx: ctx},
		sources: map[string][]*viewSource{},
		close:   account.Close,
		env:     env,
		state:   state,
	}
	v.circuit, err = incremental.New(ctx, p, incremental.Env{
		Env:    bounded.Env{Compiler: q.Compiler, Aggregator: q.aggregatorOf, Windows: hoppingWindows, Spill: env.Spill},
		State:  state,
		Encode: newViewEncoder(ctx, p, env.Registry).encode,
	})
	if err != nil {
		return nil, err
	}

	for _, s := range v.circuit.Sources {
		v.addSource(s)
	}
	return v, nil
}

func (v *view) addSource(s *incremental.Source) {
	s.Unavailable = func(column int) error { return errUnavailable(s.Source, column) }

	r := v.newReader(s.Read)
	v.sources[r.Topic] = append(v.sources[r.Topic], &viewSource{
		Source:  s,
		reader:  r,
		key:     make(types.Row, len(r.keyIndexes)),
		row:     make(types.Row, r.width),
		decoder: v.env.Decoders.join(v.plan, s.Read),
	})
}

// recoverAbort returns the reason of a meter's panic, and passes others on.
func recoverAbort(err *error) {
	switch p := recover().(type) {
	case nil:
	case *meter.Abort:
		*err = p.Err
	default:
		panic(p)
	}
}

// Add implements materialize.Program.
func (v *view) Add(records []*kgo.Record) (err error) {
	defer recoverAbort(&err)

	sources := v.sources[records[0].Topic]
	v.applyBound(sources)
	for _, s := range sources {
		s.shared = v.sharedRecords(s, records)
		defer func() { s.shared = nil }()
	}

	for i, record := range records {
		isSkipped, differs := false, false
		for _, s := range sources {
			skipped, err := v.add(s, record, i)
			if err != nil {
				return err
			}
			isSkipped = isSkipped || skipped
			differs = differs || s.reader.mismatch != nil
		}

		if isSkipped {
			v.circuit.Skip()
		} else if differs {
			v.circuit.CountDiffering()
		}
	}

	if v.circuit.Collected() >= v.stepBytes() {
		v.circuit.Step()
	}
	return nil
}

// stepBytes returns how many changes the view may collect. The views of a pool collect theirs at the same time, so a large pool
// divides the memory of a few.
func (v *view) stepBytes() int {
	const shares = 2

	peers := v.state.Peers()
	if peers <= shares {
		return v.env.StepBytes
	}
	return min(v.env.StepBytes, shares*v.env.Spill.MemoryBytes/peers)
}

// sharedRecords returns the records as the pool has decoded them, or nil.
func (v *view) sharedRecords(s *viewSource, records []*kgo.Record) []sharedRecord {
	if s.decoder == nil {
		return nil
	}

	shared, _ := v.state.Shared(s.decoder, func() any { return s.decoder.decode(v.ctx, v.Env, records) }).([]sharedRecord)
	return shared
}

// decode returns the record with some index among the current ones.
func (v *view) decode(s *viewSource, record *kgo.Record, index int) (d decoded, err error) {
	if s.shared != nil && s.shared[index].isSound {
		v.position, s.reader.mismatch = Position{record.Topic, record.Partition, record.Offset}, nil
		return s.shared[index].decoded, nil
	}

	clear(s.key)
	clear(s.row)
	d.key.Values = s.key
	err = v.decodeInto(s.reader, record, s.row, &d)
	return d, err
}

func (v *view) add(s *viewSource, record *kgo.Record, index int) (skipped bool, err error) {
	d, err := v.decode(s, record, index)
	if err != nil {
		return false, err
	}

	r := incremental.Record{
		Partition: record.Partition,
		Offset:    record.Offset,
		Timestamp: record.Timestamp.UnixMilli(),
		Row:       d.row,
		Fault:     v.report(s.reader, &d),
		Change:    d.Change,
	}

	lacksKey := s.reader.Kind == syntax.Table && d.row != nil && !d.hasKey()
	if r.Fault == nil && (d.fault != nil || lacksKey) {
		return true, nil
	}
	if r.Fault != nil {
		r.Row = d.partial
	}

	if d.hasKey() {
		r.Key = d.key.Values
	}
	if d.hasKey() && s.reader.Window != nil {
		r.Key = append(slices.Clip(r.Key), d.key.Start, d.key.End)
	}

	s.Add(&r)
	return false, nil
}

// Flush implements materialize.Program.
func (v *view) Flush() (err error) {
	defer recoverAbort(&err)

	v.circuit.Step()
	return nil
}

// Cut implements materialize.Program.
func (v *view) Cut() (_ materialize.Faults, err error) {
	defer recoverAbort(&err)

	for _, sources := range v.sources {
		v.applyBound(sources)
	}
	return v.circuit.Cut(), nil
}

// applyBound tells the sources of a topic which snapshots are complete at the next cut.
func (v *view) applyBound(sources []*viewSource) {
	for _, s := range sources {
		s.reader.removals.Replaced = v.state.Bound()[s.reader.Topic].Replaced
		s.Replace(s.reader.removals.Replaced)
	}
}

// Close implements materialize.Program.
func (v *view) Close() {
	for _, sources := range v.sources {
		for _, s := range sources {
			s.decoder.leave(s.Read)
		}
	}

	v.circuit.Close()
	v.close()
}
