package plan

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/types"
)

// The operators in this file need all rows of their inputs, so only a pull query or a materialized view can use them.
// Union is the exception. Views store them, so their constants keep their values.
//
// Wherever they match values with each other, the values must have the same type, apart
// from the precision and the scale of a DECIMAL.

// Values has no input. It gives a row for each list of expressions, which use no columns. A query without FROM reads
// one empty row.
type Values struct {
	Rows [][]*check.Expr `json:"rows,omitzero"`
}

func (v *Values) exprs() (places []**check.Expr) {
	for _, row := range v.Rows {
		places = append(places, placesOf(row)...)
	}
	return places
}

// Rows has no input. It gives rows that the server has in memory.
type Rows struct {
	// Name is what EXPLAIN calls them.
	Name string
	// Load is called at most once each time the query runs. Nobody changes the rows that it returns.
	Load func(context.Context, *Rows) ([]types.Row, error)
	// Load may leave out the rows that fail one of the Conditions or Matches, because later steps drop them.
	Conditions []*check.Expr
	Matches    []Match
}

// Match says that a column must have a value that Other has in a row that meets its Conditions.
type Match struct {
	Column int
	Other  RowsColumn
}

// RowsColumn is a column of a built-in relation.
type RowsColumn struct {
	Rows   *Rows
	Column int
}

func (*Rows) exprs() []**check.Expr { return nil }

// JoinKind says what a Join or a DependentJoin makes of the pairs of rows that match.
type JoinKind string

// The kinds of joins. The first four have the values of syntax.JoinKind, and give the left columns and then the right
// ones.
const (
	InnerJoin JoinKind = "INNER"
	LeftJoin  JoinKind = "LEFT"
	RightJoin JoinKind = "RIGHT"
	FullJoin  JoinKind = "FULL"
	// SemiJoin gives each left row that has a match, once, and without the right columns.
	SemiJoin JoinKind = "SEMI"
	// AntiJoin gives each left row that has no match, without the right columns.
	AntiJoin JoinKind = "ANTI"
	// MarkJoin gives each left row once, with a BOOLEAN instead of the right columns. That is the three-valued OR of
	// the tests of all its matches, so it is false if there are none. The test of a match is the three-valued AND of
	// Test and of the keys with NullsUnknown. Without either it is true, which makes the join an EXISTS.
	MarkJoin JoinKind = "MARK"
	// SingleJoin is a LeftJoin that fails the query if a left row has several matches. It runs scalar subqueries.
	SingleJoin JoinKind = "SINGLE"
)

// Join has two inputs. Two rows match if all Keys are equal and Condition is true. Without keys, it tries all pairs.
// The order of its results is undefined.
type Join struct {
	Kind JoinKind  `json:"kind,omitzero"`
	Keys []JoinKey `json:"keys,omitzero"`
	// Condition may be nil. It refers to the left columns followed by the right ones, for every Kind.
	Condition *check.Expr `json:"condition,omitzero"`
	// Test may be nil, and is only for a MarkJoin. It refers to the same columns as Condition. For x > ANY (…), it is
	// the comparison.
	Test *check.Expr `json:"test,omitzero"`
	// BuildLeft says that the left input is the smaller one. The join then keeps it in memory instead of the right
	// one. That changes only the order of the results.
	BuildLeft bool `json:"buildLeft,omitzero"`
}

func (j *Join) exprs() (places []**check.Expr) {
	for i := range j.Keys {
		places = append(places, &j.Keys[i].Left, &j.Keys[i].Right)
	}
	return append(places, &j.Condition, &j.Test)
}

// JoinKey is an equality between the inputs of a Join.
type JoinKey struct {
	// Left refers to the columns of the left input, and Right to the columns of the right one, both counted from 0.
	Left  *check.Expr `json:"left,omitzero"`
	Right *check.Expr `json:"right,omitzero"`
	Nulls NullRule    `json:"nulls,omitzero"`
}

// NullRule says what NULL means in a JoinKey.
type NullRule int

