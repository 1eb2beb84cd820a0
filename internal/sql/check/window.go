package check

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// The operators of window functions. The planner moves them to steps, so no plan contains them.
const (
	// OpWindow has four arguments: an OpRanking or an OpFramed, an OpList of the partition's keys, an OpList of sort
	// keys, and an OpFrame.
	OpWindow  syntax.Operator = "WINDOW"
	OpRanking syntax.Operator = "RANKING" // the function Name, which only works with OVER
	OpFramed  syntax.Operator = "FRAMED"  // an OpAggregate that is computed for a frame, and not for a group
	OpList    syntax.Operator = "LIST"
	// OpFrame has the Name of its unit, and as arguments two bounds and an OpExclude.
	OpFrame   syntax.Operator = "FRAME"
	OpExclude syntax.Operator = "EXCLUDE" // its Name is syntax.Frame.Exclude
	// OpBound has the Index of a syntax.BoundKind. Its argument, if any, is a constant distance, or in a RANGE the
	// bound itself.
	OpBound syntax.Operator = "BOUND"
)

// windowFunction describes a function that only works with OVER.
type windowFunction struct {
	fewest, most int        // arguments
	result       types.Kind // or empty for the type of the first argument
	usage        string
}

// windowFunctions returns the window function with a name, or nil.
func windowFunctions(name string) *windowFunction {
	switch name {
	case "ROW_NUMBER", "RANK", "DENSE_RANK":
		return &windowFunction{result: types.KindBigInt}
	case "PERCENT_RANK", "CUME_DIST":
		return &windowFunction{result: types.KindDouble}
	case "NTILE":
		return &windowFunction{fewest: 1, most: 1, result: types.KindInt, usage: "buckets"}
	case "LAG", "LEAD":
		return &windowFunction{fewest: 1, most: 3, usage: "value [, offset [, default]]"}
	case "FIRST_VALUE", "LAST_VALUE":
		return &windowFunction{fewest: 1, most: 1, usage: "value"}
	case "NTH_VALUE":
		return &windowFunction{fewest: 2, most: 2, usage: "value, n"}
	}

	return nil
}

func (c *Checker) window(e *syntax.Call) (*Expr, error) {
	over, err := expandWindow(e.Over, c.Windows)
	if err != nil {
		return nil, err
	}

	call, err := c.windowCall(e)
	if err != nil {
		return nil, err
	}

	partition, err := c.checkAll(over.PartitionBy)
	if err != nil {
		return nil, err
	}

	order, err := c.sortKeys(over.OrderBy)
	if err != nil {
		return nil, err
	}

	frame, err := c.frame(over, order)
	if err != nil {
		return nil, err
	}

	args := []*Expr{call, {Op: OpList, Args: partition}, {Op: OpList, Args: order}, frame}
	for _, arg := range args {
		if inner := arg.Find(OpWindow); inner != nil {
			return nil, inner.Failf(sqlstate.WindowingError,
				"window functions cannot be nested; select %s in a subquery", inner)
		}
	}

	return &Expr{Op: OpWindow, Name: call.Name, Args: args, Type: call.Type}, nil
}

// expandWindow adds to a window what it takes from the one that it names.
func expandWindow(over *syntax.Over, defined []syntax.NamedWindow) (*syntax.Over, error) {
	if over.Base.Value == "" {
		return over, nil
	}

	name := syntax.Shorten(over.Base.Spelling)
	found := over.Base.Find(len(defined), func(i int) string { return defined[i].Name.Label() })
	switch {
	case len(found) == 0:
		return nil, over.Base.Pos.Failf(sqlstate.UndefinedObject,
			"there is no window %s; define it first, with WINDOW %[1]s AS (…)", name)
	case len(found) > 1:
		return nil, over.Base.Pos.Failf(sqlstate.WindowingError, "WINDOW defines %s twice; rename one", name)
	}

	base, err := expandWindow(defined[found[0]].Over, defined[:found[0]])
	if err != nil {
		return nil, err
	}

	addsOrder := over.OrderBy != nil
	if over.PartitionBy != nil || addsOrder && base.OrderBy != nil || base.Frame != nil && (addsOrder || over.Frame != nil) {
		return nil, over.Pos.Failf(sqlstate.WindowingError,
			"a window can only add an order or a frame that %s lacks; write it out in full", name)
	}

	out := *base
	out.Frame = cmp.Or(over.Frame, base.Frame)
	if addsOrder {
		out.OrderBy = over.OrderBy
	}

	return &out, nil
}

func (c *Checker) windowCall(e *syntax.Call) (*Expr, error) {
	if e.OrderBy != nil {
		return nil, e.Pos.Failf(sqlstate.FeatureNotSupported,
			"ORDER BY and WITHIN GROUP in a call with OVER are not supported; put the order in OVER")
	}
	if f := windowFunctions(e.Name.Value); f != nil {
		return c.ranking(e, f)
	}

	call, err := c.filteredCall(e)
	if err != nil {
		return nil, err
	}
	if call.Op != OpAggregate {
		return nil, e.Pos.Failf(sqlstate.WrongObjectType,
			"OVER needs a window function or an aggregate function, and %s is neither", e.Name.Value)
	}

	call.Op, call.Source = OpFramed, e.Node
	return call, nil
}

