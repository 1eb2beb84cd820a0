// Package plan turns a query into steps. A persistent query keeps its plan as JSON, so a later version runs the same steps on the
// same state, whatever its planner would choose. Change the meaning of a field only together with Version.
package plan

import (
	"encoding/json"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Version is the version of new plans. A server refuses to run a later one.
const Version = 4

// Mode is how a query runs.
type Mode string

// The modes.
const (
	Pull       Mode = "PULL"       // reads what exists, and ends
	Push       Mode = "PUSH"       // sends changes to its caller
	Persistent Mode = "PERSISTENT" // writes changes to a topic
)

// Plan is a query that can run.
type Plan struct {
	Version int  `json:"version"`
	Mode    Mode `json:"mode"`
	// Root gives rows that begin with the Columns.
	Root    *Step    `json:"root"`
	Columns []Output `json:"columns"`
	// Window says what windows the keys of the result have, or is nil.
	Window *KeyWindow `json:"window,omitempty"`
	// Sink is where a persistent query writes. Its columns without the role Key are the Columns, and its key is the key of Root.
	Sink     *Source           `json:"sink,omitempty"`
	Settings settings.Settings `json:"settings,omitempty"`
	// View is nil unless the query keeps a materialized view up to date.
	View *ViewLayout `json:"view,omitempty"`

	keys        []types.Field // the key columns of a persistent query, until it has a Sink
	expandsView bool
	ordersJSON  bool
}

// UnmarshalJSON reads a stored plan. One that names no dialect is in ksqlDB's, and gets that as a setting.
func (p *Plan) UnmarshalJSON(text []byte) error {
	type fields Plan
	if err := json.Unmarshal(text, (*fields)(p)); err != nil {
		return err
	}

	p.Settings = settings.Settings{settings.Dialect: settings.KsqlDB}.With(p.Settings)
	return nil
}

// Output is a column of a result.
type Output struct {
	types.Field
	// Key is the position of the column in the key of its row, from 1, or WindowStartKey or WindowEndKey. It is 0 for a value.
	Key int `json:"key,omitempty"`
}

// The values of Output.Key for the bounds of a window.
const (
	WindowStartKey = -1
	WindowEndKey   = -2
)

// Partitioning says which bytes of a key have chosen its partition. The zero value means SQL's internal format.
type Partitioning struct {
	// Spec and Columns describe the bytes of a format that needs no registry.
	Spec    format.Spec   `json:"spec,omitzero"`
	Columns []types.Field `json:"columns,omitempty"`
	// Unknown says that equal keys share a partition, but that nobody else can tell which: their bytes contain the id of a schema.
	Unknown bool `json:"unknown,omitempty"`
	// Partitioner chooses the partitions of a repartition topic. Empty means Murmur2.
	Partitioner Partitioner `json:"partitioner,omitempty"`
	// Window is the window that each key has, or nil.
	Window *KeyWindow `json:"window,omitempty"`
}

// Sources returns what the query reads, in the order of FROM.
func (p *Plan) Sources() (sources []*Source) {
	p.Root.Walk(func(s *Step) {
		if read, ok := s.Op.(*Read); ok {
			sources = append(sources, read.Source)
		}
	})
	return sources
}

// StartsAtEnd reports whether a query that keeps running skips the records that one of its sources has at the start. A table is read
// whole unless the setting says otherwise, and always if a stream looks rows up in it.
func (p *Plan) StartsAtEnd(s *Source) bool {
	if s.Kind == syntax.Stream {
		return p.Settings.String(settings.OffsetReset) == "latest"
	}
	return p.Settings[settings.OffsetReset] == "latest" && p.Sources()[0].Kind == syntax.Table
}

// DependsOnTime reports whether the order of records in different partitions can change the result.
func (p *Plan) DependsOnTime() (depends bool) {
	p.Root.Walk(func(s *Step) {
		a, isAggregate := s.Op.(*Aggregate)
		depends = depends || Is[*KeyJoin](s) || Is[*Top](s) || isAggregate && a.Window != nil
	})
	return depends
}

// Fields returns the names and types of the Columns.
func (p *Plan) Fields() []types.Field {
	fields := make([]types.Field, len(p.Columns))
	for i, c := range p.Columns {
		fields[i] = c.Field
	}
	return fields
}
