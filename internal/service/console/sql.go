package console

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

func sqlRoutes() []route {
	return []route{
		{"GET /sql/sources", reads, listSources},
		{"GET /sql/columns", reads, listColumns},
		{"GET /sql/words", reads, listWords},
		{"GET /sql/queries", reads, listQueries},
		{"GET /sql/views", reads, listViews},
		{"POST /sql/queries/control", changes, controlQuery},
		{"POST /sql/run", reads, runScript},
	}
}

func (q *request) sql() (*sqlclient.Client, error) {
	url, web, err := q.sqlServer()
	if err != nil {
		return nil, err
	}
	return sqlclient.New(url, web, changeTimeout), nil
}

// ask runs one of the console's own statements.
func (q *request) ask(statement string) (*listing, error) {
	server, err := q.sql()
	if err != nil {
		return nil, err
	}
	return ask(q.ctx, server, statement)
}

func ask(ctx context.Context, server *sqlclient.Client, statement string) (*listing, error) {
	text := syntax.Split(statement)[0]
	l := &listing{onlyColumns: sqlclient.IsQuery(text), rows: []map[string]string{}}
	return l, server.Execute(ctx, text, l)
}

// listing is the sqlclient.Receiver that collects the rows of SHOW, or the columns of a query.
type listing struct {
	onlyColumns bool
	columns     []sqlclient.Column
	rows        []map[string]string
}

func (*listing) Say(string)        {}
func (*listing) Warn(string)       {}
func (*listing) Line(string) error { return nil }
func (*listing) Flush() error      { return nil }

func (l *listing) Begin(columns []sqlclient.Column, _ bool) bool {
	l.columns = columns
	return !l.onlyColumns
}

func (l *listing) Row(r sqlclient.Row) error {
	row := map[string]string{}
	for i, cell := range r.Cells {
		row[l.columns[i].Name] = sqlclient.Plain(cell)
	}
	l.rows = append(l.rows, row)
	return nil
}

type sourceRow struct {
	Name string `json:"name"`
	Kind string `json:"kind"` // stream, table, view or topic
	// Spelled is the name as a statement has to write it.
	Spelled string `json:"spelled"`
}

func listSources(q *request) (any, error) {
	var all []sourceRow
	add := func(kind, name string) {
		if q.matches(name) {
			all = append(all, sourceRow{name, kind, syntax.Spell(name)})
		}
	}
	for _, kind := range []string{"stream", "table"} {
		l, err := q.ask("SHOW " + kind + "s")
		if err != nil && failure.From(err).Code == failure.CodeAuth {
			break // topics can be queried without any right on the command topic
		} else if err != nil {
			return nil, err
		}
		for _, row := range l.rows {
			add(kind, row["name"])
		}
	}
	if views, err := q.ask("SHOW VIEWS"); err == nil { // ksqlDB has none
		for _, row := range views.rows {
			add("view", row["name"])
		}
	}

	// SHOW TOPICS would describe the topics one by one.
	for _, name := range client.AllTopics(q.ctx, q.client) {
		if !strings.HasPrefix(name, "_") && !topics.OfService(name) {
			add("topic", name)
		}
	}
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}

// spelledName matches one name of SQL, plain or in backticks.
const spelledName = "^(`([^`]|``)+`|[\\pL\\d_]+)$"

func listColumns(q *request) (any, error) {
	source := q.query.Get("source")
	if ok, _ := regexp.MatchString(spelledName, source); !ok {
		return nil, failure.Invalid("source: %q is not a name of SQL; put it in backticks", source)
	}
	l, err := q.ask("SELECT * FROM " + source + " LIMIT 1")
	if err != nil {
		return nil, err
	}
	columns := []map[string]string{}
	for _, c := range l.columns {
		columns = append(columns, map[string]string{"name": c.Name, "type": c.Type, "spelled": syntax.QuoteStandard(c.Name)})
	}
	return columns, nil
}

func listWords(q *request) (any, error) {
	functions, err := q.ask("SHOW FUNCTIONS")
	if err != nil {
		return nil, err
	}
	return map[string]any{"keywords": syntax.Keywords(), "functions": functions.rows}, nil
}

func listQueries(q *request) (any, error) {
	l, err := q.ask("SHOW QUERIES")
	if err != nil {
		return nil, err
	}
	all := slices.DeleteFunc(l.rows, func(row map[string]string) bool { return !q.matches(row["id"], row["sink"], row["statement"]) })
	page, err := paginate(q, all)

	running, _, _ := groups.List(q.ctx, q.client) // the queries are shown without their groups too
	details, unknown := queryDetails(q)
	for _, row := range page {
		row["group"] = groups.OfQuery(running, row["id"])
		row["trouble"] = details[row["id"]].Trouble()
		row["view"] = client.Deref(details[row["id"]].View).Name
	}

	result := partialList{list: list{page, len(all)}}
	if unknown != nil {
		result.Notes = []string{"it is unknown whether queries drop rows: " + health.ErrorText(unknown)}
	}
	return result, err
}

// queryDetails returns what the health check knows about each query, by id. The rows of SHOW QUERIES lack that.
func queryDetails(q *request) (map[string]health.Query, error) {
	url, web, err := q.sqlServer()
	if err != nil {
		return nil, err
	}

	all, err := health.ListQueries(q.ctx, web, url)
	details := map[string]health.Query{}
	for _, query := range all {
		details[query.ID] = query
	}
	return details, err
}

func listViews(q *request) (any, error) {
	url, web, err := q.sqlServer()
	if err != nil {
		return nil, err
	}
	all, err := health.ListViews(q.ctx, web, url)
	if err != nil {
		return nil, err
	}

	all = slices.DeleteFunc(all, func(v health.ViewDescription) bool { return !q.matches(v.Name, v.Statement) })
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}

func controlQuery(q *request) (any, error) {
	var body struct{ ID, Verb string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if !slices.Contains([]string{"PAUSE", "RESUME", "TERMINATE"}, body.Verb) {
		return nil, failure.Invalid("verb: %q is not PAUSE, RESUME or TERMINATE", body.Verb)
	}
	_, err := q.ask(body.Verb + " " + types.Quote(body.ID))
	return nil, err
}
