package engine

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// maxWidenings limits how often a pull query starts again.
const maxWidenings = 8

// sumDigits is the precision of a sum of BIGINT.
const sumDigits = 38

// replanner plans a query again, with other columns for its undeclared topics.
type replanner func(ctx context.Context, inferred map[string]*plan.Source) (*plan.Plan, error)

// allowWidening prepares a pull query in the standard dialect for numbers that its samples have lacked.
func (x *resolver) allowWidening(q *Query, s *syntax.Select) {
	if len(x.inferred) == 0 || !x.planner.Standard {
		return
	}

	// A sum of sampled whole numbers may turn out to have a fraction.
	for i, c := range q.Plan.Columns {
		if c.Type.Equal(types.DecimalOf(sumDigits, 0)) {
			q.Plan.Columns[i].Type = types.Numeric()
		}
	}

	q.replan = func(ctx context.Context, inferred map[string]*plan.Source) (*plan.Plan, error) {
		x.ctx = ctx
		x.meter = meter.New(ctx, "the statement")
		x.planner.Meter = x.meter
		x.planner.Warnings = nil
		maps.Copy(x.inferred, inferred)

		return x.plan(s)
	}
}

// pull runs a pull query. If a record has a number that is too wide for a sampled column, and the client has no rows
// yet, the query starts again with a wider column. It returns the plan that has run last.
func (q *Query) pull(
	ctx context.Context, first *plan.Plan, env exec.Env, o spill.Options, each func(types.Row) error,
) (*plan.Plan, error) {
	current, hasRows := first, false

	var unfit *exec.UnfitError // why current has replaced the first plan
	send := func(row types.Row) error {
		hasRows = true
		if current != first && !convertRow(row, current.Columns, first.Columns) {
			return unfit
		}
		return each(row)
	}

	for widenings := 0; ; widenings++ {
		err := exec.Pull(ctx, current, env, q.newTopics(current), o, send)
		if hasRows || widenings == maxWidenings || q.replan == nil || !errors.As(err, &unfit) {
			return current, err
		}

		wider := q.widen(ctx, unfit)
		if wider == nil {
			return nil, err
		}

		current, err = q.replan(ctx, map[string]*plan.Source{wider.Topic: wider})
		if err != nil {
			return nil, cmp.Or[error](context.Cause(ctx), unfit)
		}

		q.faults.Reset()
		if err := q.reserve(-int(q.reserved)); err != nil {
			return nil, err
		}
	}
}

// convertRow gives a row the types that the client was promised. It reports false if that would change a value.
func convertRow(row types.Row, from, to []plan.Output) bool {
	for i := range row {
		if from[i].Type.Equal(to[i].Type) {
			continue
		}

		var err error
		switch cast := types.Cast(from[i].Type, to[i].Type); {
		case to[i].Type.Kind == types.KindString && cast != nil: // the column was NULL in the sample
			row[i], err = cast.Apply(row[i])
		case from[i].Type.IsNumber() && to[i].Type.IsNumber(), widenType(to[i].Type, from[i].Type, "").Equal(from[i].Type):
			row[i], err = store(row[i], from[i].Type, to[i].Type)
		default:
			return false
		}

		if err != nil {
			return false
		}
	}

	return true
}

// widen returns a source whose columns hold the numbers of a record too. It returns nil if that would not help.
func (q *Query) widen(ctx context.Context, unfit *exec.UnfitError) *plan.Source {
	if !unfit.Source.Inferred {
		return nil
	}

	var found types.Type
	span := records.Span{Topic: unfit.Topic, Partition: unfit.Partition, Start: unfit.Offset, End: unfit.Offset + 1}
	err := q.cluster.Read(ctx, []records.Span{span}, func(r *kgo.Record) (err error) {
		found, err = typeOfValue(ctx, q.cluster, r)
		return err
	})
	if err != nil {
		return nil
	}

	return widenSource(unfit.Source, found)
}

// typeOfValue returns the type that a sample of one record has.
func typeOfValue(ctx context.Context, cluster Cluster, r *kgo.Record) (types.Type, error) {
	if err := budget.FromContext(ctx).Charge("the sample of topic "+r.Topic, budget.JSONBytes(r.Value)); err != nil {
		return types.Type{}, err
	}

	_, sample := partsOf([]*kgo.Record{r})
	_, found, err := format.Inference{Registry: cluster.Registry()}.Infer(ctx, sample)
	return found, err
}

// widenSource applies widenType to the columns of a source's value. It returns nil if none of them changes.
func widenSource(source *plan.Source, found types.Type) *plan.Source {
	fields, indexes := source.Part(plan.ValueRole)
	sampled := types.StructOf(fields...)
	widened := widenType(sampled, found, source.Value.Untyped)
	if widened.Equal(sampled) {
		return nil
	}

	wider := *source
	wider.Columns = slices.Clone(wider.Columns)
	for i, index := range indexes {
		wider.Columns[index-plan.FirstColumn].Field = widened.Fields[i]
	}

	return &wider
}

// widenType returns t with room for the numbers that another type has in the same places, and with its types for untyped fields.
func widenType(t, other types.Type, untyped format.Names) types.Type {
	switch {
	case t.IsNumber() && other.IsNumber():
		t, _ = types.Common(t, other)
	case t.Elem != nil && other.Elem != nil:
		t.Elem = new(widenType(*t.Elem, *other.Elem, untyped))
	case t.Kind == types.KindStruct:
		t.Fields = slices.Clone(t.Fields)
		for i, f := range t.Fields {
			switch j := other.FieldIndex(f.Name); {
			case j < 0:
			case untyped.Has(f.Name) && f.Type.Kind == types.KindString:
				t.Fields[i].Type = other.Fields[j].Type
			default:
				t.Fields[i].Type = widenType(f.Type, other.Fields[j].Type, untyped)
			}
		}
	}

	return t
}
