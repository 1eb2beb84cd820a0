package exec

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/optimize"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/types"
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
	// stored has the steps whose rows go to a changelog as they are.
	stored map[*plan.Step]bool
	// sorted has the steps whose updates of a table are put in time order.
	sorted map[*plan.Step]bool
	// pruned has the condition that the rows of a join's table must meet to be of any use.
	pruned map[*plan.Step]*check.Expr
}

// flow is the result of a step. A table gets a store only when a step needs its earlier rows.
type flow struct {
	step    *plan.Step
	changes pipeline
	stored  *table
}

// Persistent returns the topology of a persistent query. Its operators share state, so each thread needs a topology of its own.
// The application's group must have offsets already if the query is to start at the end of its input.
func Persistent(p *plan.Plan, env Env) (*streams.Builder, error) {
	if p.View != nil {
		return nil, errors.New("only a SQL server runs materialized views; test the query as a plain view")
	}

	return build(p, env, (*builder).sink)
}

// Reason returns why a topology has failed, without the advice and the stack that package streams adds for programs in Go.
func Reason(err error) error {
	if stopped, ok := errors.AsType[*loss.Error](err); ok && stopped.Err != nil && !errors.As(err, new(*streams.RecordError)) {
		return stopped.Err
	}

	bad, isAboutRecord := errors.AsType[*streams.RecordError](err)
	if failure, ok := errors.AsType[*eval.Failure](err); ok && isAboutRecord {
		return Fault{Position{bad.Topic, bad.Partition, bad.Offset}, FailedExpression, failure}
	}

	if abort, ok := errors.AsType[*meter.Abort](err); ok {
		return abort.Err
	}
	if isAboutRecord {
		return bad.Err
	}

	return err
}

// Advice returns the message of a warning of package streams, with a remedy that SQL has.
func Advice(w streams.Warning) string {
	return remedies.Replace(w.Message)
}

var remedies = strings.NewReplacer(
	", and in Go give the table the option AsOf", ", or create the query again",
	"give the join a grace period", "give the join a GRACE PERIOD",
	"write it again with every update", "create it again with klamm.keep.versions=true",
)

// Configure applies the settings of a persistent query to the configuration of its application.
func Configure(c *streams.Config, s settings.Settings) {
	c.Standbys, c.AtLeastOnce = s.Int(settings.Standbys), s.String(settings.Guarantee) == "at_least_once"
	c.SkipDeletedRecords = s.Bool(settings.SkipDeletedRecords)
	c.CommitInterval = time.Duration(s.Int(settings.CommitInterval)) * time.Millisecond
	c.MaxTimeAhead = time.Duration(s.Int(settings.MaxTimeAhead)) * time.Millisecond
	c.BacklogCommitInterval = time.Duration(s.Int(settings.BacklogCommitInterval)) * time.Millisecond
	if s.Bool(settings.FailOnLateRow) {
		c.OnLate = FailLate
	}
}