// The rules for NULL.
const (
	// NullsDiffer is the rule of =: a row with NULL matches nothing.
	NullsDiffer NullRule = iota
	// NullsMatch is the rule of IS NOT DISTINCT FROM: NULL matches NULL.
	NullsMatch
	// NullsUnknown is the rule of IN, and only for a MarkJoin. The key does not decide which rows match. It is part of
	// their test, and NULL on either side makes it NULL.
	NullsUnknown
)

// DependentJoin has two inputs, and runs the right one for each row of the left one. It keeps the order of the left
// rows. The parts of the right input that use no outer value run only once.
type DependentJoin struct {
	// Kind is neither RightJoin nor FullJoin.
	Kind JoinKind
	// Bindings are the values that the right input takes from a left row.
	Bindings []Binding
	// Condition and Test are as in Join.
	Condition, Test *check.Expr
}

func (j *DependentJoin) exprs() (places []**check.Expr) {
	for i := range j.Bindings {
		places = append(places, &j.Bindings[i].Expr)
	}
	return append(places, &j.Condition, &j.Test)
}

// Binding sets an outer value. Any expression in the right input of its join, however deep, reads it with
// check.OpOuter and the Index Slot.
type Binding struct {
	// Slot is a small number that no enclosing DependentJoin binds.
	Slot int
	// Expr refers to the columns of the left input. It may use the outer values of enclosing joins.
	Expr *check.Expr
}

// Union has any number of inputs, and gives all rows of each in turn. Their columns have the same types. UNION without
// ALL is a Distinct above it.
type Union struct{}

func (*Union) exprs() []**check.Expr { return nil }

// Intersect has two inputs, and gives each row that both have, once. NULL equals NULL.
type Intersect struct {
	// All gives a row as often as the input that has it less often.
	All bool `json:"all,omitzero"`
}

func (*Intersect) exprs() []**check.Expr { return nil }

// Except has two inputs, and gives each row that only the first has, once. NULL equals NULL.
type Except struct {
	// All gives a row as often as the first input has it more often than the second.
	All bool `json:"all,omitzero"`
}

func (*Except) exprs() []**check.Expr { return nil }

// Shared gives the rows of its input, which several places in the plan need. All steps with the same ID have the same
// input, so its Read steps must have the columns that any of them uses. The input runs once, or once for each change of
// the outer values that it uses.
type Shared struct {
	ID int `json:"id,omitzero"`
}

func (*Shared) exprs() []**check.Expr { return nil }

// Recursive has two inputs. It gives the rows of the first, and then runs the second again and again until that gives
// no rows. In the second, Previous gives the rows of the round before.
type Recursive struct {
	ID int
	// Distinct drops each row that any round has given already.
	Distinct bool
}

func (*Recursive) exprs() []**check.Expr { return nil }

// Previous has no input. It gives the last round's rows of the enclosing Recursive with the same ID.
type Previous struct{ ID int }

func (*Previous) exprs() []**check.Expr { return nil }

// Distinct keeps the first of the rows that are equal, and keeps their order. NULL equals NULL. DISTINCT ON is a
// Distinct above a Sort.
type Distinct struct {
	// On has the columns that are compared, or is nil for all.
	On []int `json:"on,omitzero"`
}

func (*Distinct) exprs() []**check.Expr { return nil }

// Sort orders rows. Rows that tie keep the order of the input.
type Sort struct {
	Order []Order
	// Top, unless it is 0, says that only so many rows are needed. Sort then keeps and gives no others.
	Top int64
}

func (*Sort) exprs() []**check.Expr { return nil }

// Order sorts by a column.
type Order struct {
	Column                 int
	Descending, NullsFirst bool
}

// Over computes window functions that have the same partitions and the same order, and appends a column for each. Rows
// that tie in OrderBy are peers. The order of its results is undefined.
type Over struct {
	PartitionBy []*check.Expr `json:"partitionBy,omitzero"`
	OrderBy     []SortKey     `json:"orderBy,omitzero"`
	Calls       []WindowCall  `json:"calls,omitzero"`
}

