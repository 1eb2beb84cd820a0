package engine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// catalogWriter checks a change of the catalog against its limits, and commits it.
type catalogWriter struct {
	*attempt
	guard *guard
}

// commit writes the records of a change. entity, name and action make up its command id.
func (x *catalogWriter) commit(entity, name, action string, status catalog.Status, records ...statelog.Record) (Result, error) {
	if err := x.checkChangeable(); err != nil {
		return nil, err
	}
	id := strings.ToLower(entity) + "/" + types.Quote(name) + "/" + action
	if err := x.Store.Commit(x.ctx, x.catalog, append(records, catalog.Put(catalog.StatusRecord, id, status))); err != nil {
		return nil, fmt.Errorf("write to the command topic %s: %w", catalog.Topic(x.ServiceID), err)
	}
	return &Status{CommandID: id, Sequence: x.catalog.Head.Sequence, Message: status.Message, QueryID: status.QueryID, Warnings: x.planner.Warnings}, nil
}

// checkChangeable returns an error if the user could commit no change.
func (x *catalogWriter) checkChangeable() error {
	if err := cmp.Or(x.catalog.CheckReadable(), x.Store.Mirror()); err != nil {
		return err
	}

	return x.guard.authorizeCatalog()
}

// unchanged is the result of IF EXISTS or IF NOT EXISTS when there is nothing to do.
func unchanged(format string, args ...any) (Result, error) {
	message := fmt.Sprintf(format, args...)
	return &Status{Message: "Nothing has changed: " + message + ".", Warnings: []string{message}}, nil
}

// checkReplacement allows a source to gain value columns at its end, and no other change. old may be nil.
func (x *catalogWriter) checkReplacement(old, source *plan.Source, name syntax.Name) error {
	if old == nil {
		return nil
	}
	kept := source.Columns[:min(len(old.Columns), len(source.Columns))]
	oldKeys, _ := old.Part(plan.KeyRole)
	keys, _ := source.Part(plan.KeyRole)
	var changed string
	switch {
	case old.Kind != source.Kind || old.Derived != source.Derived:
		changed = "what it is"
	case old.Topic != source.Topic:
		changed = "its topic"
	case !old.Key.SameBytes(source.Key) || !old.Value.SameBytes(source.Value),
		client.Deref(old.Window) != client.Deref(source.Window):
		changed = "its formats or windows"
	case plan.Describe(kept) != plan.Describe(old.Columns) || len(keys) != len(oldKeys),
		!slices.EqualFunc(kept, old.Columns, func(a, b plan.Column) bool { return a.Type.Equal(b.Type) }):
		changed = "its columns, except for adding values at the end"
	case (old.TimeColumn != source.TimeColumn || old.TimePattern != source.TimePattern) && x.feedsView(old):
		changed = "its TIMESTAMP while a materialized view reads it"
	default:
		return nil
	}
	return name.Pos.Failf(sqlstate.InvalidTableDefinition,
		"a replacement of %s cannot change %s; drop it and create it again", old.Noun(), changed)
}

// feedsView reports whether a materialized view has a copy of a source in its plan.
func (x *catalogWriter) feedsView(s *plan.Source) bool {
	readers, _ := x.catalog.QueriesOf(s.Name)
	return slices.ContainsFunc(readers, func(q *catalog.Query) bool { return q.Plan.Sink.Materialized })
}
