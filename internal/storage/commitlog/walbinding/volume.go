package walbinding

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// This file creates and ends a log on another volume, and previous.go finds it after a crash.

// Limits for the size of a separate log.
const (
	minSeparate = 4 << 20
	maxSeparate = 2 << 30
)

// Home returns the directory below root for the log of a log directory that has an id. No two logs have the same, whoever else
// uses root.
func Home(directoryID [16]byte, root, id string) string {
	return path.Join(root, base64.RawURLEncoding.EncodeToString(directoryID[:])+"."+id)
}

// owner returns the content of the file that says whose log a home holds. Its name is layout.MetaFile, by which connectors know
// directories that they must stay out of.
func (b *Binding) owner() string {
	return fmt.Sprintf("# Written by klamm. Do not edit.\nwal.format=1\nnode.id=%d\nlog.dir=%q\n", b.opt.NodeID, b.dir)
}

// Start puts the write-ahead log into Options.VolumeDir, if that is set and works. Recovery is complete.
func (b *Binding) Start() error {
	if _, inMemory := b.fs.(*disk.RAM); inMemory || b.opt.VolumeDir == "" || b.opt.ReplayOnly {
		return nil
	}

	id := fmt.Sprintf("%016x", b.log.ID())
	b.home = Home(b.opt.DirectoryID, b.opt.VolumeDir, id)

	b.removeOldHomes()
	size, err := b.createHome()
	if err == nil {
		err = b.commits.create(b.fs, b.dir, id)
	}
	if err == nil && !b.opt.Bugs.NoRecord {
		err = b.changeRecord(func(r *Record) { r.Dir, r.ID = b.opt.VolumeDir, id })

		// If the record may have been written, the log must stay, and no other one may be used.
		if stored, readErr := b.opt.Store.Load(); err != nil && (readErr != nil || stored.ID != "") {
			return err
		}
	}
	if err != nil {
		b.removeSeparate()
		b.noteAbandoned(err)
		return nil
	}

	if b.separateDevice() == b.opt.Device {
		b.opt.Logger.Warn("the write-ahead log is on the volume of its log directory, which gains nothing; check the mounts",
			"event", "wal_same_volume", "directory", b.dir, "wal_directory", b.opt.VolumeDir)
	}

	b.log.UseVolume(wal.Volume{Dir: b.home, MaxBytes: size, Check: b.checkHome, Leave: b.abandon})
	return nil
}

// createHome creates and locks an empty log, and returns how large it may become.
func (b *Binding) createHome() (size int64, err error) {
	if err := disk.MkdirDurably(b.fs, b.home); err != nil {
		return 0, err
	}
	if disk.Volatile(b.fs, b.home) && !disk.Volatile(b.fs, b.dir) {
		return 0, errors.New("it is in memory, where a power failure would lose acknowledged records")
	}
	if b.lock, err = b.fs.Lock(b.home); err != nil {
		return 0, err
	}
	if err := disk.PutFile(b.fs, path.Join(b.home, layout.MetaFile), []byte(b.owner()), disk.File.Sync); err != nil {
		return 0, err
	}
	if err := wal.Prepare(b.fs, b.home); err != nil {
		return 0, err
	}

	if b.opt.FileBytes > 0 {
		return 3 * b.opt.FileBytes, nil
	}
	total, _, err := b.fs.Free(b.home)
	if err != nil || total == 0 {
		return maxInDir, err
	}

	shares := 2 * int64(max(b.opt.Sharers, 1))
	if total < shares*minSeparate {
		return 0, fmt.Errorf("the volume has %d bytes, and needs at least %d", total, shares*minSeparate)
	}
	return min(maxSeparate, total/shares), nil
}

// checkHome implements wal.Volume.Check.
func (b *Binding) checkHome() error {
	_, err := b.fs.Stat(path.Join(b.home, layout.MetaFile))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s was removed, renamed or unmounted", b.home)
	}
	return err
}

