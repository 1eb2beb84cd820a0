package console

import (
	"context"
	"errors"
	"regexp"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/sql/syntax"
)

func sqlRoutes() []route {
	return []route{
		{"GET /sql/sources", reads, listSources},
		{"GET /sql/columns", reads, listColumns},
		{"GET /sql/words", reads, listWords},
		{"GET /sql/queries", reads, listQueries},
		{"GET /sql/views", reads, listViews},
		{"POST /sql/queries/control", changes, controlQuery},
		{"POST /sql/views/drop", changes, dropView},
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

	var notes []string
	for _, kind := range []string{"stream", "table"} {
		l, err := q.ask("SHOW " + kind + "s")
		if err != nil && failure.From(err).Code == failure.CodeAuth {
			notes = append(notes, "you may not list streams and tables")
			break // topics can be queried without any right on the command topic
		} else if err != nil {
			return nil, err
		}
		for _, row := range l.rows {
			add(kind, row["name"])
		}
	}

	switch views, err := q.ask("SHOW VIEWS"); {
	case err == nil:
		for _, row := range views.rows {
			add("view", row["name"])
		}
	case len(notes) == 0 && !errors.As(err, new(*syntax.Error)) && failure.From(err).Code != failure.CodeInput: // ksqlDB has none
		notes = append(notes, missingNote("views", err))
	}

	// SHOW TOPICS would describe the topics one by one.
	listed, err := q.client.Admin.ListTopicsWithInternal(q.ctx)
	if err != nil {
		notes = append(notes, missingNote("topics", err))
	}
	for _, name := range listed.Names() {
		if !strings.HasPrefix(name, "_") && !topics.OfService(name) {
			add("topic", name)
		}
	}

	page, err := paginate(q, all)
	return partialList{list{page, len(all)}, notes}, err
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
