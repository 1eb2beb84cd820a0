package check

import (
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// This file has what the standard dialect checks in its own way, and the forms from Postgres that both dialects have.

// isNewType reports whether a type needs a plan that knows the standard dialect.
func isNewType(t types.Type) bool {
	return t.CheckStorable() != nil || t.Contains(func(t types.Type) bool { return t.Local })
}

// lookup returns the function that a name has in the dialect, or nil.
func (c *Checker) lookup(name string) *function.Function {
	if c.Standard {
		return c.Functions.LookupStandard(name)
	}

	return c.Functions.Lookup(name)
}

// apply returns the call of a function from Postgres that an operator stands for.
func (c *Checker) apply(name string, source syntax.Node, args ...*Expr) (*Expr, error) {
	described := make([]function.Arg, len(args))
	for i, arg := range args {
		described[i] = arg.Arg()
	}

	out := &Expr{Op: OpCall, Name: name, Args: args, Source: source}
	return c.bind(out, c.Functions.LookupStandard(name), described)
}

// standardCast checks CAST with Postgres's conversions.
func (c *Checker) standardCast(value *Expr, to types.Type, pos syntax.Pos) (*Expr, error) {
	if value.isRowTime && to.IsTemporal() {
		value = fromMillis(value)
	}
	if from := value.Type; to.IsUnconstrained() && from.IsNumber() && from.Kind != types.KindDouble {
		to = from.AsDecimal() // which keeps its zeros
	}

	convert := types.StandardCast(value.Type.In(c.zone()), to.In(c.zone()))
	if convert == nil {
		return nil, pos.Failf(sqlstate.CannotCoerce,
			"%s cannot be cast to %s; the reference of functions has other conversions, such as "+
				"TO_TIMESTAMP and EXTRACT", value.Type, to)
	}

	if value.Op == OpConstant {
		v, err := convert.Apply(value.Value.V)
		if err == nil {
			out := constant(v, to)
			out.param = value.param
			return out, nil
		}
		if value.Type.Kind == types.KindString {
			return nil, value.Errorf("%s cannot be cast to %s: %v", value, to, err)
		}
	}

	if value.Type.Equal(to) {
		return new(*value), nil
	}
	return c.zoned(&Expr{Op: OpCast, Args: []*Expr{value}, Type: to, Standard: true}), nil
}

// concatenate checks || of the standard dialect. One side has to be text, unless the operands are arrays or bytes.
func (c *Checker) concatenate(e *Expr) (*Expr, error) {
	a, b := e.Args[0], e.Args[1]
	isArray := func(e *Expr) bool { return e.Type.Kind == types.KindArray }
	isOpen := func(e *Expr) bool { return e.untyped || e.Type.Kind == types.KindNull }
	isText := func(e *Expr) bool { return e.Type.IsText() || e.Type.Kind == types.KindNull }

	switch {
	case isArray(a) && (isArray(b) || isOpen(b)), isOpen(a) && isArray(b):
		return c.apply("ARRAY_CAT", e.Source, a, b)
	case isArray(a):
		return c.apply("ARRAY_APPEND", e.Source, a, b)
	case isArray(b):
		return c.apply("ARRAY_PREPEND", e.Source, a, b)
	case a.Type.Kind == types.KindBytes || b.Type.Kind == types.KindBytes:
		return c.apply("TEXTCAT", e.Source, a, b)
	case !isText(a) && !isText(b):
		return nil, e.Failf(sqlstate.UndefinedFunction,
			"|| joins text, arrays or bytes, and %s has the types %s and %s; add a CAST",
			e, a.Type, b.Type)
	}

	a, _ = c.shown(a) // every number of an object has a name
	b, _ = c.shown(b)
	a, _ = c.standardCast(a, types.Of(types.KindString), e.Source.Pos) // everything can become text
	b, _ = c.standardCast(b, types.Of(types.KindString), e.Source.Pos)
	return c.apply("TEXTCAT", e.Source, a, b)
}

// member checks -> and ->>. The objects in a JSON topic are structs, so they work on those too.
func (c *Checker) member(e *Expr) (*Expr, error) {
	value, key := e.Args[0], e.Args[1]

	if name, isName := key.Value.V.(string); isName && value.Type.FieldIndex(name) >= 0 {
		field := FieldAt(value, value.Type.FieldIndex(name))
		if e.Op == syntax.Member {
			return field, nil
		}
		if !field.Type.IsNested() && field.Type.Kind != types.KindJSON {
			return c.standardCast(field, types.Of(types.KindString), e.Source.Pos)
		}
	}

	if value.Type.IsNested() {
		value = c.zoned(&Expr{Op: OpCast, Args: []*Expr{value}, Type: types.Of(types.KindJSON), Standard: true})
	}
	if kind := value.Type.Kind; kind != types.KindJSON && kind != types.KindString && kind != types.KindNull {
		return nil, e.Failf(sqlstate.UndefinedFunction,
			"%s needs JSON, text or a nested value, and %s is of type %s", e.Op, value, value.Type)
	}

	if e.Op == syntax.Member {
		return c.apply("JSONB_MEMBER", e.Source, value, key)
	}
	return c.apply("JSONB_MEMBER_TEXT", e.Source, value, key)
}

// anyElement checks a comparison with the elements of an array.
func (c *Checker) anyElement(e *Expr) error {
	value := e.Args[0]
	e.Name = e.Args[2].Value.V.(string)
	e.Standard = true

	array, err := c.typeParam(e.Args[1], types.ArrayOf(value.Type))
	if err != nil {
		return err
	}
	if array.Type.Kind == types.KindNull {
		array = c.cast(array, types.ArrayOf(value.Type))
	}
	if array.Type.Kind != types.KindArray {
		return array.Failf(sqlstate.WrongObjectType,
			"ANY and ALL need an array or a query, and %s is of type %s", array, array.Type)
	}

	if value, err = c.typeParam(value, *array.Type.Elem); err != nil {
		return err
	}
	if isUUID(value) && array.Type.Elem.IsText() {
		array = c.cast(array, types.ArrayOf(value.Type))
	} else if value.Type.IsText() && array.Type.Elem.Kind == types.KindUUID {
		value = asUUID(value)
	}

	common, ok := types.Common(value.Type, *array.Type.Elem)
	if !ok {
		return e.Failf(sqlstate.UndefinedFunction,
			"%s of type %s cannot be compared with the elements of %s; add a CAST",
			value, value.Type, array.Type)
	}

	e.Args = []*Expr{c.cast(value, common), c.cast(array, types.ArrayOf(common))}
	return nil
}