func (b *Binding) noteAbandoned(cause error) {
	err := fmt.Errorf("%s cannot be used: %w", b.opt.VolumeDir, cause)
	b.abandoned.Store(&err)
	b.opt.AbandonedGauge.Set(1)
	b.opt.Logger.Error("the volume of the write-ahead log cannot be used, so the log directory holds that log; "+
		"no records are lost, but writes may be slower; give it a working disk with free space, and restart the node",
		"event", "wal_abandoned", "directory", b.dir, "wal_directory", b.opt.VolumeDir, "err", cause)
}

// release records that the next start needs no separate log. All its entries are durable in the segments.
func (b *Binding) release() error {
	return b.changeRecord(func(r *Record) { r.Dir, r.ID = "", "" })
}

// Remove removes the write-ahead log at a clean stop.
func (b *Binding) Remove() error {
	if !b.log.OnVolume() {
		return b.log.Remove()
	}

	b.log.Close()
	if err := b.release(); err != nil {
		return err
	}
	b.removeSeparate()
	return nil
}

// dropUnused removes a closed separate log that has no commits. So a start that fails early leaves nothing for the next one
// to miss, such as a log below the mount point of a volume that was late.
func (b *Binding) dropUnused() {
	if b.log.OnVolume() && b.opt.Err() == nil && !b.log.Busy() && b.log.VolumeCommit() == 0 {
		_ = b.Remove() // otherwise the next start does
	}
}

// closeHome closes commitFile and unlocks the home.
func (b *Binding) closeHome() {
	b.turn.Lock()
	defer b.turn.Unlock()

	if b.previous != nil {
		b.previous.Close()
		b.previous = nil
	}
	if b.commits.file != nil {
		_ = b.commits.file.Close()
		b.commits.file = nil
	}
	if b.lock != nil {
		_ = b.lock.Unlock()
		b.lock = nil
	}
}

// removeSeparate removes the files of a log that meta.properties does not name. What it cannot remove does no harm.
func (b *Binding) removeSeparate() {
	b.closeHome()
	_ = b.fs.Remove(path.Join(b.dir, commitFile))
	if home := b.home; home != "" {
		b.removeHome(home)
	}
}

// removeHome removes a log, and its home unless that has one that wal.Old.Keep has set aside.
func (b *Binding) removeHome(home string) {
	if wal.Discard(b.fs, home) == nil && disk.HoldsOnlyFiles(b.fs, home) {
		_ = disk.RemoveAll(b.fs, home)
	}
}

// removeOldHomes removes the logs that this directory has abandoned or could not remove. A copy of the directory has the same id,
// so a log stays if it names another path or is in use.
func (b *Binding) removeOldHomes() {
	list, _ := b.fs.List(b.opt.VolumeDir) // createHome reports what is wrong with it
	for _, e := range list {
		home := path.Join(b.opt.VolumeDir, e.Name())
		if !strings.HasPrefix(home, Home(b.opt.DirectoryID, b.opt.VolumeDir, "")) {
			continue
		}

		owner, err := disk.ReadFile(b.fs, path.Join(home, layout.MetaFile), layout.MaxMetaBytes)
		if string(owner) != b.owner() && !errors.Is(err, fs.ErrNotExist) {
			continue
		}

		// The process that took the log out of meta.properties may have been killed before that was durable.
		if b.fs.SyncDir(b.dir) != nil {
			return
		}
		if lock, err := b.fs.Lock(home); err == nil && lock.Unlock() == nil {
			b.removeHome(home)
		}
	}
}

// abandon implements wal.Volume.Leave.
func (b *Binding) abandon(cause error) error {
	tell, err := b.opt.SyncSegments()
	if err != nil {
		return err
	}

	if !b.opt.Bugs.AbandonUnrecorded {
		if err := b.release(); err != nil {
			return err
		}
	}
	b.closeHome() // so that the volume can be unmounted; its files stay, because it may hang
	b.noteAbandoned(cause)

	tell()
	return nil
}
