// Package reports carries what services say about themselves and their jobs, through a topic. So health and other clients
// need no address of a service, on Klamm and on Apache Kafka.
//
// Each instance writes a record for each job when that changes, and a heartbeat. A report has no record data and no secret.
// docs/reference/format/reports.md describes the records.
package reports

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/protocol/copying"
)

const (
	// Topic has the reports of all services. The first service that is used creates it.
	Topic = copying.ReportsTopic
	// Version is the format that this release writes, and the latest that it reads.
	Version = 1
	// HeartbeatInterval is how often an instance shows that it is alive.
	HeartbeatInterval = 5 * time.Second
	// ForgetAfter is about how long the report of an instance that has died stays.
	ForgetAfter = 15 * time.Minute
)

// Report is what one instance of a service says, from its start to its stop. The fields with JSON names are its heartbeat.
type Report struct {
	// Service is its name in klamm.services, and Run an id that is new with each start. They are the heartbeat's key.
	Service string `json:"-"`
	Run     string `json:"-"`

	// Instance says where it runs, such as "node 1" or "etl-2:8083". It stays the same after a restart.
	Instance string `json:"instance"`
	// Cluster is the id of the cluster that it writes to.
	Cluster string `json:"cluster"`
	// StateTopic has the definitions of its jobs. Instances with the same one share their jobs.
	StateTopic string `json:"state_topic,omitempty"`
	// URL is where the other instances with that topic reach it, or empty.
	URL string `json:"url,omitempty"`
	// OtherTopics have the rest of its state, such as the offsets of connectors.
	OtherTopics []string `json:"other_topics,omitempty"`
	// StartedMs and SentMs are by the instance's own clock, so they cannot be compared with another machine's.
	StartedMs int64 `json:"started_ms"`
	SentMs    int64 `json:"sent_ms"`

	// Problem says why it cannot do its work, or is empty. Starting says that the problem is only its start.
	Problem  string `json:"problem,omitempty"`
	Starting bool   `json:"starting,omitempty"`
	// Stopped marks its last heartbeat.
	Stopped bool `json:"stopped,omitempty"`

	// JobCount is how many records of jobs belong to the heartbeat.
	JobCount int `json:"jobs"`
	// Jobs are sorted by kind and name when they are read.
	Jobs []Job `json:"-"`

	// Unknown is set by a reader. It says why the report is stale, incomplete or unreadable, or is empty.
	Unknown string `json:"-"`
	// Silent says that the reason is a missing heartbeat.
	Silent bool `json:"-"`
}

// NodeInstance returns the Instance of a service that runs beside a node of the cluster.
func NodeInstance(id int32) string { return fmt.Sprint("node ", id) }

// Kind says what a job is.
type Kind string

// The kinds of jobs. A later release may report others.
const (
	Connector Kind = "connector"
	Query     Kind = "query"
	View      Kind = "view"  // the query of a materialized view
	Delay     Kind = "delay" // the delivery of a delay topic's records
	Mirror    Kind = "mirror"
)

// State says how a job is doing.
type State string

// The states of a job, from good to bad.
const (
	Running  State = "running"
	Starting State = "starting"
	Paused   State = "paused"
	Retrying State = "retrying" // it waits for an outage to end, or is stalled
	Unknown  State = "unknown"  // its report is stale or cannot be read
	Failed   State = "failed"
)

var states = []State{Running, Starting, Paused, Retrying, Unknown, Failed}

// Worse returns the worse of two states.
func Worse(a, b State) State {
	if slices.Index(states, b) > slices.Index(states, a) {
		return b
	}
	return a
}

// UnknownLag is a lag that a service does not measure, or cannot find out.
const UnknownLag = -1

