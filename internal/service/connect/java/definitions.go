package java

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// belongsInJava reports whether Java's workers should have one of Klamm's connectors. They must not while it has tasks on
// Klamm's workers.
func belongsInJava(c store.Connector) bool { return c.InJava() && len(c.Tasks) == 0 }

// differences returns the records that turn the copy of a connector into what Klamm's config topic asks for. Both are zero
// if their topic lacks the connector.
func differences(wanted, copied store.Connector) (records []store.Record) {
	if !belongsInJava(wanted) {
		if copied.Config == nil {
			return nil
		}
		return store.DeleteRecords(copied)
	}

	name, config := wanted.Name, wanted.Config
	changed := !maps.Equal(config, copied.Config)

	// Java's workers act on each record by itself, so a connector is halted first, and started last.
	if changed {
		records = append(records, store.ConnectorRecord(name, config))
	}
	// They would keep the tasks of the old configuration running for as long as the connector fails to make new ones.
	if len(copied.Tasks) > 0 && (changed || wanted.Target == store.Stopped) {
		records = append(records, store.TaskRecords(name, nil)...)
	}

	switch target := store.TargetRecord(name, wanted.Target); {
	case wanted.Target == copied.Target:
		return records
	case wanted.Target == store.Started:
		return append(records, target)
	default:
		return slices.Insert(records, 0, target)
	}
}

// Align gives Java's workers a connector as Klamm's config topic has it now, or takes it from them.
func (w *Worker) Align(ctx context.Context, name string) error {
	v, err := w.refresh(ctx)
	if err != nil {
		return err
	}

	t := v.topics
	err = t.configs.Update(ctx, func(copies store.Snapshot) ([]store.Record, error) {
		// This is read after the copy, so no worker can replace a newer copy with an older one.
		wanted, err := w.o.Configs.Sync(ctx)
		if err != nil {
			return nil, err
		}

		if c := wanted[name]; belongsInJava(c) {
			w.secrets.addConfig(c.Config, c.Runtime.Passwords)
			err = w.prepareOffsets(ctx, t, c)
		}

		c := w.translate(wanted[name])
		before := t.isolation()
		next := before.afterChange(name, c, copies)
		return append(next.recordsAfter(before), differences(next.apply(c), copies[name])...), err
	})
	if err != nil {
		return err
	}

	_, err = w.refresh(ctx)
	return err
}

// translate returns a connector as Java's workers get it.
func (w *Worker) translate(c store.Connector) store.Connector {
	c.Config = w.o.Spec.ForJava(c.Config)
	if c.Runtime.Control.Problem != "" {
		c.Target = store.Stopped
	}

	return c
}

// prepareOffsets does nothing unless the offsets are in a file.
func (w *Worker) prepareOffsets(ctx context.Context, t *topics, c store.Connector) error {
	if c.Target == store.Started {
		if err := w.o.Offsets.ContinueIn(ctx, c.Name, t.restoreID()); err != nil {
			return err
		}
	}

	return t.file.lend(ctx, c.Name)
}

// IsAligned reports whether Align had nothing to do for a connector when the topics were last read.
func (w *Worker) IsAligned(c store.Connector) bool {
	v := w.current()
	return len(differences(v.isolation.apply(w.translate(c)), v.connectors[c.Name])) == 0
}

// Restart asks Java's workers to restart a connector.
func (w *Worker) Restart(ctx context.Context, name string, r store.Restart) error {
	if released, err := w.release(ctx, name); released || err != nil {
		return err
	}

	v, err := w.refresh(ctx)
	if err != nil {
		return err
	}

	return v.topics.configs.Update(ctx, func(copies store.Snapshot) ([]store.Record, error) {
		if copies[name].Config == nil {
			return nil, nil
		}
		return []store.Record{store.RestartRecord(name, r)}, nil
	})
}

// RestartTask asks Java's workers to restart a task. If its connector has ended the JVMs, all its tasks start again.
func (w *Worker) RestartTask(ctx context.Context, job store.Job) error {
	if released, err := w.release(ctx, job.Connector); released || err != nil {
		return err
	}

	return w.Call(ctx, http.MethodPost, job.Connector, fmt.Sprintf("/tasks/%d/restart", job.Task), nil, nil)
}

// AwaitStop waits until Java's workers run no task of a connector that is stopped, or is no longer theirs.
func (w *Worker) AwaitStop(ctx context.Context, name string) error {
	if err := w.Align(ctx, name); err != nil {
		return err
	}

	for w.runsTasksOf(name) {
		if !client.Sleep(ctx, rebalancePause) {
			return fmt.Errorf("its tasks in Java have not stopped yet: %w", ctx.Err())
		}
		if _, err := w.refresh(ctx); err != nil {
			return err
		}
	}

	return nil
}

// Reclaim returns once Klamm's worker may start a connector of its own, whose name Java's workers may have had.
func (w *Worker) Reclaim(ctx context.Context, name string) error {
	v := w.current()
	if v.topics == nil {
		return nil
	}

	if v.connectors[name].Config != nil || w.runsTasksOf(name) {
		if err := w.AwaitStop(ctx, name); err != nil {
			return err
		}
	}

	return v.topics.file.save(ctx, name)
}

func (w *Worker) runsTasksOf(name string) bool {
	v := w.current()
	if v.topics == nil {
		return false
	}

	// A task that Java's worker has to cancel never reports its end.
	for job, status := range v.topics.statuses.AllAndDeleted(w.stopTime()) {
		active := status.State == store.StateRunning || status.State == store.StatePaused
		if job.Connector == name && job.IsTask() && active && v.members[status.Worker] {
			return true
		}
	}

	return false
}
