// Package eval turns checked expressions into functions of a row.
package eval

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

var errNullInLambda = errors.New("its lambda has calculated with NULL; use IFNULL")

// Func computes an expression for a row.
type Func func(row types.Row) any

// Compiler compiles the expressions of one query. They share its state, so only one goroutine may use them.
type Compiler struct {
	Functions *function.Library
	// OnError is told why an expression has failed. The expression is NULL then.
	OnError func(error)
	// OnWarning, which may be nil, is told about each integer that overflows in ksqlDB's dialect, and each types.ErrFarTime.
	OnWarning func(error)
	// Meter is charged for the expressions. It can abort them, so their caller has to recover a *meter.Abort.
	Meter *meter.Meter
	// Strict makes an expression that fails abort the query with a *Failure, instead of calling OnError.
	Strict bool
	// Outer has the values of check.OpOuter.
	Outer []any

	zone      *types.Zone // the last one that an expression has named
	variables []any
	steps     int
	failures  int
	usage     *rowUsage // of the row that is being compiled
	// nullOperand says that arithmetic has met NULL since the last call of a function began.
	nullOperand bool
	err         error
}

// Err returns the first expression that could not be compiled, such as a call in a stored plan that this version does not know.
func (c *Compiler) Err() error { return c.err }

// Row computes a new row.
func Row(funcs []Func, row types.Row) types.Row {
	out := make(types.Row, len(funcs))
	for i, f := range funcs {
		out[i] = f(row)
	}
	return out
}

// Compile compiles an expression without aggregate functions. A table function gives an array. Check Err before you use the result.
func (c *Compiler) Compile(e *check.Expr) Func { return c.CompileAll([]*check.Expr{e})[0] }

// Failure is an operator, a cast or a function that has ended a query.
type Failure struct {
	What string
	Err  error
}

// Error names the operation and the reason.
func (f *Failure) Error() string { return f.What + " has failed: " + f.Err.Error() }

// Unwrap returns the reason.
func (f *Failure) Unwrap() error { return f.Err }

// SQLState implements sqlstate.Error.
func (f *Failure) SQLState() sqlstate.Code { return cmp.Or(sqlstate.Of(f.Err), sqlstate.DataException) }

// Fail reports an operation that has no result, and returns NULL unless that ends the query.
func (c *Compiler) Fail(what string, err error) any {
	if c.Strict {
		panic(&meter.Abort{Err: &Failure{What: what, Err: err}})
	}

	c.failures++
	c.OnError(fmt.Errorf("%s gave NULL: %w", what, err))
	return nil
}

func (c *Compiler) compile(e *check.Expr) Func {
	c.Meter.Check()

	if isBuilder(e) {
		return c.counted(c.operator(e))
	}
	if e.Op != check.OpConstant && e.Type.HasFixedSize() && isFoldable(e) {
		return c.folded(c.watchUnit(e, c.operator(e)))
	}
	return c.watchUnit(e, c.operator(e))
}

func (c *Compiler) operator(e *check.Expr) Func {
	index, value := e.Index, e.Value.V
	args := make([]Func, len(e.Args))
	for i, arg := range e.Args {
		args[i] = c.compile(arg)
	}
	c.interruptible(e, args)

	if e.Standard {
		if f := c.standard(e, args); f != nil {
			return f
		}
	}

	switch e.Op {
	case check.OpConstant:
		return func(types.Row) any { return value }
	case check.OpColumn:
		return func(row types.Row) any { return row[index] }
	case check.OpVariable:
		return func(types.Row) any { return c.variables[index] }
	case check.OpOuter:
		return func(types.Row) any { return c.Outer[index] }
	case check.OpLambda:
		return c.lambda(e, args[0])
	case check.OpCall, check.OpExplode:
		return c.call(e, args)
	case check.OpCast:
		return c.cast(e, args[0])
	case check.OpField:
		return strict(args[0], func(v any) any { return v.(types.Struct)[index] })
	case check.OpStruct:
		return c.collection(args, func(values types.Row) any { return types.Struct(values) })
	case check.OpCase:
		return func(row types.Row) any { return choose(args, row, true) }
	case check.OpSwitch:
		return func(row types.Row) any { return choose(args[1:], row, args[0](row)) }
	case syntax.Array:
		return c.collection(args, func(values types.Row) any { return values })
	case syntax.Map:
		return c.collection(args, mapOf)
	case syntax.Index:
		return strictPair(args, element)
	case syntax.Negate:
		return strict(c.negated("the operator -", args[0]), function.Negate)
	case syntax.Add, syntax.Subtract, syntax.Multiply, syntax.Divide, syntax.Remainder:
		f := c.arithmetic(e, args)
		if e.Find(check.OpVariable) == nil {
			return f
		}
		return func(row types.Row) any {
			v := f(row)
			c.nullOperand = c.nullOperand || v == nil
			return v
		}
	}
	f := c.predicate(e, args)
	if f == nil {
		c.err = fmt.Errorf("the plan has the unknown operator %s; upgrade this server", e.Op)
	}
	return f
}

