package eval

import (
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// watchUnit makes an operation that turns a number into a time tell OnWarning if the number seems to have another unit.
// A strict query fails instead, unless Postgres has the operation, and so its result is the right one.
func (c *Compiler) watchUnit(e *check.Expr, f Func) Func {
	what, remedy := conversionOf(e)
	if what == "" || f == nil {
		return f
	}

	takesMillis := e.Op == check.OpCast || e.Name == "FROM_UNIXTIME"

	return func(row types.Row) any {
		v := f(row)

		switch ms := types.FarTimeIn(v); {
		case ms == 0:
		case c.Strict && takesMillis:
			return c.Fail(what, types.FarTimeWarning("it gives", ms, remedy))
		case c.OnWarning != nil:
			c.OnWarning(types.FarTimeWarning(what+" gives", ms, remedy))
		}
		return v
	}
}

// conversionOf names an operation that turns a number into a time, and says what it needs. It returns "" for any other.
func conversionOf(e *check.Expr) (what, remedy string) {
	if e.Type.Kind != types.KindTimestamp || len(e.Args) == 0 {
		return "", ""
	}

	first := e.Args[0]
	switch {
	case e.Op == check.OpCall && e.Name == "TO_TIMESTAMP" && first.Type.IsNumber():
		return e.Name, "it takes seconds since 1970"
	case e.Op == check.OpCall && e.Name == "FROM_UNIXTIME":
		return e.Name, "it takes milliseconds, so multiply seconds or divide microseconds by 1000"
	case e.Op == check.OpCast && first.Type.IsNumber():
		return "a CAST of a number", "it takes milliseconds, so multiply seconds or divide microseconds by 1000"
	case e.Op == syntax.Add && first.Op == check.OpConstant && e.Args[1].Op == syntax.Multiply:
		// As in: timestamp 'epoch' + n * interval '1 second'.
		return "the operator +", "check the unit of the interval"
	}

	return "", ""
}
