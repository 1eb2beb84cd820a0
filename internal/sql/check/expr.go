// Package check resolves the names in an expression and gives it a type. Its result is a tree that plans store as JSON, and that
// package eval runs.
package check

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// The operators that checked expressions have in addition to the ones of package syntax. Stored plans contain these names.
const (
	OpConstant  syntax.Operator = "CONSTANT"  // Value
	OpColumn    syntax.Operator = "COLUMN"    // Index in the row
	OpVariable  syntax.Operator = "VARIABLE"  // Index among the variables of the enclosing lambdas
	OpOuter     syntax.Operator = "OUTER"     // the value that a dependent join has bound to the slot Index
	OpLambda    syntax.Operator = "LAMBDA"    // the body; its Params variables start at Index
	OpCall      syntax.Operator = "CALL"      // the scalar function Name
	OpAggregate syntax.Operator = "AGGREGATE" // the aggregate function Name
	OpExplode   syntax.Operator = "EXPLODE"   // the table function Name
	OpCast      syntax.Operator = "CAST"      // to the expression's type
	OpField     syntax.Operator = "FIELD"     // the field Index of a struct
	OpStruct    syntax.Operator = "STRUCT"    // the values of the fields
	OpCase      syntax.Operator = "CASE"      // each condition with its result, and then the default
	OpSwitch    syntax.Operator = "SWITCH"    // an operand, and then as for CASE with values instead of conditions
)

// Expr is an expression with a type. The operands of arithmetic have one kind, and the arguments of a function have the types
// that it takes. An Expr does not change once it is built.
type Expr struct {
	Op       syntax.Operator `json:"op"`
	Type     types.Type      `json:"type"`
	Args     []*Expr         `json:"args,omitempty"`
	Index    int             `json:"index,omitempty"`
	Params   int             `json:"params,omitempty"`
	Name     string          `json:"name,omitempty"`
	Distinct bool            `json:"distinct,omitempty"`
	Value    Constant        `json:"value,omitzero"`
	// Standard gives the operator, the cast or the function the meaning that it has in Postgres. Plans of versions 1
	// and 2 do not have it.
	Standard bool `json:"standard,omitempty"`
	// Zone names the session's time zone in an operation on times. Without it, the operation works in UTC, and reads
	// and writes times as in plans of version 3.
	Zone string `json:"zone,omitempty"`
	// Source is where the expression was written. It is not stored.
	Source syntax.Node `json:"-"`

	isRowTime bool // it is ROWTIME, a bound of a window, or MIN or MAX of those, and so can be used as a time
	param     int  // the number of the parameter that gave this constant, or 0
	untyped   bool // it is the text of a parameter or of a standard literal, which takes the type that its place needs
}

// Constant is a value that JSON stores exactly.
type Constant struct{ V any }

// IsZero reports whether the value is NULL.
func (c Constant) IsZero() bool { return c.V == nil }

// MarshalJSON writes the internal encoding as base64.
func (c Constant) MarshalJSON() ([]byte, error) { return json.Marshal(c.encoded()) }

// UnmarshalJSON reverses MarshalJSON.
func (c *Constant) UnmarshalJSON(text []byte) error {
	var data []byte
	if err := json.Unmarshal(text, &data); err != nil {
		return err
	}
	row, err := types.DecodeRow(data, 1)
	if err == nil {
		c.V = row[0]
	}
	return err
}

// equal reports whether two constants are stored alike.
func (c Constant) equal(other Constant) bool {
	switch c.V.(type) {
	case nil, bool, int32, int64, string:
		return c.V == other.V
	}

	return bytes.Equal(c.encoded(), other.encoded())
}

func (c Constant) encoded() []byte { return types.AppendRow(nil, types.Row{c.V}) }

// ColumnAt returns the expression for a column of a row.
func ColumnAt(index int, t types.Type) *Expr { return &Expr{Op: OpColumn, Index: index, Type: t} }

// At returns the expression for a column that has the value of e.
func (e *Expr) At(index int) *Expr {
	return &Expr{Op: OpColumn, Index: index, Type: e.Type, Source: e.Source, isRowTime: e.isRowTime}
}

// Equal reports whether two expressions are the same, however they were spelled.
func (e *Expr) Equal(o *Expr) bool {
	return e.Op == o.Op && e.Index == o.Index && e.Name == o.Name && e.Distinct == o.Distinct && e.Type.Equal(o.Type) &&
		e.Standard == o.Standard && e.Zone == o.Zone &&
		slices.EqualFunc(e.Args, o.Args, (*Expr).Equal) && (e.Op != OpConstant || e.Value.equal(o.Value))
}

// Size estimates the memory that an expression takes in a plan and as code, without its arguments.
func (e *Expr) Size() int {
	const nodeBytes = 400

	return nodeBytes + e.Type.Size() + types.Size(e.Value.V)
}

// TreeSize is Size with the arguments.
func (e *Expr) TreeSize() (size int) {
	e.Walk(func(e *Expr) { size += e.Size() })
	return size
}

// Walk calls visit for the expression and for all expressions inside it.
func (e *Expr) Walk(visit func(*Expr)) {
	visit(e)
	for _, arg := range e.Args {
		arg.Walk(visit)
	}
}

// Find returns the first expression inside e that has an operator, or nil.
func (e *Expr) Find(op syntax.Operator) (found *Expr) {
	e.Walk(func(e *Expr) {
		if found == nil && e.Op == op {
			found = e
		}
	})
	return found
}

// Rewrite returns a copy in which replace has replaced expressions, from the outside in. replace returns nil to look inside one.
func (e *Expr) Rewrite(replace func(*Expr) *Expr) *Expr {
	if replacement := replace(e); replacement != nil {
		return replacement
	}
	out := *e
	out.Args = make([]*Expr, len(e.Args))
	for i, arg := range e.Args {
		out.Args[i] = arg.Rewrite(replace)
	}
	return &out
}

// Conjuncts returns the conditions that AND joins in e.
func (e *Expr) Conjuncts() []*Expr {
	if e.Op != syntax.And {
		return []*Expr{e}
	}
	return append(e.Args[0].Conjuncts(), e.Args[1].Conjuncts()...)
}

// Errorf returns an error at the place of the expression.
func (e *Expr) Errorf(format string, args ...any) error { return e.Source.Pos.Errorf(format, args...) }

// Failf is Errorf with a code.
func (e *Expr) Failf(code sqlstate.Code, format string, args ...any) error {
	return e.Source.Pos.Failf(code, format, args...)
}

// IsNow reports whether the expression is the call that Checker.KeepsNow leaves for the current time.
func (e *Expr) IsNow() bool { return e.Op == OpCall && e.Name == "NOW" }

// String returns the expression as it was written, shortened for a message.
func (e *Expr) String() string { return syntax.Shorten(e.Source.Text) }
