package engine

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// rename gives a stream, a table or a view another name, also in the views and queries that use it.
func (x *definitions) rename(s *syntax.Rename) (Result, error) {
	name := x.names.stored(s.Name)
	from, to := name.Value, s.To.Value

	kind := s.Kind
	switch existing := x.catalog.KindOf(from); {
	case existing == "" && s.IfExists:
		return unchanged("%s does not exist", syntax.Spell(from))
	case existing != "" && kind == syntax.Table: // as in Postgres, ALTER TABLE renames any relation
		kind = existing
	}

	if err := x.names.checkChange(name, kind); err != nil {
		return nil, err
	}
	if x.catalog.KindOf(to) != "" {
		return nil, x.names.errTaken(s.To)
	}

	records := renameInViews(x.catalog, from, to)
	if old := x.catalog.Sources[from]; old != nil {
		source := *old
		source.Name = to
		source.Statement += "\n" + x.sql
		records = append(records, catalog.Delete(catalog.SourceRecord, from), catalog.Put(catalog.SourceRecord, to, &source))
	}

	readers, writers := x.catalog.QueriesOf(from)
	for _, q := range append(readers, writers...) {
		renamed, err := renameInQuery(q, from, to)
		if err != nil {
			return nil, err
		}
		records = append(records, catalog.Put(catalog.QueryRecord, q.ID, renamed))
	}

	if err := x.writer.growCatalog(len(records) * len(x.sql)); err != nil {
		return nil, err
	}

	message := fmt.Sprintf("%s %s renamed to %s.", capitalized(kind), syntax.Spell(from), syntax.Spell(to))
	return x.writer.commit(entityOf(kind), to, "alter", catalog.Status{Message: message}, records...)
}

// renameInViews returns the records for the views that have or read a name.
func renameInViews(c *catalog.Catalog, from, to string) (records []statelog.Record) {
	for _, old := range sorted(c.Views) {
		if old.Name != from && !old.Reads(from) {
			continue
		}

		v := *old
		if v.Name == from {
			v.Name = to
			records = append(records, catalog.Delete(catalog.ViewRecord, from))
		}

		v.Inputs = slices.Clone(v.Inputs)
		for i := range v.Inputs {
			if v.Inputs[i].Name == from {
				v.Inputs[i].Name = to
			}
		}
		records = append(records, catalog.Put(catalog.ViewRecord, v.Name, &v))
	}

	return records
}

// renameInQuery returns a copy of a query with another name for a source or a view. It keeps its revision, and so
// keeps running.
func renameInQuery(old *catalog.Query, from, to string) (*catalog.Query, error) {
	if old.Plan.Version > plan.Version {
		return nil, fmt.Errorf("the query %s has a plan of a later version; upgrade this server", old.ID)
	}

	q := &catalog.Query{}
	stored, err := json.Marshal(old)
	if err == nil {
		err = json.Unmarshal(stored, q)
	}
	if err != nil {
		return nil, fmt.Errorf("copy the query %s: %w", old.ID, err)
	}

	for _, source := range append(q.Plan.Sources(), q.Plan.Sink) {
		if source.Name == from && !source.Inferred {
			source.Name = to
		}
	}
	if i := slices.Index(q.Views, from); i >= 0 {
		q.Views[i] = to
	}

	return q, nil
}
