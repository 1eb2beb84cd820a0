package plan

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Step applies an operator to the rows of its inputs.
type Step struct {
	Op     Operator
	Inputs []*Step
	// Width is the number of columns in its rows.
	Width int
	// Table says that a row replaces the one before it with the same key.
	Table bool
	// Name is part of the names of its stores and internal topics.
	Name string
	// Keys says how its keys choose partitions.
	Keys Partitioning
	// Estimate is about how many rows it gives, or 0 if that is unknown. It is not stored.
	Estimate float64
	// State is what it keeps in a materialized view, or nil.
	State *State
}

// Operator is what a step does. It is a pointer to one of this package's operator types. Unless a type says otherwise,
// its step has one input, and its expressions refer to the columns of that input.
type Operator interface {
	// exprs returns the places of all its expressions. Some may hold nil.
	exprs() []**check.Expr
}

// Is reports whether the operator of a step has the type T.
func Is[T Operator](s *Step) bool {
	_, ok := s.Op.(T)
	return ok
}

// Walk calls visit for the inputs of a step, and then for the step.
func (s *Step) Walk(visit func(*Step)) {
	for _, in := range s.Inputs {
		in.Walk(visit)
	}
	visit(s)
}

// Exprs returns all expressions of the step's operator.
func (s *Step) Exprs() (exprs []*check.Expr) {
	for _, place := range s.Op.exprs() {
		if *place != nil {
			exprs = append(exprs, *place)
		}
	}
	return exprs
}

// ReplaceExprs replaces each expression of the step's operator, in place.
func (s *Step) ReplaceExprs(replace func(*check.Expr) *check.Expr) {
	for _, place := range s.Op.exprs() {
		if *place != nil {
			*place = replace(*place)
		}
	}
}

func placesOf(exprs []*check.Expr) (places []**check.Expr) {
	for i := range exprs {
		places = append(places, &exprs[i])
	}
	return places
}

// Read has no input. It gives the rows of a source, laid out as Source.Scope says.
type Read struct {
	Source *Source
	// Used has the columns that later steps need. The others may be NULL.
	Used []int
	// IdleAfter is how long a partition may be silent before it stops holding back the time, or 0.
	IdleAfter time.Duration
	// Placement is where the source had its keys when the query was planned.
	Placement Placement
	// Star says that the query selects all columns of an inferred source.
	Star bool
}

func (*Read) exprs() []**check.Expr { return nil }

func (r *Read) usesTimestamps() bool {
	return slices.ContainsFunc(r.Used, func(i int) bool {
		return i >= FirstColumn && r.Source.Columns[i-FirstColumn].Type.Has(types.KindTimestamp)
	})
}

// Filter keeps the rows for which Condition is true. In a pull query, a Filter directly above a Read also limits the
// records that are fetched.
type Filter struct {
	Condition *check.Expr
	// Replaced has a table's conditions from before CREATE OR REPLACE. The result may still have rows that passed them,
	// and has to delete those when they change.
	Replaced []*check.Expr
}

func (f *Filter) exprs() []**check.Expr { return append(placesOf(f.Replaced), &f.Condition) }

// Project computes a new row.
type Project struct{ Exprs []*check.Expr }

func (p *Project) exprs() []**check.Expr { return placesOf(p.Exprs) }

// Explode appends a column for each of Exprs, and gives as many rows as the longest has elements. The shorter ones are
// padded with NULL. It runs table functions and UNNEST.
type Explode struct {
	// Exprs are table functions, or other expressions of type ARRAY. NULL counts as an empty array.
	Exprs []*check.Expr
	// Ordinality appends another column, a BIGINT that counts each input row's results from 1. Only a pull query can
	// use it.
	Ordinality bool
}

func (e *Explode) exprs() []**check.Expr { return placesOf(e.Exprs) }

// Rekey gives each row the key Exprs, in its old window if Step.Keys has windows. It is not for pull queries.
type Rekey struct {
	Exprs []*check.Expr
	// OfKey says which Exprs use only key columns, and so work on a row without a value.
	OfKey []bool
	// Repartition moves the row to the partition that Step.Keys chooses.
	Repartition bool
	// Ordered makes a table drop a record if it has seen a later one of its key from another partition.
	Ordered bool
}

