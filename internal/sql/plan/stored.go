package plan

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// storedStep is a step as JSON, with the fields of all operators that a persistent query can have. Older servers read
// it, so no field may change its name or its meaning.
type storedStep struct {
	Op     string        `json:"op"`
	Inputs []*storedStep `json:"inputs,omitempty"`
	Width  int           `json:"width"`
	Table  bool          `json:"table,omitempty"`
	Name   string        `json:"name,omitempty"`
	Keys   Partitioning  `json:"keys,omitzero"`

	Source      *Source         `json:"source,omitempty"`
	Used        []int           `json:"used,omitempty"`
	Exprs       []*check.Expr   `json:"exprs,omitempty"`
	Condition   *check.Expr     `json:"condition,omitempty"`
	Aggregates  []*check.Expr   `json:"aggregates,omitempty"`
	Repartition bool            `json:"repartition,omitempty"`
	OfKey       []bool          `json:"ofKey,omitempty"`
	Kind        syntax.JoinKind `json:"kind,omitempty"`
	Within      *syntax.Within  `json:"within,omitempty"`
	Window      *syntax.Window  `json:"window,omitempty"`
	Final       bool            `json:"final,omitempty"`
	IdleAfter   time.Duration   `json:"idleAfter,omitempty"`
	Placement   Placement       `json:"placement,omitzero"`
	Ordered     bool            `json:"ordered,omitempty"`
	AsOf        bool            `json:"asOf,omitempty"`
	Grace       time.Duration   `json:"grace,omitempty"`
	Star        bool            `json:"star,omitempty"`
	Replaced    []*check.Expr   `json:"replaced,omitempty"`
	Top         *Top            `json:"top,omitempty"`
	Route       *Route          `json:"route,omitempty"`

	// The rest is only for materialized views.
	State      *State          `json:"state,omitempty"`
	Ordinality bool            `json:"ordinality,omitempty"`
	Calls      []AggregateCall `json:"calls,omitempty"`
	Sets       [][]int         `json:"sets,omitempty"`
	Operator   json.RawMessage `json:"operator,omitempty"`
}

// viewOperators has the operators that are stored as they are.
var viewOperators = map[string]func() Operator{
	"VALUES":    func() Operator { return new(Values) },
	"CLOCK":     func() Operator { return new(Clock) },
	"MATCH":     func() Operator { return new(Join) },
	"INTERSECT": func() Operator { return new(Intersect) },
	"EXCEPT":    func() Operator { return new(Except) },
	"SHARED":    func() Operator { return new(Shared) },
	"DISTINCT":  func() Operator { return new(Distinct) },
	"OVER":      func() Operator { return new(Over) },
}

// Unknown is an operator that a later version has stored. The catalog can hold its plan, but nothing can run it.
type Unknown struct{ Name string }

func (*Unknown) exprs() []**check.Expr { return nil }

// MarshalJSON writes the stored form of a step and its inputs. It fails for what only a pull query can do.
func (s *Step) MarshalJSON() ([]byte, error) {
	stored, err := s.store()
	if err != nil {
		return nil, err
	}
	return json.Marshal(stored)
}

// UnmarshalJSON reverses MarshalJSON.
func (s *Step) UnmarshalJSON(text []byte) error {
	var stored storedStep
	if err := json.Unmarshal(text, &stored); err != nil {
		return err
	}

	*s = *stored.load()
	return nil
}

func (s *Step) store() (*storedStep, error) {
	stored, ok := storeOperator(s.Op)
	if !ok {
		return nil, fmt.Errorf("a persistent query cannot have this form of the operator %T", s.Op)
	}

	stored.Width = s.Width
	stored.Table = s.Table
	stored.Name = s.Name
	stored.Keys = s.Keys
	stored.State = s.State

	for _, in := range s.Inputs {
		input, err := in.store()
		if err != nil {
			return nil, err
		}
		stored.Inputs = append(stored.Inputs, input)
	}
	return &stored, nil
}

