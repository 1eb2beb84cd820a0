package optimize

import (
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// lifter turns steps into nodes.
type lifter struct {
	*optimizer

	// readers counts the Shared steps of each ID, and shared has the bodies that were lifted.
	readers map[int]int
	shared  map[int]*body
	// outer has the value of each slot of the enclosing dependent joins.
	outer map[int]*check.Expr
}

func newLifter(o *optimizer, root *plan.Step) *lifter {
	l := &lifter{optimizer: o, readers: map[int]int{}, shared: map[int]*body{}, outer: map[int]*check.Expr{}}
	l.countReaders(root)

	return l
}

func (l *lifter) countReaders(s *plan.Step) {
	if shared, ok := s.Op.(*plan.Shared); ok {
		if l.readers[shared.ID]++; l.readers[shared.ID] > 1 {
			return
		}
	}

	for _, in := range s.Inputs {
		l.countReaders(in)
	}
}

// lift returns the node of a step, and the column at each position of the step's rows.
func (l *lifter) lift(s *plan.Step) (*node, []int) {
	switch op := s.Op.(type) {
	case *plan.Shared:
		return l.liftShared(s, op.ID)
	case *plan.Join:
		return l.liftJoin(s, *op, nil)
	case *plan.DependentJoin:
		return l.liftJoin(s, plan.Join{Kind: op.Kind, Condition: op.Condition, Test: op.Test}, op.Bindings)
	case *plan.Union, *plan.Intersect, *plan.Except, *plan.Recursive:
		return l.liftSetOperator(s)
	}

	if len(s.Inputs) == 0 {
		columns := l.newColumns(s.Width)
		return l.build(node{op: rewritten(s.Op, l.numbered(nil)), defines: columns, step: s}), columns
	}

	input, columns := l.lift(s.Inputs[0])
	switch op := rewritten(s.Op, l.numbered(columns)).(type) {
	case *plan.Project:
		return l.liftProject(input, op)
	case *plan.Aggregate:
		n := node{op: op, inputs: []*node{input}, defines: l.newColumns(s.Width)}
		if op.Window != nil {
			l.types[columns[plan.RowTime]] = types.Of(types.KindBigInt)
			n.sources = [][]int{{columns[plan.RowTime]}}
		}
		return l.build(n), n.defines
	case *plan.Sort:
		return l.above(input, sortAt(op, func(position int) int { return columns[position] })), columns
	case *plan.Distinct:
		on := columns
		if op.On != nil {
			on = mapped(op.On, func(position int) int { return columns[position] })
		}
		return l.above(input, &plan.Distinct{On: on}), columns
	default:
		added := l.newColumns(s.Width - len(columns))
		return l.above(input, op, added...), slices.Concat(columns, added)
	}
}

// numbered returns a function that rewrites an expression for a row with some columns.
func (l *lifter) numbered(columns []int) func(*check.Expr) *check.Expr {
	return func(e *check.Expr) *check.Expr {
		if e == nil {
			return nil
		}

		return e.Rewrite(func(e *check.Expr) *check.Expr {
			switch e.Op {
			case check.OpOuter:
				return l.outer[e.Index]
			case check.OpColumn:
				column := *e
				column.Index = columns[e.Index]
				l.types[column.Index] = e.Type
				return &column
			}
			return nil
		})
	}
}

// liftProject defines a column for each expression that is not one already.
func (l *lifter) liftProject(input *node, op *plan.Project) (_ *node, columns []int) {
	var defines []int
	var exprs []*check.Expr

	for _, e := range op.Exprs {
		if e.Op != check.OpColumn || !input.outputs.has(e.Index) {
			exprs = append(exprs, e)
			e = l.newColumn(e.Type)
			defines = append(defines, e.Index)
		}
		columns = append(columns, e.Index)
	}

	return l.compute(input, defines, exprs), columns
}

// liftShared puts a query that is read only once in the place of its reader.
func (l *lifter) liftShared(s *plan.Step, id int) (*node, []int) {
	if l.readers[id] == 1 {
		return l.lift(s.Inputs[0])
	}

	b := l.shared[id]
	if b == nil {
		b = &body{}
		b.root, b.columns = l.lift(s.Inputs[0])
		if l.View && !b.root.free.isEmpty() { // each reader needs it for its own outer values
			return b.root, b.columns
		}

		l.shared[id] = b
		l.bodies = append(l.bodies, b)
	}

	columns := l.newColumns(s.Width)
	return l.build(node{op: s.Op, defines: columns, body: b}), columns
}

func (l *lifter) liftJoin(s *plan.Step, op plan.Join, bindings []plan.Binding) (*node, []int) {
	l.hasJoins = true

	left, leftColumns := l.lift(s.Inputs[0])
	for _, b := range bindings {
		l.outer[b.Slot] = l.numbered(leftColumns)(b.Expr)
	}

	right, rightColumns := l.lift(s.Inputs[1])

	// The plan may have the same subquery in another place, where it uses other columns.
	maps.DeleteFunc(l.shared, func(_ int, b *body) bool { return b.root.free.overlaps(left.outputs) })

	columns := slices.Concat(leftColumns, rightColumns)
	op.Condition = l.numbered(columns)(op.Condition)
	op.Test = l.numbered(columns)(op.Test)

	n := node{op: &op, inputs: []*node{left, right}}
	if op.Kind == plan.MarkJoin {
		n.defines = []int{l.newColumn(check.Bool(true).Type).Index}
		columns = slices.Concat(leftColumns, n.defines)
	}

	return l.decorrelate(l.build(n)), columns
}

func (l *lifter) liftSetOperator(s *plan.Step) (*node, []int) {
	n := node{op: s.Op, defines: l.newColumns(s.Width)}
	for _, in := range s.Inputs {
		input, columns := l.lift(in)
		n.inputs = append(n.inputs, input)
		n.sources = append(n.sources, columns)
	}

	for i, column := range n.defines {
		l.types[column] = l.types[n.sources[0][i]]
	}

	return l.build(n), n.defines
}

// sortAt returns a Sort with other columns.
func sortAt(op *plan.Sort, at func(int) int) *plan.Sort {
	sort := &plan.Sort{Order: slices.Clone(op.Order), Top: op.Top}
	for i, key := range op.Order {
		sort.Order[i].Column = at(key.Column)
	}

	return sort
}

func mapped[T, U any](items []T, f func(T) U) []U {
	out := make([]U, len(items))
	for i, item := range items {
		out[i] = f(item)
	}

	return out
}
