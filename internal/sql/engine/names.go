package engine

import (
	"errors"
	"slices"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// namespace finds what a name stands for in the catalog, and decides which names a user may take.
type namespace struct {
	*attempt
	guard *guard
}

// stored returns a name with the Value under which the catalog has it, if it has. In the standard dialect, "orders"
// means ORDERS, or else `orders`.
func (x *namespace) stored(name syntax.Name) syntax.Name {
	if name.Spelling == name.Label() && x.catalog.KindOf(name.Value) == "" && x.catalog.KindOf(name.Label()) != "" {
		name.Value = name.Label()
	}

	return name
}

// nounOf returns the kind and the name of something in the catalog, for a message.
func (x *namespace) nounOf(name string) string {
	return x.catalog.KindOf(name).Noun() + " " + syntax.Spell(name)
}

// entityOf returns how the command ids for a kind begin.
func entityOf(kind syntax.SourceKind) string {
	if kind.IsView() {
		return "view"
	}

	return kind.Noun()
}

func (x *namespace) errTaken(name syntax.Name) error {
	return name.Pos.Failf(sqlstate.DuplicateTable,
		"%s exists already; choose another name, or drop it first", x.nounOf(name.Value))
}

// checkKind returns an error unless a name is in the catalog, and of a kind.
func (x *namespace) checkKind(name syntax.Name, want syntax.SourceKind) error {
	kind := x.catalog.KindOf(name.Value)
	if kind == "" && want.IsView() {
		return name.Pos.Failf(sqlstate.UndefinedTable,
			"there is no %s %s; SHOW VIEWS lists them", want.Noun(), syntax.Spell(name.Value))
	}

	if kind != syntax.View {
		if _, err := x.declared(name); err != nil {
			return err
		}
	}

	if kind != want {
		return name.Pos.Failf(sqlstate.WrongObjectType,
			"%s is a %s; write %s instead of %s", syntax.Spell(name.Value), kind.Noun(), kind, want)
	}
	return nil
}

// checkChange is checkKind for something that the user must be allowed to change.
func (x *namespace) checkChange(name syntax.Name, kind syntax.SourceKind) error {
	if err := x.checkKind(name, kind); err != nil {
		return err
	}
	if kind == syntax.View {
		return x.guard.authorizeViewChange(x.catalog.Views[name.Value])
	}

	return x.guard.authorizeChange(x.catalog.Sources[name.Value])
}

// declared returns a stream or a table of the catalog, if the user may describe its topic.
func (x *namespace) declared(name syntax.Name) (*plan.Source, error) {
	if err := x.localize(&name); err != nil {
		return nil, err
	}

	if source := x.catalog.Sources[name.Value]; source != nil {
		// Errors name the columns of a source, so nothing else is checked before this. A source outlives its topic.
		if _, err := x.Cluster.Topic(x.ctx, source.Topic); err != nil && !errors.Is(err, ErrNoTopic) {
			return nil, err
		}
		return source, nil
	}
	if v := x.catalog.Views[name.Value]; v != nil {
		return nil, name.Pos.Failf(sqlstate.WrongObjectType,
			"%s has the rows of its query; use its inputs instead", v.Noun())
	}
	if x.ProcessingLog.isNamed(name) {
		return nil, name.Pos.Failf(sqlstate.WrongObjectType,
			"%s is the server's processing log, which is read-only; to change its columns, "+
				"declare another stream on topic %s", syntax.Spell(name.Value), x.ProcessingLog.Topic)
	}

	topics, _ := x.Cluster.Topics(x.ctx) // only for the advice
	advice := syntax.Suggest(name.Value, x.sourcesOf(topics), "SHOW STREAMS and SHOW TABLES list them")
	if slices.Contains(topics, name.Spelling) {
		advice = "declare the topic first, with CREATE STREAM"
	}
	return nil, name.Pos.Failf(sqlstate.UndefinedTable,
		"there is no stream or table %s; %s", syntax.Spell(name.Value), advice)
}

// sourcesOf returns the sorted names of the sources and views whose topics are among some sorted ones.
func (x *namespace) sourcesOf(topics []string) []string {
	isHidden := func(topic string) bool {
		_, found := slices.BinarySearch(topics, topic)
		return !found
	}

	return slices.DeleteFunc(x.catalog.Names(), func(name string) bool {
		return slices.ContainsFunc(x.catalog.TopicsOf(name), isHidden)
	})
}

// changeableView returns the query of a materialized view, if the user may change that.
func (x *namespace) changeableView(name syntax.Name) (*catalog.Query, error) {
	name = x.stored(name)
	if err := x.checkChange(name, syntax.MaterializedView); err != nil {
		return nil, err
	}

	q := x.catalog.CreatorOf(name.Value)
	if q == nil || q.Plan.Version > plan.Version {
		return nil, errIncomplete(x.catalog.Views[name.Value])
	}

	return q, nil
}