// storeOperator reports false if the stored form would lose something.
func storeOperator(op Operator) (storedStep, bool) {
	switch op := op.(type) {
	case *Read:
		return storedStep{
			Op:        "READ",
			Source:    op.Source,
			Used:      op.Used,
			IdleAfter: op.IdleAfter,
			Placement: op.Placement,
			Star:      op.Star,
		}, true
	case *Filter:
		return storedStep{Op: "FILTER", Condition: op.Condition, Replaced: op.Replaced}, true
	case *Project:
		return storedStep{Op: "PROJECT", Exprs: op.Exprs}, true
	case *Explode:
		return storedStep{Op: "EXPLODE", Exprs: op.Exprs, Ordinality: op.Ordinality}, true
	case *Rekey:
		return storedStep{
			Op:          "REKEY",
			Exprs:       op.Exprs,
			OfKey:       op.OfKey,
			Repartition: op.Repartition,
			Ordered:     op.Ordered,
		}, true
	case *KeyJoin:
		return storedStep{Op: "JOIN", Kind: op.Kind, Exprs: op.ForeignKey, Within: op.Within, AsOf: op.AsOf, Grace: op.Grace},
			true
	case *Aggregate:
		needsAllRows := func(c AggregateCall) bool { return c.Filter != nil || c.OrderBy != nil }
		stored := storedStep{
			Op:          "AGGREGATE",
			Exprs:       op.GroupBy,
			Aggregates:  op.Functions(),
			Condition:   op.Having,
			Replaced:    op.Replaced,
			Window:      op.Window,
			Final:       op.Final,
			Repartition: op.Repartition,
			Route:       op.Route,
			Sets:        op.Sets,
		}
		if slices.ContainsFunc(op.Calls, needsAllRows) {
			stored.Aggregates, stored.Calls = nil, op.Calls
		}
		return stored, true
	case *Top:
		return storedStep{Op: "TOP", Top: op}, true
	case *Union:
		return storedStep{Op: "UNION"}, true
	case *Unknown:
		return storedStep{Op: op.Name}, true
	}

	for name, create := range viewOperators {
		if reflect.TypeOf(create()) == reflect.TypeOf(op) {
			text, err := json.Marshal(op)
			return storedStep{Op: name, Operator: text}, err == nil
		}
	}
	return storedStep{}, false
}

func (s *storedStep) load() *Step {
	if s == nil {
		return &Step{Op: &Unknown{}}
	}

	step := &Step{Op: s.operator(), Width: s.Width, Table: s.Table, Name: s.Name, Keys: s.Keys, State: s.State}
	for _, in := range s.Inputs {
		step.Inputs = append(step.Inputs, in.load())
	}
	return step
}

func (s *storedStep) operator() Operator {
	switch {
	case s.Op == "READ" && s.Source != nil:
		return &Read{Source: s.Source, Used: s.Used, IdleAfter: s.IdleAfter, Placement: s.Placement, Star: s.Star}
	case s.Op == "FILTER":
		return &Filter{Condition: s.Condition, Replaced: s.Replaced}
	case s.Op == "PROJECT":
		return &Project{Exprs: s.Exprs}
	case s.Op == "EXPLODE":
		return &Explode{Exprs: s.Exprs, Ordinality: s.Ordinality}
	case s.Op == "REKEY":
		return &Rekey{Exprs: s.Exprs, OfKey: s.OfKey, Repartition: s.Repartition, Ordered: s.Ordered}
	case s.Op == "JOIN":
		return &KeyJoin{Kind: s.Kind, ForeignKey: s.Exprs, Within: s.Within, AsOf: s.AsOf, Grace: s.Grace}
	case s.Op == "TOP" && s.Top != nil:
		return s.Top
	case s.Op == "UNION":
		return &Union{}
	case s.Op == "AGGREGATE":
		a := &Aggregate{
			GroupBy:     s.Exprs,
			Having:      s.Condition,
			Replaced:    s.Replaced,
			Window:      s.Window,
			Final:       s.Final,
			Repartition: s.Repartition,
			Route:       s.Route,
			Calls:       s.Calls,
			Sets:        s.Sets,
		}
		for _, e := range s.Aggregates {
			a.Calls = append(a.Calls, AggregateCall{Expr: e})
		}
		return a
	case viewOperators[s.Op] != nil:
		if op := viewOperators[s.Op](); json.Unmarshal(s.Operator, op) == nil {
			return op
		}
	}
	return &Unknown{Name: s.Op}
}
