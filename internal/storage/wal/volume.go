package wal

import (
	"errors"
	"fmt"
	"path"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// Volume is a place for a log on another disk than its owners' files. That disk can fail while theirs works. At its first
// error, the log moves to the directory that New was given, and stays there.
type Volume struct {
	// Dir exists, and holds the log.
	Dir string
	// MaxBytes replaces Options.MaxBytes until the log moves.
	MaxBytes int64
	// Check returns an error if Dir no longer leads to the volume.
	Check func() error
	// Leave makes all entries durable without the log, and then records that the next start does not need the volume.
	// No commit runs meanwhile. If it fails, so does the log.
	Leave func(cause error) error
}

// volume is the state of a log that began on a Volume.
type volume struct {
	Volume
	fallbackDir string
	fallback    Options
	began       time.Time

	cause     atomic.Pointer[error] // the volume's first error
	left      atomic.Bool
	committed atomic.Uint64 // the last round that is durable on the volume
	writing   atomic.Int64  // when the current write began, in ns after began; 0 if there is none

	// creating is held while a file is created, so that none from the volume joins the log after it has moved.
	creating disk.Turn
	// resumed is the first round that was written after the move, or 0. Only the current writer uses it.
	resumed uint64
}

// ID returns the log's random id.
func (w *Log) ID() uint64 { return w.id }

// Prepare durably creates an empty log in dir, which Old.Exists can tell from a missing one.
func Prepare(f disk.FS, dir string) error {
	if err := f.MkdirAll(path.Join(dir, dirName)); err != nil {
		return err
	}
	return f.SyncDir(dir)
}

// Discard removes the log in dir without reading it.
func Discard(f disk.FS, dir string) error { return remove(f, dir) }

// UseVolume puts the log on a volume of its own. Call it before Add and Run.
func (w *Log) UseVolume(to Volume) {
	v := &volume{Volume: to, fallbackDir: w.dir, fallback: w.opt, began: time.Now(), creating: disk.NewTurn()}
	w.volume = v
	w.dir = to.Dir
	w.sector = max(w.sector, int64(w.fs.SectorSize(to.Dir))) // it has to suit both disks

	w.opt.MaxBytes = to.MaxBytes
	w.opt.Space = func(n int64) bool { return w.OnVolume() || v.fallback.Space(n) }
	w.opt.Fail = func(err error) {
		if !w.OnVolume() {
			v.fallback.Fail(err)
			return
		}

		// A failed fsync on the volume loses nothing, because the owners still have every entry.
		if reason := errors.Unwrap(err); reason != nil {
			err = reason
		}
		w.volumeFailed(err)
	}
}

// OnVolume reports whether the log is on a volume of its own now.
func (w *Log) OnVolume() bool { return w.volume != nil && !w.volume.left.Load() }

// LeftVolume reports whether the log has given up its volume. Its files are still there.
func (w *Log) LeftVolume() bool { return w.volume != nil && w.volume.left.Load() }

// VolumeCommit returns the number of the last commit that is durable on the volume, or 0.
func (w *Log) VolumeCommit() uint64 {
	if w.volume == nil {
		return 0
	}
	return w.volume.committed.Load()
}

// VolumeWait returns how long the current commit has been waiting for the volume, or 0 if none is.
func (w *Log) VolumeWait() time.Duration {
	if w.volume == nil {
		return 0
	}

	since := w.volume.writing.Load()
	if since == 0 {
		return 0
	}
	return time.Since(w.volume.began) - time.Duration(since)
}

// volumeFailed makes the next commit move the log, if it is on a volume. mu may be held.
func (w *Log) volumeFailed(cause error) {
	if w.OnVolume() && w.volume.cause.CompareAndSwap(nil, &cause) {
		w.poke()
	}
}

// CheckVolume makes the log move if its volume has disappeared. Unlike Look, it notices that before the first commit too.
func (w *Log) CheckVolume() {
	if !w.OnVolume() {
		return
	}
	if err := w.volume.Check(); err != nil {
		w.volumeFailed(err)
	}
}

// errGone is the error for a file whose name no longer leads to it.
func errGone(f *file) error { return fmt.Errorf("%s was removed, renamed or unmounted", f.Name()) }

// leaveFailedVolume moves the log if its volume has failed, without waiting for somebody to request a commit.
func (w *Log) leaveFailedVolume() {
	if !w.OnVolume() || w.volume.cause.Load() == nil {
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	for w.writing {
		w.vacant.Wait()
	}
	if w.OnVolume() && !w.closed {
		w.commit()
	}
}

// createChecked is create for a log that may be on a volume.
func (w *Log) createChecked(size int64) error {
	if !w.OnVolume() {
		return w.create(size)
	}

	v := w.volume
	v.creating.Lock()
	defer v.creating.Unlock()
	if !w.OnVolume() {
		return nil // the caller decides again, with the limits of the new place
	}

	// Without the volume, the file would be created below its mount point, where the next start does not find it.
	err := v.Check()
	if err == nil {
		err = errors.Join(w.create(size), v.Check())
	}
	if err != nil && !errors.Is(err, disk.ErrNoDescriptor) {
		w.volumeFailed(err)
	}
	return err
}

// writeOrMove is write for a log that may be on a volume.
func (w *Log) writeOrMove(r *round) error {
	v := w.volume
	if v == nil || w.failed {
		return w.write(r)
	}

	if w.OnVolume() {
		if w.writeToVolume(r) {
			return nil
		}
		if err := w.move(); err != nil {
			return err
		}
		r.file = nil
	}

	// The rounds before the first one in the new place are settled. A reader must not miss them.
	if v.resumed == 0 && r.file != nil {
		v.resumed = r.number
	}
	r.first = max(r.first, v.resumed)
	return w.write(r)
}

// writeToVolume reports whether it has made the round durable where the next start looks for it. If not, the volume has failed.
func (w *Log) writeToVolume(r *round) bool {
	v := w.volume
	if r.file == nil {
		w.volumeFailed(errNoFile)
	}
	if v.cause.Load() != nil {
		return false
	}

	v.writing.Store(max(1, int64(time.Since(v.began))))
	defer v.writing.Store(0)

	err := w.sync(r)
	if err == nil && r.file.Gone() {
		err = errGone(r.file)
	}
	if err != nil {
		w.volumeFailed(err)
		return false
	}

	v.committed.Store(r.number)
	return true
}

// move gives up the volume. Only the current writer calls it. The log keeps its files until Leave has returned, so that new
// entries wait for the next commit.
func (w *Log) move() error {
	v := w.volume
	cause := *v.cause.Load()
	if err := v.Leave(cause); err != nil {
		v.fallback.Fail(fmt.Errorf("write the write-ahead log: %w; and without it: %w", cause, err))
		w.failed = true

		w.mu.Lock()
		defer w.mu.Unlock()
		w.closed = true
		return errFailed
	}

	v.creating.Lock()
	w.mu.Lock()
	files := w.takeFiles()
	w.bytes, w.largest = 0, 0
	w.later = time.Time{}
	w.dir = v.fallbackDir
	w.opt.MaxBytes = v.fallback.MaxBytes
	v.left.Store(true)
	w.mu.Unlock()
	v.creating.Unlock()

	w.poke()
	for _, f := range files {
		if f != nil {
			_ = f.Close()
		}
	}
	return nil
}