func (c *Checker) ranking(e *syntax.Call, f *windowFunction) (*Expr, error) {
	if len(e.Args) < f.fewest || len(e.Args) > f.most || e.Distinct || e.Filter != nil {
		return nil, e.Pos.Failf(sqlstate.UndefinedFunction,
			"the call does not fit %s(%s); it takes no DISTINCT and no FILTER", e.Name.Value, f.usage)
	}

	args, err := c.checkAll(e.Args)
	if err != nil {
		return nil, err
	}
	out := &Expr{Op: OpRanking, Name: e.Name.Value, Args: args, Type: types.Of(f.result), Source: e.Node}

	if len(args) == 3 {
		values := []*Expr{args[0], args[2]}
		if _, err := c.unify(values, "the value and the default of "+out.Name); err != nil {
			return nil, err
		}
		args[0], args[2] = values[0], values[1]
	}

	count := 0 // the index of the argument that counts rows
	if f.result == "" {
		out.Type = args[0].Type
		count = 1
	}
	if count < len(args) {
		args[count], err = c.wholeNumber(args[count], out.Name)
	}

	return out, err
}

// wholeNumber converts an expression to a BIGINT.
func (c *Checker) wholeNumber(e *Expr, user string) (*Expr, error) {
	long := types.Of(types.KindBigInt)

	e, err := c.typeParam(e, long)
	if err != nil {
		return nil, err
	}
	if !slices.Contains([]types.Kind{types.KindInt, types.KindBigInt, types.KindNull}, e.Type.Kind) {
		return nil, e.Failf(sqlstate.DatatypeMismatch,
			"%s needs a whole number, and %s is of type %s; add a CAST", user, e, e.Type)
	}

	return c.cast(e, long), nil
}

func (c *Checker) frame(over *syntax.Over, order []*Expr) (*Expr, error) {
	f := cmp.Or(over.Frame, &syntax.Frame{Unit: "RANGE", End: syntax.Bound{Kind: syntax.CurrentRow}})
	if f.Unit == "GROUPS" && len(order) == 0 {
		return nil, over.Pos.Failf(sqlstate.WindowingError,
			"GROUPS counts the values of ORDER BY; add one, or use ROWS")
	}

	out := &Expr{Op: OpFrame, Name: f.Unit}
	for _, b := range []syntax.Bound{f.Start, f.End} {
		bound := &Expr{Op: OpBound, Index: int(b.Kind)}
		if b.Offset != nil {
			offset, err := c.frameOffset(b, f.Unit, order)
			if err != nil {
				return nil, err
			}
			bound.Args = []*Expr{offset}
		}
		out.Args = append(out.Args, bound)
	}

	out.Args = append(out.Args, &Expr{Op: OpExclude, Name: f.Exclude})
	return out, nil
}

// frameOffset returns the argument of an OpBound.
func (c *Checker) frameOffset(b syntax.Bound, unit string, order []*Expr) (*Expr, error) {
	offset, err := c.check(b.Offset)
	if err != nil {
		return nil, err
	}

	// The rows must be sorted by the same type that their bounds have.
	if unit == "RANGE" && len(order) == 1 && offset.Type.Kind == types.KindInterval {
		order[0].Args[0] = c.asTimestamp(order[0].Args[0])
	}

	switch {
	case unit != "RANGE":
		offset, err = c.wholeNumber(offset, unit)
	case len(order) != 1:
		err = offset.Failf(sqlstate.WindowingError,
			"a RANGE with a distance needs ORDER BY with one expression; use ROWS or GROUPS instead")
	case order[0].Args[0].Type.Kind == types.KindString:
		err = offset.Errorf("a RANGE with a distance needs numbers or times, and %s is text; add a CAST", order[0].Args[0])
	case !order[0].Args[0].Type.IsTemporal():
		offset, err = c.typeParam(offset, order[0].Args[0].Type)
	case offset.Type.Kind == types.KindString:
		offset, err = c.adopt(offset, types.Of(types.KindInterval))
	}
	if err != nil {
		return nil, err
	}

	isDescribed := offset.param > 0 && offset.Value.V == nil // the statement is being prepared
	if !isDescribed && !isDistance(offset) {
		return nil, offset.Errorf("the distance of a frame must be a constant that is not negative, and %s is not", offset)
	}
	if unit != "RANGE" {
		return offset, nil
	}

	op := syntax.Add
	if isDescending := order[0].Index&Descending != 0; isDescending == (b.Kind == syntax.Following) {
		op = syntax.Subtract
	}

	key := order[0].Args[0]
	switch key.Type.Kind { // so that the bound cannot overflow
	case types.KindInt, types.KindBigInt:
		key = c.cast(key, key.Type.AsDecimal())
	case types.KindTime:
		return nil, offset.Failf(sqlstate.FeatureNotSupported,
			"a RANGE with a distance is not supported for a TIME; order by a TIMESTAMP")
	}

	return c.Apply(op, offset.Source, key, offset)
}

func isDistance(e *Expr) bool {
	switch {
	case e.Op != OpConstant || e.Value.V == nil:
		return false
	case e.Type.IsNumber():
		return types.Compare(e.Value.V, int32(0)) >= 0
	}

	return e.Type.Kind == types.KindInterval && types.Compare(e.Value.V, types.Interval{}) >= 0
}
