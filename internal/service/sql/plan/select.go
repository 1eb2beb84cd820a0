package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// maxColumns limits the columns of a result.
const maxColumns = 10_000

// selection is what a query computes from the rows that pass WHERE. Later steps rewrite its expressions for their own rows.
type selection struct {
	scope check.Scope // the row, and then the bounds of the query's WINDOW
	// items has the columns of the result, and then what only ORDER BY needs.
	items   []item
	visible int
	having  *check.Expr
	order   []Order
	names   namer
}

type item struct {
	*check.Expr
	name string
}

// rewrite replaces expressions in the items and in HAVING.
func (l *selection) rewrite(replace func(*check.Expr) *check.Expr) {
	for i := range l.items {
		l.items[i].Expr = l.items[i].Rewrite(replace)
	}
	if l.having != nil {
		l.having = l.having.Rewrite(replace)
	}
}

// find returns the first expression with an operator in the items or in HAVING, or nil.
func (l *selection) find(op syntax.Operator) (found *check.Expr) {
	l.rewrite(func(e *check.Expr) *check.Expr {
		if found == nil {
			found = e.Find(op)
		}
		return e
	})
	return found
}

func (p *Planner) selectList(r relation, s *syntax.Select) (_ *selection, err error) {
	l := &selection{scope: r.scope, names: newNamer(r.scope)}
	if s.Window != nil && len(p.sources) > 0 {
		l.scope = slices.Clone(r.scope)
		for _, source := range p.sources {
			l.scope[source.offset+WindowStart].Name, l.scope[source.offset+WindowEnd].Name = "", ""
		}
		if s.Window.Kind != syntax.Counting || p.mode == Pull {
			l.scope = append(l.scope, pseudocolumns(p.sources[0].alias)[WindowStart:]...)
		}
	}
	for _, it := range s.Items {
		if star, ok := it.Expr.(*syntax.Star); ok {
			err = p.expandStar(l, r, star, s.PartitionBy != nil)
		} else {
			err = p.addItem(l, it)
		}
		if err == nil && len(l.items) > maxColumns {
			err = it.Expr.Source().Pos.Errorf("the result would have more than %d columns; select fewer", maxColumns)
		}
		if err != nil {
			return nil, err
		}
	}
	if l.visible = len(l.items); s.Having != nil {
		if l.having, err = p.Expr(s.Having, l.scope); err == nil {
			l.having, err = p.Condition(l.having, "HAVING")
		}
	}
	for i := 0; err == nil && i < len(s.OrderBy); i++ {
		err = p.addOrder(l, s.OrderBy[i], s.Distinct)
	}
	return l, err
}

func (p *Planner) addItem(l *selection, it syntax.Item) error {
	e, err := p.Expr(it.Expr, l.scope)
	if err != nil {
		return err
	}
	name := it.Alias.Value
	if _, isColumn := it.Expr.(*syntax.Column); name == "" && isColumn {
		name = p.columnName(l.scope, e.Index)
	} else if _, isField := it.Expr.(*syntax.Field); name == "" {
		name = l.names.next(e, isField)
	}
	l.items = append(l.items, item{e, name})
	return nil
}

// columnName returns the name of a column in a result. A name that several sources have gets the alias of its own before it.
func (p *Planner) columnName(scope check.Scope, index int) string {
	c := scope[index]
	if slices.ContainsFunc(scope, func(other check.Column) bool { return other.Name == c.Name && other.Qualifier != c.Qualifier }) {
		return c.Qualifier + "_" + c.Name
	}
	return c.Name
}

func (p *Planner) expandStar(l *selection, r relation, star *syntax.Star, partitioned bool) (err error) {
	add := func(e *check.Expr, name string) {
		p.Meter.Hold(e.TreeSize()) // each field of a struct repeats the whole expression
		p.Meter.Check()

		e.Source.Pos = star.Pos
		l.items = append(l.items, item{Expr: e, name: name})
	}
	if star.Struct != nil {
		s, err := p.Expr(star.Struct, l.scope)
		if err == nil && s.Type.Kind != types.KindStruct {
			err = s.Errorf("->* needs a STRUCT, and %s is of type %s", s, s.Type)
		}
		for i := 0; err == nil && i < len(s.Type.Fields); i++ {
			add(check.FieldAt(s, i), s.Type.Fields[i].Name)
		}
		return err
	}
	if len(p.sources) == 0 {
		return star.Pos.Errorf("* needs FROM")
	}
	var only string
	if star.Qualifier.Value != "" {
		if only, err = l.scope.Qualifier(star.Qualifier); err != nil {
			return err
		}
	}
	for _, k := range r.keys {
		switch e := k.selectable[0]; {
		case k.generated != "" && only == "":
			add(e, k.generated)
		case partitioned && e.Op != check.OpColumn && (only == "" || len(p.sources) == 1):
			add(e, l.names.next(e, e.Op == check.OpField))
		}
	}
	for _, source := range p.sources {
		if only != "" && only != source.alias {
			continue
		}
		source.read.Star = source.Inferred
		for _, index := range p.starOrder(source, r, partitioned) {
			if c := l.scope[index]; c.Name != "" && len(p.sources) > 1 {
				add(l.scope.Expr(index), c.Qualifier+"_"+c.Name)
			} else if c.Name != "" {
				add(l.scope.Expr(index), c.Name)
			}
		}
	}
	return nil
}

