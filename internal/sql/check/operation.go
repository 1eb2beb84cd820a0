package check

import (
	"cmp"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

func (c *Checker) operation(e *syntax.Operation) (*Expr, error) {
	args, err := c.checkAll(e.Args)
	if err != nil {
		return nil, err
	}
	out := &Expr{Op: e.Op, Args: args, Type: types.Of(types.KindBoolean), Source: e.Node}
	out.Standard = c.Standard && dependsOnDialect(e.Op)
	if call, err := c.jsonOperation(out); call != nil || err != nil {
		return call, err
	}

	switch e.Op {
	case syntax.Concatenate:
		return c.concatenate(out)
	case syntax.Member, syntax.MemberText:
		return c.member(out)
	case syntax.Any:
		err = c.anyElement(out)
	case syntax.And, syntax.Or, syntax.Not:
		for i := 0; err == nil && i < len(args); i++ {
			args[i], err = c.Condition(args[i], string(e.Op))
		}
	case syntax.IsNull:
	case syntax.In:
		if err = cmp.Or(c.convertRowTimes(e.Op, args), c.alignUUIDs(args)); err == nil {
			_, err = c.unify(args, "the values of IN")
		}
	case syntax.Like:
		err = c.like(out)
	case syntax.Add, syntax.Subtract, syntax.Multiply, syntax.Divide, syntax.Remainder:
		err = c.arithmetic(out)
	case syntax.Negate:
		err = c.negate(out)
	case syntax.Index:
		err = c.index(out)
	case syntax.Array, syntax.Map:
		err = c.typeCollection(out)
	default:
		err = c.comparison(out)
	}

	out.Type.IsOID = false // arithmetic can leave their range
	return out, err
}

func dependsOnDialect(op syntax.Operator) bool {
	switch op {
	case syntax.And, syntax.Or, syntax.Not, syntax.IsNull, syntax.IsDistinct, syntax.Array, syntax.Map:
		return false
	}

	return true
}

// typeParams gives a parameter on one side the type of the other.
func (c *Checker) typeParams(a, b **Expr) (err error) {
	if *a, err = c.typeParam(*a, (*b).Type); err == nil {
		*b, err = c.typeParam(*b, (*a).Type)
	}
	return err
}

// comparison checks the first operand against each of the others. Numbers, and dates with timestamps, need no conversion.
func (c *Checker) comparison(e *Expr) error {
	if err := cmp.Or(c.convertRowTimes(e.Op, e.Args), c.alignUUIDs(e.Args)); err != nil {
		return err
	}
	ordered := e.Op != syntax.Equal && e.Op != syntax.NotEqual && e.Op != syntax.IsDistinct
	for i := 1; i < len(e.Args); i++ {
		a, b := &e.Args[0], &e.Args[i]
		err := c.typeParams(a, b)
		if err == nil {
			*a, err = c.readAsTime(*a, (*b).Type)
		}
		if err == nil {
			*b, err = c.readAsTime(*b, (*a).Type)
		}
		if err != nil {
			return err
		}
		x, y := (*a).Type, (*b).Type
		isNull := func(e *Expr) bool { return e.Type.Kind == types.KindNull && e.param == 0 }
		if (isNull(*a) || isNull(*b)) && e.Op != syntax.IsDistinct && !c.Standard {
			return e.Errorf("a comparison with NULL is never true; use IS NULL or IS NOT NULL")
		}
		if c.Standard && x.Kind == types.KindDouble && y.IsNumber() && (*b).Op == OpConstant {
			*b = c.cast(*b, x) // once, instead of for each row
		}
		if x.IsNumber() && y.IsNumber() || x.IsTemporal() && y.IsTemporal() && (x.Kind == types.KindTime) == (y.Kind == types.KindTime) {
			continue
		}
		if ordered && !c.hasOrder(x) {
			return e.Failf(sqlstate.UndefinedFunction,
				"%s has no order, so %s cannot compare %s; use = or <>", x, e.Op, *a)
		}
		var ok bool
		if *a, *b, ok = widenIn(c.zone(), *a, *b); !ok {
			return e.Failf(sqlstate.UndefinedFunction,
				"%s of type %s cannot be compared with %s of type %s; add a CAST", *a, x, *b, y)
		}
	}

	c.alignZones(e.Args)
	return nil
}

func (c *Checker) hasOrder(t types.Type) bool {
	if c.Standard {
		return !t.Has(types.KindMap) && !t.Has(types.KindJSON)
	}

	return !t.IsNested() && t.Kind != types.KindBoolean && t.Kind != types.KindJSON
}

// readAsTime converts text that is compared with a date, a time or a timestamp.
func (c *Checker) readAsTime(e *Expr, other types.Type) (*Expr, error) {
	if e.Type.Kind != types.KindString || !other.IsTemporal() {
		return e, nil
	}
	if c.Standard && e.Op != OpConstant && other.Kind == types.KindDate {
		other = types.Of(types.KindTimestamp) // a column of text may have times of day too
	}
	if e.Op != OpConstant {
		other = c.refined(other)
	}

	e, err := c.adopt(e, other)
	if err != nil {
		return nil, err
	}
	if e.Type.IsTemporal() {
		return e, nil
	}
	return c.cast(e, other), nil
}

func (c *Checker) like(e *Expr) error {
	for _, arg := range e.Args {
		if !arg.Type.IsText() && arg.Type.Kind != types.KindNull {
			return arg.Failf(sqlstate.UndefinedFunction,
				"LIKE needs text, and %s is of type %s; add a CAST", arg, arg.Type)
		}
	}
	if len(e.Args) == 3 {
		escape, isText := e.Args[2].Value.V.(string)
		if utf8.RuneCountInString(escape) != 1 && !(c.Standard && isText && escape == "") {
			return e.Args[2].Errorf("ESCAPE needs one character in single quotes")
		}
	}
	return nil
}

func (c *Checker) index(e *Expr) (err error) {
	collection, want := e.Args[0].Type, types.Of(types.KindBigInt)
	if collection.Kind == types.KindMap {
		want = *collection.Key
	} else if collection.Kind != types.KindArray {
		return e.Failf(sqlstate.DatatypeMismatch,
			"[] needs an ARRAY or a MAP, and %s is of type %s; for a field of a struct, use ->", e.Args[0], collection)
	}
	index, err := c.typeParam(e.Args[1], want)
	if err != nil {
		return err
	}
	if common, ok := types.Common(want, index.Type); !ok || !common.Equal(want) {
		return index.Failf(sqlstate.DatatypeMismatch,
			"the index of %s must be of type %s, and %s is of type %s; add a CAST", e.Args[0], want, index, index.Type)
	}
	e.Args[1], e.Type = c.cast(index, want), *collection.Elem
	return nil
}

// typeCollection gives ARRAY[…] or MAP(…) its type.
func (c *Checker) typeCollection(e *Expr) error {
	parts := []string{"the elements of an array"}
	if e.Op == syntax.Map {
		parts = []string{"the keys of a map", "the values of a map"}
	}
	found := make([]types.Type, len(parts))
	for p, what := range parts {
		var exprs []*Expr
		for i := p; i < len(e.Args); i += len(parts) {
			exprs = append(exprs, e.Args[i])
		}
		var err error
		if found[p], err = c.unify(exprs, what); err != nil {
			return err
		}
		if found[p].Kind == types.KindNull && !(c.Standard && e.Op == syntax.Array) { // a cast can follow
			return e.Errorf("%s have no type, because there are none or all are NULL; add one, or write CAST(NULL AS type)", what)
		}
		for i, converted := range exprs {
			e.Args[p+i*len(parts)] = converted
		}
	}
	if e.Type = types.ArrayOf(found[0]); e.Op == syntax.Map {
		e.Type = types.MapOf(found[0], found[1])
	}
	return nil
}
