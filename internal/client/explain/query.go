package explain

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
)

// query explains a persistent SQL query. Only a server knows why it has failed; its group tells about the other servers.
func (e *explainer) query(ctx context.Context, id string) error {
	unasked := Cause{
		State: Waiting,
		Why:   "No SQL server is known, so it may also be paused or have failed.",
		Try:   "set KLAMM_SQL_SERVER to the URL of a server",
	}

	if e.sqlServer != "" {
		all, err := health.DescribeQueries(ctx, e.cl.Config.HTTPClient(), e.sqlServer)
		i := slices.IndexFunc(all, func(q health.QueryDescription) bool { return strings.EqualFold(q.ID, id) })
		if i >= 0 {
			return e.describedQuery(ctx, all[i])
		}

		unasked.Why = "The SQL server does not list it, so it may belong to another service, or have been terminated."
		if err != nil {
			unasked.Why = "The SQL server cannot be asked whether it has failed: " + health.ErrorText(err) + "."
		}
	}

	listed, _, err := groups.List(ctx, e.cl)
	if err != nil {
		return err
	}

	group := groups.OfQuery(listed, id)
	if group == "" {
		return failure.NotFound("query", id, "klamm sql 'SHOW QUERIES'")
	}

	e.add("query", id, []Cause{unasked}, "")
	return e.group(ctx, group)
}

func (e *explainer) describedQuery(ctx context.Context, q health.QueryDescription) error {
	e.add("query", q.ID, queryCauses(q), "It runs, and the server that was asked is "+humanize.Count(q.Lag, "record")+" behind.")
	if q.State != "RUNNING" {
		return nil // its group would only add that it has no members
	}

	err := e.group(ctx, q.Group)
	if err != nil && failure.From(err).Code == failure.CodeNotFound { // it is just starting
		return nil
	}
	return err
}

// queryCauses returns what a server says against a query.
func queryCauses(q health.QueryDescription) (list []Cause) {
	statement := func(verb string) string { return "klamm sql " + humanize.Quote(verb+" "+q.ID) }

	switch {
	case q.State == "ERROR" && len(q.Errors) > 0:
		why := sentence("It has failed: " + q.Errors[0].ErrorMessage)
		if q.Lag > 0 {
			why += fmt.Sprintf(" It is %s behind.", humanize.Count(q.Lag, "record"))
		}
		list = append(list, Cause{State: Stuck, Why: why, Try: "remove the cause; the query starts again within a minute"})
	case q.State == health.Paused && q.Stall == "":
		list = append(list, Cause{State: Stuck, Why: "It is paused.", Try: statement("RESUME")})
	case q.State == health.Paused:
		list = append(list, Cause{State: Waiting, Why: sentence("It waits, because " + q.Stall)})
	case q.Stall != "":
		try := "remove the cause, and it goes on by itself; " + statement("EXPLAIN") + " shows the details"
		list = append(list, Cause{State: Stuck, Why: sentence("It has stalled: " + q.Stall), Try: try})
	}

	for _, wait := range q.Waits {
		list = append(list, Cause{State: Waiting, Why: sentence("It waits: " + wait)})
	}
	for _, warning := range q.Warnings {
		list = append(list, Cause{State: Moving, Why: sentence("It warns: " + warning)})
	}
	return list
}

// sentence ends a text with one period. A broker's error may bring its own.
func sentence(s string) string { return strings.TrimSuffix(s, ".") + "." }
