package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Planner plans one statement.
type Planner struct {
	*check.Checker
	// Resolve returns what a name in FROM means, and the number of its partitions.
	Resolve  func(syntax.Name) (source *Source, partitions int32, err error)
	Settings settings.Settings
	// Place says where a source has its keys. It may be nil.
	Place func(*Source) (Placement, error)
	// DescribeCaptured finds the table behind a topic of change events. Only Declare and Capture need it.
	DescribeCaptured func(topic string) (format.Captured, error)

	// Builtin returns the built-in relation with a name, or nil. The schema is empty if the query names none. The
	// function may be nil.
	Builtin func(schema, name syntax.Name) *Builtin

	state
}

// state is what a Planner keeps while it plans one query.
type state struct {
	mode   Mode
	counts map[string]int
	// sources are the relations in FROM of the current query, and tables the queries of WITH that it can read.
	sources     []placed
	tables      []*commonTable
	subqueries  *subqueries
	depth       int // of the current query; the outermost has 0
	barriers    int // subqueries and definitions around it, through which a recursive query cannot read itself
	relations   int // see syntax.MaxRelations
	ids         int
	isInView    bool // the current query is part of a plain view
	expandsView bool // some query was
	ordersJSON  bool // some ORDER BY has a value with JSON

	// These are about all the queries that were merged into one that keeps running.
	groupsLater     bool // one around the current query has GROUP BY
	isPartitioned   bool // one has PARTITION BY
	hasDefaultGrace bool // one has a window or a join of streams without GRACE PERIOD
	window          *syntax.Window
	unbounded       *check.Expr // the window function of a Top that no WHERE has completed yet
}

// relation is a step, with what the planner knows about its rows.
type relation struct {
	*Step
	scope      check.Scope
	keys       []key
	window     *KeyWindow
	bounds     int   // the index of WINDOWSTART if there is a window; WINDOWEND follows
	partitions int32 // or 0 if a repartition topic can have any number
	placement  Placement
	what       string
	// star has the columns that * selects in a pull query.
	star []int
}

// key is a column of the key of a relation.
type key struct {
	// equal are expressions with its value. SELECT can name it by any of selectable, and the first one that it has counts.
	equal, selectable []*check.Expr
	// generated is the name that * gives it if it is no column of a source.
	generated string
	// advice says why a persistent query has to select it, or is empty.
	advice string
}

func keyOf(e *check.Expr) key { return key{equal: []*check.Expr{e}, selectable: []*check.Expr{e}} }

// then returns the relation of a step that reads r, and that keeps its columns and keys.
func (r relation) then(op Operator) relation {
	r.Step = &Step{Op: op, Inputs: []*Step{r.Step}, Width: r.Width, Table: r.Table, Keys: r.Keys}
	return r
}

// name returns the next name for the state of an operation.
func (p *Planner) name(noun string) string {
	p.counts[noun]++
	return fmt.Sprint(noun, "-", p.counts[noun])
}

// Query plans a pull or push query. The error is a *syntax.Error, or one from Resolve.
func (p *Planner) Query(s *syntax.Select) (*Plan, error) {
	if s.Emit == "" {
		return p.plan(s, Pull)
	}
	return p.plan(s, Push)
}

func (p *Planner) plan(s *syntax.Select, mode Mode) (*Plan, error) {
	p.state = state{mode: mode, counts: map[string]int{}, subqueries: &subqueries{Planner: p}}
	p.Queries = p.subqueries
	p.Bounded = mode == Pull

	r, list, err := p.rows(s)
	if err != nil {
		return nil, err
	}
	if p.unbounded != nil {
		return nil, p.errUnbounded()
	}

	plan := &Plan{Mode: mode, Window: r.window, Settings: p.Settings, expandsView: p.expandsView}
	if r, err = p.project(r, list, plan); err == nil {
		r, err = p.finish(r, s, list)
	}
	if err != nil {
		return nil, err
	}
	plan.Root = r.Step
	plan.ordersJSON = p.ordersJSON || sortsJSON(plan.Root)
	plan.Version = Version
	if mode != Pull {
		p.markUsed(plan.Root, nil)
		p.stopAtLateRows(plan)
		p.warnAbout(plan)
		err = p.checkRetractions(plan)
	}
	return plan, err
}

