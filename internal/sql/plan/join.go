package plan

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// equality is a pair of expressions in ON, each for the rows of its own side.
type equality struct{ left, right *check.Expr }

func sides(pairs []equality) (left, right []*check.Expr) {
	for _, pair := range pairs {
		left, right = append(left, pair.left), append(right, pair.right)
	}
	return left, right
}

// sideOf reports whether an expression uses columns below a width, and whether it uses others.
func sideOf(e *check.Expr, width int) (left, right bool) {
	for i := range columnsOf(e) {
		left, right = left || i < width, right || i >= width
	}
	return left, right
}

// splitCondition divides ON into the equalities between the sides, and the rest, which may be nil.
func (p *Planner) splitCondition(on *check.Expr, width int) (pairs []equality, rest *check.Expr, err error) {
	for _, e := range on.Conjuncts() {
		if e.Op == syntax.Equal {
			a, b := e.Args[0], e.Args[1]
			if _, isRight := sideOf(a, width); isRight {
				a, b = b, a
			}
			aLeft, aRight := sideOf(a, width)
			bLeft, bRight := sideOf(b, width)
			if aLeft && !aRight && bRight && !bLeft {
				if !a.Type.Equal(b.Type) && !(a.Type.IsTemporal() && a.Type.Kind == b.Type.Kind) {
					return nil, nil, e.Failf(sqlstate.DatatypeMismatch,
						"the keys of a join need the same type, but %s is %s and %s is %s; add a CAST",
						a, a.Type, b, b.Type)
				}
				if a, b, ok := check.Widen(a.AsKey(), b.AsKey()); ok {
					if err := checkKeyType(a); err != nil {
						return nil, nil, err
					}
					pairs = append(pairs, equality{a, Shift(b, width)})
					continue
				}
			}
		}
		rest = and(rest, e)
	}
	return pairs, rest, nil
}

func and(a, b *check.Expr) *check.Expr {
	if a == nil {
		return b
	}
	return &check.Expr{Op: syntax.And, Args: []*check.Expr{a, b}, Type: types.Of(types.KindBoolean), Source: a.Source}
}

func (p *Planner) join(left, right relation, j *syntax.Join, isOnly bool) (out relation, err error) {
	out = relation{scope: slices.Concat(left.scope, right.scope), what: "the join"}
	for _, k := range left.keys {
		if k.generated != "" {
			out.scope[k.selectable[0].Index].Name = "" // only the last join's key has a name
		}
	}
	on, err := p.condition(j.On, out.scope, "ON")
	if err != nil {
		return out, err
	}
	pairs, rest, err := p.splitCondition(on, left.Width)
	if err != nil {
		return out, err
	}

	op := &KeyJoin{Kind: j.Kind, Within: j.Within}
	if j.Grace != nil {
		op.Grace = *j.Grace
	}
	out.Step = &Step{Op: op, Name: p.name("join"), Table: left.Table && right.Table}
	if err := checkJoin(left, right, j, pairs, rest); err != nil {
		return out, err
	}
	if j.Within != nil && j.Within.Grace == nil {
		p.hasDefaultGrace = true
	}
	if j.Within != nil && j.Within.Grace == nil && j.Kind != syntax.InnerJoin {
		if err := p.requireGrace(j.Pos, "this outer join would emit a row before its match can arrive"); err != nil {
			return out, err
		}
	}

	pairs = inKeyOrder(pairs, left, right)
	leftKeys, rightKeys := sides(pairs)
	if right.Table && !right.hasKey(rightKeys) {
		return out, on.Errorf("a table is joined by its whole primary key, and ON does not name the key of %s; join by the key, or group the "+
			"table by these columns first", right.what)
	}
	if left.Table && !left.hasKey(leftKeys) {
		out, err = p.foreignKeyJoin(out, left, right, j, leftKeys, isOnly)
	} else {
		out, err = p.keyJoin(out, left, right, j, pairs)
	}
	if rest != nil && err == nil {
		out = out.then(&Filter{Condition: rest})
	}
	return out, err
}

