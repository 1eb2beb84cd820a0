// Package bounded has the operators of a pull query. It compiles each step to a function that pushes its rows to the
// next, so a query needs no goroutines here. Operators that keep rows move them to disk with package spill.
package bounded

import (
	"context"
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// ErrLimit says that a query has ended because of its outermost LIMIT.
var ErrLimit = errors.New("the query has reached its limit")

// Consumer takes a row. It must not change the row, and may keep only its values, because the caller reuses its memory.
type Consumer = func(types.Row) error

// Scan says which rows of a source a query needs.
type Scan struct {
	*plan.Read
	// Condition, unless it is nil, must hold for them.
	Condition *check.Expr
	// Cutoff may be nil. A scan may ignore it.
	Cutoff *Cutoff
	// Previewers may be ignored too.
	Previewers []Previewer
}

// Env is what the operators get from their caller.
type Env struct {
	// Compiler compiles all expressions.
	Compiler *eval.Compiler
	// Read passes the rows of a source to next.
	Read func(scan Scan, space *spill.Space, next Consumer) error
	// Aggregator returns the function of a call, or nil after an error of the Compiler. Its Result includes its Check.
	Aggregator func(*check.Expr) *function.Aggregator
	// Windows returns the tumbling or hopping windows of a WINDOW clause.
	Windows func(*syntax.Window) streams.Windows
	// Spill describes the memory and the disk.
	Spill spill.Options
	// Profile may be nil.
	Profile *Profile
	// FirstRow, unless it is nil, says how many rows of its partition come before the input of an Over. See RoundsByPosition.
	FirstRow *int
}

// source passes the rows of a step to next, and stops at its first error. It can run again once it has returned.
type source = func(next Consumer) error

// compiler turns the steps of one query into sources.
type compiler struct {
	Env
	ctx   context.Context
	space *spill.Space
	// outermost is the Limit that ends the query with ErrLimit, or nil.
	outermost *plan.Limit
	err       error

	// repeats says that the step that is being compiled runs many times.
	repeats bool
	// cutoff is for the source of the sort that is being compiled, or nil.
	cutoff *Cutoff
	shared map[int]source
	// versions counts how often each variable has changed.
	versions map[variable]*int
	// previous has the last round of each running Recursive.
	previous map[int]*spill.Buffer
}

// Run passes the rows of a step to each. Expressions can panic with a *meter.Abort. The caller gives back what is still
// reserved afterwards.
func Run(ctx context.Context, root *plan.Step, env Env, each Consumer) error {
	space := spill.NewSpace(ctx, env.Spill, countHolders(root))
	defer space.Close()

	rows, err := Compile(ctx, root, env, space)
	if err != nil {
		return err
	}
	return rows(each)
}

// Compile is Run for a caller that runs a step many times, in a space of its own.
func Compile(ctx context.Context, root *plan.Step, env Env, space *spill.Space) (run func(Consumer) error, err error) {
	c := &compiler{
		Env:       env,
		ctx:       ctx,
		space:     space,
		outermost: outermostLimit(root),
		shared:    map[int]source{},
		versions:  map[variable]*int{},
		previous:  map[int]*spill.Buffer{},
	}

	if c.Profile != nil {
		c.Profile.steps = map[*plan.Step]*measurement{}
	}

	rows := c.compile(root)
	return rows, errors.Join(c.err, c.Compiler.Err())
}

// countHolders returns about how many structures keep rows.
func countHolders(root *plan.Step) (holders int) {
	walkOnce(root, func(s *plan.Step) {
		switch op := s.Op.(type) {
		case *plan.Filter, *plan.Project, *plan.Explode, *plan.Limit, *plan.Values, *plan.Union:
		case *plan.Aggregate:
			holders++
			for _, call := range op.Calls {
				if call.Expr.Distinct || call.OrderBy != nil || !call.Expr.Type.HasFixedSize() {
					holders++
				}
			}
		default:
			holders++
		}
	})
	return holders
}

func outermostLimit(s *plan.Step) *plan.Limit {
	for plan.Is[*plan.Project](s) {
		s = s.Inputs[0]
	}

	limit, _ := s.Op.(*plan.Limit)
	return limit
}

func (c *compiler) compile(s *plan.Step) source { return c.compileFor(s, nil) }

// compileFor is compile for a consumer that reads only some columns, and may want previews.
func (c *compiler) compileFor(s *plan.Step, wanted columnSet, previewers ...Previewer) source {
	if c.repeats && !plan.Is[*plan.Shared](s) && len(freeVariables(s)) == 0 {
		return c.cached(s)
	}

	return c.Profile.measured(s, c.operator(s, wanted, previewers))
}

func (c *compiler) operator(s *plan.Step, wanted columnSet, previewers []Previewer) source {
	switch op := s.Op.(type) {
	case *plan.Read:
		return c.read(op, nil, previewers)
	case *plan.Values:
		return c.values(op)
	case *plan.Rows:
		return c.rows(op)
	case *plan.Filter:
		if read, ok := s.Inputs[0].Op.(*plan.Read); ok && !c.repeats {
			return c.read(read, op.Condition, previewers)
		}
		return c.filter(op.Condition, c.compileFor(s.Inputs[0], wanted.with(op.Condition)))
	case *plan.Project:
		in := c.compileFor(s.Inputs[0], columnsOf(op.Exprs...), previewersBelow(op.Exprs, previewers)...)
		return c.project(op.Exprs, in)
	case *plan.Explode:
		return c.explode(op, s.Inputs[0])
	case *plan.Limit:
		return c.limit(op, c.compile(s.Inputs[0]))
	case *plan.Sort:
		return c.sortStep(op, s.Inputs[0])
	case *plan.Distinct:
		return c.distinct(op, s.Inputs[0])
	case *plan.Aggregate:
		return c.filter(op.Having, c.aggregate(op, s.Inputs[0]))
	case *plan.Over:
		return c.over(op, s.Inputs[0], wanted)
	case *plan.Join:
		return c.join(op, s.Inputs[0], s.Inputs[1], wanted)
	case *plan.DependentJoin:
		return c.dependentJoin(op, s.Inputs[0], s.Inputs[1])
	case *plan.Union:
		return c.union(s.Inputs)
	case *plan.Intersect:
		return c.setOperation(intersect(op.All), s.Inputs[0], s.Inputs[1])
	case *plan.Except:
		return c.setOperation(except(op.All), s.Inputs[0], s.Inputs[1])
	case *plan.Shared:
		if c.shared[op.ID] == nil {
			c.shared[op.ID] = c.cached(s.Inputs[0])
		}
		return c.shared[op.ID]
	case *plan.Recursive:
		return c.recursive(op, s.Inputs[0], s.Inputs[1])
	case *plan.Previous:
		return func(next Consumer) error { return c.previous[op.ID].Each(next) }
	}

	c.err = fmt.Errorf("a pull query cannot run the operator %T", s.Op)
	return nil
}

// expr returns nil if e is nil.
func (c *compiler) expr(e *check.Expr) eval.Func {
	if e == nil {
		return nil
	}
	return c.Compiler.Compile(e)
}