// Push returns the topology of a push query, which passes its rows to each. An error of each fails the record. It ignores LIMIT.
func Push(p *plan.Plan, env Env, each func(Change) error) (*streams.Builder, error) {
	return build(p, env, func(_ *builder, result pipeline) {
		result.then(func(*taskContext, handler) handler {
			return func(r *record) error {
				if !r.NullValue {
					return each(Change{Row: slices.Clone(r.Value)})
				}
				if !p.Root.Table {
					return nil
				}
				return each(Change{Row: keyColumns(p.Columns, r.Key), Deleted: true})
			}
		}).stream()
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

func build(p *plan.Plan, env Env, end func(*builder, pipeline)) (*streams.Builder, error) {
	q, err := newQuery(p, env)
	if err != nil {
		return nil, err
	}
	if q.Colocations == nil {
		q.Colocations = NewColocations(p)
	}
	b := &builder{
		query:  q,
		b:      streams.NewBuilder(),
		stored: map[*plan.Step]bool{},
		sorted: map[*plan.Step]bool{},
		pruned: map[*plan.Step]*check.Expr{},
	}
	streams.UseSerde(b.b, rowsOf(0))
	streams.UseSerde(b.b, keysOf(plan.Partitioning{}))
	result, err := b.flow(p.Root)
	if err != nil {
		return nil, err
	}
	end(b, result.pipeline())
	return b.b, b.Err()
}

func (b *builder) flow(s *plan.Step) (out flow, err error) {
	if plan.Is[*plan.Filter](s) {
		var ofTable *check.Expr
		s, ofTable = optimize.IntoKeyJoin(s)
		b.pruned[s.Inputs[0]] = ofTable
	}
	if b.plan.SortsTable(s) {
		b.sorted[s.Inputs[1]] = true
	}

	inputs := make([]flow, len(s.Inputs))
	for i, in := range s.Inputs {
		b.stored[in] = storesInput(s, in)
		if inputs[i], err = b.flow(in); err != nil {
			return out, err
		}
	}
	switch op := s.Op.(type) {
	case *plan.Read:
		out.changes = b.read(s, op)
		if b.sorted[s] {
			out.changes = pipelineOf(sortedUpdates(s, out.changes.stream()))
		}
	case *plan.Filter:
		if s.Table {
			out = b.filterTable(op, inputs[0])
		} else {
			out.changes = b.filter(op.Condition, inputs[0].changes)
		}
	case *plan.Project:
		out.changes = b.project(op, inputs[0].pipeline())
	case *plan.Explode:
		out.changes = b.explode(op, inputs[0].pipeline())
	case *plan.Rekey:
		out.changes = b.rekey(s, op, inputs[0].pipeline())
	case *plan.KeyJoin:
		out = b.join(s, op, inputs[0], inputs[1])
	case *plan.Aggregate:
		out.changes = b.aggregate(s, op, inputs[0])
	case *plan.Top:
		out.changes = b.top(s, op, inputs[0].pipeline())
	case *plan.Union:
		out.changes = union(inputs)
	case *plan.Limit:
		out = inputs[0]
	case *plan.Unknown:
		return out, fmt.Errorf("the plan has the step %s, which this version cannot run; upgrade this server", op.Name)
	default:
		return out, fmt.Errorf("only a pull query can run the operator %T", op)
	}

	if b.isDeferred(s) {
		out.changes = b.stoppingAtResults(s, out.changes)
	}

	out.step = s
	return out, nil
}

// union merges streams. A record without a value is no row of a stream.
func union(inputs []flow) pipeline {
	var all []stream
	for _, in := range inputs {
		all = append(all, in.changes.apply(func(r *record) bool { return !r.NullValue }).stream())
	}

	return pipelineOf(all[0].Merge(all[1:]...))
}

// storesInput reports whether a step writes the rows of an input to a changelog as they are.
func storesInput(s, in *plan.Step) bool {
	switch op := s.Op.(type) {
	case *plan.KeyJoin:
		return in.Table || op.Within != nil
	case *plan.Filter, *plan.Aggregate:
		return in.Table
	}
	return false
}

func (f flow) pipeline() pipeline {
	if f.stored != nil {
		return pipelineOf(f.stored.ToStream())
	}
	return f.changes
}

func (f flow) table(options ...streams.Option) table {
	if f.stored != nil {
		return *f.stored
	}
	options = append(options, streams.As(f.step.Name+"-table"), streams.Keys(keysOf(f.step.Keys)), streams.Values(rowsOf(f.step.Width)))
	return f.changes.stream().ToTable(options...)
}

func (b *builder) filter(e *check.Expr, in pipeline) pipeline {
	condition := b.Compile(e)
	return in.apply(func(r *record) bool { return !r.NullValue && condition(r.Value) == true })
}

func (b *builder) filterTable(op *plan.Filter, in flow) flow {
	condition := b.Compile(op.Condition)
	passed := b.anyCondition(condition, op.Replaced)
	rows := in.table().Filter(func(_ Key, row types.Row) bool { return passed(row) })
	if op.Replaced == nil {
		return flow{stored: &rows}
	}
	return flow{changes: deleteUnless(pipelineOf(rows.ToStream()), condition)}
}

// anyCondition returns a function that reports whether a row may be in a table: by the step's compiled condition, or by one that
// the step had before its query was replaced.
func (b *builder) anyCondition(condition eval.Func, replaced []*check.Expr) func(types.Row) bool {
	conditions := []eval.Func{condition}
	for _, e := range replaced {
		conditions = append(conditions, b.Compile(e))
	}

	return func(row types.Row) bool {
		for _, holds := range conditions {
			if holds(row) == true {
				return true
			}
		}
		return false
	}
}

// deleteUnless turns the rows of a table into deletions unless a condition holds.
func deleteUnless(in pipeline, condition eval.Func) pipeline {
	return in.apply(func(r *record) bool {
		r.NullValue = r.NullValue || condition(r.Value) != true
		return true
	})
}

func (b *builder) project(op *plan.Project, in pipeline) pipeline {
	project := projection(b.CompileAll(op.Exprs))
	return b.droppingLarge(in, op.Exprs).apply(func(r *record) bool {
		if r.NullValue {
			r.Value = nil
		} else {
			r.Value = project(r.Value)
		}
		return true
	})
}

func (b *builder) explode(op *plan.Explode, in pipeline) pipeline {
	calls := b.CompileAll(op.Exprs)
	return b.droppingLarge(in, op.Exprs).then(func(_ *taskContext, next handler) handler {
		out := new(record)
		return func(r *record) error {
			if r.NullValue {
				return nil
			}
			return explode(calls, r.Value, func(row types.Row) error {
				*out = *r
				out.Value = row
				return next(out)
			})
		}
	})
}

func (b *builder) rekey(s *plan.Step, op *plan.Rekey, in pipeline) pipeline {
	columns, key := b.CompileAll(op.Exprs), make(types.Row, len(op.Exprs))
	if !s.Table { // of a table, only the partition changes, and a deletion may have no row
		in = b.droppingLarge(in, op.Exprs).apply(func(r *record) bool {
			for i, column := range columns {
				key[i] = nil
				if !r.NullValue || op.OfKey[i] && r.Value != nil {
					key[i] = column(r.Value)
				}
			}
			r.Key.Values = key
			r.NullKey = len(columns) == 0 || op.Repartition && r.Key.hasNull()
			return true
		})
	}
	if !op.Repartition {
		return in
	}

	options := []streams.Option{streams.As(s.Name), streams.Keys(keysOf(s.Keys)), streams.Values(rowsOf(s.Width))}
	if s.Keys.Partitioner != "" {
		options = append(options, streams.PartitionBy(PartitionerOf(s.Keys.Partitioner)))
	}

	if op.Ordered {
		in = b.withOrigins(in)
	}

	moved := b.queued(in).stream().Repartition(options...)
	if b.sorted[s] {
		moved = sortedUpdates(s, moved)
	}
	if op.Ordered {
		moved = b.inOrder(s, moved)
	}
	return pipelineOf(moved)
}

// sortedUpdates puts the updates of a table in time order.
func sortedUpdates(s *plan.Step, updates stream) stream {
	return updates.InTimeOrder(streams.As(s.Name+"-order"), streams.Keys(keysOf(s.Keys)), streams.Values(rowsOf(s.Width)))
}