func checkJoin(left, right relation, j *syntax.Join, pairs []equality, rest *check.Expr) error {
	var problem string
	switch streams := !left.Table && !right.Table; {
	case len(pairs) == 0:
		problem = "ON needs an equality between an expression of " + right.what + " and one of the sources before it"
	case rest != nil && j.Kind != syntax.InnerJoin:
		problem = "in an outer join that keeps running, ON can only have equalities between the two sides; move the rest to WHERE"
	case left.Table && !right.Table:
		problem = "a table cannot be joined with a stream; put the stream first"
	case streams && j.Within == nil:
		problem = "a join of two streams needs WITHIN, such as WITHIN 1 HOUR, so that it can forget rows"
	case j.Grace != nil && left.Table:
		problem = "a join of two tables follows each change of both, so it needs no GRACE PERIOD; remove it"
	case !streams && j.Within != nil:
		problem = "WITHIN is only for two streams; remove it"
	case !streams && !left.Table && (j.Kind == syntax.RightJoin || j.Kind == syntax.FullJoin):
		problem = "changes of a table give no rows in a join with a stream; use JOIN or LEFT JOIN"
	case (left.window == nil) != (right.window == nil):
		problem = "only one side has keys with windows; join it with a source that has the same kind of windows"
	case left.window != nil && (left.window.Kind == syntax.Session) != (right.window.Kind == syntax.Session):
		problem = "sessions never match windows of a fixed size; join sources with the same kind of windows"
	default:
		return nil
	}
	return j.Pos.Errorf("%s", problem)
}

// inKeyOrder sorts the equalities like the key columns of a side, if they name exactly those.
func inKeyOrder(pairs []equality, left, right relation) []equality {
	for side, r := range []relation{right, left} {
		var sorted []equality
		for _, k := range r.keys {
			if i := slices.IndexFunc(pairs, func(pair equality) bool {
				return slices.ContainsFunc(k.equal, []*check.Expr{pair.right, pair.left}[side].Equal)
			}); i >= 0 {
				sorted = append(sorted, pairs[i])
			}
		}
		if len(sorted) == len(r.keys) && len(sorted) == len(pairs) {
			return sorted
		}
	}
	return pairs
}

func (p *Planner) foreignKeyJoin(out, left, right relation, j *syntax.Join, foreignKey []*check.Expr, isOnly bool) (relation, error) {
	switch {
	case j.Kind == syntax.RightJoin || j.Kind == syntax.FullJoin:
		return out, j.Pos.Errorf("a join by a foreign key has the keys of its left table; use JOIN or LEFT JOIN")
	case left.window != nil:
		return out, j.Pos.Errorf("tables with windows can only be joined by their keys")
	case !isOnly && !Is[*Read](left.Step):
		return out, j.Pos.Errorf("a join by a foreign key must be the first of a query; create a table from the joins before it")
	}
	if !left.placement.isRegular() {
		left = p.gather(left)
	}
	// The left rows look for their matches with the default partitioner.
	if right.Keys.Unknown || !right.placement.isRegular() || right.placement.Partitioner() != "" {
		right = p.gather(right)
	}
	out.placement = left.placement
	out.Op.(*KeyJoin).ForeignKey = foreignKey
	out.Inputs, out.Keys = []*Step{left.Step, right.Step}, left.Keys
	out.keys, out.partitions = left.keys, left.partitions
	out.scope = append(out.scope, make(check.Scope, len(left.keys))...)
	out.Width = len(out.scope)
	return out, nil
}

