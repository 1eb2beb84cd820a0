package syntax

import (
	"strings"

	"github.com/klamm/klamm/internal/sql/types"
)

// Name is the name of a source, a column or anything else that a statement refers to.
type Name struct {
	Pos Pos
	// Value is the name, in upper case unless it was in quotes. It is empty for a name that was left out.
	Value string
	// Spelling is the name in the case in which it was written.
	Spelling string
	Quoted   bool

	folded bool // it means its spelling in lower case, if that exists
}

// Find returns the indexes of the n candidates that the name refers to. A name without quotes that matches none exactly matches
// its own spelling, and then any case, so that the fields of a topic need no quotes.
func (n Name) Find(count int, candidate func(i int) string) (found []int) {
	if n.folded {
		found = Name{Value: n.Label(), Quoted: true}.Find(count, candidate)
	}
	for attempt := 0; attempt < 3 && len(found) == 0 && (attempt == 0 || !n.Quoted); attempt++ {
		for i := range count {
			switch name := candidate(i); {
			case attempt == 0 && name == n.Value, attempt == 1 && name == n.Spelling, attempt == 2 && strings.EqualFold(name, n.Value):
				found = append(found, i)
			}
		}
	}
	return found
}

// Node is what all expressions have.
type Node struct {
	Pos Pos
	// Text is the expression as it was written.
	Text   string
	height int
}

// Source returns where an expression is, and its text.
func (n *Node) Source() *Node { return n }

// Expr is an expression: one of the types that embed Node.
type Expr interface{ Source() *Node }

// Literal is a constant. A unit of time, such as DAYS, is one too.
type Literal struct {
	Node
	Value any
	Type  types.Type
}

// Param is a parameter such as $1.
type Param struct {
	Node
	Number int
}

// Column refers to a column, or to a variable of a lambda.
type Column struct {
	Node
	Qualifier, Name Name
}

// Operator is what an Operation does.
type Operator string

// The operators. Stored plans contain these names.
const (
	Or             Operator = "OR"
	And            Operator = "AND"
	Not            Operator = "NOT"
	Equal          Operator = "="
	NotEqual       Operator = "<>"
	Less           Operator = "<"
	LessOrEqual    Operator = "<="
	Greater        Operator = ">"
	GreaterOrEqual Operator = ">="
	IsDistinct     Operator = "IS DISTINCT FROM"
	IsNull         Operator = "IS NULL"
	Between        Operator = "BETWEEN" // the value, the lowest and the highest
	In             Operator = "IN"      // the value, and then the list
	Like           Operator = "LIKE"    // the text, the pattern and perhaps the escape character
	Add            Operator = "+"
	Subtract       Operator = "-"
	Multiply       Operator = "*"
	Divide         Operator = "/"
	Remainder      Operator = "%"
	Negate         Operator = "NEGATE"
	Index          Operator = "INDEX" // an array or a map, and the index or the key
	Array          Operator = "ARRAY" // the elements
	Map            Operator = "MAP"   // each key with its value
	Any            Operator = "ANY"   // a value, an array, and the comparison as text

	// These become calls when they are checked.
	Concatenate Operator = "||"
	Member      Operator = "->"
	MemberText  Operator = "->>"
)

// Operation applies an operator to its operands.
type Operation struct {
	Node
	Op   Operator
	Args []Expr
}

// Call calls a function. COUNT(*) has no arguments.
type Call struct {
	Node
	Name     Name
	Args     []Expr
	Distinct bool
	CallClauses
}

// Cast converts a value.
type Cast struct {
	Node
	Value Expr
	Type  types.Type
	// Digits is nil, or the digits after the point to which a time is rounded.
	Digits *int

	isCall bool // it is written as a function with the name of its type
}

// Field reads a field of a struct.
type Field struct {
	Node
	Struct Expr
	Name   Name
}

// Struct builds a struct.
type Struct struct {
	Node
	Names  []Name
	Values []Expr
}

// Case chooses the result of the first condition that holds. With an operand, the conditions are values to compare it with.
type Case struct {
	Node
	Operand, Else       Expr // each may be nil
	Conditions, Results []Expr
}

// Lambda is an anonymous function that is passed to a function, such as x => x + 1.
type Lambda struct {
	Node
	Params []Name
	Body   Expr
}

// Star selects all columns, the columns of one source, or the fields of a struct. It only occurs as an item of SELECT.
type Star struct {
	Node
	Qualifier Name
	Struct    Expr // nil unless it is s->*
}