func (o *Over) exprs() []**check.Expr {
	places := slices.Concat(placesOf(o.PartitionBy), placesOfKeys(o.OrderBy))
	for i := range o.Calls {
		c := &o.Calls[i]
		places = slices.Concat(places, placesOf(c.Args), c.Aggregate.exprs())
		places = append(places, &c.Frame.Start.Value, &c.Frame.End.Value)
	}
	return places
}

// WindowFunction is a function that only works with OVER. Its value is its name in SQL.
type WindowFunction string

// The window functions, with their arguments and results. Each n is an INTEGER or a BIGINT that is computed for the
// current row. If it is NULL, so is the result. Only the last three use the frame.
const (
	RowNumber   WindowFunction = "ROW_NUMBER"   // () BIGINT
	Rank        WindowFunction = "RANK"         // () BIGINT
	DenseRank   WindowFunction = "DENSE_RANK"   // () BIGINT
	PercentRank WindowFunction = "PERCENT_RANK" // () DOUBLE
	CumeDist    WindowFunction = "CUME_DIST"    // () DOUBLE
	Ntile       WindowFunction = "NTILE"        // (n) INTEGER; the query fails unless n is positive
	Lag         WindowFunction = "LAG"          // (value T [, n [, default T]]) T
	Lead        WindowFunction = "LEAD"         // (value T [, n [, default T]]) T
	FirstValue  WindowFunction = "FIRST_VALUE"  // (value T) T
	LastValue   WindowFunction = "LAST_VALUE"   // (value T) T
	NthValue    WindowFunction = "NTH_VALUE"    // (value T, n) T; the query fails unless n is positive
)

// WindowCall is a call of a window function, or of an aggregate function with OVER.
type WindowCall struct {
	// Function is empty for an aggregate function.
	Function WindowFunction `json:"function,omitzero"`
	Args     []*check.Expr  `json:"args,omitzero"`
	// Aggregate is the call if Function is empty. It has no OrderBy.
	Aggregate AggregateCall `json:"aggregate,omitzero"`
	Frame     Frame         `json:"frame,omitzero"`
}

// Frame says which rows of its partition a function sees for the current row. The zero value is SQL's default: RANGE
// BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW.
type Frame struct {
	Unit    FrameUnit      `json:"unit,omitzero"`
	Start   FrameBound     `json:"start,omitzero"`
	End     FrameBound     `json:"end,omitzero"`
	Exclude FrameExclusion `json:"exclude,omitzero"`
}

// FrameUnit is what the bounds of a frame count.
type FrameUnit int

// The units of frames.
const (
	RangeFrame  FrameUnit = iota // values of the only OrderBy; the current row includes its peers
	RowsFrame                    // rows
	GroupsFrame                  // groups of peers
)

// FrameBound is the first or the last row of a frame.
type FrameBound struct {
	Kind BoundKind `json:"kind,omitzero"`
	// Offset is the distance for Preceding and Following in a RowsFrame or a GroupsFrame. It is not negative.
	Offset int64 `json:"offset,omitzero"`
	// Value replaces Offset in a RangeFrame. It computes the bound itself from the current row: for 5 PRECEDING it is
	// key - 5, or key + 5 if the order is descending. Its type must be wide enough not to overflow, and types.Compare
	// must be able to compare it with the key. If the key is NULL, the bound is the same as CurrentRow.
	Value *check.Expr `json:"value,omitzero"`
}

// BoundKind is where a bound of a frame is.
type BoundKind int

// The kinds of bounds.
const (
	DefaultBound BoundKind = iota // Unbounded as a start, and CurrentRow as an end
	Unbounded                     // the first row of the partition as a start, and the last one as an end
	Preceding
	CurrentRow
	Following
)

// FrameExclusion says which rows are left out of a frame.
type FrameExclusion int

// The exclusions.
const (
	ExcludeNothing FrameExclusion = iota
	ExcludeCurrentRow
	ExcludeGroup // the current row and its peers
	ExcludeTies  // its peers, but not the current row
)
