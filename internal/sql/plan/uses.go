package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Use is a set of things that a query does with the values of a column.
type Use uint8

// The uses.
const (
	Sorts    Use = 1 << iota // orders them among each other
	Ranges                   // compares them with < or the like
	Equates                  // compares them with = or the like
	Groups                   // finds the equal ones among them
	Computes                 // passes them to another operator or function
	Returns                  // has them in its result
)

// SourceColumn names a column of a source by its index in Source.Columns.
type SourceColumn struct {
	Source *Source
	Index  int
}

// Lineage says what a pull query or a view does with the columns of its sources.
type Lineage struct {
	Uses map[SourceColumn]Use
	// Results has, for each column of the result, those whose values it may have unchanged.
	Results [][]SourceColumn

	steps map[*Step][][]SourceColumn
	outer map[int][]SourceColumn // by slot
}

// Lineage follows the columns of the plan's sources through its steps.
func (p *Plan) Lineage() *Lineage {
	l := &Lineage{Uses: map[SourceColumn]Use{}, steps: map[*Step][][]SourceColumn{}, outer: map[int][]SourceColumn{}}

	row := l.step(p.Root)
	for i := range p.Columns {
		l.Results = append(l.Results, originsAt(row, i))
		l.use(Returns, l.Results[i])
	}

	return l
}

func originsAt(row [][]SourceColumn, i int) []SourceColumn {
	if i < 0 || i >= len(row) {
		return nil
	}

	return row[i]
}

func (l *Lineage) use(use Use, columns ...[]SourceColumn) {
	for _, c := range slices.Concat(columns...) {
		l.Uses[c] |= use
	}
}

// step returns the origins of each column of a step.
func (l *Lineage) step(s *Step) [][]SourceColumn {
	row, isKnown := l.steps[s]
	if !isKnown {
		row = make([][]SourceColumn, s.Width)
		copy(row, l.follow(s))
		l.steps[s] = row
	}

	return row
}

func (l *Lineage) follow(s *Step) (row [][]SourceColumn) {
	if join, ok := s.Op.(*DependentJoin); ok {
		for _, b := range join.Bindings {
			l.outer[b.Slot] = l.expr(b.Expr, l.step(s.Inputs[0]))
		}
	}

	var in [][]SourceColumn
	for _, input := range s.Inputs {
		in = append(in, l.step(input)...)
	}

	switch op := s.Op.(type) {
	case *Read:
		row = make([][]SourceColumn, FirstColumn)
		for i := range op.Source.Columns {
			row = append(row, []SourceColumn{{op.Source, i}})
		}
		return row
	case *Project:
		return l.exprs(op.Exprs, in)
	case *Aggregate:
		return l.aggregate(op, in)
	case *Over:
		return l.over(op, in)
	case *Join:
		for _, key := range op.Keys {
			l.use(Equates, l.expr(key.Left, in), l.expr(key.Right, l.step(s.Inputs[1])))
		}
		return l.join(s, op.Kind, in, op.Condition, op.Test)
	case *DependentJoin:
		return l.join(s, op.Kind, in, op.Condition, op.Test)
	case *Union, *Intersect, *Except, *Recursive:
		return l.combine(s)
	case *Sort:
		for _, order := range op.Order {
			l.use(Sorts, originsAt(in, order.Column))
		}
	case *Distinct:
		for i, column := range in {
			if op.On == nil || slices.Contains(op.On, i) {
				l.use(Groups, column)
			}
		}
	case *Explode:
		return append(in, l.exprs(op.Exprs, in)...)
	default:
		l.exprs(s.Exprs(), in)
	}

	return in
}

func (l *Lineage) aggregate(op *Aggregate, in [][]SourceColumn) [][]SourceColumn {
	row := l.exprs(op.GroupBy, in)
	l.use(Groups, row...)

	for _, call := range op.Calls {
		row = append(row, l.call(call, in))
	}

	l.expr(op.Having, row)
	return row
}

func (l *Lineage) call(c AggregateCall, in [][]SourceColumn) []SourceColumn {
	l.expr(c.Filter, in)
	l.sort(c.OrderBy, in)
	return l.expr(c.Expr, in)
}

