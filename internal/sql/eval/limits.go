package eval

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Limits on the work for one row.
const (
	// MaxSteps limits the lambda calls in one expression. Nested lambdas multiply them.
	MaxSteps = 10_000_000
	// MaxRowBytes limits all values that functions build, and also the row itself as text.
	MaxRowBytes = 64 << 20
)

const (
	// encodedCopies is how often a row is in memory besides itself: as a key, a state or a record, in a buffer that grows.
	encodedCopies = 2
	// detachFrom is the least text that functions must have read before their results are worth copying.
	detachFrom = 1 << 10
)

// ErrRowTooLarge ends a query that has a row beyond MaxRowBytes.
var ErrRowTooLarge = sqlstate.ProgramLimitExceeded.Errorf(
	"a row would have more than %d MiB, which is the limit; select fewer or smaller values",
	MaxRowBytes>>20)

var (
	errTooManySteps = fmt.Errorf("its lambdas were called more than %d times for one row", MaxSteps)
	errBuiltTooMuch = fmt.Errorf("the functions of one row have built more than %d MiB", MaxRowBytes>>20)
)

// rowUsage is the memory of the expressions of one row. The meter holds it until the next row begins.
type rowUsage struct {
	built   int // bytes in the results of functions
	encoded int // bytes in the values of the row, as text
}

// CompileAll compiles the expressions of a row, which have to be computed in order.
func (c *Compiler) CompileAll(exprs []*check.Expr) []Func {
	c.usage = new(rowUsage)

	out := make([]Func, len(exprs))
	selected := map[int]bool{}
	begun := false
	for i, e := range exprs {
		out[i] = c.compileLimited(e)

		enlarges := mayEnlargeRow(e, selected)
		if enlarges {
			out[i] = c.weighed(e, out[i])
		}

		if !begun && (enlarges || isMetered(e)) {
			out[i] = c.beginningRow(out[i])
			begun = true
		}
	}

	return out
}

// CopiedColumns returns the column that CompileAll's code only copies for each expression, or -1.
func CopiedColumns(exprs []*check.Expr) []int {
	indexes, selected := make([]int, len(exprs)), map[int]bool{}
	for i, e := range exprs {
		indexes[i] = -1
		if !mayEnlargeRow(e, selected) && e.Op == check.OpColumn {
			indexes[i] = e.Index
		}
	}

	return indexes
}

// MayBeTooLarge reports whether the expressions of a row can end with ErrRowTooLarge.
func MayBeTooLarge(exprs []*check.Expr) bool {
	selected := map[int]bool{}
	return slices.ContainsFunc(exprs, func(e *check.Expr) bool { return mayEnlargeRow(e, selected) })
}

// mayEnlargeRow reports whether an expression can make a row larger than its input. selected has the columns that the row has
// already.
func mayEnlargeRow(e *check.Expr, selected map[int]bool) bool {
	if e.Type.HasFixedSize() {
		return false
	}
	if e.Op != check.OpColumn {
		return true
	}

	repeated := selected[e.Index]
	selected[e.Index] = true
	return repeated || e.Type.HasRepeatedStruct()
}

// isMetered reports whether a part of an expression counts its work or its memory.
func isMetered(e *check.Expr) (metered bool) {
	e.Walk(func(e *check.Expr) {
		switch e.Op {
		case check.OpCall, check.OpExplode, check.OpCast, syntax.Like, syntax.Add, syntax.Array, syntax.Map, check.OpStruct:
			isLarge := func(e *check.Expr) bool { return !e.Type.HasFixedSize() }
			metered = metered || isLarge(e) || slices.ContainsFunc(e.Args, isLarge)
		}
	})

	return metered
}

func isBuilder(e *check.Expr) bool {
	return e.Op == check.OpExplode ||
		!e.Type.HasFixedSize() && (e.Op == check.OpCall || e.Op == check.OpCast || e.Op == syntax.Add)
}

// beginningRow makes an expression forget the previous row.
func (c *Compiler) beginningRow(f Func) Func {
	usage := c.usage

	return func(row types.Row) any {
		c.Meter.Release(usage.built + encodedCopies*usage.encoded)
		c.Meter.BeginRow()
		*usage = rowUsage{}

		return f(row)
	}
}

