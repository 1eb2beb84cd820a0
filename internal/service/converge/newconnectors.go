package converge

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connectclient"
)

const (
	// startTime is how long new connectors get to start their tasks, and trialTime how long they then get to show that they work.
	startTime = 10 * time.Second
	trialTime = 10 * time.Second
	// retryTime is how long a new connector may retry without a warning.
	retryTime = 2 * time.Second
	// statusInterval is the pause between two looks at the statuses.
	statusInterval = 200 * time.Millisecond
)

// trial follows a new connector, because many fail only at their first record.
type trial struct {
	name     string
	declared manifest.Connector
	// works looks for evidence that the connector gets its records through, or has none.
	works func(context.Context) bool

	status        herder.Status
	startedAt     time.Time // zero until all its tasks run
	retryingSince time.Time // zero unless it retries
	proven        bool      // works has found the evidence
}

// WatchNewConnectors follows the connectors that Apply has created and started, until each has failed, has copied records, or has
// nothing to copy. It returns a warning for each one that has failed, retries or has not started, and a note for each one whose
// outcome is still unknown after some seconds.
func WatchNewConnectors(ctx context.Context, c Cluster, changes []*Change) (warnings, notes []string) {
	var trials []*trial
	for _, change := range changes {
		made := change.connector
		if made != nil && change.Action == Create && change.Done && (made.State == "" || made.State == manifest.Running) {
			trials = append(trials, &trial{
				name:     made.name,
				declared: made.Connector,
				works:    evidenceFor(c, made.name, made.Connector),
			})
		}
	}

	if len(trials) == 0 {
		return nil, nil
	}

	watching, cancel := context.WithTimeout(ctx, min(startTime+trialTime, c.Worker.Timeout))
	defer cancel()
	watching = client.WithRightsCheck(watching, acls.RightsCheck(c.Client))

	for open := slices.Clone(trials); len(open) > 0 && backoff.Sleep(watching, statusInterval); {
		open = slices.DeleteFunc(open, func(t *trial) bool {
			status, err := c.Worker.Status(watching, t.name)
			return err == nil && t.ends(watching, status, time.Now())
		})
	}

	for _, t := range trials {
		sentence := func(outcome string) string {
			return fmt.Sprintf("connector %s was created, but %s; see klamm connect status %s",
				t.name, outcome, humanize.Quote(t.name))
		}

		if problem := t.problem(scrubberOf(ctx, c, t.declared)); problem != "" {
			warnings = append(warnings, sentence(problem))
		} else if !t.proven {
			notes = append(notes, sentence("it has not been seen to copy a record, so it may still fail"))
		}
	}
	return warnings, notes
}

// ends notes a status, and reports whether there is nothing more to wait for.
func (t *trial) ends(ctx context.Context, status herder.Status, now time.Time) bool {
	t.status = status
	if _, failed := t.find(hasFailed); failed != nil {
		return true
	}

	if _, retrying := t.find(hasTrace); retrying != nil {
		t.retryingSince = cmp.Or(t.retryingSince, now)
		return now.Sub(t.retryingSince) >= retryTime
	}
	t.retryingSince = time.Time{}

	_, waiting := t.find(func(s herder.JobStatus) bool { return s.State != store.StateRunning })
	if len(status.Tasks) == 0 || waiting != nil {
		return false
	}
	t.startedAt = cmp.Or(t.startedAt, now)

	// A task commits the records before a bad one, and fails only then. So the trial ends with the status after the evidence.
	if t.proven {
		return true
	}
	t.proven = t.works(ctx)
	return !t.proven && now.Sub(t.startedAt) >= trialTime
}

// problem returns "" if nothing is known to be wrong.
func (t *trial) problem(reason func(trace string) string) string {
	if part, s := t.find(hasFailed); s != nil {
		return part + " has failed" + reason(s.Trace)
	}
	if part, s := t.find(hasTrace); s != nil {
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

func hasTrace(s herder.JobStatus) bool { return s.Trace != "" }

// scrubberOf returns a function that turns a trace into a clause without secrets. Java's workers leave them in. The clause is
// empty if it is not known which keys are secret.
func scrubberOf(ctx context.Context, cluster Cluster, declared manifest.Connector) func(string) string {
	return func(trace string) string {
		c := &connector{Connector: declared}
		c.Config = merged(c.Config)

		var err error
		c.mask, err = cluster.Worker.Mask(ctx, c.Config[connectclient.KeyClass])
		if err != nil || trace == "" {
			return ""
		}

		line, _, _ := strings.Cut(c.scrub(trace), "\n")
		return ": " + line
	}
}
