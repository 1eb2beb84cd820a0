package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// QueryState is how a persistent query is doing in this process.
type QueryState struct {
	// State is one of the constants.
	State string
	// Failure is why it has last stopped, or nil. FailedAt is when, in milliseconds.
	Failure  error
	FailedAt int64
	// Stopped is that failure until the query starts again.
	Stopped error
	// Skipped counts its unreadable records, and Failed its failed expressions. Lag is how many offsets it is behind, or
	// UnknownLag. In the state ERROR, it covers the partitions of all servers.
	Skipped, Failed, Lag int64
	// Late counts the rows that came after their windows had closed, Dropped the ones that it could not write or store, and
	// Warned the records that it has processed with a warning.
	Late, Dropped, Warned int64
	// Stall says why it makes no progress at the moment, or is empty. A query that is paused by a user has none.
	Stall string
	// Waits says what its tasks wait for at the moment, such as their state or a slower task.
	Waits []string
	// Warnings says what may have changed its results since this server started it.
	Warnings []string

	// The rest is for a materialized view. StateBytes is the size of its state.
	StateBytes int64
	// RowErrors counts the rows whose expressions fail at the moment, and RowError is the error of one of them.
	RowErrors int64
	RowError  string
	// Building says that it has not reached its first cut.
	Building bool
	// Age is that of its last cut; see ViewReport.Age. Delay is how long this server has seen unread records, or nil.
	Age   time.Duration
	Delay *time.Duration
	// Server is the URL of the server that has committed that cut, or empty.
	Server string

	isView bool
	pool   string
	// cutTime is the time of the cut that Age is about.
	cutTime int64
	// notices are the Warnings that come from connectors.
	notices []string
}

// UnknownLag is the lag of a query that has failed, if the brokers cannot tell it.
const UnknownLag = -1

// The states of a persistent query.
const (
	QueryRunning = "RUNNING"
	QueryPaused  = "PAUSED"
	QueryError   = "ERROR"
	QueryUnknown = "UNKNOWN" // this process is no server
)

func (x *inspector) stateOf(q *catalog.Query) QueryState {
	state := QueryState{State: QueryUnknown}
	if q.Paused {
		state.State = QueryPaused
	} else if x.StateOf != nil {
		state = x.StateOf(q)
	}

	if q.Plan.View != nil {
		state.isView = x.StateOf != nil
		state.pool = client.Deref(q.Pool).Name
		if report, err := x.viewWatcher().Report(x.ctx, q); err == nil {
			report.AddTo(&state, q)
			state.isView = true
		}
	}

	return state
}

func (x *inspector) show(s *syntax.Show) (Result, error) {
	switch s.What {
	case "STREAMS":
		return x.showSources(s, syntax.Stream)
	case "TABLES":
		return x.showSources(s, syntax.Table)
	case "VIEWS":
		return x.showViews(s)
	case "TOPICS":
		return x.showTopics(s)
	case "QUERIES":
		return x.showQueries(s)
	case "FUNCTIONS":
		return x.showFunctions()
	case "TYPES":
		return x.showTypes()
	case "PROPERTIES":
		return x.showProperties()
	case "VARIABLES":
		return x.showVariables()
	case "CONNECTORS":
		return x.connectors.showConnectors(s.Only)
	}
	return x.connectors.showPlugins()
}

func (x *inspector) showSources(s *syntax.Show, kind syntax.SourceKind) (Result, error) {
	c, err := x.guard.visible()
	if err != nil {
		return nil, err
	}
	field := strings.ToLower(s.What)
	l, entries := x.newListing(field, "name", "topic", "key_format", "value_format", "windowed"), []object{}
	if s.Described || s.Extended {
		field, l = "sourceDescriptions", x.newListing("source_descriptions", "source", "column", "type", "role")
	}
	for _, source := range sorted(c.Sources) {
		switch {
		case source.Kind != kind || source.Materialized:
		case s.Described || s.Extended:
			entries = append(entries, x.sourceEntity(c, source, s.Extended))
			for _, column := range source.Columns {
				l.add(source.Name, column.Name, column.Type.String(), roleOf(source, column))
			}
		default:
			l.add(source.Name, source.Topic, string(source.Key.Format), string(source.Value.Format), source.Window != nil)
			entries = append(entries, object{
				"type": kind, "name": source.Name, "topic": source.Topic, "keyFormat": source.Key.Format, "valueFormat": source.Value.Format,
				"isWindowed": source.Window != nil,
			})
		}
	}
	return l.with(field, entries)
}

func (x *inspector) showTopics(s *syntax.Show) (Result, error) {
	names, err := x.Cluster.Topics(x.ctx)
	if err != nil {
		return nil, err
	}
	l, entries := x.newListing("kafka_topics", "topic", "partitions", "replicas"), []object{}
	if s.Extended {
		l.entity["@type"] = "kafka_topics_extended"
	}
	for _, name := range names {
		if s.Only != "ALL" && isInternalTopic(name) {
			continue
		}
		t, err := x.Cluster.Topic(x.ctx, name)
		if errors.Is(err, ErrNoTopic) {
			continue // it was just deleted
		} else if err != nil {
			return nil, err
		}
		l.add(name, t.Partitions, int32(t.Replicas))
		entries = append(entries, object{"name": name, "replicaInfo": slices.Repeat([]int16{t.Replicas}, int(t.Partitions))})
	}
	return l.with("topics", entries)
}

