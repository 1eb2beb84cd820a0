package converge

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connectclient"
)

const (
	// startTime is how long new connectors get to start their tasks.
	startTime = 10 * time.Second
	// trialTime is how long those are watched from then on, because many fail at their first record.
	trialTime = 2 * time.Second
	// statusInterval is the pause between two looks at the statuses.
	statusInterval = 100 * time.Millisecond
)

// trial follows a new connector.
type trial struct {
	name      string
	startedAt time.Time // zero until all its tasks run
	status    herder.Status
}

// WatchNewConnectors waits a few seconds for the tasks of the connectors that Apply has created and started. It returns a warning
// for each one that has failed, retries, or has not started.
func WatchNewConnectors(ctx context.Context, c Cluster, files *manifest.Manifest, changes []*Change) (warnings []string) {
	var trials []*trial
	for _, change := range changes {
		state := files.Connectors[change.Name].State
		if change.Kind == "connector" && change.Action == Create && change.Done && (state == "" || state == manifest.Running) {
			trials = append(trials, &trial{name: change.Name})
		}
	}

	if len(trials) == 0 {
		return nil
	}

	watching, cancel := context.WithTimeout(ctx, min(startTime+trialTime, c.Worker.Timeout))
	defer cancel()

	for open := slices.Clone(trials); len(open) > 0 && backoff.Sleep(watching, statusInterval); {
		open = slices.DeleteFunc(open, func(t *trial) bool {
			status, err := c.Worker.Status(watching, t.name)
			return err == nil && t.ends(status, time.Now())
		})
	}

	for _, t := range trials {
		if problem := t.problem(scrubberOf(ctx, c, files.Connectors[t.name])); problem != "" {
			warnings = append(warnings, fmt.Sprintf("connector %s was created, but %s; see klamm connect status %s",
				t.name, problem, humanize.Quote(t.name)))
		}
	}
	return warnings
}

// ends notes a status, and reports whether there is nothing more to wait for.
func (t *trial) ends(status herder.Status, now time.Time) bool {
	t.status = status
	if _, failed := t.find(hasFailed); failed != nil {
		return true
	}

	_, waiting := t.find(func(s herder.JobStatus) bool { return s.State != store.StateRunning })
	if t.startedAt.IsZero() && len(status.Tasks) > 0 && waiting == nil {
		t.startedAt = now
	}
	return !t.startedAt.IsZero() && now.Sub(t.startedAt) >= trialTime
}

// problem returns "" if the connector works as far as is known.
func (t *trial) problem(reason func(trace string) string) string {
	if part, s := t.find(hasFailed); s != nil {
		return part + " has failed" + reason(s.Trace)
	}
	if part, s := t.find(func(s herder.JobStatus) bool { return s.Trace != "" }); s != nil {
		return part + " is retrying after an error" + reason(s.Trace)
	}
	if t.startedAt.IsZero() {
		return "its tasks have not started yet"
	}
	return ""
}

// find returns the connector itself or its first task in some condition, and what a message calls that.
func (t *trial) find(matches func(herder.JobStatus) bool) (string, *herder.JobStatus) {
	if matches(t.status.Connector) {
		return "it", &t.status.Connector
	}
	for _, task := range t.status.Tasks {
		if matches(task.JobStatus) {
			return fmt.Sprint("its task ", task.ID), &task.JobStatus
		}
	}
	return "", nil
}

func hasFailed(s herder.JobStatus) bool { return s.State == store.StateFailed }

// scrubberOf returns a function that turns a trace into a clause without secrets. Java's workers leave them in. The clause is
// empty if it is not known which keys are secret.
func scrubberOf(ctx context.Context, cluster Cluster, declared manifest.Connector) func(string) string {
	return func(trace string) string {
		c := &connector{Connector: declared}
		c.Config = merged(c.Config)

		var err error
		if c.mask, err = cluster.Worker.Mask(ctx, c.Config[connectclient.KeyClass]); err != nil || trace == "" {
			return ""
		}

		line, _, _ := strings.Cut(c.scrub(trace), "\n")
		return ": " + line
	}
}
