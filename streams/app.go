package streams

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/streams/internal/engine"
	"github.com/klamm/klamm/streams/internal/task"
)

// App is one instance of an application. Its methods are safe for concurrent use.
type App struct {
	topology *task.Topology
	instance instance
	endpoint *url.URL // empty if there is none
	http     *http.Client
	started  atomic.Bool
}

// instance is an *engine.Instance. The interface hides its fields for the same reason as task.OpaqueStorage.
type instance interface {
	Run(ctx context.Context) error
	Status() []engine.TaskStatus
	Stall() error
	Warnings() []engine.Warning
	Endpoints() []string
	Query(ctx context.Context, store *task.Store, q task.Query, limit int) (engine.Local, error)
}

// New checks a topology and a configuration, and returns an application that is not running yet.
func New(b *Builder, c Config) (*App, error) {
	topology, err := b.graph().Build(c.ApplicationID)
	if err = errors.Join(err, c.check(), topology.CheckDeadLetterTopic(c.DeadLetterTopic)); err != nil {
		return nil, publicError(err)
	}
	endpoint, _ := url.Parse(c.Endpoint) // check has parsed it
	instance := engine.New(c.engineOptions(topology, endpoint))
	return &App{topology: topology, instance: instance, endpoint: endpoint, http: cmp.Or(c.HTTPClient, http.DefaultClient)}, nil
}

// Run processes records until ctx ends, and then commits and returns nil. It waits for brokers that are away, and goes back to the
// last commit after a failure that passes. It returns an error for what only a person can fix, such as a missing topic, missing
// rights, or a [*RecordError]. A bounded run whose ctx ends before its input does returns an error that wraps ctx.Err().
// An App runs once.
func (a *App) Run(ctx context.Context) error {
	if a.started.Swap(true) {
		return errors.New("streams: the application has run already; create another with New")
	}
	return publicError(a.instance.Run(ctx))
}

// TaskStatus is the status of a task, which runs a part of the topology on one partition of its topics.
type TaskStatus struct {
	// ID is the number of the subtopology and the partition, such as "0_3".
	ID string `json:"id"`
	// State is "restoring", "running" or "standby".
	State string `json:"state"`
	// Restoring is how many offsets of its changelogs the task still has to restore.
	Restoring int64 `json:"restoring"`
	// Lag is how many offsets it is behind the ends of its inputs.
	Lag int64 `json:"lag"`
	// Stall says why it does not get on: an input cannot be fetched, a function does not return, its results cannot be written
	// or committed, or its clock has been held for long. It is empty otherwise.
	Stall string `json:"stall,omitempty"`
	// Clock is its event time, or zero if it has none yet.
	Clock time.Time `json:"clock,omitzero"`
	// HeldBy names the task upstream that keeps the clock from passing Bound, or the slower one that this task is paused for.
	// It is empty if there is none.
	HeldBy string    `json:"held_by,omitempty"`
	Bound  time.Time `json:"bound,omitzero"`
}

// Tasks returns the tasks that this instance has at the moment.
func (a *App) Tasks() []TaskStatus {
	tasks := []TaskStatus{}
	for _, t := range a.instance.Status() {
		status := TaskStatus{ID: t.ID.String(), State: "restoring", Restoring: t.Restoring, Lag: t.Lag, HeldBy: t.HeldBy}
		status.Clock, status.Bound = timeOrZero(t.Clock), timeOrZero(t.Bound)
		if t.Running {
			status.State = "running"
		} else if t.Role == engine.Standby {
			status.State = "standby"
		}
		if t.Stall != nil {
			status.Stall = t.Stall.Error()
		}
		tasks = append(tasks, status)
	}
	return tasks
}

// Stall says what this instance waits for if the cluster has kept it without tasks for 30 seconds, as in an outage.
// Otherwise it is empty, even if other instances have all tasks. A task that makes no progress has its own [TaskStatus.Stall].
func (a *App) Stall() string {
	if stall := a.instance.Stall(); stall != nil {
		return stall.Error()
	}
	return ""
}

func timeOrZero(ms int64) time.Time {
	if ms == task.NoTime {
		return time.Time{}
	}

	// JSON has no form for later years.
	last := time.Date(9999, time.December, 31, 0, 0, 0, 0, time.UTC)
	return time.UnixMilli(min(ms, last.UnixMilli())).UTC()
}
