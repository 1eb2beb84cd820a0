package plan

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Builtin is a relation that the server has in memory, such as a table of pg_catalog.
type Builtin struct {
	Name    string
	Columns []types.Field
	// Load is called at most once for each use in a query, when the query runs.
	Load func(context.Context, *Rows) ([]types.Row, error)
}

// placed is a relation that FROM has named, with the place of its columns in the rows of FROM.
type placed struct {
	alias  syntax.Name
	offset int
	width  int
	// read is nil unless it is a stream, a table or a topic.
	read *Read
}

// from plans the FROM of a query, and lists its relations in p.sources.
func (p *Planner) from(s *syntax.Select) (r relation, err error) {
	switch {
	case s.From == nil:
		return oneRow(), nil
	case p.mode == Pull:
		r, err = p.joined(s.From, s.Joins)
		return r, cmp.Or(err, p.checkAliases())
	}

	if s.From.Set != nil {
		return p.union(s)
	}
	if inner := p.innerQuery(s.From); inner != nil {
		return p.mergeInner(s, inner)
	}

	r, err = p.readRunning(s.From, 0, s)
	if err == nil && r.Table && len(s.Joins) == 0 && !p.readsInner() && !r.placement.isRegular() {
		r = p.gather(r)
	}
	for i := 0; err == nil && i < len(s.Joins); i++ {
		var right relation
		if right, err = p.readRunning(&s.Joins[i].Relation, r.Width, s); err == nil {
			r, err = p.join(r, right, &s.Joins[i], len(s.Joins) == 1)
		}
	}

	return r, err
}

// oneRow returns a relation with one row and no columns.
func oneRow() relation {
	return relation{Step: &Step{Op: &Values{Rows: [][]*check.Expr{nil}}}}
}

func aliasOf(from *syntax.Relation) syntax.Name {
	switch {
	case from.Alias.Value != "":
		return from.Alias
	case from.Functions != nil:
		return from.Functions[0].Name
	}

	return cmp.Or(from.Local, from.Name)
}

func (p *Planner) checkAliases() error {
	seen := map[string]bool{}
	for _, source := range p.sources {
		label := source.alias.Label()
		if label != "" && seen[label] {
			return source.alias.Pos.Failf(sqlstate.DuplicateAlias,
				"two sources have the name %s; give one another with AS", syntax.Spell(label))
		}
		seen[label] = true
	}

	return nil
}

// resolve is Resolve for a name that may have a schema.
func (p *Planner) resolve(from *syntax.Relation) (source *Source, partitions int32, err error) {
	if schema := from.Schema; from.Name == from.Local && schema.Value != "" && !IsPublic(schema) {
		return nil, 0, schema.Pos.Failf(sqlstate.UndefinedTable,
			"there is no schema %s; streams, tables and topics are in public",
			syntax.Shorten(schema.Spelling))
	}

	source, partitions, err = p.Resolve(from.Name)
	if err == nil && source.isPrecise() {
		p.Coarse = false
	}
	return source, partitions, err
}

// read returns the relation of a source whose columns will start at an offset.
func (p *Planner) read(from *syntax.Relation, source *Source, partitions int32, offset int) relation {
	alias := aliasOf(from)
	if from.Alias.Value == "" && strings.EqualFold(source.Topic, from.Name.Spelling) && source.Inferred {
		alias = from.Name // a dot is part of the topic's name
	}

	r := relation{scope: source.Scope(alias.Label()), window: source.Window, bounds: WindowStart}
	r.partitions, r.what = partitions, source.Noun()
	for i, c := range r.scope {
		r.scope[i].IsStored = !source.Materialized || IsPseudocolumn(c.Name) // a view's query has chosen its names
	}

	read := &Read{Source: source}
	if p.mode == Pull {
		read.Used = indexes(0, len(r.scope))
	}
	r.Step = &Step{Op: read, Width: len(r.scope), Table: source.Kind == syntax.Table, Name: p.name("source")}
	p.sources = append(p.sources, placed{alias: alias, offset: offset, width: r.Width, read: read})

	columns, positions := source.Part(KeyRole)
	for _, i := range positions {
		r.keys = append(r.keys, keyOf(r.scope.Expr(i)))
	}

	r.Keys = Partitioning{Spec: source.Key, Columns: columns}
	if source.Key.Format.UsesRegistry() || len(columns) == 0 {
		r.Keys = Partitioning{Unknown: true}
	}
	r.Keys.Window = source.Window

	return r
}

