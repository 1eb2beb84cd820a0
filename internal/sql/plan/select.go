package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// maxColumns limits the columns of a result.
const maxColumns = 10_000

// selection is what a query computes from the rows that pass WHERE. Later steps rewrite its expressions for their own rows.
type selection struct {
	scope check.Scope // the row, and then the bounds of the query's WINDOW
	// items has the columns of the result, and then what only ORDER BY needs.
	items      []item
	visible    int
	having     *check.Expr
	order      []Order
	distinctOn []int
	// bounds computes the start and the end of each row's window, in a query with WINDOW and without groups.
	bounds []*check.Expr
	names  namer
}

type item struct {
	*check.Expr
	name string
	// plain is the name of a column without the prefix that name may have. It is empty for other items.
	plain string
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

// exprs returns the expressions of the items.
func (l *selection) exprs() []*check.Expr {
	exprs := make([]*check.Expr, len(l.items))
	for i, it := range l.items {
		exprs[i] = it.Expr
	}

	return exprs
}

// fields returns the names and types of the visible items.
func (l *selection) fields() []types.Field {
	fields := make([]types.Field, l.visible)
	for i, it := range l.items[:l.visible] {
		fields[i] = types.Field{Name: it.name, Type: it.Type}
	}

	return fields
}

func (p *Planner) selectList(r relation, s *syntax.Select) (_ *selection, err error) {
	l := &selection{scope: r.scope, names: newNamer(r.scope)}
	if s.Window != nil {
		p.warnAboutViewWindow(s.Window)
		if l.scope, err = p.windowScope(r, s.Window); err != nil {
			return nil, err
		}
	}

	for _, it := range s.Items {
		if star, ok := it.Expr.(*syntax.Star); ok {
			err = p.expandStar(l, r, star, s.PartitionBy != nil)
		} else {
			err = p.addItem(l, it)
		}
		if err == nil && len(l.items) > maxColumns {
			err = it.Expr.Source().Pos.Failf(sqlstate.ProgramLimitExceeded,
				"the result would have more than %d columns; select fewer", maxColumns)
		}
		if err != nil {
			return nil, err
		}
	}

	l.visible = len(l.items)
	if p.depth > 0 {
		l.dropPrefixes()
	}

	if s.Having != nil {
		l.having, err = p.having(s.Having, l.scope)
	}
	for i := 0; err == nil && i < len(s.OrderBy); i++ {
		err = p.addOrder(l, s.OrderBy[i], s.Distinct)
	}
	for i := 0; err == nil && i < len(s.DistinctOn); i++ {
		var index int
		index, err = p.itemFor(l, s.DistinctOn[i], false)
		l.distinctOn = append(l.distinctOn, index)
	}

	return l, err
}

// windowScope replaces the bounds of the sources' windows with the bounds of the query's WINDOW.
func (p *Planner) windowScope(r relation, w *syntax.Window) (check.Scope, error) {
	if p.mode == Pull && (len(p.sources) == 0 || p.sources[0].read == nil) {
		return nil, w.Pos.Errorf("WINDOW needs the times of records, so FROM must begin with a stream, a table or a " +
			"topic; otherwise group by DATE_BIN")
	}

	scope := slices.Clone(r.scope)
	for _, source := range p.sources {
		if source.read != nil {
			scope[source.offset+WindowStart].Name, scope[source.offset+WindowEnd].Name = "", ""
		}
	}
	if w.Kind == syntax.Counting && p.mode != Pull {
		return scope, nil
	}

	for i, bound := range pseudocolumns(p.sources[0].alias.Label())[WindowStart:] {
		bound.IsStored = true
		scope = append(scope, bound.At(r.Width+i))
	}

	return scope, nil
}

func (p *Planner) having(written syntax.Expr, scope check.Scope) (*check.Expr, error) {
	e, err := p.Expr(written, scope)
	if err != nil {
		return nil, err
	}

	for _, op := range []syntax.Operator{check.OpWindow, check.OpExplode} {
		if call := e.Find(op); call != nil {
			return nil, call.Failf(sqlstate.WindowingError,
				"HAVING cannot use %s; select it in a subquery, and filter that", call)
		}
	}

	return p.Condition(e, "HAVING")
}

func (p *Planner) addItem(l *selection, written syntax.Item) error {
	e, err := p.Expr(written.Expr, l.scope)
	if err != nil {
		return err
	}

	it := item{Expr: e}
	index := columnIndex(l.scope, written.Expr)
	_, isColumn := written.Expr.(*syntax.Column)
	_, isField := written.Expr.(*syntax.Field)

	switch {
	case written.Alias.Value != "":
		it.name = written.Alias.Label()
	case index >= 0 && l.scope[index].Synonym != syntax.LabelOf(written.Expr):
		it.name = p.columnName(l.scope, index)
		it.plain = p.label(l.scope[index])
	case p.Standard && e.Op == check.OpSubquery:
		it.name = p.subqueryLabel(e)
	case p.Standard || isColumn:
		it.name = syntax.LabelOf(written.Expr)
	default:
		it.name = l.names.next(e, isField && e.Op == check.OpField)
	}

	l.items = append(l.items, it)
	return nil
}

// columnIndex returns the index of the column that an expression is, or -1.
func columnIndex(scope check.Scope, e syntax.Expr) int {
	if column, ok := e.(*syntax.Column); ok && scope.Has(column) {
		if index, err := scope.Resolve(column); err == nil {
			return index
		}
	}

	return -1
}

// subqueryLabel returns the name that Postgres gives to the result of a subquery.
func (p *Planner) subqueryLabel(e *check.Expr) string {
	switch syntax.SubqueryKind(e.Name) {
	case syntax.ScalarQuery:
		return p.subqueries.planned[e.Index].scope[0].Name
	case syntax.AnyQuery:
		return "?column?"
	}

	return strings.ToLower(e.Name)
}

// columnName returns the name of a column in a result. A name that several sources have gets a prefix.
func (p *Planner) columnName(scope check.Scope, index int) string {
	c := scope[index]
	if slices.ContainsFunc(scope, func(other check.Column) bool {
		return other.Name == c.Name && other.Qualifier != c.Qualifier
	}) {
		return p.prefixed(c)
	}

	return p.label(c)
}

// prefixed returns the name of a column after the alias of its source, as in ksqlDB. The standard dialect has no
// prefixes.
func (p *Planner) prefixed(c check.Column) string {
	if p.Standard || c.Qualifier == "" {
		return p.label(c)
	}

	return c.Qualifier + "_" + c.Name
}

// label returns the name of a column as the dialect shows it.
func (p *Planner) label(c check.Column) string {
	if c.IsStored {
		return p.ownName(c.Name)
	}

	return c.Name
}

// ownName returns a name that the statement has not chosen as the dialect shows it.
func (p *Planner) ownName(name string) string {
	if p.Standard {
		return syntax.Lowered(name)
	}

	return name
}

// dropPrefixes gives the columns of an inner query the names that they have in standard SQL, unless two would then
// have the same.
func (l *selection) dropPrefixes() {
	uses := map[string]int{}
	for _, it := range l.items {
		uses[cmp.Or(it.plain, it.name)]++
	}

	for i, it := range l.items {
		if it.plain != "" && uses[it.plain] == 1 {
			l.items[i].name = it.plain
		}
	}
}

// reference returns the index of the item that a position or the name of a result's column refers to, or -1.
func (l *selection) reference(e syntax.Expr) (int, error) {
	switch e := e.(type) {
	case *syntax.Literal:
		if n, ok := types.Int(e.Value); ok && (n < 1 || n > int64(l.visible)) {
			return 0, e.Pos.Failf(sqlstate.InvalidColumnReference,
				"the result has no column %d; count from 1 to %d", n, l.visible)
		} else if ok {
			return int(n) - 1, nil
		}
	case *syntax.Column:
		found := e.Name.Find(l.visible, func(i int) string { return l.items[i].name })
		if len(found) == 0 || e.Qualifier.Value != "" {
			break
		}

		first := l.items[found[0]]
		if slices.ContainsFunc(found, func(i int) bool {
			return l.items[i].name == first.name && !l.items[i].Equal(first.Expr)
		}) {
			return 0, e.Pos.Failf(sqlstate.AmbiguousColumn,
				"the result has several columns named %s; use a position or an alias", e.Text)
		}
		return found[0], nil
	}
	return -1, nil
}

// itemFor returns the index of the item that an expression of ORDER BY or DISTINCT ON means. It adds a hidden one if
// there is none.
func (p *Planner) itemFor(l *selection, written syntax.Expr, distinct bool) (int, error) {
	index, err := l.reference(written)
	if err != nil || index >= 0 {
		return index, err
	}

	e, err := p.Expr(written, l.scope)
	if err != nil {
		return 0, err
	}

	index = slices.IndexFunc(l.items, func(it item) bool { return it.Equal(e) })
	switch {
	case index >= 0:
		return index, nil
	case distinct:
		return 0, e.Failf(sqlstate.InvalidColumnReference,
			"with DISTINCT, ORDER BY can only use what is selected; select %s too", e)
	}

	l.items = append(l.items, item{Expr: e})
	return len(l.items) - 1, nil
}

func (p *Planner) addOrder(l *selection, o syntax.Order, distinct bool) error {
	index, err := p.itemFor(l, o.Expr, distinct)
	if err != nil {
		return err
	}
	if e := l.items[index]; e.Type.Has(types.KindMap) {
		return o.Expr.Source().Pos.Failf(sqlstate.UndefinedFunction,
			"maps have no order, so ORDER BY cannot use %s; use one of its values", e.Expr)
	}

	p.ordersJSON = p.ordersJSON || l.items[index].Type.Has(types.KindJSON)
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
