package engine

import (
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// definitions creates streams, tables and types, and alters, renames and drops what the catalog has.
type definitions struct {
	*attempt
	guard   *guard
	names   *namespace
	writer  *catalogWriter
	topics  *topicSetup
	queries *persistentQueries
}

func (x *definitions) createSource(s *syntax.CreateSource) (Result, error) {
	old := x.catalog.Sources[s.Name.Value]
	switch {
	case s.ReadOnly && s.OrReplace, s.OrReplace && old != nil && old.ReadOnly:
		return nil, s.Name.Pos.Errorf("a SOURCE stream or table cannot replace another or be replaced; drop the old one first")
	case x.catalog.KindOf(s.Name.Value) != "" && s.IfNotExists:
		return unchanged("%s exists already", x.names.nounOf(s.Name.Value))
	case x.catalog.Views[s.Name.Value] != nil:
		return nil, x.names.errTaken(s.Name)
	case old != nil && !s.OrReplace:
		return nil, s.Name.Pos.Failf(sqlstate.DuplicateTable,
			"%s exists already; choose another name, or use CREATE OR REPLACE or IF NOT EXISTS", old.Noun())
	case old != nil:
		if err := x.guard.authorizeChange(old); err != nil {
			return nil, err
		}
	}
	if s.As != nil {
		return x.queries.createAs(s, old)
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
		err = x.writer.growCatalog(sourceSize(source))
	}
	if err == nil {
		err = x.writer.checkReplacement(old, source, s.Name)
	}
	if err == nil {
		err = x.topics.prepareTopic(source, spec, Topic{})
	}
	if err != nil {
		return nil, err
	}
	status := catalog.Status{Message: capitalized(source.Kind) + " created"}
	return x.writer.commit(string(s.Kind), source.Name, "create", status, catalog.Put(catalog.SourceRecord, source.Name, source))
}

func capitalized(kind syntax.SourceKind) string {
	return string(kind[:1]) + strings.ToLower(string(kind[1:]))
}

func (x *definitions) alterSource(s *syntax.AlterSource) (Result, error) {
	if err := x.names.checkChange(s.Name, s.Kind); err != nil {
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
	if err := x.writer.growCatalog(sourceSize(source) - sourceSize(old)); err != nil {
		return nil, err
	}

	status := catalog.Status{Message: capitalized(s.Kind) + " " + source.Name + " altered."}
	return x.writer.commit(string(s.Kind), source.Name, "alter", status, catalog.Put(catalog.SourceRecord, source.Name, source))
}

func (x *definitions) createType(s *syntax.CreateType) (Result, error) {
	name := s.Name.Value
	switch _, exists := x.catalog.Types[name]; {
	case exists && s.IfNotExists:
		return unchanged("the type %s exists already", syntax.Spell(name))
	case exists || syntax.IsBuiltInType(strings.ToUpper(name)):
		return nil, s.Name.Pos.Failf(sqlstate.DuplicateObject,
			"the type %s exists already; choose another name", syntax.Spell(name))
	}
	if err := x.writer.growCatalog(typeSize(name, s.Type)); err != nil {
		return nil, err
	}

	user, err := x.guard.identify()
	if err != nil && !errors.Is(err, ErrUnknownUser) {
		return nil, err
	}

	status := catalog.Status{Message: fmt.Sprintf("Type %s created as %s.", syntax.Spell(name), syntax.Shorten(s.Type.String()))}
	return x.writer.commit("type", name, "create", status, catalog.PutType(name, s.Type, user.Principal))
}

func (x *definitions) dropType(s *syntax.DropType) (Result, error) {
	name := s.Name.Value
	switch _, exists := x.catalog.Types[name]; {
	case !exists && s.IfExists:
		return unchanged("the type %s does not exist", syntax.Spell(name))
	case !exists:
		return nil, s.Name.Pos.Failf(sqlstate.UndefinedObject,
			"the type %s does not exist; SHOW TYPES lists them", syntax.Spell(name))
	}
	if err := x.guard.authorizeOwned("type "+syntax.Spell(name), x.catalog.TypeOwners[name]); err != nil {
		return nil, err
	}

	return x.writer.commit("type", name, "drop", catalog.Status{Message: "Type " + syntax.Spell(name) + " dropped."}, catalog.Delete(catalog.TypeRecord, name))
}

// alterSystem changes a default for everybody's later statements, so it needs the right to write the command topic.
func (x *definitions) alterSystem(s *syntax.Set) (Result, error) {
	changed := settings.Settings{}
	warning, err := changed.Set(s.Name.Spelling, s.Value)
	if err != nil {
		return nil, s.Name.Pos.Errorf("%v", err)
	}
	if warning != "" {
		return unchanged("%s", warning)
	}
	if err := x.guard.authorizeWrite(catalog.Topic(x.ServiceID)); err != nil {
		return nil, err
	}
	name := settings.Canonical(s.Name.Spelling)
	status := catalog.Status{Message: "Set " + name + " for the statements that follow."}
	return x.writer.commit("cluster", name, "alter", status, catalog.Put(catalog.SettingRecord, name, changed[name]))
}
