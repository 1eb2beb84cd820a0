package syntax

import (
	"strings"

	"github.com/klamm/klamm/internal/sql/types"
)

// foldNames marks the names that Postgres takes to be in lower case: the ones without quotes, and the ones that have
// lower case in double quotes. Backticks stay exact.
func (p *parser) foldNames() {
	for i := range p.tokens {
		t := &p.tokens[i]
		inDoubleQuotes := t.kind == quotedToken && p.text[t.start] == '"'
		t.folded = t.kind == wordToken || inDoubleQuotes && t.text == strings.ToLower(t.text)
	}
}

// Label returns the name that an alias gives: its Value, or in the standard dialect its lower case unless it has
// quotes.
func (n Name) Label() string {
	if n.folded {
		return strings.ToLower(n.Spelling)
	}

	return n.Value
}

// Lowered returns a stored name as the standard dialect shows it. A name that was declared without quotes is stored in
// upper case.
func Lowered(name string) string {
	if name == strings.ToUpper(name) {
		return strings.ToLower(name)
	}

	return name
}

// QuoteStandard puts a name in double quotes if the standard dialect needs them.
func QuoteStandard(name string) string {
	upper := strings.ToUpper(name)
	isPlain := name != "" && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz_0123456789") == "" && name[0] > '9'
	if isPlain && Spell(upper) == upper {
		return name
	}

	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

// LabelOf returns the name that Postgres gives to a column of a result that has no alias.
func LabelOf(e Expr) string {
	if label := ownLabel(e); label != "" {
		return label
	}

	switch e := e.(type) {
	case *Cast:
		if e.Type.Object != types.NoObject {
			return strings.ToLower(e.Type.Object.String())
		}
		return e.Type.CatalogName()
	case *Case:
		return "case"
	case *Operation:
		if e.Op == Index {
			return LabelOf(e.Args[0])
		}
	case *Literal:
		if e.Type.Kind == types.KindInterval {
			return "interval"
		}
	}

	return "?column?"
}

// ownLabel returns the label that a cast or CASE around the expression keeps, or "".
func ownLabel(e Expr) string {
	switch e := e.(type) {
	case *Column:
		return e.Name.Label()
	case *Field:
		return e.Name.Label()
	case *Call:
		return strings.ToLower(e.Name.Spelling) // an operator has none
	case *Cast:
		if e.isCall {
			return e.Type.CatalogName()
		}
		return ownLabel(e.Value)
	case *Case:
		return ownLabel(e.Else)
	case *Operation:
		if e.Op == Array {
			return "array"
		}
		if e.Op == Index {
			return ownLabel(e.Args[0])
		}
	}

	return ""
}
