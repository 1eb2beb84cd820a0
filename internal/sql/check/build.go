package check

import (
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Literal returns the expression for a constant.
func Literal(value any, t types.Type) *Expr { return constant(value, t) }

// Bool returns the expression for TRUE or FALSE.
func Bool(value bool) *Expr { return constant(value, types.Of(types.KindBoolean)) }

// Predicate returns an operation with a BOOLEAN result, for operands that need no conversion.
func Predicate(op syntax.Operator, args ...*Expr) *Expr {
	return &Expr{Op: op, Args: args, Type: types.Of(types.KindBoolean), Source: args[0].Source}
}

// Not negates a condition.
func Not(e *Expr) *Expr { return Predicate(syntax.Not, e) }

// And joins the conditions that are not nil. It returns nil if there are none.
func And(conditions ...*Expr) *Expr { return join(syntax.And, conditions) }

// Or is like And.
func Or(conditions ...*Expr) *Expr { return join(syntax.Or, conditions) }

func join(op syntax.Operator, conditions []*Expr) *Expr {
	switch len(conditions) {
	case 0:
		return nil
	case 1:
		return conditions[0]
	}

	half := (len(conditions) + 1) / 2 // a balanced tree stays shallow
	left, right := join(op, conditions[:half]), join(op, conditions[half:])
	switch {
	case left == nil:
		return right
	case right == nil:
		return left
	}

	return Predicate(op, left, right)
}

// If returns then where a condition is true, and otherwise elsewhere. Both have one type. A nil condition is true.
func If(condition, then, otherwise *Expr) *Expr {
	if condition == nil {
		return then
	}

	return &Expr{Op: OpCase, Args: []*Expr{condition, then, otherwise}, Type: then.Type, Source: then.Source}
}

// IsVolatile reports whether an expression can be true once and false the next time. A clock only moves on.
func (e *Expr) IsVolatile() (volatile bool) {
	e.Walk(func(e *Expr) {
		volatile = volatile || e.Op == OpCall && (e.Name == "RANDOM" || e.Name == "UUID" || e.Name == "GEN_RANDOM_UUID")
	})

	return volatile
}
