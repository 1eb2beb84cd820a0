package function

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// Arg describes an argument of a call.
type Arg struct {
	// Type is the type of a value. A lambda has none.
	Type types.Type
	// Constant says that the argument is a literal, and Value is its value.
	Constant bool
	Value    any
	// Lambda is nil unless the argument is a lambda. Given the types of the lambda's parameters, it returns the type of its result.
	Lambda func(params []types.Type) (types.Type, error)
	// Params is the number of the lambda's parameters.
	Params int
}

// Call is the variant of a function that fits the arguments of a call.
type Call struct {
	*Function
	// Args are the types to which the caller has to convert the arguments, and for a lambda its results.
	Args []types.Type
	// Result is the type of the result. For a table function, it is the type of each value.
	Result types.Type
	// Limit is the most values that an aggregate collects. The caller may set it; 0 means DefaultCollectLimit.
	Limit int
	// OnWarning is told about each row after which a limit keeps a value out of an aggregate's result, or a sum wraps around.
	// The caller may set it.
	OnWarning func(error)

	variant *Variant
	given   []Arg

	// meter is charged for the code from Body. held is what the running call has charged, and resultBytes the size of
	// its result so far.
	meter       *meter.Meter
	held        int
	resultBytes int
}

// Resolve chooses the variant that needs the fewest conversions of numbers, and among those the first. It calls each lambda once.
// Resolving a call again with its own Args gives the same call.
func (f *Function) Resolve(args []Arg) (*Call, error) {
	var best *Variant
	var bound bindings
	fewest := 0
	for _, v := range f.Variants {
		b := bindings{}
		if steps, ok := v.match(args, b); ok && (best == nil || steps < fewest) {
			best, bound, fewest = v, b, steps
		}
	}
	if best == nil {
		return nil, f.mismatch(args)
	}
	c := &Call{Function: f, Args: make([]types.Type, len(args)), variant: best, given: args}
	params, _ := best.paramsFor(len(args))
	for i, p := range params {
		if p.Constant && (!args[i].Constant || args[i].Value == nil) {
			return nil, fmt.Errorf("the argument %s of %s must be a literal", p.Name, f.Name)
		}
		if !p.pattern.lambda {
			c.Args[i] = bound.instance(p.pattern, args[i].Type)
		} else if err := c.resolveLambda(i, p.pattern, bound); err != nil {
			return nil, err
		}
	}
	if c.Result = bound.instance(best.result, types.Of(types.KindNull)); best.resultOf != nil {
		c.Result = best.resultOf(c.Args)
	}
	if best.resultFor != nil {
		c.Result = best.resultFor(c)
	}
	if slices.ContainsFunc(c.Args, types.Type.HasMicros) {
		c.Refine()
	}
	if c.Result.Has(types.KindNull) {
		return nil, fmt.Errorf("%s cannot tell its type from NULL; write CAST(NULL AS type)", f.Name)
	}
	if f.Kind == KindAggregate {
		_, err := c.Aggregator()
		return c, err
	}
	return c, nil
}

// Refine gives microseconds to a time that the call computes. Otherwise it has them only if an argument does.
func (c *Call) Refine() {
	if !c.variant.result.isVariable() {
		c.Result = c.Result.WithMicros()
	}
}

// SetZone makes the call treat times as a session in a zone does. The zone may be nil.
func (c *Call) SetZone(zone *types.Zone) {
	c.Result = c.Result.In(zone)
	for i, t := range c.Args {
		c.Args[i] = t.In(zone)
	}
}

func (v *Variant) match(args []Arg, b bindings) (steps int, ok bool) {
	params, ok := v.paramsFor(len(args))
	for i := 0; ok && i < len(args); i++ {
		if p := params[i].pattern; p.lambda || args[i].Lambda != nil {
			ok = p.lambda && args[i].Lambda != nil && args[i].Params == len(p.parts)-1
			continue
		}
		var n int
		n, ok = b.match(params[i].pattern, args[i].Type)
		steps += n
	}
	return steps, ok
}

func (c *Call) resolveLambda(i int, p pattern, b bindings) error {
	last := len(p.parts) - 1
	params := make([]types.Type, last)
	for j := range params {
		params[j] = b.instance(p.parts[j], types.Of(types.KindNull))
	}
	result, err := c.given[i].Lambda(params)
	if err != nil {
		return err
	}
	want := b.instance(p.parts[last], result)
	if want.Kind == types.KindNull {
		b[p.parts[last].name], want = result, result
	}
	// The type of a reduction's state is settled, because its lambda takes it too. A decimal may grow, and is cast back.
	if common, ok := types.Common(want, result); !ok || !common.Equal(want) && !(want.Kind == types.KindDecimal && common.Kind == want.Kind) {
		return fmt.Errorf("the lambda of %s must return %s, and returns %s; add a CAST", c.Name, want, result)
	}
	c.Args[i] = want
	return nil
}

func (f *Function) mismatch(args []Arg) error {
	given := make([]string, len(args))
	for i, a := range args {
		if given[i] = a.Type.String(); a.Lambda != nil {
			given[i] = fmt.Sprintf("a lambda with %d parameters", a.Params)
		}
	}
	signatures := make([]string, len(f.Variants))
	for i, v := range f.Variants {
		signatures[i] = f.Signature(v)
	}
	return sqlstate.UndefinedFunction.Errorf("%s does not take the arguments (%s); use %s",
		f.Name, strings.Join(given, ", "), strings.Join(signatures, " or "))
}

// Body returns the code of a scalar or table function, which charges m. Call it once.
func (c *Call) Body(m *meter.Meter) Body {
	c.meter = m

	body := c.metered(c.variant.bind(c))
	if c.variant.takesNull {
		return body
	}
	return func(args []any) (any, error) {
		if slices.ContainsFunc(args, isNull) {
			return nil, nil
		}
		return body(args)
	}
}

// Aggregator returns the code of an aggregate function.
func (c *Call) Aggregator() (*Aggregator, error) { return c.variant.aggregate(c) }

func isNull(v any) bool { return v == nil }
