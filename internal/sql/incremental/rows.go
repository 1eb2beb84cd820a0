package incremental

import (
	"errors"

	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// This file has the operators that keep no rows.

// columns computes some expressions.
type columns struct {
	funcs  []eval.Func
	values types.Row
}

func (c *Circuit) columns(exprs ...*check.Expr) *columns {
	return &columns{c.env.Compiler.CompileAll(exprs), make(types.Row, len(exprs))}
}

// of returns the values for a row. They are valid until the next call.
func (x *columns) of(row types.Row) types.Row {
	for i, f := range x.funcs {
		x.values[i] = f(row)
	}

	return x.values
}

// condition returns nil if e is nil.
func (c *Circuit) condition(e *check.Expr) eval.Func {
	if e == nil {
		return nil
	}

	return c.env.Compiler.Compile(e)
}

func exprsOf(keys []plan.SortKey) (exprs []*check.Expr) {
	for _, key := range keys {
		exprs = append(exprs, key.Expr)
	}

	return exprs
}

// filter returns in if the condition is nil.
func (c *Circuit) filter(condition *check.Expr, in *flow) *flow {
	if condition == nil {
		return in
	}

	out, holds := new(flow), c.condition(condition)
	in.to(func(row types.Row, weight int64) {
		var result any
		if c.try(row, weight, func() { result = holds(row) }) && result == true {
			out.emit(row, weight)
		}
	})

	return out
}

func (c *Circuit) project(exprs []*check.Expr, in *flow) *flow {
	out, computed := new(flow), c.columns(exprs...)
	in.to(func(row types.Row, weight int64) {
		if c.try(row, weight, func() { computed.of(row) }) {
			out.emit(computed.values, weight)
		}
	})

	return out
}

func (c *Circuit) values(op *plan.Values) *flow {
	start := new(flow)
	c.steps = append(c.steps, func() {
		if c.isFirstStep() {
			start.emit(nil, 1)
		}
	})

	var rows []*flow
	for _, exprs := range op.Rows {
		rows = append(rows, c.project(exprs, start))
	}

	return union(rows)
}

func union(inputs []*flow) *flow {
	out := new(flow)
	for _, in := range inputs {
		in.to(out.emit)
	}

	return out
}

func (c *Circuit) explode(s *plan.Step, in *flow) *flow {
	var current types.Row
	out := new(flow)
	run := c.pullOperator(s, out, func(next bounded.Consumer) error { return next(current) })

	in.to(func(row types.Row, weight int64) {
		current = row
		run(row, weight)
	})
	return out
}

// pullOperator returns a function that runs a step as a pull query does, gives all its rows one weight, and reports whether that
// has succeeded. Its row is the one that an error belongs to, and may be nil.
func (c *Circuit) pullOperator(s *plan.Step, out *flow, input func(bounded.Consumer) error) func(types.Row, int64) bool {
	rows := c.compilePull(s, nil, input)

	return func(row types.Row, weight int64) bool {
		var err error
		emit := func(row types.Row) error {
			out.emit(row, weight)
			return nil
		}
		if ok := c.try(row, weight, func() { err = rows(emit) }); err == nil {
			return ok
		}

		if c.outOfMemory != nil || c.ctx.Err() != nil || errors.Is(err, spill.ErrDisk) {
			must(err)
		}
		c.fail(err, row, weight)
		return false
	}
}

// compilePull returns the operator of package bounded for a step. firstRow is for bounded.Env.
func (c *Circuit) compilePull(s *plan.Step, firstRow *int, input func(bounded.Consumer) error) func(bounded.Consumer) error {
	alone := *s
	alone.Inputs = []*plan.Step{{Op: &plan.Read{}, Width: s.Inputs[0].Width}}

	env := c.env.Env
	env.FirstRow = firstRow
	env.Read = func(_ bounded.Scan, _ *spill.Space, next bounded.Consumer) error { return input(next) }
	rows, err := bounded.Compile(c.ctx, &alone, env, c.space)
	must(err)

	return rows
}
