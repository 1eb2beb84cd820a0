package walbinding

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// LostError is the error of FindPrevious if the last process has left a separate write-ahead log that is missing, stale or
// damaged. The log directory is unchanged, so it opens with all its records once that log is back.
type LostError struct {
	// Dir is the log directory.
	Dir string
	// ID is the id of the write-ahead log.
	ID string
	// Reason says what is wrong with it.
	Reason error
}

// Error implements error.
func (e *LostError) Error() string {
	return fmt.Sprintf("log directory %s was not stopped cleanly, and may lack acknowledged records without its "+
		"write-ahead log: %v", e.Dir, e.Reason)
}

// FindPrevious opens the separate log that meta.properties names, if any. It comes before all changes to the directory,
// because recovery cuts off what only that log could complete.
func (b *Binding) FindPrevious() error {
	record := b.record
	if record.ID == "" {
		return nil
	}

	reason := b.openPrevious(record)
	if reason == nil || errors.Is(reason, disk.ErrNoDescriptor) {
		return reason
	}
	if b.opt.Bugs.LostAsEmpty {
		return nil
	}
	if record.Lost != record.ID && (b.opt.WithoutWAL == nil || !b.opt.WithoutWAL(record.ID)) {
		return &LostError{Dir: b.dir, ID: record.ID, Reason: reason}
	}

	b.opt.Logger.Error("the write-ahead log is lost, so the replicas in this log directory may lack their last records",
		"event", "wal_lost", "directory", b.dir, "wal_id", record.ID, "err", reason)
	return b.changeRecord(func(r *Record) { r.Lost = r.ID })
}

// openPrevious returns an error unless the log is complete. One that is stale or damaged stays open, because the entries that
// it has are still right.
func (b *Binding) openPrevious(record Record) (err error) {

	// The configuration comes first: the volume may be mounted elsewhere now, or both directories may be copies.
	home := Home(b.opt.DirectoryID, cmp.Or(b.opt.VolumeDir, record.Dir), record.ID)
	if _, err := b.fs.Stat(home); err != nil {
		home = Home(b.opt.DirectoryID, record.Dir, record.ID)
	}
	if _, err := b.fs.Stat(home); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is missing", home)
	}

	if b.lock, err = b.fs.Lock(home); err != nil {
		return err
	}
	old, err := wal.OpenOld(b.fs, home, Intact)
	if err != nil {
		return err
	}
	for _, id := range old.IDs() {
		if other := fmt.Sprintf("%016x", id); other != record.ID {
			old.Close()
			return fmt.Errorf("%s has files of another log, %s", home, other)
		}
	}
	b.home, b.previous = home, old

	commit, err := readCommit(b.fs, b.dir, record.ID)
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

// Incomplete reports whether this start does without a separate log, or a part of it. Only recovery calls it.
func (b *Binding) Incomplete() bool {
	record := b.record
	return record.ID != "" && record.Lost == record.ID
}

// Previous is the write-ahead log that a crash has left.
type Previous struct {
	*wal.Old
	// Entries are its entries by the directory of their partition, in their order. They can be read until Close.
	Entries map[string][]Entry
}

// HasPrevious reports whether the last process has left a separate log. It is for the time before Start.
func (b *Binding) HasPrevious() bool { return b.record.ID != "" }

// ReadPrevious reads the log that a crash has left, wherever it is. The caller closes it.
func (b *Binding) ReadPrevious() (p Previous, err error) {
	p.Old = b.previous
	if p.Old == nil {
		if p.Old, err = wal.OpenOld(b.fs, b.dir, Intact); err != nil {
			return Previous{}, fmt.Errorf("read the write-ahead log: %w", err)
		}
	}
	if p.Damaged != nil {
		b.opt.Logger.Error("the write-ahead log is damaged; records that were acknowledged shortly before the crash may be missing",
			"event", "wal_damaged", "directory", b.dir, "err", p.Damaged)
	}

	if p.Entries, err = ReadEntries(p.Old, b.Incomplete()); err != nil {
		p.Close()
		return Previous{}, fmt.Errorf("read the write-ahead log: %w", err)
	}
	return p, nil
}

// Retire removes the log that a crash has left, after its entries were replayed. It sets the log aside instead if failed reports
// that a partition with entries could not be recovered.
func (b *Binding) Retire(p Previous, failed func(name string) bool) error {
	// The record goes first. Otherwise, a crash in between would look like the loss of the log.
	separate := b.HasPrevious()
	if separate {
		if err := b.release(); err != nil {
			return err
		}
	}

	for name := range p.Entries {
		if !failed(name) {
			continue
		}

		kept, err := p.Keep()
		if err != nil {
			return err
		}
		b.opt.Logger.Error("a partition could not be recovered, so the write-ahead log is kept: "+
			"it may have records that the partition's files lack", "event", "wal_kept", "partition", name, "kept_as", kept)
		break
	}

	if separate {
		b.removeSeparate()
		return nil
	}
	return p.Remove()
}
