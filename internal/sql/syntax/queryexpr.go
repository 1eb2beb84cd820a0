package syntax

// SubqueryKind says what an expression takes from the rows of a query.
type SubqueryKind string

// The kinds of subqueries. IN is = ANY.
const (
	ScalarQuery SubqueryKind = "SCALAR" // the value in its only row, or NULL
	ExistsQuery SubqueryKind = "EXISTS"
	AnyQuery    SubqueryKind = "ANY"
	AllQuery    SubqueryKind = "ALL"
	ArrayQuery  SubqueryKind = "ARRAY" // its values as an array
)

// Subquery is a query inside an expression.
type Subquery struct {
	Node
	Kind  SubqueryKind
	Query *Select
	// Op compares the Operands with each row, for ANY and ALL.
	Op       Operator
	Operands []Expr
}

// Row is a list of values in parentheses. It can only be compared.
type Row struct {
	Node
	Values []Expr
}

// CallClauses are the clauses that a call of an aggregate or window function may have.
type CallClauses struct {
	// OrderBy was in the parentheses of the call, unless WithinGroup is set.
	OrderBy     []Order
	WithinGroup bool
	Filter      Expr
	Over        *Over
}

// Over says which rows a window function sees.
type Over struct {
	Pos Pos
	// Base is the window of a WINDOW clause that this one extends, or empty.
	Base        Name
	PartitionBy []Expr
	OrderBy     []Order
	Frame       *Frame // nil if it is not given
}

// NamedWindow is a definition in a WINDOW clause.
type NamedWindow struct {
	Name Name
	Over *Over
}

// Frame is the part of a partition that a window function sees from one row.
type Frame struct {
	// Unit is ROWS, RANGE or GROUPS.
	Unit       string
	Start, End Bound
	// Exclude is CURRENT ROW, GROUP, TIES or empty.
	Exclude string
}

// BoundKind is where a frame starts or ends.
type BoundKind int

// The kinds of bounds, from the first row of a partition to the last.
const (
	UnboundedPreceding BoundKind = iota
	Preceding
	CurrentRow
	Following
	UnboundedFollowing
)

// Bound is the start or the end of a frame.
type Bound struct {
	Kind BoundKind
	// Offset is the distance for Preceding and Following.
	Offset Expr
}