// weighed makes an expression end the query if its value makes the row too large. NULL in its place would hide that.
func (c *Compiler) weighed(e *check.Expr, f Func) Func {
	usage := c.usage
	t := e.Type
	if e.Op == check.OpExplode {
		t = types.ArrayOf(t)
	}

	return func(row types.Row) any {
		before := c.Meter.WorkDone()
		v := f(row)

		size := types.TextSize(v, &t)
		if usage.encoded+size > MaxRowBytes {
			panic(&meter.Abort{Err: ErrRowTooLarge})
		}
		c.Meter.Hold(encodedCopies * size)
		usage.encoded += size

		// A query that keeps a small part of a large text must not keep the whole.
		if c.Meter.WorkDone()-before > int64(max(detachFrom, 2*size)) {
			return types.Detach(v)
		}
		return v
	}
}

// counted makes an expression fail once the ones before it in the row have built too much.
func (c *Compiler) counted(f Func) Func {
	usage := c.usage

	return func(row types.Row) any {
		if usage.built > MaxRowBytes {
			return c.Fail("an expression", errBuiltTooMuch)
		}

		v := f(row)
		size := types.Size(v)
		if size > function.MaxValueBytes {
			return c.Fail("an expression", function.ErrValueTooLarge)
		}

		c.Meter.Hold(size)
		usage.built += size
		return v
	}
}

func (c *Compiler) compileLimited(e *check.Expr) Func {
	f := c.compile(e)
	if e.Find(check.OpLambda) == nil {
		return f
	}

	return func(row types.Row) any {
		c.steps = 0
		v := f(row)
		clear(c.variables)

		if c.steps > MaxSteps {
			return c.Fail("an expression", errTooManySteps)
		}
		if err := c.Meter.Work(0); err != nil {
			return c.Fail("an expression", err)
		}
		return v
	}
}

// collection returns the code of ARRAY, MAP or STRUCT. Its elements can be one large value many times, which takes no memory
// until the collection is compared or written.
func (c *Compiler) collection(args []Func, build func(values types.Row) any) Func {
	return func(row types.Row) any {
		values := make(types.Row, len(args))
		size := 0
		for i, arg := range args {
			values[i] = arg(row)

			size += types.Size(values[i])
			if size > function.MaxValueBytes {
				c.Meter.Check()
				return c.Fail("an expression", function.ErrValueTooLarge)
			}
		}

		c.Meter.Check()
		c.Meter.Hold(size) // a map encodes its keys to compare them
		defer c.Meter.Release(size)

		return build(values)
	}
}

// cast returns the code of CAST. A conversion can enlarge a value: to text, to wider decimals, and to structs with more fields.
func (c *Compiler) cast(e *check.Expr, operand Func) Func {
	zone := c.zoneOf(e)
	from, to := e.Args[0].Type.In(zone), e.Type.In(zone)
	convert := types.Cast(from, to)
	if e.Standard {
		convert = types.StandardCast(from, to)
	}
	what := "CAST to " + syntax.Shorten(to.String())

	mayOverflow := !e.Standard && to.IsInteger() && from.IsNumber() && from.Kind != types.KindInt
	overflowed := c.overflowReporter(what)

	return strict(operand, func(v any) any {
		if mayOverflow && types.Overflows(v, to) {
			overflowed()
		}

		if from.IsNested() {
			size := types.CastSize(v, &from, &to)
			if size > function.MaxValueBytes {
				return c.Fail(what, function.ErrValueTooLarge)
			}

			c.Meter.Hold(encodedCopies * size)
			defer c.Meter.Release(encodedCopies * size)
		}

		if from.Kind == types.KindString && to.IsNested() || to.Kind == types.KindJSON {
			size := parsedSize(v, &from)
			c.Meter.Hold(size)
			defer c.Meter.Release(size)
		}

		v, err := convert(v)
		if err != nil {
			return c.Fail(what, err)
		}
		return v
	})
}

// parsedSize returns the memory that the text of a value takes once it is parsed as JSON or as an array.
func parsedSize(v any, t *types.Type) int {
	const byteCost = 16

	if text, ok := v.(string); ok {
		return int(budget.JSONBytes(text))
	}
	return byteCost * types.TextSize(v, t)
}

// interruptible makes the operands of a potentially slow operator end the query if it was canceled.
// Comparing with a constant takes no longer than reading the statement did.
func (c *Compiler) interruptible(e *check.Expr, args []Func) {
	var large []int
	for i, arg := range e.Args {
		if !arg.Type.HasFixedSize() && arg.Op != check.OpConstant && arg.Op != check.OpLambda {
			large = append(large, i)
		}
	}

	if len(large) < 2 && e.Op != check.OpCast && e.Op != syntax.Index {
		return
	}

	for _, i := range large {
		operand := args[i]
		args[i] = func(row types.Row) any {
			c.Meter.Check()
			return operand(row)
		}
	}
}
