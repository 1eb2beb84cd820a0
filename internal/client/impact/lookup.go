package impact

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/security/auth"
)

// jobsTimeout keeps a topic without a leader from holding up a change, which may be what mends it.
const jobsTimeout = 5 * time.Second

// FindJobs reads what the services report, and the queries and connectors that they have stored. So a view is known while its
// server is stopped, or has not reported it yet. No broker refuses it anything.
//
// A team may read none of those topics. FindJobs then asks the SQL server at sqlServer, unless that is "", because it lists
// what each user may see. Connect has no such list. The result says what could not be looked up.
func FindJobs(ctx context.Context, cl *client.Client, sqlServer string) *Jobs {
	jobs := &Jobs{services: map[string]Use{}}
	jobs.readTopics(ctx, cl)

	switch {
	case jobs.queriesErr == nil:
	case sqlServer == "":
		jobs.queriesErr = fmt.Errorf("%w, and KLAMM_SQL_SERVER names no SQL server to ask", jobs.queriesErr)
	default:
		jobs.queriesErr = jobs.askServer(ctx, cl, sqlServer)
	}
	return jobs
}

func (j *Jobs) readTopics(ctx context.Context, cl *client.Client) {
	ctx, cancel := context.WithTimeout(ctx, jobsTimeout)
	defer cancel()

	ctx = client.WithRightsCheck(ctx, acls.RightsCheck(cl))
	listed, err := cl.Admin.ListTopics(ctx)
	if err != nil {
		j.othersErr = fmt.Errorf("the topics cannot be listed: %w", err)
		j.queriesErr = j.othersErr
		return
	}

	var all []reports.Report
	if listed.Has(reports.Topic) {
		all, err = reports.Latest(ctx, cl)
		j.othersErr = unreadable(reports.Topic, err)
	} else {
		j.othersErr = checkVisible(ctx, reports.Topic)
	}
	j.all = reports.JobsOf(all)
	j.addServices(all)

	isReported := func(topic string) bool {
		return slices.ContainsFunc(all, func(r reports.Report) bool { return r.StateTopic == topic })
	}

	var stored []reports.Stored
	hasSQL := slices.ContainsFunc(all, func(r reports.Report) bool { return reports.IsCommandTopic(r.StateTopic) })
	for _, t := range listed.Sorted() {
		switch {
		case reports.IsCommandTopic(t.Topic):
			found, err := reports.StoredQueries(ctx, cl, t.Topic)
			stored = append(stored, found...)
			hasSQL = true
			if !isReported(t.Topic) {
				j.queriesErr = cmp.Or(j.queriesErr, unreadable(t.Topic, err))
			}
		case reports.MayHaveConnectors(t) && !isReported(t.Topic):
			found, err := reports.StoredConnectors(ctx, cl, t.Topic)
			stored = append(stored, found...)
			j.othersErr = cmp.Or(j.othersErr, unreadable(t.Topic, err))
		}
	}
	j.addStored(stored)

	if !hasSQL {
		j.queriesErr = checkVisible(ctx, reports.DefaultCommandTopic)
	}
}

// checkVisible tells a topic that does not exist from one that the list of topics hides. It returns an error for the latter.
func checkVisible(ctx context.Context, topic string) error {
	// Apache Kafka says nothing about the rights to a topic that it hides. There, only an operator can trust the list.
	refusal := cmp.Or(
		client.Forbidden(ctx, auth.Describe, auth.Topic, topic),
		client.Forbidden(ctx, auth.Describe, auth.Cluster, auth.ClusterName),
	)
	if refusal != nil {
		return fmt.Errorf("this user does not see topic %s", topic)
	}
	return nil
}

// unreadable returns nil for a nil error.
func unreadable(topic string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("topic %s cannot be read: %s", topic, health.ErrorText(err))
}

// addStored takes only the state from a query's report, because the stored query is never out of date or unreadable.
func (j *Jobs) addStored(stored []reports.Stored) {
	type id struct {
		kind reports.Kind
		name string
	}
	reported := map[id]int{}
	for i, job := range j.all {
		if job.Kind != reports.Connector { // the stored ones belong to other workers
			reported[id{job.Kind, job.Name}] = i
		}
	}

	for _, s := range stored {
		own := id{s.Kind, s.Name}
		i, isReported := reported[own]
		if !isReported {
			j.all = append(j.all, s.Job)
			continue
		}

		s.State = j.all[i].State
		j.all[i] = s.Job
		delete(reported, own) // another SQL service may have a query with the same id
	}
}

// askServer adds the queries and views that a SQL server shows to the user.
func (j *Jobs) askServer(ctx context.Context, cl *client.Client, url string) error {
	web := cl.Config.HTTPClient()
	queries, err := health.ListQueries(ctx, web, url)

	// The list of queries lacks a view whose inputs the user may not describe.
	var views []health.ViewDescription
	if err == nil {
		views, err = health.ListViews(ctx, web, url)
	}
	if err != nil {
		return fmt.Errorf("the SQL server does not list them: %s", health.ErrorText(err))
	}

	for _, v := range views {
		isListed := func(q health.Query) bool { return q.ID == v.QueryID }
		if v.Materialized && !slices.ContainsFunc(queries, isListed) {
			queries = append(queries, health.Query{ID: v.QueryID, State: v.State, View: &v.View, Writes: []string{v.Topic}})
		}
	}

	for _, q := range queries {
		job := jobOf(q)
		isKnown := func(other reports.Job) bool { return other.Kind == job.Kind && other.Name == job.Name }
		if !slices.ContainsFunc(j.all, isKnown) {
			j.all = append(j.all, job)
		}
	}
	return nil
}

func jobOf(q health.Query) reports.Job {
	job := reports.Job{Kind: reports.Query, Name: q.ID, State: q.JobState()}
	job.Reads = q.Reads
	job.Writes = q.Writes

	if q.Group != "" {
		job.OwnsPrefix = q.Group + "-"
	}
	if q.View != nil {
		job.Kind = reports.View
		job.View = &reports.ViewState{Name: q.View.Name}
		job.Owns = job.Writes
	}
	return job
}
