package health

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// Query is a persistent query as SHOW QUERIES describes it. ksqlDB reports only the id and the state.
type Query struct {
	ID, State string
	// Faults are counted since the server that was asked started or resumed the query.
	Faults struct {
		UnreadableRecords, LateRows, DroppedRows, FailedExpressions int64
	} `json:"queryFaults"`
	Warnings []string `json:"queryWarnings"`
}

// Trouble says why the results of a running query may be incomplete, as in "has dropped 2 late rows". It returns "" if nothing
// is known.
func (q Query) Trouble() string {
	if q.State != "RUNNING" {
		return ""
	}

	var found []string
	add := func(verb string, n int64, noun string) {
		if n > 0 {
			found = append(found, verb+" "+humanize.Count(n, noun))
		}
	}
	add("skipped", q.Faults.UnreadableRecords, "unreadable record")
	add("dropped", q.Faults.DroppedRows, "row")
	add("dropped", q.Faults.LateRows, "late row")
	add("had", q.Faults.FailedExpressions, "failed expression")

	switch {
	case len(found) > 0:
		return "has " + humanize.List(found)
	case len(q.Warnings) > 0:
		return "has " + humanize.Count(len(q.Warnings), "warning")
	}
	return ""
}

// ListQueries asks a SQL server for its persistent queries.
func ListQueries(ctx context.Context, web *http.Client, url string) ([]Query, error) {
	var answers []struct{ Queries []Query }
	if err := askService(ctx, web, url+"/ksql", `{"ksql":"SHOW QUERIES;"}`, &answers); err != nil || len(answers) == 0 {
		return nil, err
	}

	return answers[0].Queries, nil
}

// checkQueries looks for persistent queries that have failed or lose rows. It returns nothing if there are no queries.
func checkQueries(ctx context.Context, cl *client.Client, url string) []Result {
	if url == "" {
		return nil
	}

	all, err := ListQueries(ctx, cl.Config.HTTPClient(), url)
	if err != nil {
		return []Result{{Queries, statusUnknown, "the SQL server does not list them: " + ErrorText(err), ""}}
	}
	if len(all) == 0 {
		return nil
	}

	var failed, troubles []string
	for _, q := range all {
		if q.State == "ERROR" {
			failed = append(failed, q.ID)
		}
		if trouble := q.Trouble(); trouble != "" {
			troubles = append(troubles, fmt.Sprintf("query %s %s", q.ID, trouble))
		}
	}

	const maxTroubles = 3
	if more := len(troubles) - maxTroubles; more > 1 {
		troubles = append(troubles[:maxTroubles], fmt.Sprintf("%d more queries have faults or warnings", more))
	}

	server := " --server " + humanize.Quote(url)
	switch {
	case len(failed) > 0:
		detail := fmt.Sprintf("%s %s %s failed", humanize.Pick(len(failed), "query", "queries"), humanize.List(failed),
			humanize.Pick(len(failed), "has", "have"))
		detail = strings.Join(append([]string{detail}, troubles...), "; ")
		return []Result{{Queries, statusBad, detail, "klamm sql 'SHOW QUERIES'" + server}}
	case len(troubles) > 0:
		return []Result{{Queries, StatusWarning, strings.Join(troubles, "; "), "klamm sql 'SHOW QUERIES EXTENDED'" + server}}
	}
	return []Result{{Queries, statusOK, fmt.Sprintf("none of %d has failed", len(all)), ""}}
}