// IsPublic reports whether a name means the schema that has the streams, tables and topics.
func IsPublic(schema syntax.Name) bool {
	return schema.Find(1, func(int) string { return "public" }) != nil
}

// readRunning is read for a query that keeps running.
func (p *Planner) readRunning(from *syntax.Relation, offset int, s *syntax.Select) (relation, error) {
	switch {
	case p.innerQuery(from) != nil:
		return relation{}, errJoinOfQuery(from.Pos)
	case from.Columns != nil:
		return relation{}, onlyInPull(from.Pos, "a list of columns after the alias of a source")
	}

	source, partitions, err := p.resolve(from)
	if err != nil {
		return relation{}, err
	}
	if source.Expansion != nil {
		return p.mergeView(source, s)
	}

	r := p.read(from, source, partitions, offset)
	if err := p.checkAliases(); err != nil {
		return r, err
	}

	read := r.Op.(*Read)
	if err := checkFollowable(read.Source, from.Name); err != nil {
		return r, err
	}

	read.IdleAfter = s.IdleAfter
	for _, other := range p.sources[:len(p.sources)-1] {
		if other.read.Source.Topic == source.Topic {
			return r, from.Name.Pos.Failf(sqlstate.FeatureNotSupported,
				"only a pull query can join topic %s with itself; join a copy from "+
					"CREATE %s … AS SELECT *", source.Topic, source.Kind)
		}
	}

	reliesOnKeys := r.Table || len(s.Joins) > 0 || s.GroupBy != nil || p.groupsLater
	if p.Place != nil && reliesOnKeys && len(r.keys) > 0 && source.Window == nil {
		r.placement, err = p.Place(source)
		read.Placement = r.placement
	}

	return r, err
}

// relation plans a relation of a pull query. It adds to p.sources as if the relation came first in FROM.
func (p *Planner) relation(from *syntax.Relation) (r relation, err error) {
	if err := p.countRelations(from.Pos, 1); err != nil {
		return r, err
	}

	before := len(p.sources)
	switch {
	case from.Query != nil:
		r, err = p.inner(from.Query)
	case from.Set != nil:
		r, err = p.setOperation(from.Set)
	case from.Values != nil:
		r, err = p.values(from.Values)
	case from.Functions != nil:
		r, err = p.tableFunctions(from)
	case from.First != nil:
		r, err = p.joined(from.First, from.Joins)
	default:
		r, err = p.named(from)
	}
	if err != nil {
		return r, err
	}

	if hasSources := len(p.sources) > before; hasSources {
		if from.Columns == nil && (from.First == nil || from.Alias.Value == "") {
			return r, nil
		}

		p.markStar(p.sources[before:])
		p.sources = p.sources[:before]
		r = p.starColumns(r)
	}

	alias := aliasOf(from)
	p.sources = append(p.sources, placed{alias: alias, width: r.Width})
	return r.renamed(alias, from.Columns)
}

// countRelations enforces syntax.MaxRelations.
func (p *Planner) countRelations(pos syntax.Pos, n int) error {
	p.Meter.Check()

	p.relations += n
	if p.relations > syntax.MaxRelations {
		return pos.Failf(sqlstate.ProgramLimitExceeded,
			"the statement has more than %d sources and inner queries, counting each use of a WITH "+
				"query in full; split it", syntax.MaxRelations)
	}

	return nil
}

// named plans a relation that has a name: a query of WITH, a built-in relation or a source, in that order.
func (p *Planner) named(from *syntax.Relation) (relation, error) {
	if table := p.commonTable(from); table != nil {
		return p.useCommonTable(table, from.Pos)
	}

	if p.Builtin != nil {
		if builtin := p.Builtin(from.Schema, cmp.Or(from.Local, from.Name)); builtin != nil {
			return derived(&Step{Op: &Rows{Name: builtin.Name, Load: builtin.Load}}, builtin.Columns), nil
		}
	}

	source, partitions, err := p.resolve(from)
	if err != nil {
		return relation{}, err
	}
	if source.Expansion != nil {
		return p.expand(source, from.Pos)
	}

	r := p.read(from, source, partitions, 0)
	r.star = p.starOrder(p.sources[len(p.sources)-1], r, false)
	return r, nil
}

