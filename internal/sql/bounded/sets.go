package bounded

import (
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// setRule decides about a row of the first input of INTERSECT or EXCEPT. count is how many equal rows of the second
// input are left.
type setRule func(count int) (keep bool, remaining int)

func intersect(all bool) setRule {
	return func(count int) (bool, int) {
		if all {
			return count > 0, max(count-1, 0)
		}
		return count > 0, 0
	}
}

func except(all bool) setRule {
	return func(count int) (bool, int) {
		if all {
			return count == 0, max(count-1, 0)
		}
		return count == 0, 1
	}
}

func (c *compiler) setOperation(rule setRule, first, second *plan.Step) source {
	tagged := func(input *plan.Step, isFirst any) source {
		return compute(input.Width, []column{{func(types.Row) any { return isFirst }, -1}}, c.compile(input))
	}
	firstRows, secondRows := tagged(first, true), tagged(second, false)

	both := func(next Consumer) error {
		if err := secondRows(next); err != nil {
			return err
		}
		return firstRows(next)
	}
	return func(next Consumer) error { return c.setPass(rule, both, next) }
}

// setPass reads the second input's rows and then the first's. Their last column is true for the first.
func (c *compiler) setPass(rule setRule, in source, next Consumer) error {
	const countBytes = 16

	t := newKeyTable(c.space)
	defer t.close()

	var counts []int
	err := in(func(tagged types.Row) (err error) {
		row, isFirst := tagged[:len(tagged)-1], isTrue(tagged[len(tagged)-1])
		i := t.seek(row)
		if i < 0 && t.isClosed() {
			return t.postpone(tagged)
		}

		count := 0
		if i >= 0 {
			count = counts[i]
		}

		keep, remaining := false, count+1
		if isFirst {
			keep, remaining = rule(count)
		}

		if i >= 0 {
			counts[i] = remaining
		} else if remaining > 0 {
			counts = append(counts, remaining)
			_, err = t.insert(countBytes)
		}

		if err != nil || !keep {
			return err
		}
		return next(row)
	})
	if err != nil {
		return err
	}

	counts = nil
	return t.finish(func(in source) error { return c.setPass(rule, in, next) })
}