func (r *Rekey) exprs() []**check.Expr { return placesOf(r.Exprs) }

// KeyJoin joins two inputs in a query that keeps running. It gives the columns of both, and then the values of the key.
// The inputs have the same keys and partitions, unless there is a ForeignKey.
type KeyJoin struct {
	Kind syntax.JoinKind
	// ForeignKey computes the key of the second table from a row of the first. It may be nil.
	ForeignKey []*check.Expr
	// Within is nil unless both inputs are streams.
	Within *syntax.Within
	// AsOf makes a stream meet the rows that a table had at each row's time. Only old plans lack it.
	AsOf bool
	// Grace is how long such a row waits for the table's updates.
	Grace time.Duration
}

func (j *KeyJoin) exprs() []**check.Expr { return placesOf(j.ForeignKey) }

// Aggregate divides rows into groups. It gives the values of GroupBy, the results of Calls, and the start and the end
// of the window, which mean nothing without a Window. In a pull query, NULL is a key like any other, and an Aggregate
// without GroupBy and Window gives one row even if its input has none.
type Aggregate struct {
	GroupBy []*check.Expr
	Calls   []AggregateCall
	// Sets, unless it is nil, has the grouping sets of a pull query without a Window, as indexes in GroupBy. The rows
	// are grouped by each set, and the rest of GroupBy is NULL. An empty set gives one row even if the input has none.
	// The result has one more column after the bounds, an INTEGER with the index of the row's set.
	Sets [][]int
	// Having may be nil. It refers to the columns of the result.
	Having *check.Expr
	// Replaced is to Having what Filter.Replaced is to a filter's condition.
	Replaced []*check.Expr
	// Window may be nil. In a pull query, it needs the time of a row in the column RowTime.
	Window *syntax.Window
	// Final gives a window's result only when the window closes.
	Final bool
	// Repartition says that the rows of a group are in several partitions.
	Repartition bool
	// Route is nil if the whole key chooses the partition of the repartition topic.
	Route *Route
}

// Route brings several groups to one task, so that a Top there sees them all.
type Route struct {
	// Keys has the indexes in GroupBy of the values that choose the partition. Without any, all groups have the same.
	Keys []int `json:"keys,omitempty"`
}

func (a *Aggregate) exprs() []**check.Expr {
	places := placesOf(a.GroupBy)
	for i := range a.Calls {
		places = append(places, a.Calls[i].exprs()...)
	}
	return slices.Concat(places, placesOf(a.Replaced), []**check.Expr{&a.Having})
}

// Functions returns the expression of each call.
func (a *Aggregate) Functions() (exprs []*check.Expr) {
	for _, call := range a.Calls {
		exprs = append(exprs, call.Expr)
	}
	return exprs
}

// AggregateCall is a call of an aggregate function. Only a pull query can use Filter, OrderBy and Expr.Distinct.
type AggregateCall struct {
	// Expr has the operator check.OpAggregate.
	Expr *check.Expr `json:"expr"`
	// Filter, unless it is nil, must be true for the rows that the function gets.
	Filter *check.Expr `json:"filter,omitempty"`
	// OrderBy is the order in which it gets them. Rows that tie keep the order of the input.
	OrderBy []SortKey `json:"orderBy,omitempty"`
}

func (c *AggregateCall) exprs() []**check.Expr {
	return append(placesOfKeys(c.OrderBy), &c.Expr, &c.Filter)
}

// SortKey sorts by an expression.
type SortKey struct {
	Expr       *check.Expr `json:"expr"`
	Descending bool        `json:"descending,omitempty"`
	NullsFirst bool        `json:"nullsFirst,omitempty"`
}

func placesOfKeys(keys []SortKey) (places []**check.Expr) {
	for i := range keys {
		places = append(places, &keys[i].Expr)
	}
	return places
}

// Limit drops Offset rows, and ends after Count more, unless Count is negative. In a pull query it can be anywhere, and
// only ends its own input. In a push query it must be the root.
type Limit struct{ Count, Offset int64 }

func (*Limit) exprs() []**check.Expr { return nil }
