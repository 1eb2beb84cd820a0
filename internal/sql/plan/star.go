package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

func (p *Planner) expandStar(l *selection, r relation, star *syntax.Star, partitioned bool) (err error) {
	add := func(e *check.Expr, name, plain string) {
		p.Meter.Hold(e.TreeSize()) // each field of a struct repeats the whole expression
		p.Meter.Check()

		e.Source.Pos = star.Pos
		l.items = append(l.items, item{Expr: e, name: name, plain: plain})
	}

	if star.Struct != nil {
		s, err := p.Expr(star.Struct, l.scope)
		if err == nil && s.Type.Kind != types.KindStruct {
			err = s.Failf(sqlstate.DatatypeMismatch, "->* needs a STRUCT, and %s is of type %s", s, s.Type)
		}
		for i := 0; err == nil && i < len(s.Type.Fields); i++ {
			add(check.FieldAt(s, i), p.ownName(s.Type.Fields[i].Name), "")
		}
		return err
	}
	if len(p.sources) == 0 {
		return star.Pos.Errorf("* needs FROM")
	}

	sources := p.sources
	var only string
	if star.Qualifier.Value != "" {
		if only, err = l.scope.Qualifier(star.Qualifier); err != nil {
			return err
		}
		sources = slices.DeleteFunc(slices.Clone(sources), func(s placed) bool { return s.alias.Label() != only })
	}
	p.markStar(sources)

	isSelected := func(e *check.Expr) bool {
		return slices.ContainsFunc(r.star, func(index int) bool { return l.scope.Expr(index).Equal(e) })
	}
	for _, k := range r.keys {
		switch e := k.selectable[0]; {
		case k.generated != "" && only == "":
			add(e, p.ownName(k.generated), "")
		case partitioned && e.Op != check.OpColumn && !isSelected(e) && (only == "" || len(p.sources) == 1):
			add(e, l.names.next(e, e.Op == check.OpField), "")
		}
	}

	columns := r.star
	if columns == nil || only != "" || partitioned {
		columns = nil
		for _, source := range sources {
			columns = append(columns, p.starOrder(source, r, partitioned)...)
		}
	}

	for _, index := range columns {
		switch c := l.scope[index]; {
		case c.Name == "":
		case len(p.sources) > 1:
			add(l.scope.Expr(index), p.prefixed(c), p.label(c))
		default:
			add(l.scope.Expr(index), p.label(c), "")
		}
	}

	return nil
}

// markStar records that a query selects all columns of some relations.
func (p *Planner) markStar(sources []placed) {
	for _, source := range sources {
		if source.read != nil {
			source.read.Star = source.read.Source.Inferred
		}
	}
}

// starOrder returns the columns of a source that * selects: its key, the bounds of its window, and its values. After
// PARTITION BY, the new key comes first and the old one last. A materialized view keeps the order of its query.
func (p *Planner) starOrder(placed placed, r relation, partitioned bool) (order []int) {
	if placed.read == nil {
		return indexes(placed.offset, placed.width)
	}
	source := placed.read.Source

	var keys, bounds, values []int
	for i, c := range source.Columns {
		switch index := placed.offset + FirstColumn + i; {
		case c.Hidden && (c.Role != KeyRole || p.mode != Persistent): // a persistent query must select its key
		case c.Role == KeyRole && !source.Materialized && !source.HasChangeEvents():
			keys = append(keys, index)
		default:
			values = append(values, index)
		}
	}
	if source.Window != nil && (p.mode != Persistent || len(p.sources) > 1) {
		bounds = []int{placed.offset + WindowStart, placed.offset + WindowEnd}
	}
	if !partitioned || len(p.sources) > 1 {
		return slices.Concat(keys, bounds, values)
	}

	for _, k := range r.keys {
		if e := k.selectable[0]; e.Op == check.OpColumn {
			order = append(order, e.Index)
		}
	}

	rest := slices.Concat(values, keys, bounds)
	return append(order, slices.DeleteFunc(rest, func(i int) bool { return slices.Contains(order, i) })...)
}
