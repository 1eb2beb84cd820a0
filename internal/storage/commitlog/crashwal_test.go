package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/disk"
)

// This file has the crash suite's faults of a separate write-ahead log.

// walVolume is where tests keep a separate write-ahead log.
const walVolume = "volume"

// volumeModel is what the crasher knows about the separate log of the open directory.
type volumeModel struct {
	snapshot     *disk.Mem // of the disk, or nil
	snapshotAt   uint64    // the last commit in it
	checkpointAt uint64    // the last commit before a checkpoint
	unmounted    bool      // the volume is gone, and the directory may not have noticed yet
	abandoned    bool      // it has noticed, and acknowledged records since
}

// unmount makes a volume disappear durably. Open files keep working.
func unmount(m *disk.Mem, volume string) error {
	err := m.Rename(volume, fmt.Sprint("unmounted", m.Ops()))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(err, m.SyncDir("."))
}

// copyFiles copies a directory with everything below it.
func copyFiles(to, from *disk.Mem, dir string) error {
	list, err := from.List(dir)
	err = errors.Join(err, to.MkdirAll(dir))
	for _, e := range list {
		name := path.Join(dir, e.Name())
		if e.IsDir() {
			err = errors.Join(err, copyFiles(to, from, name))
			continue
		}

		b, readErr := disk.ReadFile(from, name, disk.AnySize)
		err = errors.Join(err, readErr, disk.ReplaceFile(to, name, b))
	}
	return err
}

// failVolume makes one kind of call fail on the volume.
func failVolume(m *disk.Mem, failing disk.Op, err error) {
	m.Fail(func(op disk.Op, name string) error {
		if op == failing && strings.HasPrefix(name, walVolume) {
			return err
		}
		return nil
	})
}

// volumeStep takes a snapshot of the volume, makes a checkpoint, or breaks the volume.
func (c *crasher) volumeStep() error {
	c.mem.SetCapacity(0)
	defer c.mem.Fail(nil)

	v := &c.volume
	switch r := c.rng.IntN(16); {
	case r == 0:
		failVolume(c.mem, disk.OpSync, disk.ErrIO)
	case r == 1:
		failVolume(c.mem, disk.OpWrite, disk.ErrFull)
	case r == 2:
		v.unmounted = true
		if err := unmount(c.mem, walVolume); err != nil {
			return err
		}
	case r < 6 || v.snapshot == nil:
		v.snapshot, v.snapshotAt = c.mem.Clone(0), c.d.wal.VolumeCommit()
		return nil
	default:
		err := c.d.checkpoints.write([]*Log{c.l})
		v.checkpointAt = c.d.wal.VolumeCommit()
		return err
	}

	if err := errors.Join(c.append(), c.sync()); err != nil {
		return err
	}
	c.d.wal.CheckVolume()
	c.d.wal.Keep()

	v.abandoned = c.d.AbandonedWAL() != nil
	if v.unmounted && !v.abandoned {
		return errors.New("the directory has not noticed that the volume is gone")
	}
	v.unmounted = false
	return c.d.Err()
}

// checkWithoutVolume starts on a crashed disk whose volume is empty or an old copy. The directory must refuse to open, or have
// every acknowledged record.
func (c *crasher) checkWithoutVolume(m *disk.Mem, opt DirOptions) error {
	v := &c.volume
	err := unmount(m, walVolume)
	if err == nil && v.snapshot != nil && v.snapshotAt < v.checkpointAt && c.rng.IntN(3) > 0 {
		err = copyFiles(m, v.snapshot, walVolume)
	}
	if err != nil {
		return err
	}

	model := c.m
	l, err := c.start(m, opt)
	lost, refused := errors.AsType[*LostWALError](err)
	if refused {
		if v.abandoned {
			return fmt.Errorf("an abandoned log is needed: %w", err)
		}

		// With the operator's consent, the log may lack its end, but must have nothing wrong.
		opt.WithoutWAL = func(id string) bool { return id == lost.ID }
		m.PowerOffAfter(1 + c.rng.Int64N(30))
		if d, err := OpenDir(m, "data", opt); err == nil {
			_ = d.Close()
		}
		m.Crash()
		l, err = c.start(m, opt)
	}
	if err != nil {
		return err
	}
	defer l.d.Close()

	// The second power failure can undo a record that was not durable yet. Its log had no commits then, so nothing may be
	// missing.
	if !refused || l.d.LostWAL() != lost.ID {
		return errors.Join(compare(l, &model), c.compareNear(l.d, false))
	}

	model.acked = 0
	return compare(l, &model)
}

// walHomeOn returns the directory that holds the write-ahead log of "data".
func walHomeOn(m *disk.Mem) string {
	meta, _ := ReadMeta(m, "data")
	if meta.wal.ID == "" {
		return "data"
	}
	return walbinding.Home(meta.DirectoryID, meta.wal.Dir, meta.wal.ID)
}
