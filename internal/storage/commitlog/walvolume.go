package commitlog

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// A separate write-ahead log is on another volume, so it can disappear while its log directory stays. One rule keeps that from
// going unnoticed: meta.properties names the log from before its first commit until all its entries are durable in the segments.
// This file creates and ends such a log, and wallost.go finds it after a crash.

// Limits for the size of a separate log.
const (
	minSeparate = 4 << 20
	maxSeparate = 2 << 30
)

// separateLog is a Dir's state of its separate write-ahead log.
type separateLog struct {
	home      string                // see walHome; it does not change after OpenDir
	abandoned atomic.Pointer[error] // why the log is not used
	previous  *wal.Old              // the log that a crash has left, until recovery ends

	turn    disk.Turn // guards the rest
	record  walRecord // as in meta.properties
	commits commitSlots
	lock    disk.Unlocker // of home, or nil
}

// walHome returns the directory below root for the log with an id. No two logs have the same, whoever else uses root.
func (d *Dir) walHome(root, id string) string {
	return path.Join(root, base64.RawURLEncoding.EncodeToString(d.meta.DirectoryID[:])+"."+id)
}

// walOwner returns the content of the file that says whose log a home holds. Its name is metaFile, by which connectors know
// directories that they must stay out of.
func (d *Dir) walOwner() string {
	return fmt.Sprintf("# Written by klamm. Do not edit.\nwal.format=1\nnode.id=%d\nlog.dir=%q\n", d.meta.NodeID, d.path)
}

// startSeparateWAL puts the write-ahead log into DirOptions.WALDir, if that is set and works. Recovery is complete.
func (d *Dir) startSeparateWAL() error {
	if _, inMemory := d.fs.(*disk.RAM); inMemory || d.opt.WALDir == "" || d.opt.WALReplayOnly {
		return nil
	}

	s := &d.separate
	id := fmt.Sprintf("%016x", d.wal.ID())
	s.home = d.walHome(d.opt.WALDir, id)

	d.removeOldHomes()
	size, err := d.createHome()
	if err == nil {
		err = s.commits.create(d.fs, d.path, id)
	}
	if err == nil && !d.hooks.noWALRecord {
		err = d.recordWAL(func(r *walRecord) { r.dir, r.id = d.opt.WALDir, id })

		// If the record may have been written, the log must stay, and no other one may be used.
		if m, readErr := ReadMeta(d.fs, d.path); err != nil && (readErr != nil || m.wal.id != "") {
			return err
		}
	}
	if err != nil {
		d.removeSeparateWAL()
		d.noteAbandoned(err)
		return nil
	}

	if d.separateDevice() == d.device {
		d.opt.Logger.Warn("the write-ahead log is on the volume of its log directory, which gains nothing; check the mounts",
			"event", "wal_same_volume", "directory", d.path, "wal_directory", d.opt.WALDir)
	}

	d.wal.UseVolume(wal.Volume{Dir: s.home, MaxBytes: size, Check: d.checkHome, Leave: d.abandonWAL})
	return nil
}

// createHome creates and locks an empty log, and returns how large it may become.
func (d *Dir) createHome() (size int64, err error) {
	s := &d.separate
	if err := disk.MkdirDurably(d.fs, s.home); err != nil {
		return 0, err
	}
	if disk.Volatile(d.fs, s.home) && !disk.Volatile(d.fs, d.path) {
		return 0, errors.New("it is in memory, where a power failure would lose acknowledged records")
	}
	if s.lock, err = d.fs.Lock(s.home); err != nil {
		return 0, err
	}
	if err := disk.PutFile(d.fs, path.Join(s.home, metaFile), []byte(d.walOwner()), disk.File.Sync); err != nil {
		return 0, err
	}
	if err := wal.Prepare(d.fs, s.home); err != nil {
		return 0, err
	}

	if d.opt.WALFileBytes > 0 {
		return 3 * d.opt.WALFileBytes, nil
	}
	total, _, err := d.fs.Free(s.home)
	if err != nil || total == 0 {
		return maxShared, err
	}

	shares := 2 * int64(max(d.opt.WALSharers, 1))
	if total < shares*minSeparate {
		return 0, fmt.Errorf("the volume has %d bytes, and needs at least %d", total, shares*minSeparate)
	}
	return min(maxSeparate, total/shares), nil
}

// checkHome implements wal.Volume.Check.
func (d *Dir) checkHome() error {
	_, err := d.fs.Stat(path.Join(d.separate.home, metaFile))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s was removed, renamed or unmounted", d.separate.home)
	}
	return err
}

// abandonWAL implements wal.Volume.Leave.
func (d *Dir) abandonWAL(cause error) error {
	logs := slices.SortedFunc(d.all(), func(a, b *Log) int { return strings.Compare(a.name(), b.name()) })
	logs = slices.DeleteFunc(logs, func(l *Log) bool { return d.wal.Last(&l.flusher.inWAL) == 0 || d.hooks.abandonUnsynced })

	var syncs errgroup.Group
	syncs.SetLimit(d.opt.Flushers)
	flushed := make([]int64, len(logs))
	for i, l := range logs {
		syncs.Go(func() (err error) {
			l.flusher.fmu.Lock()
			defer l.flusher.fmu.Unlock()

			flushed[i], err = l.flusher.syncSegments(nil)
			if l.Failed() != nil {
				return d.Err() // if only this log was deleted or is offline, the others go on
			}
			return err
		})
	}
	if err := syncs.Wait(); err != nil {
		return err
	}

	d.mu.Lock()
	closed := d.closed
	d.mu.Unlock()
	if closed { // the logs were not synced then
		return fs.ErrClosed
	}

	if !d.hooks.abandonUnrecorded {
		if err := d.releaseWAL(); err != nil {
			return err
		}
	}
	d.closeSeparateWAL() // so that the volume can be unmounted; its files stay, because it may hang
	d.noteAbandoned(cause)

	for i, l := range logs {
		l.flusher.tell(flushed[i])
	}
	return nil
}

