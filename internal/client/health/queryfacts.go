package health

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	// queryStartTime is how long a query that was created or resumed may take to join its group.
	queryStartTime = 15 * time.Second
	// maxTroubles is how many queries with faults a result names.
	maxTroubles = 3
)

// queryFacts is what is known about the persistent queries of all SQL servers.
type queryFacts struct {
	url     string       // of the server that the user has named, or ""
	states  []QueryState // one for each query and each server that reports it
	unrun   []string     // queries whose groups have no members
	unknown *gap
	// hasServer says that a server runs beside a broker, and has no report.
	hasServer bool
}

// findQueries takes what the servers say in their reports, or else at the named address. It turns to a command topic only if
// none of its servers has said anything.
func (s *Cluster) findQueries(ctx context.Context, cl *client.Client, found *serviceFacts) *queryFacts {
	q := &queryFacts{url: found.named.SQL}

	// A server that reports says the same at its address, except for the queries that the user may not see.
	answered := q.url != "" && !found.speaksFor("sql", q.url) && q.askServer(ctx, cl)

	q.unknown = cmp.Or(q.unknown, found.gap(reports.Query, reports.View))
	for _, job := range found.jobs(reports.Query, reports.View) {
		if job.State != reports.Unknown {
			q.states = append(q.states, QueryStateOf(job))
		}
	}

	topics := slices.DeleteFunc(s.Topics.Names(), func(name string) bool { return !reports.IsCommandTopic(name) })
	for _, topic := range topics {
		switch {
		case found.covers(topic):
			q.countServers(ctx, cl, topic, found)
		case (!answered || len(topics) > 1) && !isMirror(ctx, cl, topic):
			q.readCommands(ctx, cl, topic, found.reported)
		}
	}

	// The user may see neither the reports nor the command topic.
	for _, h := range found.beside {
		if len(h.Queries) > 0 && !found.covers(h.Topic) {
			q.hasServer = true
			q.unknown = cmp.Or(q.unknown, found.unreported("the SQL server "+h.place+" does not report on its queries"))
		}
	}

	return q
}

// countServers notices a server that has partitions and no report, because it hangs or may not write one. Every
// server runs every query, so the group of one query shows that.
func (q *queryFacts) countServers(ctx context.Context, cl *client.Client, topic string, found *serviceFacts) {
	servers := 0
	var sample reports.Job
	for _, report := range found.current {
		if report.StateTopic != topic {
			continue
		}

		servers++
		for _, job := range report.Jobs {
			if sample.Name == "" && job.Members > 0 && len(job.Groups) > 0 {
				sample = job
			}
		}
	}
	if sample.Name == "" || client.Forbidden(ctx, auth.Describe, auth.Group, sample.Groups[0]) != nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	// A user who may not describe the group still has the reports.
	described, _ := groups.Describe(ctx, cl, sample.Groups[:1], groups.WithMembers)
	if len(described) == 1 && len(described[0].Members) > servers*sample.Members {
		q.unknown = cmp.Or(q.unknown, &gap{
			what: "a SQL server that shares the queries does not report on them",
			try:  "if it has died, wait until its groups notice; otherwise " + allowReports,
		})
	}
}

// askServer reports whether the named server has listed its queries.
func (q *queryFacts) askServer(ctx context.Context, cl *client.Client) bool {
	all, err := ListQueries(ctx, cl.Config.HTTPClient(), q.url)
	if err != nil {
		q.unknown = &gap{what: "the SQL server does not list them: " + ErrorText(err)}
		return false
	}

	q.states = append(q.states, client.Map(all, Query.Summary)...)
	return true
}

