package herder

import (
	"cmp"
	"context"
	"net/http"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// Status is the status of a connector and its tasks.
type Status struct {
	// Name is the connector's name.
	Name string `json:"name"`
	// Connector is the status of the connector itself.
	Connector JobStatus `json:"connector"`
	// Tasks are the statuses of its tasks, in order.
	Tasks []TaskStatus `json:"tasks"`
	// Type is source, sink or unknown.
	Type string `json:"type"`
	// Runtime is java if Klamm runs the connector on Java's worker, and otherwise empty. RuntimeReason says why.
	Runtime       string `json:"runtime,omitempty"`
	RuntimeReason string `json:"runtime_reason,omitempty"`
}

// JobStatus is the status of a connector or a task.
type JobStatus struct {
	// State is the job's state.
	State store.State `json:"state"`
	// Worker is the host and port of the worker that has the job, or had it last.
	Worker string `json:"worker_id"`
	// Version is the connector's version.
	Version string `json:"version"`
	// Trace is the error of a failed job, or the outage that a running one waits for.
	Trace string `json:"trace,omitempty"`
	// Progress is how far a source has come in a long step.
	Progress store.Progress `json:"progress,omitzero"`
	// Warnings say why the target of a task may differ from its source.
	Warnings []string `json:"warnings,omitempty"`
}

// TaskStatus is the status of a task.
type TaskStatus struct {
	// ID is the task's number.
	ID int `json:"id"`
	JobStatus
}

// Status returns the status of one connector.
func (h *Herder) Status(ctx context.Context, name string) (Status, error) {
	snapshot, err := h.configs.Sync(ctx)
	if err != nil {
		return Status{}, err
	}
	c, ok := snapshot[name]
	if !ok {
		return Status{}, errorf(http.StatusNotFound, "No status found for connector %s", name)
	}
	statuses, err := h.Statuses(ctx, store.Snapshot{name: c})
	return statuses[name], err
}

// Statuses returns the statuses of connectors, by name. A job that no worker has reported on yet is unassigned.
func (h *Herder) Statuses(ctx context.Context, connectors store.Snapshot) (map[string]Status, error) {
	if len(connectors) == 0 {
		return nil, nil
	}
	var reported map[store.Job]store.Status
	readOnly := h.syncStatuses(ctx)
	if readOnly == nil {
		reported = h.statuses.All()
		connectors = h.addJavaStatuses(ctx, connectors, reported)
	} else if !mirrored.IsError(readOnly) {
		return nil, readOnly
	}

	of := func(name string, task int) JobStatus {
		if readOnly != nil { // the topic's statuses are about the workers of another cluster
			return JobStatus{State: store.StateUnassigned, Trace: "it does not run here, because " + readOnly.Error()}
		}

		s := reported[store.Job{Connector: name, Task: task}]
		return JobStatus{cmp.Or(s.State, store.StateUnassigned), s.Worker, s.Version, s.Trace, s.Progress, s.WarningList()}
	}
	statuses := map[string]Status{}
	for name, c := range connectors {
		status := Status{Name: name, Connector: of(name, -1), Tasks: []TaskStatus{}, Type: h.typeOf(c)}
		for task := range c.Tasks {
			status.Tasks = append(status.Tasks, TaskStatus{task, of(name, task)})
		}
		if c.InJava() {
			status.Runtime, status.RuntimeReason = store.RuntimeJava, c.Runtime.Reason
		}
		statuses[name] = status
	}
	return statuses, nil
}

// Topics returns the topics that a connector has used since they were last reset.
func (h *Herder) Topics(ctx context.Context, name string) ([]string, error) {
	if !h.o.Worker.Config.Bool("topic.tracking.enable") {
		return nil, errorf(http.StatusForbidden, "Topic tracking is disabled.")
	}
	snapshot, err := h.configs.Sync(ctx)
	if _, exists := snapshot[name]; err != nil || !exists {
		return []string{}, err
	}
	if err := h.syncStatuses(ctx); mirrored.IsError(err) { // it has used none here
		return []string{}, nil
	} else if err != nil {
		return nil, err
	}
	if snapshot[name].InJava() {
		return h.java.Load().Topics(ctx, name)
	}
	return append([]string{}, h.statuses.Topics(name)...), nil
}

// ResetTopics forgets which topics a connector has used.
func (h *Herder) ResetTopics(ctx context.Context, name string) error {
	if !h.o.Worker.Config.Bool("topic.tracking.allow.reset") {
		return errorf(http.StatusForbidden, "Topic tracking reset is disabled.")
	}
	if topics, err := h.Topics(ctx, name); err != nil || len(topics) == 0 {
		return err
	}
	if h.configs.Snapshot()[name].InJava() {
		return h.java.Load().ResetTopics(ctx, name)
	}
	return h.forgetTopics(ctx, name)
}

func (h *Herder) forgetTopics(ctx context.Context, name string) error {
	if err := h.syncStatuses(ctx); err != nil {
		return err
	}
	h.statuses.ResetTopics(name)
	return h.syncStatuses(ctx)
}

// syncStatuses includes what this worker has just written.
func (h *Herder) syncStatuses(ctx context.Context) error {
	if err := h.Ready(ctx); err != nil {
		return err
	}

	// Writes to a topic that is gone would never end.
	if h.statusGuard.Seen() {
		if _, err := h.statusGuard.Describe(ctx, h.cl); statelog.IsTopicError(err) {
			return err
		}
	}

	if err := h.statuses.Flush(ctx); err != nil {
		return err
	}
	return h.statuses.Sync(ctx)
}
