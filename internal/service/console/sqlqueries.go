package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/sql/types"
)

// inOneLine returns a statement as the lists show it, so that their filters find what was copied from them.
func inOneLine(statement string) string { return strings.Join(strings.Fields(statement), " ") }

// queryVersion has the statement, because CREATE OR REPLACE keeps the id, and INSERT INTO can choose one.
func queryVersion(row map[string]string) string { return versionOf(row["id"], row["statement"]) }

func listQueries(q *request) (any, error) {
	l, err := q.ask("SHOW QUERIES")
	if err != nil {
		return nil, err
	}

	all := slices.DeleteFunc(l.rows, func(row map[string]string) bool {
		return !q.matches(row["id"], row["sink"], row["topic"], inOneLine(row["statement"]))
	})
	page, err := paginate(q, all)

	running, some, unlisted := groups.List(q.ctx, q.client)
	details, unknown := queryDetails(q)
	for _, row := range page {
		row["version"] = queryVersion(row)
		row["statement"] = inOneLine(row["statement"])
		row["group"] = groups.OfQuery(running, row["id"])
		if group := details[row["id"]].Group; slices.ContainsFunc(running, func(g groups.Summary) bool { return g.Group == group }) {
			row["group"] = group // a view's group is named after its pool
		}
		row["trouble"] = details[row["id"]].Trouble()
		row["view"] = client.Deref(details[row["id"]].View).Name
	}

	result := partialList{list: list{page, len(all)}}
	if unknown != nil {
		result.Notes = []string{"it is unknown whether queries drop rows: " + health.ErrorText(unknown)}
	}
	if reason := cmp.Or(unlisted, some); reason != nil {
		result.Notes = append(result.Notes, "it is unknown whether queries have stalled: "+health.ErrorText(reason))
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

func controlQuery(q *request) (any, error) {
	var body struct{ ID, Verb, Seen string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if !slices.Contains([]string{"PAUSE", "RESUME", "TERMINATE"}, body.Verb) {
		return nil, failure.Invalid("verb: %q is not PAUSE, RESUME or TERMINATE", body.Verb)
	}

	l, err := q.ask("SHOW QUERIES")
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(l.rows, func(row map[string]string) bool { return row["id"] == body.ID })
	if i < 0 {
		return nil, failure.NotFound("query", body.ID, "klamm sql 'SHOW QUERIES'")
	}
	if err := checkSeen("query "+body.ID, body.Seen, queryVersion(l.rows[i])); err != nil {
		return nil, err
	}

	_, err = q.ask(body.Verb + " " + types.Quote(body.ID))
	return nil, err
}

type viewRow struct {
	health.ViewDescription
	// Version has the id of a materialized view's query, which is new if the view is created again.
	Version string `json:"version"`
}

func allViews(q *request) ([]viewRow, error) {
	url, web, err := q.sqlServer()
	if err != nil {
		return nil, err
	}

	all, err := health.ListViews(q.ctx, web, url)
	return client.Map(all, func(v health.ViewDescription) viewRow {
		version := versionOf(v.Name, v.Statement, v.QueryID)
		v.Statement = inOneLine(v.Statement)
		return viewRow{v, version}
	}), err
}

func listViews(q *request) (any, error) {
	all, err := allViews(q)
	if err != nil {
		return nil, err
	}

	all = slices.DeleteFunc(all, func(v viewRow) bool { return !q.matches(v.Name, v.Topic, v.Statement) })
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}

func dropView(q *request) (any, error) {
	var body struct{ Name, Seen string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	all, err := allViews(q)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all, func(v viewRow) bool { return v.Name == body.Name })
	if i < 0 {
		return nil, failure.NotFound("view", body.Name, "klamm sql 'SHOW VIEWS'")
	}
	if err := checkSeen("view "+body.Name, body.Seen, all[i].Version); err != nil {
		return nil, err
	}

	kind := "VIEW"
	if all[i].Materialized {
		kind = "MATERIALIZED VIEW"
	}
	_, err = q.ask("DROP " + kind + " " + types.Quote(body.Name))
	return nil, err
}
