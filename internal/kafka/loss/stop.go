package loss

import (
	"fmt"
	"time"
)

// Kind is a kind of job.
type Kind string

// The kinds of jobs.
const (
	Connector   Kind = "connector"
	Query       Kind = "query"
	View        Kind = "view"
	Application Kind = "application"
	Flow        Kind = "flow"
)

// Name identifies a job in a cluster.
type Name struct {
	// Kind and Name are what users call the job.
	Kind Kind   `json:"kind"`
	Name string `json:"name"`
	// Scope tells the jobs of different services apart: it is the group of a connector's workers, or the application of a
	// query or a view.
	Scope string `json:"scope,omitempty"`
}

// Stop says that a job has failed at a loss.
type Stop struct {
	// ID identifies the loss.
	ID  string `json:"id"`
	Job Name   `json:"job"`
	// Task is set if the job's other tasks do not depend on this one.
	Task string `json:"task,omitempty"`
	// Group has the job's offsets. It is empty for a source.
	Group string `json:"group,omitempty"`
	// Position, Cause and Remedy are the loss's.
	Position string `json:"position"`
	Cause    string `json:"cause"`
	Remedy   string `json:"remedy,omitempty"`
	// Covers has the ids of the same loss in the job's other partitions, which are accepted together with it.
	Covers []string `json:"covers,omitempty"`
	// Since is when the job first met the loss, by its own clock.
	Since time.Time `json:"since"`
}

// Error is the failure of a read of the job's result.
func (s Stop) Error() string {
	return fmt.Sprintf("%s %s has stopped at %s: %s; %s", s.Job.Kind, s.Job.Name, s.Position, s.Cause, acceptAdvice(s.ID))
}
