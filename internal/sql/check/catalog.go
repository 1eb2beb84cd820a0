package check

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// This file has the forms whose functions only a query on Postgres's catalog has in its library.

// isSessionKeyword reports whether a name such as CURRENT_USER calls a function without parentheses.
func (c *Checker) isSessionKeyword(e *syntax.Column) bool {
	switch e.Name.Value {
	case "CURRENT_USER", "SESSION_USER", "CURRENT_ROLE", "USER", "CURRENT_SCHEMA", "CURRENT_CATALOG":
		return e.Qualifier.Value == "" && !e.Name.Quoted && c.Functions.LookupStandard(e.Name.Value) != nil
	}

	return false
}

// objectCast checks a cast to or from a type such as regclass. The function REGCLASS finds the number for a name, and
// REGCLASSOUT the name for a number.
func (c *Checker) objectCast(value *Expr, e *syntax.Cast) (*Expr, error) {
	if object := e.Type.Identifies(); object != types.NoObject {
		out, err := c.apply(object.String(), e.Node, value)
		if err != nil {
			return nil, err
		}
		if !out.Type.Equal(e.Type) {
			return nil, e.Pos.Failf(sqlstate.CannotCoerce,
				"%s of type %s cannot be cast to %s; add or remove []", value, value.Type, object)
		}

		out.Type = e.Type
		return out, nil
	}

	function := types.NoObject.String()
	if e.Type.Has(types.KindString) {
		function = value.Type.Identifies().String() + "OUT"
	}

	plain, err := c.apply(function, e.Node, value)
	if err != nil {
		return nil, err
	}
	return c.standardCast(plain, e.Type, e.Pos)
}

// shown returns the name for a value of a type such as regclass, and any other expression as it is.
func (c *Checker) shown(e *Expr) (*Expr, error) {
	if object := e.Type.Identifies(); object != types.NoObject {
		return c.apply(object.String()+"OUT", e.Source, e)
	}

	return e, nil
}

// writesText reports whether a function writes arguments of any type as text or as JSON.
func writesText(function string) bool {
	names := []string{
		"CONCAT", "CONCAT_WS", "FORMAT", "ARRAY_TO_STRING", "ARRAY_JOIN", "QUOTE_LITERAL", "QUOTE_NULLABLE",
	}
	return slices.Contains(names, function) || strings.Contains(function, "JSON")
}
