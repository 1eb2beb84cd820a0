package herder

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connect/task"
)

const (
	// splitInterval is how often a connector checks whether its tasks should change.
	splitInterval = time.Minute
	// keyOrigin ties a task's configuration to the connector's configuration that it was made from. Tasks without it were written by
	// Java's worker; tasks with another value were left by an update, or by compaction after a deletion. Neither kind runs.
	keyOrigin = "klamm.task.origin.v1"
	// keyTaskClass is what Java's worker starts. It is written for tools, and for a return to Java.
	keyTaskClass = "task.class"
)

var errChanged = connect.Retriable(errors.New("the connector has changed"))

func fingerprint(config map[string]string) string {
	data, _ := json.Marshal(config) // only strings
	return fmt.Sprintf("%x", sha256.Sum256(data))
}

func isTaskOf(config, task map[string]string) bool { return task[keyOrigin] == fingerprint(config) }

// runConnector keeps the connector's tasks up to date.
func (r *runner) runConnector(ctx context.Context) (err error) {
	if adopted, err := r.h.adopt(ctx, r.connector); err != nil {
		return err
	} else if adopted {
		<-ctx.Done()
		return nil
	}

	if r.spec, err = r.h.o.Worker.Parse(r.connector.Config); err != nil {
		return err
	}
	if err := r.h.reclaim(ctx, r.job.Connector); err != nil {
		return err
	}
	if r.currentStatus().State == "" {
		r.set(store.StateRunning, nil)
		for _, warning := range r.spec.Warnings {
			r.log.Warn("a problem in the configuration", "event", "config_warning", "warning", warning)
		}
	}
	for {
		tasks, err := task.Split(ctx, r.spec, r.connector.Config, r.spec.Env(0, r.log))
		if err != nil {
			return err
		}
		if err := r.h.o.Worker.CheckTasks(int64(len(tasks))); err != nil {
			return err
		}
		if err := r.writeTasks(ctx, tasks); err != nil {
			return err
		}
		if err := r.h.fence(ctx, r.spec); err != nil {
			return task.KafkaError(err)
		}
		r.recovered()
		if !client.Sleep(ctx, splitInterval) {
			return nil
		}
	}
}

func (r *runner) writeTasks(ctx context.Context, tasks []map[string]string) error {
	origin := fingerprint(r.connector.Config)
	for _, config := range tasks {
		config[keyOrigin] = origin
		config[keyTaskClass] = strings.TrimSuffix(r.spec.Plugin.Definition().Class, "Connector") + "Task"
	}

	var full error
	err := r.h.update(ctx, func(snapshot store.Snapshot) ([]store.Record, error) {
		switch c := snapshot[r.job.Connector]; {
		case c.Target != store.Started || c.InJava() || !maps.Equal(c.Config, r.connector.Config):
			return nil, errChanged
		case slices.EqualFunc(c.Tasks, tasks, maps.Equal):
			return nil, nil
		}

		next := usageOf(store.Connector{Config: r.connector.Config, Tasks: tasks})
		if full = checkRoom(snapshot, r.job.Connector, next); full != nil {
			return nil, full
		}

		return store.TaskRecords(r.job.Connector, tasks), nil
	})
	if full != nil {
		return full // not an outage
	}

	return task.KafkaError(err)
}

// fence lets the current tasks of a connector run, after it has made sure that no earlier one can commit (KIP-618). An earlier
// task may be alive on a worker that has lost touch with the group, and may have another number than its successor.
func (h *Herder) fence(ctx context.Context, s *spec.Connector) error {
	c := h.configs.Snapshot()[s.Name]
	if c.Fenced {
		return nil
	}
	if _, replays := s.Plugin.(connect.Replayer); replays && s.Worker.ExactlyOnce() {
		if err := task.Fence(ctx, s, c.FencedTasks); err != nil {
			return err
		}
	}
	return h.update(ctx, func(snapshot store.Snapshot) ([]store.Record, error) {
		if current, ok := snapshot[s.Name]; !ok || current.Generation != c.Generation {
			return nil, errChanged
		}
		return []store.Record{store.FencingRecord(c)}, nil
	})
}

// update writes to the config topic.
func (h *Herder) update(ctx context.Context, decide func(store.Snapshot) ([]store.Record, error)) error {
	ctx, cancel := context.WithTimeout(ctx, 2*requestTimeout)
	defer cancel()
	return h.configs.Update(ctx, decide)
}
