package impact

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reports"
)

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
	// State is unknown for a job that has no current report.
	State reports.State `json:"state"`
}

// Jobs are the connectors, queries, views and other jobs of a cluster.
type Jobs struct {
	all []reports.Job
	// services has the service that keeps its state in a topic, by the topic.
	services map[string]Use
	// queriesErr says why some queries and views may be missing, and othersErr the same for the other jobs.
	queriesErr, othersErr error
}

// Using returns the jobs that use a topic, sorted by role. The result is never nil.
func (j *Jobs) Using(topic string) []Use {
	uses := []Use{}
	if service, ok := j.serviceOf(topic); ok {
		uses = append(uses, service)
	}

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

// Notes returns a sentence if some jobs may be missing, or nothing.
func (j *Jobs) Notes() []string {
	switch {
	case j.queriesErr != nil && j.othersErr != nil:
		return missingNote("views, queries and connectors", j.queriesErr)
	case j.othersErr != nil:
		return missingNote("connectors", j.othersErr)
	}
	return j.NotesOnViews()
}

// NotesOnViews is Notes for a caller that cares only about views and queries.
func (j *Jobs) NotesOnViews() []string {
	if j.queriesErr == nil {
		return nil
	}
	return missingNote("views and queries", j.queriesErr)
}

func missingNote(jobs string, reason error) []string {
	return []string{fmt.Sprintf("could not look up which %s use the topics, because %v", jobs, reason)}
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
