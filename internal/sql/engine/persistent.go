package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/streams"
)

// ApplicationPrefix returns how the groups and internal topics of a service's persistent queries begin.
func ApplicationPrefix(serviceID string) string { return "_klamm-sql-" + serviceID + "query_" }

// ServersGroup returns the group in which the servers of a service share out its materialized views.
func ServersGroup(serviceID string) string { return "_klamm-sql-" + serviceID + "servers" }

// persistentQueries creates, replaces, pauses and ends the queries that keep running on a server.
type persistentQueries struct {
	*attempt
	guard    *guard
	resolver *resolver
	writer   *catalogWriter
	topics   *topicSetup
}

func (x *persistentQueries) createAs(s *syntax.CreateSource, old *plan.Source) (Result, error) {
	replaced := x.catalog.CreatorOf(s.Name.Value)
	if replaced != nil && replaced.Plan.Settings.IsStandard() != x.planner.Standard {
		return nil, s.Name.Pos.Failf(sqlstate.InvalidTableDefinition,
			"%[1]s has the dialect %[2]s, in which the same query can have other results; to replace it, "+
				"use klamm sql --dialect %[2]s, or first run SET '%[3]s'='%[2]s'",
			old.Noun(), replaced.Plan.Settings.String(settings.Dialect), settings.Dialect)
	}
	if replaced != nil {
		// The state is where the old query has put it, whatever a new sample would say.
		x.planner.Place = func(s *plan.Source) (plan.Placement, error) { return replaced.Plan.Placement(s.Topic), nil }
	}

	p, spec, err := x.planCreateAs(s)
	if err != nil {
		return nil, err
	}

	x.inheritDefaults(p, replaced)
	if err := x.writer.growCatalog(planSize(p) + sourceSize(p.Sink)); err != nil {
		return nil, err
	}
	if err := x.writer.checkReplacement(old, p.Sink, s.Name); err != nil {
		return nil, err
	}
	if replaced != nil {
		warning, err := p.Replace(replaced.Plan)
		if err != nil {
			return nil, s.As.Pos.Errorf("the new query cannot continue with the state of %s: %v; drop %s and create it again",
				replaced.ID, err, old.Noun())
		}
		x.warn(warning)
	} else if err := cmp.Or(x.checkOldRows(p.Sink), x.resolver.checkTablesAreWhole(p)); err != nil {
		return nil, err
	}

	q, err := x.newQuery(fmt.Sprintf("C%cAS_%s_%d", s.Kind[0], localName(s.Name.Value), x.catalog.Head.Sequence), p)
	if err != nil {
		return nil, err
	}
	q.Creates = true
	if replaced != nil {
		// The state stays where it is. If a team can read it there, the team's rights must keep deciding what gets into it.
		if prefix := x.teamPrefixOf(replaced); q.Owner == "" || prefix != "" && prefix != x.teamPrefixOf(q) {
			q.Owner, q.OwnerGroups = replaced.Owner, replaced.OwnerGroups
		}

		q.ID = replaced.ID
		q.Application = replaced.Application
		q.Start = replaced.Start
		q.Paused = replaced.Paused
	}
	if err := x.writer.checkQueryLimit(q.ID, p); err != nil {
		return nil, err
	}

	x.inheritRetention(p, spec)
	first, err := x.Cluster.Topic(x.ctx, p.Sources()[0].Topic)
	if err == nil {
		err = x.topics.prepareTopic(p.Sink, spec, first)
	}
	if err != nil {
		return nil, err
	}
	x.warnAboutFractions(p.Sink.Topic, p.FractionalColumns())

	records, err := x.putQuery(q)
	if err != nil {
		return nil, err
	}
	return x.writer.commit(string(s.Kind), s.Name.Value, "create", catalog.Status{Message: "Created query with ID " + q.ID, QueryID: q.ID},
		append([]statelog.Record{catalog.Put(catalog.SourceRecord, p.Sink.Name, p.Sink)}, records...)...)
}

// inheritDefaults gives CREATE … AS the defaults of the standard dialect, with which its result equals its SELECT. A replacement
// keeps the replaced query's defaults. replaced may be nil.
func (x *persistentQueries) inheritDefaults(p *plan.Plan, replaced *catalog.Query) {
	if !x.planner.Standard {
		return
	}

	start, nulls := "earliest", format.NullsAsOptional
	if replaced != nil {
		start, nulls = replaced.Plan.Settings[settings.OffsetReset], replaced.Plan.Sink.Value.Nulls
	}

	if start != "" {
		p.Settings = settings.Settings{settings.OffsetReset: start}.With(p.Settings)
	}
	if value := &p.Sink.Value; value.Format.IsProtobuf() && value.SchemaID == 0 {
		value.Nulls = cmp.Or(value.Nulls, nulls)
	}
}

// checkOldRows refuses a new query whose topic has records already, as it does after TERMINATE or DROP. ksqlDB's dialect only
// warns. A user who has chosen where the query starts may add to a stream.
func (x *persistentQueries) checkOldRows(sink *plan.Source) error {
	isTable := sink.Kind == syntax.Table
	if !isTable && (!x.planner.Standard || x.planner.Settings.Has(settings.OffsetReset)) {
		return nil
	}

	spans, _ := x.Cluster.Spans(x.ctx, sink.Topic, exec.Everything()) // the user needs no right to read the result
	switch {
	case !slices.ContainsFunc(spans, func(s records.Span) bool { return s.Start < s.End }):
		return nil
	case !x.planner.Standard:
		x.warn(fmt.Sprintf("topic %s has records, and the new query starts without state, so the table keeps the old "+
			"rows that it does not overwrite; to start empty, drop it with DELETE TOPIC and create it again", sink.Topic))
		return nil
	case isTable:
		return sqlstate.ObjectNotInPrerequisiteState.Errorf("topic %s has records, so the table would mix them with the "+
			"results of the new query; choose another KAFKA_TOPIC, or delete the topic", sink.Topic)
	}

	return sqlstate.ObjectNotInPrerequisiteState.Errorf("topic %s has records, which the new query may write again; choose "+
		"another KAFKA_TOPIC, or to add to them, first SET '%s' to 'earliest' or 'latest'", sink.Topic, settings.OffsetReset)
}

