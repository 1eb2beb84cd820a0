package syntax

import (
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// This file has the forms that clients of Postgres use in their queries on its catalog.

// IsCatalogType reports whether a name in upper case is a type that needs Options.Catalog.
func IsCatalogType(name string) bool { return catalogType(name).Kind != "" }

// catalogType returns the zero Type for other names.
func catalogType(name string) types.Type {
	if name == "REGPROC" { // the catalog has the names of functions, and no numbers for them
		return types.Of(types.KindString)
	}

	for object := types.NoObject; object <= types.RoleObject; object++ {
		if name == object.String() {
			return object.Type()
		}
	}

	return types.Type{}
}

// namedOperator reads the rest of OPERATOR(pg_catalog.~), and the operand after it.
func (p *parser) namedOperator(first *token, left Expr) Expr {
	p.accept("PG_CATALOG", ".")

	pos := p.peek().pos
	var symbols strings.Builder
	for p.peek().kind == symbolToken && p.peek().upper != ")" {
		symbols.WriteString(p.next().text)
	}
	p.expect(")")

	symbol, isNegated := strings.CutPrefix(symbols.String(), "!")
	var e Expr
	switch symbol {
	case "~":
		e = p.operator(first, "REGEXP_LIKE", left, p.sum())
	case "~*":
		e = p.operator(first, "REGEXP_LIKE", left, p.sum(), p.literal(first, "i", types.KindString))
	case "~~":
		e = p.operation(first, Like, left, p.sum())
	case "=", "<>", "<", "<=", ">", ">=", "||", "+", "-", "*", "/", "%":
		e = p.operation(first, Operator(symbol), left, p.sum())
	default:
		p.refuse(pos, sqlstate.FeatureNotSupported,
			"OPERATOR(%s) is not supported; write the operator by itself", Shorten(symbols.String()))
	}

	if isNegated {
		return p.operation(first, Not, e)
	}
	return e
}

// collation reads what follows COLLATE. It accepts the names for the one order that text has.
func (p *parser) collation() {
	p.accept("PG_CATALOG", ".")

	switch name := p.name("a collation"); strings.ToUpper(name.Value) {
	case "DEFAULT", "C", "POSIX", "UCS_BASIC":
	default:
		p.fail(name.Pos, `the collation %s is not supported, because text sorts by code points; use "C"`,
			Shorten(name.Spelling))
	}
}
