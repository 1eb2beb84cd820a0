package catalog

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Replacement is the next definition of a materialized view. It builds beside the view, and then takes its place. It is a part
// of the view's query, so it ends with that.
type Replacement struct {
	View *View `json:"view"`
	// Query has an id and an application of its own, and its plan is Withheld.
	Query *Query `json:"query"`
	// Basis is Catalog.BasisOf the View, from when the query was planned.
	Basis string `json:"basis"`
}

// Running returns all queries, including the queries of their replacements.
func (c *Catalog) Running() (queries []*Query) {
	for _, q := range c.Queries {
		queries = append(queries, q)
		if q.Replacement == nil {
			continue
		}

		next := *q.Replacement.Query
		next.Paused = q.Paused
		queries = append(queries, &next)
	}

	return queries
}

// BasisOf returns a checksum of the entry that a view would replace, and of all that it reads, directly or not. While that stays
// the same, a plan of the view stays valid.
func (c *Catalog) BasisOf(v *View) string {
	sum := sha256.New()
	entries := json.NewEncoder(sum)
	_ = entries.Encode(c.Views[v.Name]) // plain data

	seen := map[string]bool{}
	for queue := slices.Clone(v.Inputs); len(queue) > 0; queue = queue[1:] {
		name := queue[0].Name
		if seen[name] {
			continue
		}

		seen[name] = true
		_ = entries.Encode([]any{c.Sources[name], c.Views[name]})
		if below := c.Views[name]; below != nil {
			queue = append(queue, below.Inputs...)
		}
	}

	return hex.EncodeToString(sum.Sum(nil)[:12])
}

// CheckReplacement returns why the replacement of a view's query cannot take its place in this catalog.
func (c *Catalog) CheckReplacement(q *Query) error {
	old, next := q.Plan.Sink, q.Replacement.Query.Plan.Sink
	if c.BasisOf(q.Replacement.View) != q.Replacement.Basis {
		return fmt.Errorf("%s or one of its new inputs has changed in the meantime; repeat the statement", old.Noun())
	}

	// A stored plan has a copy of the columns, and tells the rows apart by the key. A plain view needs only the columns.
	for _, id := range slices.Sorted(maps.Keys(c.Queries)) {
		reader := c.Queries[id].Plan
		reads := slices.ContainsFunc(reader.Sources(), func(s *plan.Source) bool { return s.Topic == old.Topic })
		if change := old.ChangeTo(next); reads && change != "" {
			return errDependent(reader.Sink.Noun(), old, change)
		}
	}

	dependents := c.Dependents(old.Name)
	if change := old.ColumnChangeTo(next); dependents != nil && change != "" {
		return errDependent(dependents[0].Noun(), old, change)
	}

	return nil
}

func errDependent(reader string, view *plan.Source, change string) error {
	return fmt.Errorf("%s depends on %s, and the new query %s; keep the key and add columns only at the end, or drop %[1]s first",
		reader, view.Noun(), change)
}

// FinishReplacement returns the records that put the replacement of a view's query in its place.
func (c *Catalog) FinishReplacement(q *Query) []statelog.Record {
	v := q.Replacement.View

	next := *q.Replacement.Query
	next.ID = q.ID
	next.Revision = c.Head.Sequence + 1
	next.Plan = next.Plan.WithView(func(layout *plan.ViewLayout) { layout.Withheld = false })
	if q.Pool == nil {
		next.Succeeds = q.Application
	}

	records := []statelog.Record{
		Put(ViewRecord, v.Name, v),
		Put(SourceRecord, v.Name, next.Plan.Sink),
		Put(QueryRecord, next.ID, &next),
		Put(StatusRecord, ReplacementCommand(v.Name), Status{Message: "Materialized view replaced", QueryID: q.ID}),
	}
	return append(records, c.hideNewColumns(c.Views[v.Name])...)
}

// hideNewColumns returns the records for the views whose count of a view's columns includes its hidden one. They would see the
// new column that takes its place.
func (c *Catalog) hideNewColumns(old *View) (records []statelog.Record) {
	for _, reader := range c.Dependents(old.Name) {
		inputs := slices.Clone(reader.Inputs)
		for i, in := range inputs {
			if in.Name == old.Name {
				inputs[i].Columns = min(in.Columns, len(old.Columns))
			}
		}

		if reader.Kind == syntax.View && !slices.Equal(inputs, reader.Inputs) {
			changed := *reader
			changed.Inputs = inputs
			records = append(records, Put(ViewRecord, changed.Name, &changed))
		}
	}

	return records
}

// AbandonReplacement returns the records that remove the replacement of a view's query, and keep the reason for the statement
// that waits for it.
func AbandonReplacement(q *Query, reason error) []statelog.Record {
	kept := *q
	kept.Replacement = nil

	status := Status{Message: reason.Error(), QueryID: q.Replacement.Query.ID}
	return []statelog.Record{
		Put(QueryRecord, q.ID, &kept),
		Put(StatusRecord, ReplacementCommand(q.Replacement.View.Name), status),
	}
}

// ReplacementCommand returns the id of the Status that has the outcome of a view's last replacement.
func ReplacementCommand(view string) string { return "view/" + types.Quote(view) + "/replace" }
