package commitlog

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// checkpointer brings the journal up to date with the logs of a directory. It has its own goroutine, because a checkpoint waits
// for the device's scheduler, which the checks of Dir.maintain must not.
type checkpointer struct {
	journal   *journal.Journal
	binding   *walbinding.Binding
	writeback *writeback
	err       func() error // returns why the directory has stopped
	logger    *slog.Logger
	path      string

	// wake has a value whenever due is not empty, unless run is about to take it.
	wake chan struct{}

	mu sync.Mutex // guards due
	// due are the logs that wait for a checkpoint. Each is added when it becomes pending, and stays so until it is captured.
	due []*Log
}

func newCheckpointer(d *Dir) *checkpointer {
	return &checkpointer{
		journal:   d.journal,
		binding:   d.binding,
		writeback: &d.writeback,
		err:       d.Err,
		logger:    d.opt.Logger,
		path:      d.path,
		wake:      make(chan struct{}, 1),
	}
}

// run writes the checkpoints that are requested, until ctx ends.
func (cp *checkpointer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-cp.wake:
		}

		cp.mu.Lock()
		due := cp.due
		cp.due = nil
		cp.mu.Unlock()
		if len(due) == 0 {
			continue
		}

		// If the disk is full, the journal falls behind, and a crash costs more reading.
		if err := cp.write(due); err != nil && cp.err() == nil {
			cp.logger.Warn("the journal could not be updated", "event", "checkpoint_failed", "directory", cp.path, "err", err)
		}
	}
}

// request requests a checkpoint of a log.
func (cp *checkpointer) request(l *Log) {
	l.store.st.Lock()
	requested := l.journal.pending
	l.journal.pending = true
	l.store.st.Unlock()
	if requested {
		return
	}

	cp.mu.Lock()
	cp.due = append(cp.due, l)
	cp.mu.Unlock()
	cadence.Wake(cp.wake)
}

// write makes logs durable and writes their units to the journal.
func (cp *checkpointer) write(logs []*Log) error {
	var units []captured
	var failed error
	for group := range slices.Chunk(logs, syncGroup) {
		synced, err := cp.captureAndSync(group)
		if err != nil && cp.err() != nil {
			return err
		}
		units = append(units, synced...)
		failed = cmp.Or(failed, err)
	}
	if err := cp.writeUnits(units); err != nil {
		return err
	}
	return failed
}

// captureAndSync returns the units of those logs that it could make durable. They are captured before the sync, so that none
// describes more than is durable.
func (cp *checkpointer) captureAndSync(logs []*Log) (synced []captured, failed error) {
	var units []captured
	var flushers []*logFlusher
	for _, l := range logs {
		l.summarizer.complete()
		units = append(units, l.journal.capture())
		flushers = append(flushers, &l.flusher)
	}

	errs := map[*logFlusher]error{}
	cp.writeback.syncTogether(iosched.Sync, flushers, func(lf *logFlusher, err error) { errs[lf] = err })

	for i, l := range logs {
		err := errs[&l.flusher]
		if err == nil {
			err = l.flusher.nameAll()
		}

		switch {
		case err == nil:
			l.store.saveIndexes(unsavedAtCheckpoint)
			l.summarizer.publish()
			synced = append(synced, units[i])
		case !l.deleted() || cp.err() != nil:
			l.store.markStale()
			failed = err
		}
	}
	return synced, failed
}

// writeUnits writes units to the journal, except for logs that were deleted.
func (cp *checkpointer) writeUnits(units []captured) error {
	if err := cp.binding.RecordCommit(); err != nil && cp.err() != nil {
		return err
	}

	list := make([]journal.Checkpoint, len(units))
	for i, c := range units {
		list[i] = c
	}

	err := cp.journal.Write(list)
	if err != nil {
		for _, c := range units {
			c.log.store.markStale()
		}
	}
	return err
}

// captured is a unit that is not in the journal yet.
type captured struct {
	log *logJournal
	u   *journal.Unit
	// base is the one that u amends, or else what it becomes.
	base *unitBase
}

// Unit implements journal.Checkpoint.
func (c captured) Unit() *journal.Unit {
	if c.log.deleted() {
		return nil
	}
	if c.u.Amends && c.log.journaled.Load() != c.base { // another checkpoint has overtaken this one
		c.log.store.markStale()
		return nil
	}
	return c.u
}

// Written implements journal.Checkpoint.
func (c captured) Written() {
	c.log.journaled.Store(c.base)
	c.log.d.metrics.checkpoints.Inc()
}