func (d *Dir) noteAbandoned(cause error) {
	err := fmt.Errorf("%s cannot be used: %w", d.opt.WALDir, cause)
	d.separate.abandoned.Store(&err)
	d.metrics.abandoned.Set(1)
	d.opt.Logger.Error("the volume of the write-ahead log cannot be used, so the log directory holds that log; "+
		"no records are lost, but writes may be slower; give it a working disk with free space, and restart the node",
		"event", "wal_abandoned", "directory", d.path, "wal_directory", d.opt.WALDir, "err", cause)
}

// AbandonedWAL returns why the write-ahead log is not in DirOptions.WALDir. It returns nil if it is, or if that is not set.
func (d *Dir) AbandonedWAL() error {
	if err := d.separate.abandoned.Load(); err != nil {
		return *err
	}
	return nil
}

// WALWait returns how long a commit has been waiting for the volume of a separate write-ahead log, or 0 if none is.
func (d *Dir) WALWait() time.Duration { return d.wal.VolumeWait() }

// WALProblem returns what an operator has to know about the volume in DirOptions.WALDir, or "".
func (d *Dir) WALProblem() string {
	const hung = 5 * time.Second

	if err := d.AbandonedWAL(); err != nil {
		return fmt.Sprintf("the write-ahead log is in %s, because %v", d.path, err)
	}
	if wait := d.WALWait(); wait >= hung {
		return fmt.Sprintf("a write to the write-ahead log in %s has not ended for %s", d.opt.WALDir, wait.Round(time.Second))
	}
	return ""
}

// WALVolume returns DirOptions.WALDir if the write-ahead log is there now and that is another volume, and otherwise "".
func (d *Dir) WALVolume() string {
	if d.walDevice() == d.device {
		return ""
	}
	return d.opt.WALDir
}

// releaseWAL records that the next start needs no separate log. All its entries are durable in the segments.
func (d *Dir) releaseWAL() error {
	return d.recordWAL(func(r *walRecord) { r.dir, r.id = "", "" })
}

// removeWAL removes the write-ahead log at a clean stop.
func (d *Dir) removeWAL() error {
	if !d.separateWAL() {
		return d.wal.Remove()
	}

	d.wal.Close()
	if err := d.releaseWAL(); err != nil {
		return err
	}
	d.removeSeparateWAL()
	return nil
}

// dropUnusedWAL removes a closed separate log that has no commits. So a start that fails early leaves nothing for the next one
// to miss, such as a log below the mount point of a volume that was late.
func (d *Dir) dropUnusedWAL() {
	if d.separateWAL() && d.Err() == nil && !d.wal.Busy() && d.wal.VolumeCommit() == 0 {
		_ = d.removeWAL() // otherwise the next start does
	}
}

// closeSeparateWAL closes commitFile and unlocks the home.
func (d *Dir) closeSeparateWAL() {
	s := &d.separate
	s.turn.Lock()
	defer s.turn.Unlock()

	if s.previous != nil {
		s.previous.Close()
		s.previous = nil
	}
	if s.commits.file != nil {
		_ = s.commits.file.Close()
		s.commits.file = nil
	}
	if s.lock != nil {
		_ = s.lock.Unlock()
		s.lock = nil
	}
}

// removeSeparateWAL removes the files of a log that meta.properties does not name. What it cannot remove does no harm.
func (d *Dir) removeSeparateWAL() {
	d.closeSeparateWAL()
	_ = d.fs.Remove(path.Join(d.path, commitFile))
	if home := d.separate.home; home != "" {
		d.removeHome(home)
	}
}

// removeHome removes a log, and its home unless that has one that wal.Old.Keep has set aside.
func (d *Dir) removeHome(home string) {
	if wal.Discard(d.fs, home) == nil && disk.HoldsOnlyFiles(d.fs, home) {
		_ = disk.RemoveAll(d.fs, home)
	}
}

// removeOldHomes removes the logs that this directory has abandoned or could not remove. A copy of the directory has the same id,
// so a log stays if it names another path or is in use.
func (d *Dir) removeOldHomes() {
	list, _ := d.fs.List(d.opt.WALDir) // createHome reports what is wrong with it
	for _, e := range list {
		home := path.Join(d.opt.WALDir, e.Name())
		if !strings.HasPrefix(home, d.walHome(d.opt.WALDir, "")) {
			continue
		}

		owner, err := disk.ReadFile(d.fs, path.Join(home, metaFile), maxMeta)
		if string(owner) != d.walOwner() && !errors.Is(err, fs.ErrNotExist) {
			continue
		}

		// The process that took the log out of meta.properties may have been killed before that was durable.
		if d.fs.SyncDir(d.path) != nil {
			return
		}
		if lock, err := d.fs.Lock(home); err == nil && lock.Unlock() == nil {
			d.removeHome(home)
		}
	}
}