// starOrder returns the columns of a source that * selects: its key, the bounds of its window, and its values. After PARTITION BY,
// the new key comes first and the old one last.
func (p *Planner) starOrder(source placed, r relation, partitioned bool) (indexes []int) {
	var keys, bounds, values []int
	for i, c := range source.Columns {
		if index := source.offset + FirstColumn + i; c.Role == KeyRole {
			keys = append(keys, index)
		} else {
			values = append(values, index)
		}
	}
	if source.Window != nil && (p.mode != Persistent || len(p.sources) > 1) {
		bounds = []int{source.offset + WindowStart, source.offset + WindowEnd}
	}
	if !partitioned || len(p.sources) > 1 {
		return slices.Concat(keys, bounds, values)
	}
	for _, k := range r.keys {
		if e := k.selectable[0]; e.Op == check.OpColumn {
			indexes = append(indexes, e.Index)
		}
	}
	return append(indexes, slices.DeleteFunc(slices.Concat(values, keys, bounds), func(i int) bool { return slices.Contains(indexes, i) })...)
}

// reference returns the index of the item that a position or the name of a result's column refers to, or -1.
func (l *selection) reference(e syntax.Expr) (int, error) {
	switch e := e.(type) {
	case *syntax.Literal:
		if n, ok := types.Int(e.Value); ok && (n < 1 || n > int64(l.visible)) {
			return 0, e.Pos.Errorf("the result has no column %d; count from 1 to %d", n, l.visible)
		} else if ok {
			return int(n) - 1, nil
		}
	case *syntax.Column:
		if found := e.Name.Find(l.visible, func(i int) string { return l.items[i].name }); len(found) > 0 && e.Qualifier.Value == "" {
			return found[0], nil
		}
	}
	return -1, nil
}

func (p *Planner) addOrder(l *selection, o syntax.Order, distinct bool) error {
	index, err := l.reference(o.Expr)
	if err != nil {
		return err
	}
	if index < 0 {
		e, err := p.Expr(o.Expr, l.scope)
		if err != nil {
			return err
		}
		if index = slices.IndexFunc(l.items, func(it item) bool { return it.Equal(e) }); index < 0 && distinct {
			return e.Errorf("with DISTINCT, ORDER BY can only use what is selected; select %s too", e)
		} else if index < 0 {
			index, l.items = len(l.items), append(l.items, item{Expr: e})
		}
	}
	if e := l.items[index]; e.Type.Has(types.KindMap) {
		return o.Expr.Source().Pos.Errorf("maps have no order, so ORDER BY cannot use %s; use one of its values", e.Expr)
	}
	l.order = append(l.order, Order{index, o.Descending, o.NullsFirst})
	return nil
}

// namer names the columns of a result that are neither aliased nor columns of a source, as ksqlDB does. It holds the names that are
// taken, each with its number.
type namer map[numberedName]bool

// numberedName is a name such as F_2. One without a number has 0.
type numberedName struct {
	base   string
	number int
}

func newNamer(scope check.Scope) namer {
	n := namer{}
	for _, c := range scope {
		n[splitName(c.Name)] = true
	}
	return n
}

func splitName(name string) numberedName {
	i := strings.LastIndexByte(name, '_')
	if number, err := strconv.ParseUint(name[i+1:], 10, 31); err == nil && i > 0 {
		return numberedName{name[:i], int(number)}
	}
	return numberedName{name, 0}
}

// next returns the name of a field, or KSQL_COL, with the first number that is free.
func (n namer) next(e *check.Expr, isField bool) string {
	name := "KSQL_COL_0"
	if isField {
		name = e.Args[0].Type.Fields[e.Index].Name
	}
	free := splitName(name)
	for n[free] {
		free.number++
		name = fmt.Sprint(free.base, "_", free.number)
	}
	n[free] = true
	return name
}