// readCommands adds the queries of a command topic whose servers are down or may not report. It finds those that nobody runs.
// The others are unknown.
func (q *queryFacts) readCommands(ctx context.Context, cl *client.Client, topic string, r reported) {
	stored, err := reports.StoredQueries(ctx, cl, topic)
	if err != nil {
		g := unreadableTopic(topic, err)
		if failure.From(err).Code == failure.CodeAuth { // the reports would be enough, and say more
			g = r.unreported(g.what)
		}

		q.unknown = cmp.Or(q.unknown, g)
		return
	}

	var unreported []string
	due := map[string][]string{} // the ids of the queries that should run by now, by their groups
	for _, query := range stored {
		if query.State == reports.Paused {
			q.states = append(q.states, QueryState{ID: query.Name, State: Paused})
			continue
		}

		if cl.Now().Sub(query.Written) > queryStartTime {
			due[query.Groups[0]] = append(due[query.Groups[0]], query.Name)
		}
		if !slices.ContainsFunc(q.states, func(s QueryState) bool { return s.ID == query.Name }) {
			unreported = append(unreported, query.Name)
		}
		q.states = append(q.states, QueryState{ID: query.Name, State: running})
	}

	q.addUnrun(ctx, cl, due)
	if len(unreported) > 0 {
		slices.Sort(unreported)
		what := "no SQL server reports on " + nameQueries(unreported) + ", so failures, dropped rows and lag would not show"
		q.unknown = cmp.Or(q.unknown, r.unreported(what))
	}
}

// addUnrun adds the queries whose groups have no members. A query that has failed leaves its group too.
func (q *queryFacts) addUnrun(ctx context.Context, cl *client.Client, byGroup map[string][]string) {
	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	described, fails := groups.Describe(ctx, cl, slices.Collect(maps.Keys(byGroup)), groups.WithMembers)
	for _, f := range fails {
		if f.Code != failure.CodeNotFound {
			q.unknown = cmp.Or(q.unknown, gapOf(f))
			return
		}
	}

	for _, g := range described {
		if len(g.Members) > 0 {
			delete(byGroup, g.Group)
		}
	}
	for _, names := range byGroup {
		q.unrun = append(q.unrun, names...)
	}
}

// check looks for queries that have failed, have no server, or lose rows. It returns nothing if there are no queries.
func (q *queryFacts) check() []Result {
	all := q.with(func(QueryState) bool { return true })
	failed := q.with(func(s QueryState) bool { return s.State == queryError })
	paused := q.with(func(s QueryState) bool { return s.State == Paused })
	troubles := q.troubles()

	server := " --server " + humanize.Quote(cmp.Or(q.url, "URL"))
	switch {
	case len(failed) > 0:
		detail := fmt.Sprintf("%s %s failed", nameQueries(failed), humanize.Pick(len(failed), "has", "have"))
		detail = strings.Join(append([]string{detail}, troubles...), "; ")
		return []Result{{Queries, statusBad, detail, "klamm sql 'SHOW QUERIES'" + server}}
	case len(q.unrun) > 0:
		slices.Sort(q.unrun)

		// A query that has failed leaves its group too, and only a report would show the difference.
		try := "klamm sql 'SHOW QUERIES'" + server + "; to see failures here, " + allowReports
		if !q.hasServer {
			try = "add sql to klamm.services, or run klamm sql serve; if a server runs, " + try
		}
		return []Result{{Queries, statusBad, "no SQL server runs " + nameQueries(q.unrun), try}}
	case len(troubles) > 0:
		return []Result{{Queries, StatusWarning, strings.Join(troubles, "; "), "klamm sql 'SHOW QUERIES EXTENDED'" + server}}
	case q.unknown != nil:
		return []Result{q.unknown.result(Queries)}
	case len(all) > 0:
		return []Result{{Queries, statusOK, noneFailed(len(all), paused) + ViewsOf(q.states).clause(), ""}}
	}

	return nil
}

// with returns the sorted ids of the queries that are in some state on any server.
func (q *queryFacts) with(matches func(QueryState) bool) (ids []string) {
	for _, s := range q.states {
		if matches(s) {
			ids = append(ids, s.ID)
		}
	}

	slices.Sort(ids)
	return slices.Compact(ids)
}

// troubles describes the faults of the first queries, each as the first server that has some counts them.
func (q *queryFacts) troubles() (troubles []string) {
	for _, id := range q.with(func(s QueryState) bool { return s.Trouble != "" }) {
		first := slices.IndexFunc(q.states, func(s QueryState) bool { return s.ID == id && s.Trouble != "" })
		troubles = append(troubles, fmt.Sprintf("query %s %s", id, q.states[first].Trouble))
	}

	if more := len(troubles) - maxTroubles; more > 1 {
		troubles = append(troubles[:maxTroubles], fmt.Sprintf("%d more queries have faults or warnings", more))
	}

	return troubles
}

func nameQueries(ids []string) string {
	return humanize.Pick(len(ids), "query ", "queries ") + humanize.List(ids)
}
