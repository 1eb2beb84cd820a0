package bounded

import (
	"errors"
	"maps"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// variable is something that changes between the runs of a step: an outer value, or the last round of a Recursive.
type variable struct {
	isRound bool
	id      int
}

// walkOnce is Step.Walk, except that it visits the input of a Shared only once. Nested ones would take
// exponential time.
func walkOnce(root *plan.Step, visit func(*plan.Step)) {
	seen := map[int]bool{}

	var walk func(*plan.Step)
	walk = func(s *plan.Step) {
		if shared, ok := s.Op.(*plan.Shared); ok {
			if seen[shared.ID] {
				return
			}
			seen[shared.ID] = true
		}

		for _, in := range s.Inputs {
			walk(in)
		}
		visit(s)
	}
	walk(root)
}

// Reads counts the steps that read each topic.
func Reads(root *plan.Step) map[string]int {
	counts := map[string]int{}
	walkOnce(root, func(s *plan.Step) {
		if read, ok := s.Op.(*plan.Read); ok {
			counts[read.Source.Topic]++
		}
	})
	return counts
}

// freeVariables returns the variables that a step uses, and that only the steps around it set.
func freeVariables(root *plan.Step) map[variable]bool {
	used, set := map[variable]bool{}, map[variable]bool{}
	walkOnce(root, func(s *plan.Step) {
		for _, e := range s.Exprs() {
			e.Walk(func(e *check.Expr) {
				if e.Op == check.OpOuter {
					used[variable{id: e.Index}] = true
				}
			})
		}

		switch op := s.Op.(type) {
		case *plan.Previous:
			used[variable{isRound: true, id: op.ID}] = true
		case *plan.Recursive:
			set[variable{isRound: true, id: op.ID}] = true
		case *plan.DependentJoin:
			for _, b := range op.Bindings {
				set[variable{id: b.Slot}] = true
			}
		}
	})

	maps.DeleteFunc(used, func(v variable, _ bool) bool { return set[v] })
	return used
}

func (c *compiler) versionOf(v variable) *int {
	if c.versions[v] == nil {
		c.versions[v] = new(int)
	}
	return c.versions[v]
}

// compileWith compiles a step that runs many times, or only once.
func (c *compiler) compileWith(repeats bool, s *plan.Step) source {
	before := c.repeats
	defer func() { c.repeats = before }()

	c.repeats = repeats
	return c.compile(s)
}

// cached keeps the rows of a step until one of its variables changes. Its source can run several times at once.
func (c *compiler) cached(s *plan.Step) source {
	var versions []*int
	for v := range freeVariables(s) {
		versions = append(versions, c.versionOf(v))
	}

	in := c.compileWith(len(versions) > 0, s)
	rows := c.space.NewBuffer()
	filledAt := -1

	return func(next Consumer) error {
		now := 0
		for _, version := range versions {
			now += *version
		}

		if now != filledAt {
			rows.Close()
			if err := in(rows.Add); err != nil {
				return err
			}
			filledAt = now
		}
		return rows.Each(next)
	}
}

func (c *compiler) dependentJoin(op *plan.DependentJoin, left, right *plan.Step) source {
	errSettled := errors.New("the result for the left row is known")

	leftRows, rightRows := c.compile(left), c.compileWith(true, right)
	bind := c.binder(op.Bindings)
	m := c.newMatcher(&plan.Join{Kind: op.Kind, Condition: op.Condition, Test: op.Test}, left.Width, right.Width)

	return func(next Consumer) error {
		return leftRows(func(leftRow types.Row) error {
			bind(leftRow)

			var leftState, unused matchState
			err := rightRows(func(rightRow types.Row) error {
				err := m.pair(leftRow, rightRow, &leftState, &unused, next)
				if err == nil && m.isSettled(leftState, matched) {
					return errSettled
				}
				return err
			})
			if err != nil && !errors.Is(err, errSettled) {
				return err
			}
			return m.finishLeft(leftRow, leftState, next)
		})
	}
}

// binder returns a function that sets the outer values for a row.
func (c *compiler) binder(bindings []plan.Binding) func(types.Row) {
	values := make([]eval.Func, len(bindings))
	versions := make([]*int, len(bindings))
	for i, b := range bindings {
		values[i] = c.expr(b.Expr)
		versions[i] = c.versionOf(variable{id: b.Slot})
		for len(c.Compiler.Outer) <= b.Slot {
			c.Compiler.Outer = append(c.Compiler.Outer, nil)
		}
	}

	return func(row types.Row) {
		for i, b := range bindings {
			c.Compiler.Outer[b.Slot] = values[i](row)
			*versions[i]++
		}
	}
}

func (c *compiler) recursive(op *plan.Recursive, first, following *plan.Step) source {
	firstRows, followingRows := c.compile(first), c.compileWith(true, following)
	version := c.versionOf(variable{isRound: true, id: op.ID})

	return func(next Consumer) error {
		previous, current := c.space.NewBuffer(), c.space.NewBuffer()
		defer previous.Close()
		defer current.Close()

		seen := newKeyTable(c.space)
		defer seen.close()

		add := func(row types.Row) error {
			if op.Distinct {
				// The next round needs the answer at once, so these keys stay in memory.
				if seen.seek(row) >= 0 {
					return nil
				}
				if _, err := seen.insert(0); err != nil {
					return err
				}
			}

			if err := current.Add(row); err != nil {
				return err
			}
			return next(row)
		}

		err := firstRows(add)
		for err == nil && !current.IsEmpty() {
			previous.Close()
			previous, current = current, previous
			c.previous[op.ID] = previous
			*version++
			err = followingRows(add)
		}
		return err
	}
}