// rows plans a query up to the step that computes its columns. The selection has their expressions.
func (p *Planner) rows(s *syntax.Select) (r relation, l *selection, err error) {
	tables := len(p.tables)
	defer func() { p.tables = p.tables[:tables] }()

	err = p.define(s)
	if err == nil {
		err = p.checkClauses(s)
	}
	if err == nil {
		r, err = p.from(s)
	}

	p.Windows = s.Windows
	if err == nil && s.Where != nil {
		r, err = p.where(r, s.Where)
	}
	if err == nil && s.PartitionBy != nil && p.unbounded != nil {
		err = p.errUnbounded()
	}
	if err == nil && s.PartitionBy != nil {
		r, err = p.partitionBy(r, s.PartitionBy)
	}
	if err == nil {
		l, err = p.selectList(r, s)
	}
	if err == nil {
		err = p.tumbleRows(r, s, l)
	}

	switch {
	case err != nil:
	case p.mode == Pull:
		r, err = p.pullResults(r, s, l)
	default:
		r, err = p.runningResults(r, s, l)
	}

	return r, l, err
}

// pullResults adds the steps that a pull query's selection needs, in the order of standard SQL.
func (p *Planner) pullResults(r relation, s *syntax.Select, l *selection) (_ relation, err error) {
	if r, err = p.aggregate(r, s, l); err != nil {
		return r, err
	}
	if r, err = p.over(r, l); err != nil {
		return r, err
	}

	a := &attacher{Planner: p, relation: r}
	for i := range l.items {
		l.items[i].Expr = a.attach(l.items[i].Expr)
	}
	if a.err != nil {
		return r, a.err
	}

	return p.explode(a.relation, l)
}

func (p *Planner) runningResults(r relation, s *syntax.Select, l *selection) (_ relation, err error) {
	if err := cmp.Or(checkRunningCalls(l), p.checkAfterInner(r, s, l)); err != nil {
		return r, err
	}

	if s.Window != nil && s.GroupBy == nil && p.mode == Persistent && l.bounds == nil {
		return r, s.Pos.Errorf("WINDOW needs GROUP BY; add one")
	}

	p.isPartitioned = p.isPartitioned || s.PartitionBy != nil
	p.window = cmp.Or(s.Window, p.window)

	if r, err = p.explode(r, l); err != nil {
		return r, err
	}
	if r, err = p.aggregate(r, s, l); err != nil {
		return r, err
	}

	return p.top(r, s, l)
}

// warnAbout warns about what can make the results of a plan wrong later.
func (p *Planner) warnAbout(plan *Plan) {
	p.WarnAboutTimes(plan)

	plan.Root.Walk(func(s *Step) {
		if read, ok := s.Op.(*Read); ok && read.Source.Inferred && plan.Mode == Persistent {
			p.Warnf("the columns of %s come from a sample, and the query keeps them; to choose the columns, declare them with "+
				"CREATE STREAM", read.Source.Noun())
		}
	})
}

// checkRetractions refuses a plan that cannot take back the rows of a table. ksqlDB's dialect only warns.
func (p *Planner) checkRetractions(plan *Plan) (err error) {
	const problem = "a function such as RANDOM or UNIX_TIMESTAMP gives another value when a row of the table changes, " +
		"so the old row cannot be taken back; compute the value in a table of its own first"

	plan.Root.Walk(func(s *Step) {
		takesRowsBack := (Is[*Filter](s) || Is[*Aggregate](s)) && s.Inputs[0].Table

		switch {
		case !takesRowsBack || !slices.ContainsFunc(s.Exprs(), dependsOnMoment):
		case p.Standard:
			err = sqlstate.FeatureNotSupported.Errorf(problem)
		default:
			p.Warnf(problem)
		}
	})

	return err
}