// Job is one instance's part of a connector, a query, a view, a delay topic or a mirror.
type Job struct {
	// Kind and Name are in its key. The name of a query or a view is the query's id.
	// Name and the names in Uses are exact, so they may have hidden characters. Title is safe to print.
	Kind Kind   `json:"-"`
	Name string `json:"-"`

	State State `json:"state"`
	// SinceMs is when it entered that state, by the instance's clock.
	SinceMs int64 `json:"since_ms"`
	// Cause continues a sentence that begins with the job's name, as in "has dropped 2 rows". It is empty if all is well.
	Cause string `json:"cause,omitempty"`
	// Remedy is what to do or to look at next.
	Remedy string `json:"remedy,omitempty"`

	// Lag counts the records that it has yet to process, and LagMs says how long the oldest has waited. Each may be
	// UnknownLag.
	Lag   int64 `json:"lag"`
	LagMs int64 `json:"lag_ms"`
	// Dropped counts the records and rows that it has left out since the instance started it.
	Dropped int64 `json:"dropped,omitempty"`

	// Buffers says that it holds records for longer than other consumers before it commits them, as a table does. Its state
	// says whether it has stalled.
	Buffers bool `json:"buffers,omitempty"`

	// Tasks are the parts of a connector that the instance has. The connector itself is -1.
	Tasks []int `json:"tasks,omitempty"`
	// Members is how many members the instance has in the group of a query.
	Members int `json:"members,omitempty"`
	// View is set for a materialized view.
	View *ViewState `json:"view,omitempty"`

	Uses
}

// ViewState is what only a materialized view reports.
type ViewState struct {
	Name       string `json:"name"`
	Building   bool   `json:"building,omitempty"`
	StateBytes int64  `json:"state_bytes"`
	RowErrors  int64  `json:"row_errors,omitempty"`
	// AgeMs is for how long its last cut has lacked changes.
	AgeMs int64 `json:"age_ms,omitempty"`
}

// Uses are the topics and groups of a job.
type Uses struct {
	// Reads are the topics that it consumes. It also consumes those that match all of ReadsPattern, a regular expression.
	Reads        []string `json:"reads,omitempty"`
	ReadsPattern string   `json:"reads_pattern,omitempty"`
	// Writes are the topics that it produces to.
	Writes []string `json:"writes,omitempty"`
	// Owns are the topics that belong to it, so that a change by anybody else breaks it. So do the topics whose names
	// begin with OwnsPrefix, if that is not empty.
	Owns       []string `json:"owns,omitempty"`
	OwnsPrefix string   `json:"owns_prefix,omitempty"`
	// Groups are the groups that it owns.
	Groups []string `json:"groups,omitempty"`
	// Partial says that the lists were too long for a record, and have been cut.
	Partial bool `json:"partial,omitempty"`
}

// Title returns what messages call the job, such as "connector orders" or "view REVENUE".
func (j Job) Title() string {
	switch {
	case j.View != nil:
		return "view " + text.Visible(j.View.Name)
	case j.Kind == Delay:
		return "the scheduler of " + text.Visible(j.Name)
	}
	return string(j.Kind) + " " + text.Visible(j.Name)
}

// ReadsTopic reports whether the job consumes a topic.
func (u Uses) ReadsTopic(name string) bool {
	if slices.Contains(u.Reads, name) {
		return true
	}
	if u.ReadsPattern == "" {
		return false
	}

	matches, err := regexp.MatchString("^(?:"+u.ReadsPattern+")$", name)
	return matches && err == nil
}

// WritesTopic reports whether the job produces to a topic. That includes the topics that it owns.
func (u Uses) WritesTopic(name string) bool {
	return slices.Contains(u.Writes, name) || u.OwnsTopic(name)
}

// OwnsTopic reports whether a topic belongs to the job.
func (u Uses) OwnsTopic(name string) bool {
	return slices.Contains(u.Owns, name) || u.OwnsPrefix != "" && strings.HasPrefix(name, u.OwnsPrefix)
}

// OwnsGroup reports whether a group belongs to the job.
func (u Uses) OwnsGroup(name string) bool { return slices.Contains(u.Groups, name) }

// lists returns the lists of names.
func (u *Uses) lists() []*[]string { return []*[]string{&u.Reads, &u.Writes, &u.Owns, &u.Groups} }
