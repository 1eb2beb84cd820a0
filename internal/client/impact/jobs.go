package impact

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
)

// jobsTimeout keeps a topic without a leader from holding up a change, which may be what mends it.
const jobsTimeout = 5 * time.Second

// Role is what a job does with a topic.
type Role string

// The roles. A job that owns a topic also writes it.
const (
	Owns   Role = "owns"
	Writes Role = "writes"
	Reads  Role = "reads"
)

var roles = []Role{Owns, Writes, Reads}

// Use is a job that uses a topic.
type Use struct {
	Role Role         `json:"role"`
	Kind reports.Kind `json:"kind"`
	// Name is the job's own name, and Title what messages call it, such as "view REVENUE".
	Name  string `json:"name"`
	Title string `json:"title"`
	// State is unknown for a query that no server reports.
	State reports.State `json:"state"`
}

// Jobs are the connectors, queries, views and other jobs of a cluster.
type Jobs struct {
	all []reports.Job
	// Missing says why some may be missing, or is nil.
	Missing error
}

// FindJobs reads what the services report, and the queries that SQL servers have stored. So a view is known while its
// server is stopped, or has not reported it yet. A client that may not describe those topics finds none, and no broker
// refuses it anything.
func FindJobs(ctx context.Context, cl *client.Client) *Jobs {
	ctx, cancel := context.WithTimeout(ctx, jobsTimeout)
	defer cancel()

	ctx = client.WithRightsCheck(ctx, acls.RightsCheck(cl))
	jobs := new(Jobs)
	listed, err := cl.Admin.ListTopics(ctx)
	if err != nil {
		jobs.Missing = fmt.Errorf("the topics cannot be listed: %w", err)
		return jobs
	}

	var stored []reports.Job
	for _, topic := range listed.Names() {
		if topic != reports.Topic && !isCommandTopic(topic) {
			continue
		}

		found, err := readJobs(ctx, cl, topic)
		if err != nil {
			jobs.Missing = cmp.Or(jobs.Missing, fmt.Errorf("topic %s cannot be read: %w", topic, err))
		}
		if topic == reports.Topic {
			jobs.all = found
		} else {
			stored = append(stored, found...)
		}
	}

	jobs.addStored(stored)
	return jobs
}

func readJobs(ctx context.Context, cl *client.Client, topic string) ([]reports.Job, error) {
	if topic == reports.Topic {
		return reports.Jobs(ctx, cl)
	}
	return storedQueries(ctx, cl, topic)
}

// addStored takes only the state from a query's report, because the stored query is never out of date or unreadable.
func (j *Jobs) addStored(stored []reports.Job) {
	type id struct {
		kind reports.Kind
		name string
	}
	reported := map[id]int{}
	for i, job := range j.all {
		reported[id{job.Kind, job.Name}] = i
	}

	for _, query := range stored {
		own := id{query.Kind, query.Name}
		i, isReported := reported[own]
		if !isReported {
			j.all = append(j.all, query)
			continue
		}

		query.State = j.all[i].State
		j.all[i] = query
		delete(reported, own) // another SQL service may have a query with the same id
	}
}

// Using returns the jobs that use a topic, sorted by role. The result is never nil.
func (j *Jobs) Using(topic string) []Use {
	uses := []Use{}
	for _, job := range j.all {
		add := func(role Role) {
			uses = append(uses, Use{Role: role, Kind: job.Kind, Name: job.Name, Title: job.Title(), State: job.State})
		}

		switch {
		case job.OwnsTopic(topic):
			add(Owns)
			continue
		case job.WritesTopic(topic):
			add(Writes)
		}
		if job.ReadsTopic(topic) {
			add(Reads)
		}
	}

	slices.SortStableFunc(uses, func(x, y Use) int {
		return cmp.Or(slices.Index(roles, x.Role)-slices.Index(roles, y.Role), cmp.Compare(x.Title, y.Title))
	})
	return uses
}

// Forget leaves out a job that is going to be deleted.
func (j *Jobs) Forget(kind reports.Kind, name string) {
	j.all = slices.DeleteFunc(j.all, func(job reports.Job) bool { return job.Kind == kind && job.Name == name })
}

// Note returns a sentence if some jobs may be missing, or "".
func (j *Jobs) Note() string {
	if j.Missing == nil {
		return ""
	}
	return "some jobs may be missing, because " + j.Missing.Error()
}

// Describe says which of some jobs have a role, as in "view REVENUE reads it". It returns "" if none has.
func Describe(uses []Use, role Role, object string) string {
	var titles []string
	for _, u := range uses {
		if u.Role == role {
			titles = append(titles, u.Title)
		}
	}
	if len(titles) == 0 {
		return ""
	}

	verb := humanize.Pick(len(titles), string(role), string(role[:len(role)-1]))
	return fmt.Sprintf("%s %s %s", humanize.List(titles), verb, object)
}
