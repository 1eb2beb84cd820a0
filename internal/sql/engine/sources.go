package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// commit writes the records of a change. entity, name and action make up its command id.
func (x *execution) commit(entity, name, action string, status catalog.Status, records ...statelog.Record) (Result, error) {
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
func (x *execution) checkChangeable() error {
	if err := cmp.Or(x.catalog.CheckReadable(), x.Store.Mirror()); err != nil {
		return err
	}

	return x.authorizeCatalog()
}

// unchanged is the result of IF EXISTS or IF NOT EXISTS when there is nothing to do.
func unchanged(format string, args ...any) (Result, error) {
	message := fmt.Sprintf(format, args...)
	return &Status{Message: "Nothing has changed: " + message + ".", Warnings: []string{message}}, nil
}

// authorizeChange checks that the user may alter, replace or drop a source, which needs Write on its topic, even if
// that has been deleted.
func (x *execution) authorizeChange(s *plan.Source) error {
	if _, err := x.authorize(s.Topic, kmsg.ACLOperationWrite); !errors.Is(err, ErrNoTopic) {
		return err
	}
	return x.authorizeWrite(s.Topic)
}

func (x *execution) createSource(s *syntax.CreateSource) (Result, error) {
	old := x.catalog.Sources[s.Name.Value]
	switch {
	case s.ReadOnly && s.OrReplace, s.OrReplace && old != nil && old.ReadOnly:
		return nil, s.Name.Pos.Errorf("a SOURCE stream or table cannot replace another or be replaced; drop the old one first")
	case x.catalog.KindOf(s.Name.Value) != "" && s.IfNotExists:
		return unchanged("%s exists already", x.nounOf(s.Name.Value))
	case x.catalog.Views[s.Name.Value] != nil:
		return nil, x.errTaken(s.Name)
	case old != nil && !s.OrReplace:
		return nil, s.Name.Pos.Failf(sqlstate.DuplicateTable,
			"%s exists already; choose another name, or use CREATE OR REPLACE or IF NOT EXISTS", old.Noun())
	case old != nil:
		if err := x.authorizeChange(old); err != nil {
			return nil, err
		}
	}
	if s.As != nil {
		return x.createAs(s, old)
	}
	// The schemas of a topic are only for users who may see it.
	if topic := plan.DeclaredTopic(s); topic != "" {
		if _, err := x.Cluster.Topic(x.ctx, topic); err != nil && !errors.Is(err, ErrNoTopic) {
			return nil, err
		}
	}
	source, spec, err := x.planner.Declare(x.ctx, s, x.Cluster.Registry())
	if err == nil {
		if old != nil {
			source.KeepTypes(old)
			source.Accepted = old.Accepted
		}
		source.Statement = x.sql
		err = x.growCatalog(sourceSize(source))
	}
	if err == nil {
		err = x.checkReplacement(old, source, s.Name)
	}
	if err == nil {
		err = x.prepareTopic(source, spec, Topic{})
	}
	if err != nil {
		return nil, err
	}
	status := catalog.Status{Message: capitalized(source.Kind) + " created"}
	return x.commit(string(s.Kind), source.Name, "create", status, catalog.Put(catalog.SourceRecord, source.Name, source))
}

func capitalized(kind syntax.SourceKind) string {
	return string(kind[:1]) + strings.ToLower(string(kind[1:]))
}

// checkReplacement allows a source to gain value columns at its end, and no other change. old may be nil.
func (x *execution) checkReplacement(old, source *plan.Source, name syntax.Name) error {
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
func (x *execution) feedsView(s *plan.Source) bool {
	readers, _ := x.catalog.QueriesOf(s.Name)
	return slices.ContainsFunc(readers, func(q *catalog.Query) bool { return q.Plan.Sink.Materialized })
}

// prepareTopic creates the topic of a source if it is missing, and registers its schemas. A new topic is like another unless the
// statement says otherwise.
func (x *execution) prepareTopic(s *plan.Source, spec plan.TopicSpec, like Topic) error {
	// This may be the first topic that the user writes, and Apache Kafka tells about a missing one only by its name.
	if x.Identify != nil && !x.isWriter {
		_ = x.authorizeWrite(s.Topic)
	}
	if err := x.checkChangeable(); err != nil {
		return err
	}
	if s.Topic == catalog.Topic(x.ServiceID) {
		return fmt.Errorf("topic %s holds the statements of this service; choose another KAFKA_TOPIC", s.Topic)
	}
	t, err := x.Cluster.Topic(x.ctx, s.Topic)
	if errors.Is(err, ErrNoTopic) {
		if spec.Partitions, spec.Replicas = cmp.Or(spec.Partitions, like.Partitions), cmp.Or(spec.Replicas, like.Replicas); spec.Partitions == 0 || s.ReadOnly {
			topics, _ := x.Cluster.Topics(x.ctx) // only for the advice
			advice := strings.ReplaceAll(syntax.Suggest(s.Topic, topics, "to create it, add PARTITIONS=1 to WITH"), "`", "")
			return fmt.Errorf("topic %s does not exist; %s", syntax.Shorten(s.Topic), advice)
		}
		if err = x.Cluster.CreateTopic(x.ctx, s.Topic, spec); err == nil {
			t, err = x.Cluster.Topic(x.ctx, s.Topic)
		}
	} else if err == nil && spec.Partitions != 0 && spec.Partitions != t.Partitions {
		err = fmt.Errorf("topic %s exists with %d partitions instead of %d; remove PARTITIONS, or choose another topic", s.Topic, t.Partitions, spec.Partitions)
	}
	if err != nil {
		return err
	}
	if _, err := x.authorize(s.Topic, kmsg.ACLOperationWrite); err != nil && s.Derived {
		return err
	} else if err != nil || s.ReadOnly {
		return nil // a reader's declaration leaves the registry alone
	}
	return x.registerSchemas(s)
}

// registerSchemas registers what a query writes, and what a declaration says about a topic that has no schema yet.
func (x *execution) registerSchemas(s *plan.Source) error {
	registry := x.Cluster.Registry()
	for _, role := range []plan.Role{plan.KeyRole, plan.ValueRole} {
		o := s.FormatOptions(role, registry)
		if len(o.Columns) == 0 {
			continue
		}
		if s.Derived {
			if err := x.registerResult(s, o); err != nil {
				return err
			}
			continue
		}

		if o.Format.UsesRegistry() && registry != nil {
			if _, err := registry.Latest(x.ctx, o.Subject()); err == nil {
				continue
			}
		}
		if err := format.Prepare(x.ctx, o); err != nil {
			return err
		}
	}
	return nil
}

func (x *execution) alterSource(s *syntax.AlterSource) (Result, error) {
	if err := x.checkChange(s.Name, s.Kind); err != nil {
		return nil, err
	}

	old := x.catalog.Sources[s.Name.Value]
	switch {
	case old.ReadOnly:
		return nil, s.Name.Pos.Failf(sqlstate.WrongObjectType,
			"%s is read-only, because it was created with SOURCE; drop it and create it again", old.Noun())
	case old.Derived:
		return nil, s.Name.Pos.Errorf("%s has the columns of its query; change that with CREATE OR REPLACE", old.Noun())
	}
	source, err := old.Altered(s.Columns)
	if err == nil {
		err = x.planner.Capture(source)
	}
	if err != nil {
		return nil, err
	}
	source.SetReaderSchemas(x.ctx, x.Cluster.Registry())
	source.Statement += "\n" + x.sql
	if err := x.growCatalog(sourceSize(source) - sourceSize(old)); err != nil {
		return nil, err
	}

	status := catalog.Status{Message: capitalized(s.Kind) + " " + source.Name + " altered."}
	return x.commit(string(s.Kind), source.Name, "alter", status, catalog.Put(catalog.SourceRecord, source.Name, source))
}

func (x *execution) createType(s *syntax.CreateType) (Result, error) {
	name := s.Name.Value
	switch _, exists := x.catalog.Types[name]; {
	case exists && s.IfNotExists:
		return unchanged("the type %s exists already", syntax.Spell(name))
	case exists || syntax.IsBuiltInType(strings.ToUpper(name)):
		return nil, s.Name.Pos.Failf(sqlstate.DuplicateObject,
			"the type %s exists already; choose another name", syntax.Spell(name))
	}
	if err := x.growCatalog(typeSize(name, s.Type)); err != nil {
		return nil, err
	}

	user, err := x.identify()
	if err != nil && !errors.Is(err, ErrUnknownUser) {
		return nil, err
	}

	status := catalog.Status{Message: fmt.Sprintf("Type %s created as %s.", syntax.Spell(name), syntax.Shorten(s.Type.String()))}
	return x.commit("type", name, "create", status, catalog.PutType(name, s.Type, user.Principal))
}

func (x *execution) dropType(s *syntax.DropType) (Result, error) {
	name := s.Name.Value
	switch _, exists := x.catalog.Types[name]; {
	case !exists && s.IfExists:
		return unchanged("the type %s does not exist", syntax.Spell(name))
	case !exists:
		return nil, s.Name.Pos.Failf(sqlstate.UndefinedObject,
			"the type %s does not exist; SHOW TYPES lists them", syntax.Spell(name))
	}
	if err := x.authorizeOwned("type "+syntax.Spell(name), x.catalog.TypeOwners[name]); err != nil {
		return nil, err
	}

	return x.commit("type", name, "drop", catalog.Status{Message: "Type " + syntax.Spell(name) + " dropped."}, catalog.Delete(catalog.TypeRecord, name))
}