func (p *Planner) keyJoin(out, left, right relation, j *syntax.Join, pairs []equality) (relation, error) {
	leftKeys, rightKeys := sides(pairs)
	for i, pair := range pairs {
		out.keys = append(out.keys, p.joinKey(&out.scope, left, pair, j.Kind, i))
	}
	leftStays, rightStays := stayingSides(left, right, leftKeys, rightKeys)
	switch {
	case left.window != nil && !(left.hasKey(leftKeys) && right.hasKey(rightKeys)):
		return out, j.Pos.Errorf("the windows of a source belong to its key, so it can only be joined by that")
	case left.window != nil && !(leftStays && rightStays):
		leftStays, rightStays, out.Keys.Window = false, false, left.window
	case leftStays && rightStays && left.partitions != right.partitions && min(left.partitions, right.partitions) > 0:
		return out, j.Pos.Errorf("%s has %d partitions and %s has %d, so equal keys would not meet; join a copy from CREATE … WITH (PARTITIONS=%[2]d) AS SELECT *",
			left.what, left.partitions, right.what, right.partitions)
	case leftStays && rightStays:
		out.Keys = left.Keys
		out.placement, _ = left.placement.common(right.placement)
	case leftStays:
		out.Keys = left.Keys
		out.Keys.Partitioner = left.placement.Partitioner()
	case rightStays:
		out.Keys = right.Keys
		out.Keys.Partitioner = right.placement.Partitioner()
	}
	if !leftStays || !rightStays {
		out.placement = placementOf(out.Keys)
	}
	out.window, out.bounds = left.window, left.bounds
	if !leftStays {
		left = p.repartition(left, leftKeys, out.Keys)
	}
	if !rightStays {
		right = p.repartition(right, rightKeys, out.Keys)
	}
	out.Inputs, out.Width = []*Step{left.Step, right.Step}, len(out.scope)
	out.partitions = max(left.partitions, right.partitions)
	out.Op.(*KeyJoin).AsOf = right.Table && !left.Table
	return out, nil
}

// stayingSides reports which sides of a join need no repartition topic.
func stayingSides(left, right relation, leftKeys, rightKeys []*check.Expr) (leftStays, rightStays bool) {
	if right.placement.Custom && left.placement.contradicts(right.placement) {
		// The step keeps that, because a replacement of the query has no sample and must come to the same plan.
		right.placement.Scattered = true
		right.Op.(*Read).Placement.Scattered = true
	}

	leftStays = left.hasKey(leftKeys) && !left.Keys.Unknown && !left.placement.Scattered
	rightStays = right.hasKey(rightKeys) && !right.Keys.Unknown && !right.placement.Scattered
	if _, meet := left.placement.common(right.placement); leftStays && rightStays && meet && sameBytes(left.Keys, right.Keys) {
		return true, true
	}

	leftStays = leftStays && left.placement.isRegular()
	rightStays = rightStays && right.placement.isRegular()
	if leftStays && rightStays {
		streamMoves := right.Table && !left.Table
		return !streamMoves, streamMoves
	}
	return leftStays, rightStays
}

func sameBytes(a, b Partitioning) bool {
	namesMatter := a.Spec.Format == format.JSON && !a.Spec.Unwrapped
	return a.Spec == b.Spec && (!namesMatter || slices.EqualFunc(a.Columns, b.Columns, types.Field.Equal))
}

// joinKey describes a column of a join's key, and adds it to the scope. It gets a name if no column of a source always has its value.
func (p *Planner) joinKey(scope *check.Scope, left relation, pair equality, kind syntax.JoinKind, position int) (k key) {
	if kind != syntax.FullJoin {
		for _, before := range left.keys {
			if slices.ContainsFunc(before.equal, pair.left.Equal) {
				k.equal = slices.Clone(before.equal)
			}
		}
		k.equal = append(k.equal, pair.left, Shift(pair.right, -left.Width))
	}
	for _, e := range k.equal {
		if e.Op == check.OpColumn && (*scope)[e.Index].Qualifier != "" && !slices.ContainsFunc(k.selectable, e.Equal) {
			k.selectable = append(k.selectable, e)
		}
	}
	column := check.Column{Field: types.Field{Type: pair.left.Type}}
	for n := position; k.selectable == nil && (column.Name == "" || hasColumn(*scope, column.Name)); n++ {
		if column.Name = "ROWKEY"; n > 0 {
			column.Name = fmt.Sprint("ROWKEY_", n)
		}
	}
	*scope = append(*scope, column)
	if k.generated = column.Name; k.generated != "" {
		k.selectable = []*check.Expr{scope.Expr(len(*scope) - 1)}
		k.equal = append(k.equal, k.selectable...)
	}
	return k
}

func hasColumn(scope check.Scope, name string) bool {
	return slices.ContainsFunc(scope, func(c check.Column) bool { return c.Name == name })
}
