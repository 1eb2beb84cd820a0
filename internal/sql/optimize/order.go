package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
)

const (
	// fewRows is the size up to which a choice makes no difference, so that the query keeps the order that it has.
	fewRows = 1000
	// maxOrdered limits the inputs that are ordered together, because that takes cubic time.
	maxOrdered = 40
)

// orderer chooses the order of joins, and the side that each keeps in memory.
type orderer struct {
	*optimizer
	sizes *estimator
	keys  map[*node][]int // see keyOf
}

func (o *orderer) order(n *node) *node {
	if isMovable(n) {
		g := &joinGraph{orderer: o}
		g.collect(n, maxOrdered)
		return g.solve()
	}

	n = o.with(n, mapped(n.inputs, o.order)...)
	if !is[*plan.Join](n) || n.isDependent() {
		return n
	}

	return o.sink(n)
}

// isMovable reports whether a node is an inner join whose inputs and conditions can change places.
func isMovable(n *node) bool {
	op, ok := n.op.(*plan.Join)
	return ok && op.Kind == plan.InnerJoin && !n.isDependent() && (op.Condition == nil || !op.Condition.IsVolatile())
}

// sink moves a SemiJoin or an AntiJoin into the input of an inner join that has its columns, if that has fewer rows.
func (o *orderer) sink(n *node) *node {
	kind := n.op.(*plan.Join).Kind
	below := n.inputs[0]
	if kind != plan.SemiJoin && kind != plan.AntiJoin || !isMovable(below) {
		return o.chooseSide(n)
	}

	for i, side := range below.inputs {
		if n.uses.overlaps(below.inputs[1-i].outputs) || o.sizes.rows(side) > o.sizes.rows(below) {
			continue
		}

		inputs := slices.Clone(below.inputs)
		inputs[i] = o.sink(o.with(n, side, n.inputs[1]))

		moved := o.with(below, inputs...)
		o.sizes.known[moved] = max(o.sizes.rows(below)*otherShare, 1)
		return moved
	}

	return o.chooseSide(n)
}

// chooseSide lets a join keep its smaller input in memory.
func (o *orderer) chooseSide(n *node) *node {
	op := *n.op.(*plan.Join)
	op.BuildLeft = o.sizes.rows(n.inputs[1]) > max(o.sizes.rows(n.inputs[0]), fewRows)

	changed := *n
	changed.op = &op
	return o.build(changed)
}

// joinGraph holds the inputs and the conditions of inner joins that follow each other.
type joinGraph struct {
	*orderer
	parts      []*node
	conditions []*check.Expr
	// classes has the equalities between columns, in groups whose columns are all equal.
	classes []*class
	// values has, for each column in a class, the size of the smallest topic in that class.
	values map[int]float64
}

// class is a set of columns that are equal in the result.
type class struct {
	columns set
	// equality is one of the conditions that say so.
	equality *check.Expr
}

func (g *joinGraph) collect(n *node, depth int) {
	for _, in := range n.inputs {
		if isMovable(in) && depth > 1 && len(g.parts) < maxOrdered {
			g.collect(in, depth-1)
		} else {
			g.parts = append(g.parts, g.order(in))
		}
	}

	g.conditions = append(g.conditions, conjuncts(n.op.(*plan.Join).Condition)...)
}

func (g *joinGraph) findClasses() {
	for _, e := range g.conditions {
		a, b, ok := equalColumns(e)
		if !ok {
			continue
		}

		merged := &class{columns: setOf(a.Index, b.Index), equality: e}
		g.classes = slices.DeleteFunc(g.classes, func(c *class) bool {
			overlaps := c.columns.has(a.Index) || c.columns.has(b.Index)
			if overlaps {
				merged.columns = merged.columns.union(c.columns)
			}
			return overlaps
		})
		g.classes = append(g.classes, merged)
	}

	g.values = map[int]float64{}
	for _, c := range g.classes {
		columns := c.columns.common(c.columns)
		fewest := slices.Min(mapped(columns, func(column int) float64 { return g.sizes.origin(g.column(column), mostRows) }))
		for _, column := range columns {
			g.values[column] = fewest
		}
	}
}

// candidate is a join of two parts.
type candidate struct {
	left, right int
	conditions  []*check.Expr
	hasKey      bool
	// isLookup is only set for a view, whose order has to suit any sizes that its topics may reach.
	isLookup bool
	rows     float64
}

// isBetter reports whether a join should come before another: it has a key, or else some condition, or fewer rows.
func (c *candidate) isBetter(other *candidate) bool {
	switch {
	case other == nil:
		return true
	case c.hasKey != other.hasKey:
		return c.hasKey
	case c.isLookup != other.isLookup:
		return c.isLookup
	case (len(c.conditions) > 0) != (len(other.conditions) > 0):
		return len(c.conditions) > 0
	}

	return max(c.rows, fewRows) < max(other.rows, fewRows)
}

// solve joins the two parts with the smallest result until one is left.
func (g *joinGraph) solve() *node {
	for _, part := range g.parts {
		g.sizes.rows(part) // which finds the origins of its columns
	}
	g.findClasses()

	for len(g.parts) > 1 {
		var best *candidate
		for i := range g.parts {
			for j := i + 1; j < len(g.parts); j++ {
				if c := g.candidate(i, j); c.isBetter(best) {
					best = c
				}
			}
		}
		g.merge(best)
	}

	return g.parts[0]
}

func (g *joinGraph) candidate(i, j int) *candidate {
	g.Meter.Check()

	left, right := g.parts[i], g.parts[j]
	var others set
	for k, part := range g.parts {
		if k != i && k != j {
			others = others.union(part.outputs)
		}
	}

	c := &candidate{left: i, right: j}
	c.conditions, _ = split(g.conditions, func(e *check.Expr) bool { return !mentions(e, others) })

	// From a = b and b = c follows a = c.
	for _, class := range g.classes {
		a, b := class.columns.common(left.outputs), class.columns.common(right.outputs)
		isStated := func(e *check.Expr) bool {
			first, _, ok := equalColumns(e)
			return ok && class.columns.has(first.Index)
		}
		if a != nil && b != nil && !slices.ContainsFunc(c.conditions, isStated) {
			c.conditions = append(c.conditions, withArgs(class.equality, g.column(a[0]), g.column(b[0])))
		}
	}

	c.hasKey = slices.ContainsFunc(c.conditions, func(e *check.Expr) bool {
		_, _, isKey := equated(e, left.outputs, right.outputs)
		return isKey
	})
	c.isLookup = g.View && (g.isLookup(left, right, c.conditions) || g.isLookup(right, left, c.conditions))
	c.rows = g.sizes.pairs(left, right, c.conditions, g.values)

	return c
}

func (g *joinGraph) merge(c *candidate) {
	left, right := g.parts[c.left], g.parts[c.right]
	if g.sizes.rows(right) > max(g.sizes.rows(left), fewRows) {
		left, right = right, left
	}

	join := g.join(plan.InnerJoin, left, right, c.conditions)
	g.sizes.known[join] = min(max(c.rows, 1), mostRows)

	g.conditions = slices.DeleteFunc(g.conditions, func(e *check.Expr) bool { return slices.Contains(c.conditions, e) })
	g.parts[c.left] = join
	g.parts = slices.Delete(g.parts, c.right, c.right+1)
}
