package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// LostWALError is the error of OpenDir if the last process has left a separate write-ahead log that is missing, stale or
// damaged. The log directory is unchanged, so it opens with all its records once that log is back.
type LostWALError struct {
	// Dir is the log directory.
	Dir string
	// ID is the id of the write-ahead log.
	ID string
	// Reason says what is wrong with it.
	Reason error
}

// Error implements error.
func (e *LostWALError) Error() string {
	return fmt.Sprintf("log directory %s was not stopped cleanly, and may lack acknowledged records without its "+
		"write-ahead log: %v", e.Dir, e.Reason)
}

// findPreviousWAL opens the separate log that meta.properties names, if any. It comes before all changes to the directory,
// because recovery cuts off what only that log could complete.
func (d *Dir) findPreviousWAL() error {
	record := d.separate.record
	if record.id == "" {
		return nil
	}

	reason := d.openPreviousWAL(record)
	if reason == nil || errors.Is(reason, disk.ErrNoDescriptor) {
		return reason
	}
	if d.hooks.lostAsEmpty {
		return nil
	}
	if record.lost != record.id && (d.opt.WithoutWAL == nil || !d.opt.WithoutWAL(record.id)) {
		return &LostWALError{Dir: d.path, ID: record.id, Reason: reason}
	}

	d.opt.Logger.Error("the write-ahead log is lost, so the replicas in this log directory may lack their last records",
		"event", "wal_lost", "directory", d.path, "wal_id", record.id, "err", reason)
	return d.recordWAL(func(r *walRecord) { r.lost = r.id })
}

// openPreviousWAL returns an error unless the log is complete. One that is stale or damaged stays open, because the entries that
// it has are still right.
func (d *Dir) openPreviousWAL(record walRecord) (err error) {
	s := &d.separate

	// The configuration comes first: the volume may be mounted elsewhere now, or both directories may be copies.
	home := d.walHome(cmp.Or(d.opt.WALDir, record.dir), record.id)
	if _, err := d.fs.Stat(home); err != nil {
		home = d.walHome(record.dir, record.id)
	}
	if _, err := d.fs.Stat(home); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is missing", home)
	}

	if s.lock, err = d.fs.Lock(home); err != nil {
		return err
	}
	old, err := wal.OpenOld(d.fs, home, wholeShared)
	if err != nil {
		return err
	}
	for _, id := range old.IDs() {
		if other := fmt.Sprintf("%016x", id); other != record.id {
			old.Close()
			return fmt.Errorf("%s has files of another log, %s", home, other)
		}
	}
	s.home, s.previous = home, old

	commit, err := readCommit(d.fs, d.path, record.id)
	switch {
	case !old.Exists:
		return fmt.Errorf("the files in %s are missing", home)
	case err != nil:
		return fmt.Errorf("%s cannot be told from an old copy: %w", home, err)
	case old.Last < commit:
		return fmt.Errorf("%s is an old copy or incomplete: it ends with commit %d, and had at least %d", home, old.Last, commit)
	}
	return old.Damaged
}

// withoutWAL reports whether this start does without a separate log, or a part of it. Only recovery calls it.
func (d *Dir) withoutWAL() bool {
	record := d.separate.record
	return record.id != "" && record.lost == record.id
}

// previousWAL returns the write-ahead log that a crash has left, wherever it is.
func (d *Dir) previousWAL() (*wal.Old, error) {
	if old := d.separate.previous; old != nil {
		return old, nil
	}
	return wal.OpenOld(d.fs, d.path, wholeShared)
}

// retireWAL removes the log that a crash has left, after its entries were replayed. It sets the log aside instead if a partition
// with entries could not be recovered.
func (d *Dir) retireWAL(old *wal.Old, entries map[string][]sharedEntry) error {
	// The record goes first. Otherwise, a crash in between would look like the loss of the log.
	separate := d.separate.record.id != ""
	if separate {
		if err := d.releaseWAL(); err != nil {
			return err
		}
	}

	for name := range entries {
		if l := d.found[name]; l == nil || l.failure() == nil {
			continue
		}

		kept, err := old.Keep()
		if err != nil {
			return err
		}
		d.opt.Logger.Error("a partition could not be recovered, so the write-ahead log is kept: "+
			"it may have records that the partition's files lack", "event", "wal_kept", "partition", name, "kept_as", kept)
		break
	}

	if separate {
		d.removeSeparateWAL()
		return nil
	}
	return old.Remove()
}

// LostWAL returns the id of a write-ahead log that this start or an earlier one has done without, or "". The directory's durable
// logs may lack acknowledged records then.
func (d *Dir) LostWAL() string {
	d.separate.turn.Lock()
	defer d.separate.turn.Unlock()
	return d.separate.record.lost
}

// ForgetLostWAL durably resets LostWAL. The caller has made sure that nobody takes the logs for complete.
func (d *Dir) ForgetLostWAL() error {
	return d.recordWAL(func(r *walRecord) { r.lost = "" })
}
