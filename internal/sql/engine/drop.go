package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// dropSource drops streams, tables or views, all or none.
func (x *definitions) dropSource(s *syntax.DropSource) (Result, error) {
	names, err := x.namesToDrop(s)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		return unchanged("%s", strings.Join(x.planner.Warnings, "; "))
	}

	pos := s.Names[0].Pos
	dependents := x.catalog.Dependents(names...)
	nouns := strings.Join(client.Map(dependents, (*catalog.View).Noun), ", ")
	if len(dependents) > 0 && !s.Cascade {
		needed := names[slices.IndexFunc(names, dependents[0].Reads)]
		return nil, pos.Failf(sqlstate.DependentObjectsStillExist,
			"views depend on %s: %s; drop them first, or add CASCADE", x.names.nounOf(needed), nouns)
	}
	for _, v := range dependents {
		names = append(names, v.Name)
	}

	rest, records := without(x.catalog, names)
	var deleted []*plan.Source
	for _, name := range names {
		if err := x.checkUnused(rest, name, pos); err != nil {
			return nil, err
		}

		if source := x.catalog.Sources[name]; source != nil && (s.DeleteTopic || source.Materialized) {
			if err := x.checkDeletable(rest, source, pos); err != nil {
				return nil, err
			}
			deleted = append(deleted, source)
		}
	}

	status := catalog.Status{Message: strings.Join(client.Map(names, x.droppedMessage), " ")}
	result, err := x.writer.commit(entityOf(s.Kind), names[0], "drop", status, records...)
	if err != nil {
		return nil, err
	}

	result.(*Status).Cascaded = len(dependents) > 0
	return result, errors.Join(client.Map(deleted, x.deleteTopic)...)
}

// namesToDrop returns the names of a statement that exist, and warns about the others.
func (x *definitions) namesToDrop(s *syntax.DropSource) (names []string, err error) {
	for _, name := range s.Names {
		if s.Kind.IsView() {
			name = x.names.stored(name)
		}

		switch isMissing := x.catalog.KindOf(name.Value) == ""; {
		case isMissing && x.ProcessingLog.isNamed(name):
			// A program that drops all streams that SHOW lists must not fail for this one.
			x.warn(fmt.Sprintf("the server declares %s; to remove it, set ksql.logging.processing.stream.auto.create=false",
				syntax.Spell(name.Value)))
		case isMissing && s.IfExists:
			x.warn(syntax.Spell(name.Value) + " does not exist")
		case !slices.Contains(names, name.Value):
			if err := x.names.checkChange(name, s.Kind); err != nil {
				return nil, err
			}
			names = append(names, name.Value)
		}
	}

	return names, nil
}

// without returns a catalog that lacks some names and the queries that came with them, and the records that lead to it.
func without(c *catalog.Catalog, names []string) (rest *catalog.Catalog, records []statelog.Record) {
	rest = c.Clone()
	for _, name := range names {
		if c.Views[name] != nil {
			delete(rest.Views, name)
			records = append(records, catalog.Delete(catalog.ViewRecord, name))
		}
		if c.Sources[name] != nil {
			delete(rest.Sources, name)
			records = append(records, catalog.Delete(catalog.SourceRecord, name))
		}
		if q := c.CreatorOf(name); q != nil {
			delete(rest.Queries, q.ID)
			records = append(records, catalog.Delete(catalog.QueryRecord, q.ID))
		}
	}

	return rest, records
}

// checkUnused refuses to drop what a remaining query uses. CASCADE does not end those, because their results may
// have rows that nothing can compute again.
func (x *definitions) checkUnused(rest *catalog.Catalog, name string, pos syntax.Pos) error {
	readers, writers := rest.QueriesOf(name)
	ids := client.Map(append(readers, writers...), func(q *catalog.Query) string { return q.ID })
	if len(ids) == 0 {
		return nil
	}

	return pos.Failf(sqlstate.DependentObjectsStillExist,
		"queries read or write %s: %s; end them with TERMINATE, or drop their results first",
		x.names.nounOf(name), strings.Join(ids, ", "))
}

func (x *definitions) checkDeletable(rest *catalog.Catalog, source *plan.Source, pos syntax.Pos) error {
	if source.ReadOnly && !source.Materialized {
		return pos.Failf(sqlstate.WrongObjectType,
			"%s is read-only, because it was created with SOURCE; remove DELETE TOPIC", source.Noun())
	}
	if err := x.guard.authorizeChange(source); err != nil {
		return err
	}

	switch user := userOfTopic(rest, source.Topic); {
	case user != "" && source.Materialized:
		return pos.Failf(sqlstate.DependentObjectsStillExist,
			"%s uses topic %s, which is deleted with %s; drop it first", user, source.Topic, source.Noun())
	case user != "":
		return pos.Failf(sqlstate.DependentObjectsStillExist,
			"%s uses topic %s too; drop it first, or remove DELETE TOPIC", user, source.Topic)
	}

	if _, err := x.guard.authorize(source.Topic, kmsg.ACLOperationDelete); !errors.Is(err, ErrNoTopic) {
		return err
	}
	return nil
}

func (x *definitions) droppedMessage(name string) string {
	if v := x.catalog.Views[name]; v != nil {
		return fmt.Sprintf("%s %s was dropped.", capitalized(v.Kind), syntax.Spell(name))
	}

	return fmt.Sprintf("Source %s (topic: %s) was dropped.", types.Quote(name), x.catalog.Sources[name].Topic)
}

// deleteTopic deletes the topic and the schemas of a source that was dropped.
func (x *definitions) deleteTopic(s *plan.Source) error {
	err := x.Cluster.DeleteTopic(context.WithoutCancel(x.ctx), s.Topic) // the statement cannot be repeated
	for _, role := range []plan.Role{plan.KeyRole, plan.ValueRole} {
		if o := s.FormatOptions(role, x.Cluster.Registry()); err == nil && o.Format.UsesRegistry() && o.Registry != nil {
			err = o.Registry.Delete(x.ctx, o.Subject())
		}
	}

	if err != nil {
		return fmt.Errorf("%s was dropped, but its topic or schemas remain: %w", s.Noun(), err)
	}
	return nil
}