func (x *persistentQueries) insertInto(s *syntax.Insert, target *plan.Source) (Result, error) {
	with := plan.ReadWith(s.With, "QUERY_ID")
	id := strings.ToUpper(with.String("QUERY_ID"))
	switch {
	case with.Err != nil:
		return nil, with.Err
	case id == "":
		id = fmt.Sprint("INSERTQUERY_", x.catalog.Head.Sequence)
	case x.catalog.Queries[id] != nil || id != safeName(id) || strings.HasPrefix(id, "CSAS_") || strings.HasPrefix(id, "CTAS_") ||
		strings.HasPrefix(id, "INSERTQUERY_"):
		return nil, s.With[0].Name.Pos.Errorf("the id %s is taken, reserved or invalid; choose another of letters, digits and underscores", syntax.Shorten(id))
	}
	p, err := x.planner.InsertInto(s, target)
	if err == nil {
		err = cmp.Or(x.writer.growCatalog(planSize(p)), x.writer.checkQueryLimit(id, p), x.resolver.checkTablesAreWhole(p))
	}
	if err != nil {
		return nil, err
	}
	q, err := x.newQuery(id, p)
	if err == nil {
		_, err = x.guard.authorize(target.Topic, kmsg.ACLOperationWrite)
	}
	if err != nil {
		return nil, err
	}

	records, err := x.putQuery(q)
	if err != nil {
		return nil, err
	}

	x.warnAboutFractions(target.Topic, p.FractionalColumns())
	status := catalog.Status{Message: "Created query with ID " + id, QueryID: id}
	return x.writer.commit("stream", target.Name, "create", status, records...)
}

// safeName returns a name that can be part of a topic's.
func safeName(name string) string {
	const longest = 100
	name = strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' || r|0x20 >= 'a' && r|0x20 <= 'z' {
			return r
		}
		return '_'
	}, name)
	return name[:min(len(name), longest)]
}

// newQuery checks that a plan gives a topology, and fixes where it starts, so that it misses nothing while a server picks it up.
func (x *persistentQueries) newQuery(id string, p *plan.Plan) (*catalog.Query, error) {
	if err := x.guard.checkNotOfView(p.Sink.Topic); err != nil {
		return nil, err
	}

	revision := x.catalog.Head.Sequence + 1
	q := &catalog.Query{ID: id, Statement: x.sql, Plan: p, Revision: revision, Start: map[string][]int64{}}
	q.Application = x.applicationOf(q)
	q.Views = x.resolver.expanded
	if err := x.guard.assignOwner(q); err != nil {
		return nil, err
	}

	b, err := exec.Persistent(p, exec.Env{Functions: x.Functions, Meter: x.meter})
	if err == nil {
		_, err = streams.New(b, streams.Config{ApplicationID: q.Application, Brokers: []string{"unused"}, InMemory: true})
	}
	for _, source := range p.Sources() {
		if err != nil || !p.StartsAtEnd(source) {
			continue
		}
		spans, spansErr := x.Cluster.Spans(x.ctx, source.Topic, exec.Everything())
		for _, s := range spans {
			q.Start[source.Topic] = append(q.Start[source.Topic], s.End)
		}
		err = spansErr
	}
	return q, err
}

func (x *persistentQueries) control(s *syntax.Control) (Result, error) {
	ids, name := slices.Sorted(maps.Keys(x.catalog.Queries)), "ALL"
	if s.Query.Value != "" {
		found := s.Query.Find(len(ids), func(i int) string { return ids[i] })
		if len(found) == 0 {
			return nil, s.Query.Pos.Failf(sqlstate.UndefinedObject,
				"there is no persistent query %s; SHOW QUERIES lists them", syntax.Shorten(s.Query.Value))
		}
		name, ids = ids[found[0]], ids[found[0]:found[0]+1]
	}
	var records []statelog.Record
	for _, id := range ids {
		q := *x.catalog.Queries[id]
		if err := x.guard.authorizeChange(q.Plan.Sink); errors.Is(err, ErrForbidden) && s.Query.Value == "" {
			continue // ALL means the queries that the user may change
		} else if err != nil {
			return nil, err
		}
		if s.Verb == "TERMINATE" && q.Plan.Sink.Materialized {
			reason := fmt.Sprintf("the query %s keeps %s up to date, and ends when that is dropped", id, q.Plan.Sink.Noun())
			if s.Query.Value != "" {
				return nil, s.Query.Pos.Errorf("%s; use DROP MATERIALIZED VIEW or PAUSE", reason)
			}
			x.warn(reason)
			continue
		}
		if s.Force {
			if err := x.acceptFailover(&q); err != nil {
				return nil, err
			}
		}

		q.Paused = s.Verb == "PAUSE"
		if s.Verb == "TERMINATE" {
			records = append(records, catalog.Delete(catalog.QueryRecord, id))
		} else {
			records = append(records, catalog.Put(catalog.QueryRecord, id, &q))
		}
	}
	message := "Query " + strings.ToLower(s.Verb) + "d."
	if s.Query.Value == "" {
		message = fmt.Sprintf("Queries %sd: %d.", strings.ToLower(s.Verb), len(records))
	}
	return x.writer.commit(s.Verb, name, "execute", catalog.Status{Message: message}, records...)
}
