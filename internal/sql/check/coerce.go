package check

import (
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// cast converts an expression to a type that it can be cast to. A constant is converted at once.
func (c *Checker) cast(e *Expr, to types.Type) *Expr { return castIn(c.zone(), e, to) }

// castIn is cast in a zone, which may be nil.
func castIn(zone *types.Zone, e *Expr, to types.Type) *Expr {
	if e.Type.Equal(to) {
		return e
	}
	out := &Expr{Op: OpCast, Args: []*Expr{e}, Type: to}
	if zone != nil && to.Contains(types.Type.IsTemporal) {
		out.Zone = zone.Name
	}
	if e.Op == OpConstant {
		if v, err := types.Cast(e.Type.In(zone), to.In(zone)).Apply(e.Value.V); err == nil {
			out = constant(v, to)
		}
	}
	out.Source, out.param = e.Source, e.param
	return out
}

// Widen converts two expressions to a type that holds both, and reports whether there is one.
// They are the operands of a checked comparison, so they need no time zone any more.
func Widen(a, b *Expr) (*Expr, *Expr, bool) { return widenIn(nil, a, b) }

func widenIn(zone *types.Zone, a, b *Expr) (*Expr, *Expr, bool) {
	t, ok := types.Common(a.Type, b.Type)
	if !ok {
		return a, b, false
	}
	return castIn(zone, a, t), castIn(zone, b, t), true
}

// Convert returns an expression with another type, if that holds all its values.
func (c *Checker) Convert(e *Expr, to types.Type) (*Expr, bool) {
	e = c.conform(e, to)
	if e.Op == OpConstant && e.Type.IsNumber() && to.IsNumber() {
		converted := c.cast(e, to)
		return converted, converted.Op == OpConstant && types.Equal(converted.Value.V, e.Value.V)
	}
	if common, ok := types.Common(to, e.Type); !ok || !common.Equal(to) {
		return e, false
	}
	return c.cast(e, to), true
}

// Assign converts a value for a column: a number may become another kind of number, and a literal any type that can hold it.
func (c *Checker) Assign(e *Expr, to types.Field) (*Expr, error) {
	e, err := c.adopt(e, to.Type)
	if err != nil {
		return nil, err
	}
	if common, ok := types.Common(to.Type, e.Type); !ok || len(common.Fields) != len(to.Type.Fields) {
		return nil, e.Failf(sqlstate.DatatypeMismatch,
			"the column %s is of type %s, and %s is of type %s; add a CAST", syntax.Spell(to.Name), to.Type, e, e.Type)
	}
	return c.conform(e, to.Type), nil
}

// typeParam converts a parameter without a type, and returns other expressions as they are.
func (c *Checker) typeParam(e *Expr, to types.Type) (*Expr, error) {
	if !e.untyped {
		return c.preciseParam(e, to), nil
	}
	return c.adopt(e, to)
}

// unify converts expressions, in place, to a type that holds them all. Literals adapt to the expressions before them.
func (c *Checker) unify(exprs []*Expr, what string) (common types.Type, err error) {
	common = types.Of(types.KindNull)
	for _, untyped := range []bool{false, true} {
		for i, e := range exprs {
			if e.untyped != untyped {
				continue
			}
			if exprs[i], err = c.adopt(e, common); err != nil {
				return common, err
			}
			wider, ok := types.Common(common, exprs[i].Type)
			if !ok {
				return common, e.Failf(sqlstate.DatatypeMismatch,
					"%s need one type, but %s is of type %s instead of %s; add a CAST", what, e, e.Type, common)
			}
			common = wider
		}
	}
	for i, e := range exprs {
		exprs[i] = c.cast(e, common)
	}
	return common, nil
}

// adopt converts the literals in an expression towards a type. A number stays as wide as it has to be.
func (c *Checker) adopt(e *Expr, to types.Type) (_ *Expr, err error) {
	c.Meter.Check()

	out := *e
	out.Args = slices.Clone(e.Args)
	switch {
	case to.Kind == types.KindNull:
		return e, nil
	case e.Op == OpConstant:
		return c.adoptConstant(c.preciseParam(e, to), to)
	case e.Op == syntax.Array && to.Kind == types.KindArray, e.Op == syntax.Map && to.Kind == types.KindMap:
		for i := 0; err == nil && i < len(e.Args); i++ {
			part := to.Elem
			if e.Op == syntax.Map && i%2 == 0 {
				part = to.Key
			}
			out.Args[i], err = c.adopt(e.Args[i], *part)
		}
		if err == nil {
			err = c.typeCollection(&out)
		}
	case e.Op == OpStruct && to.Kind == types.KindStruct:
		out.Type = types.StructOf(slices.Clone(e.Type.Fields)...)
		for i, f := range e.Type.Fields {
			if j := to.FieldIndex(f.Name); j >= 0 && err == nil {
				if out.Args[i], err = c.adopt(e.Args[i], to.Fields[j].Type); err == nil {
					out.Type.Fields[i].Type = out.Args[i].Type
				}
			}
		}
	}
	return &out, err
}

func (c *Checker) adoptConstant(e *Expr, to types.Type) (*Expr, error) {
	isParsable := !to.IsNested() || e.untyped && to.Kind == types.KindArray && !to.Elem.IsNested()
	if isParsable && to.Kind == types.KindArray && to.Elem.Kind == types.KindDecimal {
		to = types.ArrayOf(types.Numeric()) // so that no element is rounded
	}
	if e.untyped && isParsable && e.Value.V == nil {
		c.Params[e.param-1].Type = to
	}
	out := constant(nil, to)
	out.Source, out.param = e.Source, e.param
	text, isText := e.Value.V.(string)
	switch {
	case e.Type.Kind == types.KindString && e.Value.V == nil:
		return out, nil
	case to.Kind == types.KindString && (e.Type.IsNumber() || e.Type.Kind == types.KindBoolean):
		return c.cast(e, to), nil
	case !isText || !isParsable || e.Type.Kind != types.KindString && types.StandardCast(e.Type, to) == nil,
		to.Kind == types.KindBytes && !e.untyped:
		return e, nil
	}

	var err error
	if to.IsNested() || c.Standard && !to.IsNumber() {
		out.Value.V, out.Type, err = c.parseConstant(text, to)
	} else {
		out.Value.V, out.Type, err = parseLiteral(text, to)
	}
	if err != nil {
		return nil, e.Errorf("%s cannot be used as %s: %v", e, to, err)
	}
	return out, nil
}

func parseLiteral(text string, to types.Type) (any, types.Type, error) {
	switch to.Kind {
	case types.KindBoolean:
		if v, ok := types.ParseBoolean(text); ok {
			return v, to, nil
		}
		return nil, to, errors.New("write TRUE or FALSE")
	case types.KindBytes:
		digits, ok := strings.CutPrefix(text, `\x`)
		if v, err := hex.DecodeString(digits); ok && err == nil {
			return v, to, nil
		}
		return nil, to, errors.New(`write \x and hexadecimal digits`)
	case types.KindInt, types.KindBigInt, types.KindDecimal:
		d, err := types.ParseDecimal(strings.TrimSpace(text))
		switch {
		case err != nil:
			return nil, to, sqlstate.InvalidTextRepresentation.Wrap(err)
		case to.Kind == types.KindDecimal || strings.ContainsAny(text, ".eE") || types.DecimalFromInt(d.Int()).Compare(d) != 0:
			return d, d.Type(), nil
		case to.Kind == types.KindInt && d.Int() == int64(int32(d.Int())):
			return int32(d.Int()), to, nil
		}
		return d.Int(), types.Of(types.KindBigInt), nil
	}
	v, err := types.Cast(types.Of(types.KindString), to)(text)
	return v, to, err
}