// derived returns the relation of a step with some columns. It has no keys and no pseudocolumns.
func derived(step *Step, columns []types.Field) relation {
	step.Width = len(columns)

	r := relation{Step: step, star: indexes(0, len(columns))}
	for _, f := range columns {
		r.scope = append(r.scope, check.Column{Field: f})
	}

	return r
}

// indexes returns count numbers from first on.
func indexes(first, count int) []int {
	list := make([]int, count)
	for i := range list {
		list[i] = first + i
	}

	return list
}

// starColumns returns a relation with only the columns that * selects.
func (p *Planner) starColumns(r relation) relation {
	var exprs []*check.Expr
	var columns []types.Field
	for _, index := range r.star {
		exprs = append(exprs, r.scope.Expr(index))
		columns = append(columns, types.Field{Name: p.label(r.scope[index]), Type: r.scope[index].Type})
	}

	return derived(r.compute(exprs).Step, columns)
}

// compute returns a relation with other columns. The caller sets its scope.
func (r relation) compute(exprs []*check.Expr) relation {
	r = r.then(&Project{Exprs: exprs})
	r.Width = len(exprs)

	return r
}

// columns returns an expression for each column of the scope.
func (r relation) columns() []*check.Expr {
	exprs := make([]*check.Expr, len(r.scope))
	for i := range exprs {
		exprs[i] = r.scope.Expr(i)
	}

	return exprs
}

// trimmed drops the columns that come after the scope.
func (r relation) trimmed() relation {
	if r.Width == len(r.scope) {
		return r
	}

	return r.compute(r.columns())
}

// renamed gives a derived relation an alias, and new names for its first columns.
func (r relation) renamed(alias syntax.Name, columns []syntax.Name) (relation, error) {
	if len(columns) > len(r.scope) {
		return r, columns[len(r.scope)].Pos.Failf(sqlstate.InvalidColumnReference,
			"%s has %d columns, and its list has %d names; remove some",
			syntax.Shorten(alias.Spelling), len(r.scope), len(columns))
	}

	r.scope = slices.Clone(r.scope)
	for i := range r.scope {
		r.scope[i].Qualifier = alias.Label()
	}
	for i, name := range columns {
		r.scope[i].Name = name.Label()
	}

	return r, nil
}

// tableFunctions plans functions in FROM. One that gives a single value counts as a table with one row.
func (p *Planner) tableFunctions(from *syntax.Relation) (relation, error) {
	explode := &Explode{Ordinality: from.Ordinality}
	var columns []types.Field

	for _, call := range from.Functions {
		e, err := p.Expr(call, nil)
		if err != nil {
			return relation{}, err
		}

		columns = append(columns, types.Field{Name: call.Name.Label(), Type: e.Type})
		if e.Op != check.OpExplode {
			e = &check.Expr{Op: syntax.Array, Args: []*check.Expr{e}, Type: types.ArrayOf(e.Type), Source: e.Source}
		}
		for _, arg := range e.Args {
			if err := check.RequireScalar(arg, "a function in FROM"); err != nil {
				return relation{}, err
			}
		}
		explode.Exprs = append(explode.Exprs, e)
	}

	if len(columns) == 1 {
		columns[0].Name = aliasOf(from).Label()
	}
	if from.Ordinality {
		columns = append(columns, types.Field{Name: p.ownName("ORDINALITY"), Type: types.Of(types.KindBigInt)})
	}

	r, err := p.apply(oneRow(), explode)
	if err != nil {
		return r, err
	}

	results := make([]*check.Expr, len(columns))
	for i, column := range columns {
		results[i] = check.ColumnAt(r.Width+i, column.Type)
	}
	r.Width += len(columns)

	return functionRows(r, from, results, columns), nil
}

// functionRows returns the results of the functions in FROM, with the columns that Postgres has for those on JSON.
func functionRows(r relation, from *syntax.Relation, results []*check.Expr, columns []types.Field) relation {
	for i, call := range slices.Backward(from.Functions) {
		if strings.Contains(call.Name.Value, "_EACH") {
			results = slices.Replace(results, i, i+1, check.FieldAt(results[i], 0), check.FieldAt(results[i], 1))
			columns = slices.Replace(columns, i, i+1, columns[i].Type.Fields...)
		}
	}

	r = derived(r.compute(results).Step, columns)
	if from.Columns == nil && strings.Contains(from.Functions[0].Name.Value, "_ARRAY_ELEMENTS") {
		r.scope[0].Synonym = "value"
	}
	return r
}
