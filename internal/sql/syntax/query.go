package syntax

import (
	"strings"
	"time"
)

// Select is a query. VALUES and set operations are relations that a Select reads with *.
type Select struct {
	isStatement
	Pos  Pos
	With []CommonTable
	// Recursive says that the queries of With may read their own rows.
	Recursive  bool
	Distinct   bool
	DistinctOn []Expr
	Items      []Item
	From       *Relation // nil if there is no FROM
	Joins      []Join
	Window     *Window
	Where      Expr
	GroupBy    []Expr
	// GroupingSets has indexes in GroupBy. It is nil for a plain GROUP BY.
	GroupingSets [][]int
	// DistinctSets says that equal grouping sets count once.
	DistinctSets bool
	PartitionBy  []Expr
	Having       Expr
	Windows      []NamedWindow
	Emit         Emit
	// IdleAfter is the duration of IDLE AFTER, or 0.
	IdleAfter time.Duration
	OrderBy   []Order
	// Limit and Offset use no columns. Each may be nil.
	Limit, Offset Expr
	// Analysis is nil unless the statement is EXPLAIN ANALYZE.
	Analysis *Analysis
}

// CommonTable is a query that WITH has named.
type CommonTable struct {
	Name Name
	// Columns renames the first columns of the query.
	Columns []Name
	Query   *Select
}

// Item is an item of SELECT.
type Item struct {
	Expr  Expr
	Alias Name
}

// Relation is what FROM or JOIN reads. It has one of Name, Query, Set, Values, Functions and First.
type Relation struct {
	Pos Pos
	// Name is a stream, a table, a topic or a query of WITH.
	Name Name
	// Schema and Local are the parts of a name such as public.orders. Without quotes, that can be a topic too, so Name
	// has all of it. Otherwise Name is Local.
	Schema, Local Name

	Query  *Select
	Set    *SetOperation
	Values [][]Expr
	// Functions give columns side by side. Ordinality adds one that numbers the rows.
	Functions  []*Call
	Ordinality bool
	// First and Joins are a join that is the operand of another.
	First *Relation
	Joins []Join

	// Lateral says that it may use the columns of the relations before it.
	Lateral bool
	Alias   Name
	// Columns renames its first columns.
	Columns []Name
}

// CutSchema returns what follows a schema and a dot in a name without quotes, and reports whether it begins with them.
func (n Name) CutSchema(schema string) (local Name, found bool) {
	prefix, rest, _ := strings.Cut(n.Spelling, ".")
	if n.Quoted || rest == "" || !strings.EqualFold(prefix, schema) {
		return n, false
	}

	n.Value, n.Spelling = strings.ToUpper(rest), rest
	return n, true
}

// SetOperator combines the rows of queries.
type SetOperator string

// The set operators.
const (
	Union     SetOperator = "UNION"
	Intersect SetOperator = "INTERSECT"
	Except    SetOperator = "EXCEPT"
)

// SetOperation applies a set operator. Only UNION can have more than two queries.
type SetOperation struct {
	Op      SetOperator
	All     bool
	Queries []*Select
}

// JoinKind says which rows without a match a join keeps.
type JoinKind string

// The kinds of joins. Stored plans contain these names.
const (
	InnerJoin JoinKind = "INNER"
	LeftJoin  JoinKind = "LEFT"
	RightJoin JoinKind = "RIGHT"
	FullJoin  JoinKind = "FULL"
)

// Join is a JOIN clause, or a comma in FROM. A cross join has none of On, Using and Natural.
type Join struct {
	Pos      Pos
	Kind     JoinKind
	Relation Relation
	Within   *Within
	// Grace is nil unless a table is followed by GRACE PERIOD.
	Grace   *time.Duration
	On      Expr
	Using   []Name
	Natural bool
}