// WarnAboutTimes warns if a plan uses inferred times that lose digits. Call it for a pull query once that is optimized,
// because it knows its columns only then.
func (p *Planner) WarnAboutTimes(plan *Plan) {
	plan.Root.Walk(func(s *Step) {
		if read, ok := s.Op.(*Read); ok && read.Source.Value.FineTimes && read.usesTimestamps() {
			unit := "millisecond"
			if read.Source.hasExtendedTypes() {
				unit = "microsecond"
			}

			p.Warnf("%s has times with digits below a %s, which TIMESTAMP drops; to keep them, declare the "+
				"column as STRING with CREATE STREAM", read.Source.Noun(), unit)
		}
	})
}

// dependsOnMoment reports whether an expression can give different values for the same row.
func dependsOnMoment(e *check.Expr) bool { return e.IsVolatile() || readsClock(e) }

func (p *Planner) checkClauses(s *syntax.Select) error {
	var problem string
	switch running := p.mode != Pull; {
	case max(len(s.GroupBy), len(s.PartitionBy), len(s.OrderBy), len(s.DistinctOn)) > maxColumns:
		problem = fmt.Sprintf("the limit for GROUP BY, PARTITION BY and ORDER BY is %d expressions each; use fewer", maxColumns)
	case running && s.From == nil:
		problem = "a query that keeps running needs FROM"
	case running && (s.OrderBy != nil || s.Distinct || s.Offset != nil):
		problem = "ORDER BY, DISTINCT and OFFSET need all rows, so they only work in a pull query; remove EMIT"
	case p.mode == Persistent && s.Limit != nil:
		problem = "a persistent query never ends, so it cannot have LIMIT; remove it"
	case s.GroupBy != nil && s.PartitionBy != nil:
		problem = "GROUP BY sets the key already; remove PARTITION BY"
	case s.Emit == syntax.EmitFinal && s.Window == nil && p.innerQuery(s.From) == nil:
		problem = "EMIT FINAL needs a WINDOW, because nothing else ever closes; use EMIT CHANGES"
	case running:
		return checkRunning(s)
	default:
		return nil
	}
	return s.Pos.Errorf("%s", problem)
}

func (p *Planner) condition(e syntax.Expr, scope check.Scope, clause string) (*check.Expr, error) {
	checked, err := p.Scalar(e, scope, clause)
	if err != nil {
		return nil, err
	}
	return p.Condition(checked, clause)
}

func (p *Planner) where(r relation, e syntax.Expr) (relation, error) {
	condition, err := p.condition(e, r.scope, "WHERE")
	if err != nil {
		return r, err
	}
	if p.mode != Pull {
		return p.filterRunning(r, condition)
	}

	r, err = p.apply(r, &Filter{Condition: condition})
	return r.trimmed(), err
}

// keyExprs checks the expressions of PARTITION BY.
func (p *Planner) keyExprs(exprs []syntax.Expr, scope check.Scope) ([]*check.Expr, error) {
	const clause = "PARTITION BY"

	var keys check.List
	for _, e := range exprs {
		checked, err := p.Scalar(e, scope, clause)
		if err == nil {
			err = checkKeyType(checked)
		}
		if err != nil {
			return nil, err
		}
		if keys.Index(checked) >= 0 {
			if p.mode == Pull {
				continue
			}
			return nil, checked.Errorf("%s has %s twice; remove one", clause, checked)
		}
		keys.Add(checked)
	}
	return keys.Exprs, nil
}

func checkKeyType(e *check.Expr) error {
	if e.Type.Has(types.KindMap) {
		return e.Errorf("%s cannot be a key, because equal maps can have different bytes; use its entries instead", e)
	}
	return nil
}

// hasKey reports whether the rows of a relation have exactly these expressions as their key.
func (r relation) hasKey(exprs []*check.Expr) bool {
	return len(exprs) > 0 && slices.EqualFunc(r.keys, exprs, func(k key, e *check.Expr) bool { return slices.ContainsFunc(k.equal, e.Equal) })
}