func (l *Lineage) sort(keys []SortKey, in [][]SourceColumn) {
	for _, key := range keys {
		l.use(Sorts, l.expr(key.Expr, in))
	}
}

func (l *Lineage) over(op *Over, in [][]SourceColumn) [][]SourceColumn {
	l.use(Groups, l.exprs(op.PartitionBy, in)...)
	l.sort(op.OrderBy, in)

	row := slices.Clone(in)
	for _, call := range op.Calls {
		row = append(row, mergeOrigins(append(l.exprs(call.Args, in), l.call(call.Aggregate, in))))
	}
	return row
}

func (l *Lineage) join(s *Step, kind JoinKind, in [][]SourceColumn, conditions ...*check.Expr) [][]SourceColumn {
	l.exprs(conditions, in)
	if kind == SemiJoin || kind == AntiJoin || kind == MarkJoin {
		return l.step(s.Inputs[0])
	}

	return in
}

func (l *Lineage) combine(s *Step) [][]SourceColumn {
	row := make([][]SourceColumn, s.Width)
	for _, input := range s.Inputs {
		for i := range row {
			row[i] = mergeOrigins([][]SourceColumn{row[i], originsAt(l.step(input), i)})
		}
	}

	if Is[*Intersect](s) || Is[*Except](s) {
		l.use(Equates, row...)
	}
	return row
}

func (l *Lineage) exprs(exprs []*check.Expr, in [][]SourceColumn) (origins [][]SourceColumn) {
	for _, e := range exprs {
		origins = append(origins, l.expr(e, in))
	}

	return origins
}

// expr returns the columns whose values an expression may give unchanged. The expression may be nil.
func (l *Lineage) expr(e *check.Expr, in [][]SourceColumn) []SourceColumn {
	if e == nil {
		return nil
	}

	args := l.exprs(e.Args, in)
	if e.Distinct {
		l.use(Groups, args...)
	}

	switch e.Op {
	case check.OpColumn:
		return originsAt(in, e.Index)
	case check.OpOuter:
		return l.outer[e.Index]
	case syntax.IsNull:
	case syntax.Less, syntax.LessOrEqual, syntax.Greater, syntax.GreaterOrEqual, syntax.Between:
		l.use(Ranges, args...)
	case syntax.Equal, syntax.NotEqual, syntax.IsDistinct, syntax.In, syntax.Any:
		l.use(Equates, args...)
	case check.OpSwitch:
		l.use(Equates, args[0])
		return mergeOrigins(args[1:])
	case check.OpCase, check.OpStruct, check.OpField, syntax.Array, syntax.Index, syntax.Member:
		return mergeOrigins(args)
	case check.OpCall, check.OpAggregate, check.OpExplode:
		return l.function(e, args)
	default:
		return l.compute(e, args)
	}

	return nil
}

func (l *Lineage) function(e *check.Expr, args [][]SourceColumn) []SourceColumn {
	switch e.Name {
	case "COUNT", "LOWER", "UPPER", "RTRIM", "TRIM", "BTRIM": // these are the remedies for a case and for padding
		return nil
	case "MIN", "MAX", "PERCENTILE_DISC":
		l.use(Sorts, args...)
	case "GREATEST", "LEAST":
		l.use(Ranges, args...)
	case "NULLIF":
		l.use(Equates, args...)
	case "COALESCE", "IFNULL", "ARRAY_AGG", "ANY_VALUE", "UNNEST", "EXPLODE":
	default:
		return l.compute(e, args)
	}

	return mergeOrigins(args)
}

// compute follows the arguments of any other operation. A cast, or a part of a document, is still the column's kind of value.
func (l *Lineage) compute(e *check.Expr, args [][]SourceColumn) []SourceColumn {
	keepsKind := len(e.Args) > 0 && e.Type.Kind == e.Args[0].Type.Kind
	if keepsKind && (e.Op == check.OpCast || e.Type.Kind == types.KindJSON) {
		return args[0]
	}

	l.use(Computes, args...)
	return nil
}

func mergeOrigins(lists [][]SourceColumn) (merged []SourceColumn) {
	for _, c := range slices.Concat(lists...) {
		if !slices.Contains(merged, c) {
			merged = append(merged, c)
		}
	}

	return merged
}