// isInternalTopic reports whether only SHOW ALL TOPICS lists a topic.
func isInternalTopic(name string) bool {
	return strings.HasPrefix(name, "_") || strings.Contains(name, "._klamm-sql-") ||
		slices.Contains([]string{"connect-configs", "connect-offsets", "connect-status"}, name)
}

func (x *inspector) showQueries(s *syntax.Show) (Result, error) {
	c, err := x.guard.visible()
	if err != nil {
		return nil, err
	}
	for _, q := range sorted(c.Queries) {
		switch state := x.stateOf(q); {
		case s.Extended:
		case state.State == QueryPaused && state.Stall != "":
			x.warn(fmt.Sprintf("the query %s waits, because %s", q.ID, state.Stall))
		case len(state.Warnings) > 0:
			x.warn(fmt.Sprintf("the query %s has warnings; EXPLAIN %[1]s shows them", q.ID))
		}
	}

	l, entries := x.newListing("queries", "id", "state", "sink", "topic", "error", "statement"), []object{}
	field, entity := "queries", x.runningQuery
	if s.Extended {
		l = x.newListing("query_descriptions", "id", "state", "sink", "topic", "error", "statement", "statistics")
		field, entity = "queryDescriptions", x.queryEntity
	}
	for _, q := range sorted(c.Queries) {
		state := x.stateOf(q)
		var failure any
		if state.State == QueryError {
			failure = state.Failure.Error()
		}
		row := []any{q.ID, state.State, q.Plan.Sink.Name, q.Plan.Sink.Topic, failure, q.Statement}
		if s.Extended {
			row = append(row, state.String())
		}
		l.add(row...)
		entries = append(entries, entity(q))
	}
	return l.with(field, entries)
}

// runningQuery returns the short form of a query.
func (x *inspector) runningQuery(q *catalog.Query) object {
	state := x.stateOf(q)
	entity := object{
		"id": q.ID, "queryString": q.Statement, "sinks": []string{q.Plan.Sink.Name}, "sinkKafkaTopics": []string{q.Plan.Sink.Topic},
		"queryType": "PERSISTENT", "state": state.State, "statusCount": object{state.State: 1},
		"sourceKafkaTopics": client.Map(q.Plan.Sources(), func(s *plan.Source) string { return s.Topic }),
		"consumerGroupId":   q.Group(),
		"queryStalled":      state.Stall != "",
		"queryStartsAtEnd":  slices.ContainsFunc(q.Plan.Sources(), q.Plan.StartsAtEnd),
		"queryWarnings":     append([]string{}, state.Warnings...),
		"queryFaults": object{
			"unreadableRecords": state.Skipped, "failedExpressions": state.Failed,
			"lateRows": state.Late, "droppedRows": state.Dropped,
		},
	}
	if q.Plan.Sink.Materialized {
		entity["view"] = state.viewEntity(q.Plan.Sink.Name)
	}

	return entity
}

func (x *inspector) showFunctions() (Result, error) {
	l, entries := x.newListing("function_names", "name", "kind", "category", "description"), []object{}
	for _, name := range x.Functions.Names() {
		f := x.Functions.Lookup(name)
		l.add(name, string(f.Kind), f.Category, f.Doc)
		entries = append(entries, object{"name": name, "type": f.Kind, "category": strings.ToUpper(f.Category)})
	}
	return l.with("functions", entries)
}

func (x *inspector) showTypes() (Result, error) {
	l, entries := x.newListing("type_list", "name", "type"), object{}
	for _, name := range slices.Sorted(maps.Keys(x.catalog.Types)) {
		x.meter.Hold(entityCopies * x.catalog.Types[name].Size())
		l.add(name, x.catalog.Types[name].String())
		entries[name] = schemaEntity(x.catalog.Types[name])
	}
	return l.with("types", entries)
}

func (x *inspector) showProperties() (Result, error) {
	l := x.newListing("properties", "name", "value", "set_by", "description")
	entries := []object{{"name": "ksql.service.id", "scope": "KSQL", "value": x.ServiceID, "editable": false}}
	l.add("ksql.service.id", x.ServiceID, "server", "What separates the SQL services of one cluster.")
	overwritten, defaults := []string{}, []string{}
	for _, key := range settings.Keys() {
		// ksqlDB shows the settings of Kafka Streams with their prefix.
		name, origin := key.Name, "default"
		if !strings.HasPrefix(name, "ksql.") && !strings.HasPrefix(name, "klamm.") {
			name = "ksql.streams." + name
		}
		if _, ok := x.Overrides[key.Name]; ok {
			origin, overwritten = "session", append(overwritten, name)
		} else if _, ok := x.Settings.With(x.catalog.Settings)[key.Name]; ok {
			origin = "server"
		} else {
			defaults = append(defaults, name)
		}
		value := x.planner.Settings.String(key.Name)
		l.add(key.Name, value, origin, key.Doc)
		entries = append(entries, object{"name": name, "scope": "KSQL", "value": value, "editable": true})
	}
	l.entity["overwrittenProperties"], l.entity["defaultProperties"] = overwritten, defaults
	return l.with("properties", entries)
}

func (x *inspector) showVariables() (Result, error) {
	l, entries := x.newListing("variables", "name", "value"), []object{}
	for _, name := range slices.Sorted(maps.Keys(x.Variables)) {
		l.add(name, x.Variables[name])
		entries = append(entries, object{"name": name, "value": x.Variables[name]})
	}
	return l.with("variables", entries)
}
