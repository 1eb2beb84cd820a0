package bounded

import (
	"errors"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// This file has the operators that keep no rows.

func (c *compiler) read(op *plan.Read, condition *check.Expr, previewers []Previewer) source {
	scan := Scan{Read: op, Condition: condition, Cutoff: c.cutoff, Previewers: previewers}
	return func(next Consumer) error { return c.Read(scan, c.space, next) }
}

func (c *compiler) values(op *plan.Values) source {
	rows := make([][]eval.Func, len(op.Rows))
	for i, exprs := range op.Rows {
		rows[i] = c.Compiler.CompileAll(exprs)
	}

	return func(next Consumer) error {
		for _, columns := range rows {
			if err := next(eval.Row(columns, nil)); err != nil {
				return err
			}
		}
		return nil
	}
}

func (c *compiler) rows(op *plan.Rows) source {
	return func(next Consumer) error {
		rows, err := op.Load(c.ctx, op)
		if err != nil {
			return err
		}

		for _, row := range rows {
			if err := c.emit(next, row); err != nil {
				return err
			}
		}
		return nil
	}
}

// emit passes a row on, unless the query was canceled.
func (c *compiler) emit(next Consumer, row types.Row) error {
	if err := c.space.Err(); err != nil {
		return err
	}
	return next(row)
}

// filter returns in if the condition is nil.
func (c *compiler) filter(condition *check.Expr, in source) source {
	if condition == nil {
		return in
	}

	holds := c.expr(condition)
	return func(next Consumer) error {
		return in(func(row types.Row) error {
			if !isTrue(holds(row)) {
				return nil
			}
			return next(row)
		})
	}
}

func isTrue(v any) bool {
	b, _ := v.(bool)
	return b
}

func (c *compiler) project(exprs []*check.Expr, in source) source {
	return compute(0, c.columns(exprs), in)
}

// column is a compiled expression. Most are columns of the input, which need no call.
type column struct {
	value eval.Func
	index int // in the input, or -1
}

func (c *compiler) columns(exprs []*check.Expr) []column {
	indexes := eval.CopiedColumns(exprs)

	columns := make([]column, len(exprs))
	for i, value := range c.Compiler.CompileAll(exprs) {
		columns[i] = column{value, indexes[i]}
	}
	return columns
}

// copiesOf returns columns that copy the input's columns.
func copiesOf(indexes []int) (columns []column) {
	for _, i := range indexes {
		columns = append(columns, column{index: i})
	}
	return columns
}

// compute gives the first columns of each row, followed by some that it computes from the whole row.
func compute(kept int, columns []column, in source) source {
	out := make(types.Row, kept+len(columns))
	computed := out[kept:]

	return func(next Consumer) error {
		return in(func(row types.Row) error {
			if kept > 0 {
				copy(out[:kept], row)
			}
			for i, column := range columns {
				if column.index >= 0 {
					computed[i] = row[column.index]
				} else {
					computed[i] = column.value(row)
				}
			}
			return next(out)
		})
	}
}

func (c *compiler) explode(op *plan.Explode, input *plan.Step) source {
	in := compute(input.Width, c.columns(op.Exprs), c.compile(input))

	out := make(types.Row, input.Width+len(op.Exprs))
	if op.Ordinality {
		out = append(out, nil)
	}

	return func(next Consumer) error {
		return in(func(row types.Row) error {
			copy(out, row[:input.Width])
			for n := 0; setElements(out[input.Width:], row[input.Width:], n); n++ {
				if op.Ordinality {
					out[len(out)-1] = int64(n + 1)
				}
				if err := c.emit(next, out); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// setElements takes element n from each array, and reports whether any has one.
func setElements(into, arrays types.Row, n int) (found bool) {
	for i, v := range arrays {
		into[i] = nil
		if array, _ := v.([]any); n < len(array) {
			into[i], found = array[n], true
		}
	}
	return found
}

func (c *compiler) limit(op *plan.Limit, in source) source {
	// Each limit has an error of its own, because the errors of later ones pass through it.
	errEnough := errors.New("a subquery has reached its limit")
	var result error
	if op == c.outermost {
		result = ErrLimit
	}

	return func(next Consumer) error {
		if op.Count == 0 {
			return result
		}

		seen := int64(0)
		err := in(func(row types.Row) error {
			seen++
			if seen <= op.Offset {
				return nil
			}
			if err := next(row); err != nil || seen-op.Offset != op.Count {
				return err
			}
			return errEnough
		})

		if errors.Is(err, errEnough) {
			return result
		}
		return err
	}
}

func (c *compiler) union(inputs []*plan.Step) source {
	sources := make([]source, len(inputs))
	for i, input := range inputs {
		sources[i] = c.compile(input)
	}

	return func(next Consumer) error {
		for _, in := range sources {
			if err := in(next); err != nil {
				return err
			}
		}
		return nil
	}
}