// strict applies f to an operand that is not NULL.
func strict(operand Func, f func(any) any) Func {
	return func(row types.Row) any {
		if v := operand(row); v != nil {
			return f(v)
		}
		return nil
	}
}

// strictPair is strict for two operands.
func strictPair(args []Func, f func(a, b any) any) Func {
	left, right := args[0], args[1]
	return func(row types.Row) any {
		if a, b := left(row), right(row); a != nil && b != nil {
			return f(a, b)
		}
		return nil
	}
}

// choose returns the result that follows the first value that equals want, or else the last one.
func choose(args []Func, row types.Row, want any) any {
	for i := 0; want != nil && i+1 < len(args); i += 2 {
		if types.Equal(args[i](row), want) {
			return args[i+1](row)
		}
	}
	return args[len(args)-1](row)
}

// mapOf returns the map of some keys, each followed by its value.
func mapOf(values types.Row) any {
	m := make(types.Map, len(values)/2)
	for i := range m {
		m[i] = types.Entry{Key: values[2*i], Value: values[2*i+1]}
	}

	return m.Distinct()
}

func element(collection, index any) any {
	if m, ok := collection.(types.Map); ok {
		return m.Get(index)
	}
	array, i := collection.([]any), index.(int64)
	if i < 0 {
		i += int64(len(array)) + 1
	}
	if i < 1 || i > int64(len(array)) {
		return nil
	}
	return array[i-1]
}

func (c *Compiler) lambda(e *check.Expr, body Func) Func {
	first, last := e.Index, e.Index+e.Params
	for len(c.variables) < last {
		c.variables = append(c.variables, nil)
	}

	nodes := 0
	e.Walk(func(*check.Expr) { nodes++ })

	var current types.Row
	var call any = function.Lambda(func(x, y, z any) any {
		c.steps++
		if c.Meter.Work(nodes) != nil || c.steps > MaxSteps { // the whole expression fails
			return nil
		}
		copy(c.variables[first:last], []any{x, y, z})
		return body(current)
	})
	return func(row types.Row) any {
		current = row
		return call
	}
}

// Resolve returns the call that an expression of a function means. It returns nil and sets Err if there is none.
func (c *Compiler) Resolve(e *check.Expr) *function.Call {
	args := make([]function.Arg, len(e.Args))
	for i, arg := range e.Args {
		args[i] = arg.Arg()
	}
	lookup := c.Functions.Lookup
	if e.Standard {
		lookup = c.Functions.LookupStandard
	}
	if f := lookup(e.Name); f != nil {
		call, err := f.Resolve(args)
		if err == nil && e.Type.Micro {
			call.Refine()
		}
		if err == nil && call.Result.Equal(e.Type) {
			call.SetZone(c.zoneOf(e))
			return call
		}
	}
	c.err = fmt.Errorf("the plan calls a variant of %s that this version lacks; upgrade this server", e.Name)
	return nil
}

// zoneOf returns the zone of an expression, or nil. It sets Err if this server lacks the zone.
func (c *Compiler) zoneOf(e *check.Expr) *types.Zone {
	if e.Zone == "" {
		return nil
	}

	if c.zone == nil || c.zone.Name != e.Zone {
		var err error
		if c.zone, err = types.FindZone(e.Zone); err != nil {
			c.err = fmt.Errorf("the plan has the unknown time zone %s; upgrade this server", e.Zone)
		}
	}
	return c.zone
}

func (c *Compiler) call(e *check.Expr, args []Func) Func {
	call := c.Resolve(e)
	if call == nil {
		return nil
	}
	if e.Name == "ABS" && !e.Standard {
		args[0] = c.negated(e.Name, args[0])
	}

	body, values := call.Body(c.Meter), make([]any, len(args))
	return func(row types.Row) any {
		outer := c.nullOperand
		for i, arg := range args {
			values[i] = arg(row)
		}
		c.nullOperand = false
		v, err := body(values)
		clear(values)      // or each call in the query would keep the arguments of some row
		if c.nullOperand { // as in ksqlDB, that fails the function of a lambda
			err = errNullInLambda
		}
		c.nullOperand = outer
		if err != nil {
			return c.Fail(e.Name, err)
		}
		return v
	}
}
