package plan

import (
	"cmp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// ViewLayout marks the plan of a materialized view. That has the operators of a pull query, without Sort and Limit. Of the
// Shared steps with one ID, only the first has an input. The Columns are the first columns of the Sink.
type ViewLayout struct {
	// Version is the version of the operators and their state.
	Version int `json:"version"`
	// Key has the columns in which any two rows differ. If the rows are Numbered, the key has a hidden column too.
	Key []int `json:"key,omitempty"`
	// Numbered says that the copies of a row count from 1. Key then has all columns, or none if there is only one row.
	Numbered bool `json:"numbered,omitempty"`

	// Pool is the name that the statement has chosen with POOL, or empty.
	Pool string `json:"pool,omitempty"`
	// Withheld says that another view still writes the topic, so this one computes its cuts without publishing them.
	Withheld bool `json:"withheld,omitempty"`
	// Began has the starts of the inputs' logs when the state was begun. An old view has none.
	Began Offsets `json:"began,omitempty"`
	// Skip is nil unless a statement has skipped errors.
	Skip *Skip `json:"skip,omitempty"`
}

// ViewWithSchemas is the ViewLayout.Version of a view whose records name schemas.
const ViewWithSchemas = 2

// Clock has no input, and is only for a materialized view. It has one row, with the time of the cut.
type Clock struct{}

func (*Clock) exprs() []**check.Expr { return nil }

// State says what a step of a materialized view keeps. It is stored, so that a better analysis leaves old state alone.
type State struct {
	// ID begins its keys.
	ID int `json:"id"`
	// Note describes it for EXPLAIN.
	Note string `json:"note"`
	// AddsOnly says that the input never takes a row back, so that rows which have lost against others can go.
	AddsOnly bool `json:"addsOnly,omitempty"`
	// AtCuts says that a change costs as much as its whole group, so that changes wait for the next cut.
	AtCuts bool `json:"atCuts,omitempty"`

	// Unique says of each input of a Join that it has at most one row for a key.
	Unique [2]bool `json:"unique,omitzero"`
	// Range has the operands if an inequality alone decides about a Join that gives no right columns.
	Range *JoinKey `json:"range,omitempty"`
	// Expires says that a left row without a match will never have one, because the time has passed it.
	Expires bool `json:"expires,omitempty"`

	// Methods has an entry for each call of an Aggregate.
	Methods []Method `json:"methods,omitempty"`

	// Ranking, unless it is empty, is a function of an Over whose rows are only needed while it is at most Top.
	Ranking WindowFunction `json:"ranking,omitempty"`
	Top     int64          `json:"top,omitempty"`
}

// Method is how a materialized view keeps an aggregate function up to date.
type Method string

// The methods.
const (
	Subtracting Method = "SUBTRACT" // it takes rows back
	Lowest      Method = "LOWEST"   // it is the first value that is not NULL, in the call's order
	Highest     Method = "HIGHEST"  // or the last
	Repeating   Method = "REPEAT"   // it reads all values of the group again
)

// copyColumn is the hidden column that numbers the copies of a row.
const copyColumn = "ROWCOPY"

// Materialize gives a plan with a ViewLayout its Sink. The columns rename the first ones of the result.
func (p *Plan) Materialize(name, topic string, columns []syntax.Name) {
	spec := format.Spec{Format: format.JSON, Lossless: true}
	p.Mode, p.Version = Persistent, Version
	p.Window = nil
	p.Settings = p.Settings.With(settings.Settings{settings.Threads: "1", settings.Guarantee: "exactly_once_v2"})
	p.Sink = &Source{Name: name, Kind: syntax.Table, Topic: topic, Key: spec, Value: spec, Derived: true, Materialized: true}

	for i := range p.Columns {
		c := &p.Columns[i]
		if i < len(columns) {
			c.Name = columns[i].Label()
		}
		if upper := strings.ToUpper(c.Name); IsPseudocolumn(upper) { // only this spelling hides the pseudocolumn
			c.Name = upper
		}

		column := Column{Field: c.Field}
		c.Key = 1 + slices.Index(p.View.Key, i)
		if c.Key > 0 {
			column.Role = KeyRole
		}
		p.Sink.Columns = append(p.Sink.Columns, column)
	}

	if p.View.Numbered {
		number := types.Field{Name: copyColumn, Type: types.Of(types.KindBigInt)}
		for slices.ContainsFunc(p.Columns, func(c Output) bool { return strings.EqualFold(c.Name, number.Name) }) {
			number.Name += "_"
		}
		p.Sink.Columns = append(p.Sink.Columns, Column{Field: number, Role: KeyRole, Hidden: true})
	}
}

// UseViewFormats chooses JSON or Avro for the keys and the values of a materialized view's Sink. It returns an error if one of
// them cannot hold its columns.
func (p *Plan) UseViewFormats(key, value format.Format) error {
	if key == format.Avro {
		p.Sink.Key, p.View.Version = format.Spec{Format: key}, ViewWithSchemas
	}
	if value == format.Avro {
		p.Sink.Value, p.View.Version = format.Spec{Format: value}, ViewWithSchemas
	}

	keyColumns, _ := p.Sink.Part(KeyRole)
	return cmp.Or(p.Sink.Key.Check(keyColumns), p.Sink.Value.Check(p.Fields()))
}

// ViewValues describes the values of a materialized view's topic. They have all columns, so that a consumer can ignore the key.
func (p *Plan) ViewValues(r format.Registry) format.Options {
	o := p.Sink.FormatOptions(ValueRole, r)
	o.Columns = p.Fields()

	return o
}

// Topics returns the sorted names of the topics that the query reads.
func (p *Plan) Topics() (topics []string) {
	for _, source := range p.Sources() {
		topics = append(topics, source.Topic)
	}

	slices.Sort(topics)
	return slices.Compact(topics)
}

// UsesClock reports whether the result of a materialized view depends on the time.
func (p *Plan) UsesClock() (uses bool) {
	p.Root.Walk(func(s *Step) { uses = uses || Is[*Clock](s) })
	return uses
}
