package iceberg

import (
	"context"
	"errors"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
	"github.com/klamm/klamm/internal/foundation/panics"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// checkInterval is how often a table is looked at while its task does not change it.
	checkInterval = 5 * time.Minute
	// stepTime is how long a step goes on looking at tables, while records wait.
	stepTime = time.Second
	// maxBacklogWait is how long merges wait for a task to finish its initial backlog.
	maxBacklogWait = 10 * time.Minute
	// The first sweep comes soon, because a task may not live for a day.
	firstSweep    = time.Hour
	sweepInterval = 24 * time.Hour
	// maxMissing is how many jobs in a row may miss a file before that counts as a failure.
	maxMissing = 3
	// mergeBytes is about the memory that a merge takes.
	mergeBytes = 3 * groupBytes
)

// upkeep is the state of a table's maintenance.
type upkeep struct {
	// hasChanged says that the task has committed since the table was last looked at.
	hasChanged bool
	// since and checked are when it was first and last looked at.
	since, checked time.Time
	// missing counts the jobs in a row that have not found a file.
	missing int
	// pausedUntil follows a failure.
	pausedUntil time.Time
	nextSweep   time.Time
	// unreadable has the locations of files that cannot be rewritten.
	unreadable map[string]bool
}

// maintainer maintains the tables of a task, one job at a time. A job reads and writes files in the background. It is planned and
// committed between two batches, so it needs no lock, and never conflicts with the task's own commits.
type maintainer struct {
	// ctx ends with the task.
	ctx  context.Context
	pool *budget.Pool
	job  *job // may be nil
}

// job is some maintenance of a table.
type job struct {
	table *table
	// work runs in the background, and uses nothing that the task changes.
	work func(ctx context.Context) error
	// finish follows if that has succeeded. It may be nil.
	finish func(ctx context.Context) error

	stop context.CancelFunc
	done chan error
}

// step finishes the job if its work is done, and then starts the next one.
// It returns only errors that keep the task from writing too.
func (m *maintainer) step(ctx context.Context, tables map[string]*table) error {
	if j := m.job; j != nil {
		select {
		case err := <-j.done:
			m.job = nil
			if err == nil && j.finish != nil {
				err = j.finish(ctx)
			}
			j.table.noteUpkeep(err)
		default:
			return nil
		}
	}

	began := time.Now()
	for _, t := range tables { // in a random order, so that each gets its turn
		if m.job != nil || time.Since(began) > stepTime {
			break
		}
		if !t.needsUpkeep(began) {
			continue
		}

		if t.isStale || began.Sub(t.loaded) >= checkInterval {
			if err := t.load(ctx); err != nil {
				return t.wrap(err)
			}
		}

		t.upkeep.hasChanged, t.upkeep.checked = false, began
		if err := m.plan(ctx, t, began); err != nil {
			t.noteUpkeep(err)
		}
	}
	return nil
}

// needsUpkeep is true in one task for each table, which is the one with partition 0.
func (t *table) needsUpkeep(now time.Time) bool {
	u := &t.upkeep
	if t.buffer == nil || t.progress.snapshot == 0 || now.Before(u.pausedUntil) {
		return false
	}
	if !u.hasChanged && now.Sub(u.checked) < checkInterval {
		return false
	}

	for topic := range t.topics {
		if t.partitions[connect.TopicPartition{Topic: topic}] != nil {
			return true
		}
	}
	return false
}

// noteUpkeep deals with the result of a job. Records still arrive after a failure, so it only pauses the maintenance.
func (t *table) noteUpkeep(err error) {
	t.upkeep.hasChanged = true

	if unreadable, ok := errors.AsType[unreadableFile](err); ok {
		t.upkeep.unreadable[unreadable.location] = true
		return
	}

	switch {
	case err == nil:
		t.upkeep.missing = 0
		return
	case errors.Is(err, catalog.ErrConflict), errors.Is(err, context.Canceled):
		return
	case errors.Is(err, warehouse.ErrNotFound) && t.upkeep.missing < maxMissing:
		// Another program has probably expired the snapshot that the job began with.
		t.upkeep.missing++
		t.isStale = true
		return
	case connect.IsRetriable(err):
		t.env.Logger.Debug("the maintenance of a table waits for an outage", "table", t.name.String(), "error", err)
	default:
		t.env.Warn("the maintenance of a table has failed, and is tried again in a few minutes",
			"event", "connect_maintenance_failed", "table", t.name.String(), "error", err)
	}
	t.upkeep.pausedUntil = time.Now().Add(checkInterval)
}

// plan starts the most urgent job of a table, if it needs any.
func (m *maintainer) plan(ctx context.Context, t *table, now time.Time) error {
	if t.upkeep.since.IsZero() {
		t.upkeep.since, t.upkeep.nextSweep = now, now.Add(firstSweep)
	}

	if len(snapshot.Expired(t.Metadata, now)) > 0 {
		return m.expire(ctx, t, now)
	}

	if now.After(t.upkeep.nextSweep) {
		t.upkeep.nextSweep = now.Add(sweepInterval)

		current, loaded := t.Table, t.loaded
		sweep := func(ctx context.Context) error { return snapshot.Sweep(ctx, current, loaded, !usesREST(t.env.Config)) }
		m.start(&job{table: t, work: sweep}, nil)
		return nil
	}

	// A backlog would soon replace the same rows again, and is better off with the processor's time.
	if t.commits.hadBacklog && now.Sub(t.upkeep.since) < maxBacklogWait {
		return nil
	}

	r, err := planRewrite(ctx, t, now)
	if err != nil {
		return err
	}
	if r == nil {
		t.upkeep.missing = 0
		return nil
	}

	lease := m.pool.Lease(budget.TableMerges)
	if !lease.TryTake(mergeBytes) {
		lease.Close()
		t.upkeep.hasChanged = true
		return nil
	}

	m.start(&job{table: t, work: r.write, finish: r.commit}, lease)
	return nil
}

// expire removes the old snapshots, and then starts to delete their files.
func (m *maintainer) expire(ctx context.Context, t *table, now time.Time) error {
	before := t.Metadata
	if err := t.commitChange(ctx, metadata.Change{RemoveSnapshots: snapshot.Expired(before, now)}); err != nil {
		return err
	}

	after := t.Table
	m.start(&job{table: t, work: func(ctx context.Context) error { return snapshot.DeleteExpired(ctx, before, after) }}, nil)
	return nil
}

// start begins the work of a job, and closes the lease after it. That may be nil.
func (m *maintainer) start(j *job, lease *budget.Lease) {
	var ctx context.Context
	ctx, j.stop = context.WithCancel(m.ctx)
	j.done = make(chan error, 1)
	m.job = j

	go func() {
		// The worker catches panics only in its own goroutine, and the library reads the files of other programs.
		err := panics.Catch(func() error { return j.work(ctx) })
		j.stop()
		lease.Close()
		j.done <- err
	}()
}

// cancel ends the job if it is one of a table. Its files are left to the sweep.
func (m *maintainer) cancel(t *table) {
	if j := m.job; j != nil && j.table == t {
		j.stop()
		<-j.done
		m.job = nil
	}
}