func (p *Planner) partitionBy(r relation, by []syntax.Expr) (relation, error) {
	exprs, err := p.keyExprs(by, r.scope)
	switch {
	case err != nil:
		return r, err
	case r.Table:
		return r, exprs[0].Errorf("PARTITION BY cannot change the key of a table, because rows would overwrite each other; use GROUP BY")
	case len(exprs) == 1 && exprs[0].Type.Kind == types.KindNull:
		exprs = nil
	}
	if !r.hasKey(exprs) && p.mode != Pull {
		r = r.rekey(exprs)
	}
	r.keys = nil
	for _, e := range exprs {
		if e.Type.Has(types.KindNull) {
			return r, e.Errorf("PARTITION BY NULL removes the key, so it cannot have other expressions")
		}
		r.keys = append(r.keys, keyOf(e))
	}
	return r, nil
}

// rekey gives the rows a key without a window. The caller sets r.keys.
func (r relation) rekey(exprs []*check.Expr) relation {
	isValue := func(column int) bool {
		return !slices.ContainsFunc(r.keys, func(k key) bool {
			return slices.ContainsFunc(k.equal, func(e *check.Expr) bool { return e.Op == check.OpColumn && e.Index == column })
		})
	}
	step := &Rekey{Exprs: exprs}
	for _, e := range exprs {
		step.OfKey = append(step.OfKey, !slices.ContainsFunc(slices.Collect(maps.Keys(columnsOf(e))), isValue))
	}
	r = r.then(step)
	r.Keys, r.window = Partitioning{}, nil
	return r
}

// columnsOf returns the indexes of the columns that expressions use. An expression may be nil.
func columnsOf(exprs ...*check.Expr) map[int]bool {
	used := map[int]bool{}
	for _, e := range exprs {
		if e == nil {
			continue
		}
		e.Walk(func(e *check.Expr) {
			if e.Op == check.OpColumn {
				used[e.Index] = true
			}
		})
	}
	return used
}

// Shift returns an expression for rows that lack the first n columns.
func Shift(e *check.Expr, n int) *check.Expr {
	return e.Rewrite(func(e *check.Expr) *check.Expr {
		if e.Op != check.OpColumn {
			return nil
		}
		moved := *e
		moved.Index -= n
		return &moved
	})
}

// markUsed tells each Read which columns the steps after it use, so that it decodes no others. For a pull query,
// package optimize does that.
func (p *Planner) markUsed(s *Step, used map[int]bool) {
	switch op := s.Op.(type) {
	case *Read:
		for i := range s.Width {
			// The state of a table outlives the query's text, and a replacement may use other columns.
			if used[i] || s.Table && p.mode == Persistent && i >= FirstColumn {
				op.Used = append(op.Used, i)
			}
		}
	case *Project:
		p.markUsed(s.Inputs[0], columnsOf(op.Exprs...))
	case *Aggregate:
		p.markUsed(s.Inputs[0], columnsOf(slices.Concat(op.GroupBy, op.Functions())...))
	case *Top:
		own := columnsOf(s.Exprs()...)
		for i := range s.Inputs[0].Width {
			if used[i] {
				op.Kept, own[i] = append(op.Kept, i), true
			}
		}
		p.markUsed(s.Inputs[0], own)
	case *KeyJoin:
		own := columnsOf(op.ForeignKey...)
		maps.Copy(own, used)
		p.markSides(s, own)
	default:
		own := columnsOf(s.Exprs()...)
		maps.Copy(own, used)
		for _, in := range s.Inputs {
			p.markUsed(in, own)
		}
	}
}

// markSides divides the columns that a join needs between its inputs.
func (p *Planner) markSides(join *Step, used map[int]bool) {
	left, right := map[int]bool{}, map[int]bool{}
	for i := range used {
		if width := join.Inputs[0].Width; i < width {
			left[i] = true
		} else {
			right[i-width] = true
		}
	}

	p.markUsed(join.Inputs[0], left)
	p.markUsed(join.Inputs[1], right)
}
