package journal

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"sync"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

// FileName is the name of the Journal in its log directory.
const FileName = "klamm.journal"

// Options connect a Journal with its log directory. Only Write and Remove call the functions, with the journal's lock held.
type Options struct {
	// MakeRoom is called when a write has found the disk full. If it reports true, the write is tried once more.
	MakeRoom func(cause error) bool
	// Fail stops the directory after an error that must not be retried, and returns the error for the caller.
	Fail func(error) error
	Bugs Bugs
}

// Bugs are faults that tests switch on, to check that the crash suite finds them.
type Bugs struct{ UnmarkedBase, OldRecent bool }

// Journal has the last durable state of each log in a directory. It is safe for concurrent use.
type Journal struct {
	opt  Options
	lost error // why the last journal could not be used, or nil; it does not change after Open

	// mu guards file, and is held across its fsyncs. Reads need it too, because a compaction closes the file.
	mu sync.Mutex
	// file is durable up to its end. Until Recovered, it names the boot in which the logs were written.
	file file
}

// Open opens the journal of a directory, or creates one. clean reports that the last stop was clean, and the journal is complete.
// Otherwise the logs have to be recovered, followed by a call of Recovered.
func Open(f disk.FS, dir string, o Options) (_ *Journal, clean bool, err error) {
	j := &Journal{opt: o}
	j.file = file{fs: f, name: path.Join(dir, FileName), sector: f.SectorSize(dir), units: map[string]unitRef{}}

	last, missing := load(f, j.file.name)
	if missing != nil && !errors.Is(missing, fs.ErrNotExist) {
		return nil, false, missing
	}

	// If the machine went down, the start after a crash during recovery has to know it too.
	j.file.boot = last.boot
	if last.clean {
		j.file.boot = f.CacheID(dir)
	}

	if last.whole {
		err = j.resume(last)
	} else {
		j.lost = cmp.Or(missing, fmt.Errorf("%s is damaged", j.file.name))
		err = j.create()
	}
	if err != nil {
		j.Close()
		return nil, false, err
	}
	return j, last.clean, nil
}

// Lost returns why Open could not use the last journal, or nil.
func (j *Journal) Lost() error { return j.lost }

// Rebooted reports whether the machine went down after the logs were written, or their file system may have been mounted again.
// What was not synced may be missing then. It is for the time before Recovered.
func (j *Journal) Rebooted() bool {
	now := j.cacheID()
	return j.file.boot != "" && now != "" && j.file.boot != now
}

// Recovered notes that recovery is complete.
func (j *Journal) Recovered() error {
	j.mu.Lock()
	defer j.mu.Unlock()

	f, now := &j.file, j.cacheID()
	if f.boot == now {
		return nil
	}

	anonymous := f.boot == ""
	f.boot = now
	if anonymous { // the first sector has to name a page cache too
		return f.compact()
	}
	return f.append(f.appendOpen(nil))
}

// Partitions returns the partitions that have a unit, in no order. Their topic ids are zero.
func (j *Journal) Partitions() (ids []layout.ID) {
	j.mu.Lock()
	defer j.mu.Unlock()

	for name := range j.file.units {
		if id, ok := layout.ParseDir(name); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// Has reports whether the partition with that directory has a unit.
func (j *Journal) Has(name string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()

	_, ok := j.file.units[name]
	return ok
}

// Unit returns the newest unit of the partition with that directory, or nil.
func (j *Journal) Unit(name string) (*Unit, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.file.unit(name)
}

// A Checkpoint is a unit on its way into the journal. Write calls its methods with the journal's lock held, so that no Remove and
// no other checkpoint of the log comes between the decision and the write.
type Checkpoint interface {
	// Unit returns the unit, or nil if it must not be written any more.
	Unit() *Unit
	// Written says that the unit is durable.
	Written()
}

// Write makes the units of checkpoints durable, in as few groups as possible, and compacts the journal if most of it is old.
// After an error, some of them may be written.
func (j *Journal) Write(checkpoints []Checkpoint) error {
	j.mu.Lock()
	defer j.mu.Unlock()

	var frames, entry []byte
	var grouped []Checkpoint
	refs := map[string]unitRef{}
	flush := func() error {
		if len(frames) > 0 {
			if err := j.note(frames, refs); err != nil {
				return err
			}
		}

		for _, c := range grouped {
			c.Written()
		}
		frames, grouped = frames[:0], grouped[:0]
		clear(refs)
		return j.compactIfBloated() // after each group, because one call can double the file
	}

	for _, c := range checkpoints {
		u := c.Unit()
		if u == nil {
			continue
		}

		var baseSize int
		entry, baseSize = appendEntry(entry[:0], u, j.opt.Bugs)
		if !fitsGroup(len(frames), int64(len(entry))) {
			if err := flush(); err != nil {
				return err
			}
		}

		placeEntry(refs, u.ID.Dir(), len(frames), baseSize, len(entry))
		frames = append(frames, entry...)
		grouped = append(grouped, c)
	}
	return flush()
}

// Remove makes it durable that the unit of a partition, if it has one, no longer counts.
func (j *Journal) Remove(name string) error {
	j.mu.Lock()
	defer j.mu.Unlock()

	if _, known := j.file.units[name]; !known {
		return nil
	}
	if err := j.note(j.file.goneFrames(name), goneRefs(name)); err != nil {
		return err
	}
	return j.compactIfBloated()
}

// FlushDevice flushes the disk's own cache. An fsync of the journal does that, and has nothing else to write.
func (j *Journal) FlushDevice() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.file.f.Sync()
}

// MarkClean ends the journal with the frame for a clean stop.
func (j *Journal) MarkClean() error {
	j.mu.Lock()
	defer j.mu.Unlock()

	f := &j.file
	for name := range f.units {
		if _, amended := f.units[amendmentKey(name)]; amended {
			clean := framing.Append(nil, frameGone, func(b []byte) []byte { return append(b, cleanPrefix[1:]...) })
			return f.note(clean, nil)
		}
	}
	return f.append(framing.Append(nil, frameClean, nil))
}

// Close closes the file, without waiting for an fsync that may hang. Later reads and writes fail.
func (j *Journal) Close() {
	if j.file.f != nil {
		j.file.f.Close()
	}
}

// create replaces a journal that is missing or damaged by an empty one.
func (j *Journal) create() (err error) {
	f := &j.file

	// Without logs there is nothing to recover, so Recovered need not write the journal a second time.
	if disk.HoldsOnlyFiles(f.fs, path.Dir(f.name)) {
		f.boot = j.cacheID()
	}
	if err := disk.ReplaceFile(f.fs, f.name, f.appendHead(nil)); err != nil {
		return err
	}

	if f.f, err = f.fs.Open(f.name); err != nil {
		return err
	}
	f.end, err = f.f.Size()
	return err
}

// resume continues the journal of the last process. From then on the directory is not clean, before anything is read
// (KAFKA-10471).
func (j *Journal) resume(last loaded) (err error) {
	f := &j.file
	if f.f, err = f.fs.Open(f.name); err != nil {
		return err
	}
	f.end, f.units, f.live = last.end, last.units, last.live

	if err := f.f.Truncate(f.end); err != nil {
		return err
	}

	// A process that was killed may not have synced its last frame, and nothing complete may follow a gap.
	if !last.clean {
		if err := f.sync(); err != nil {
			return err
		}
	}

	if HasFailedSync(f.fs, path.Dir(f.name)) {
		if err := f.rewriteUnsynced(); err != nil {
			return err
		}
	}
	return f.append(f.appendOpen(nil))
}

// note writes a group. Any error except a full disk stops the directory. mu is held.
func (j *Journal) note(frames []byte, refs map[string]unitRef) error {
	err := j.file.note(frames, refs)
	if errors.Is(err, disk.ErrFull) && j.opt.MakeRoom(err) {
		err = j.file.note(frames, refs)
	}

	_, syncFailed := errors.AsType[*SyncError](err)
	if syncFailed || err != nil && !errors.Is(err, disk.ErrFull) {
		return j.opt.Fail(fmt.Errorf("write the journal: %w", err))
	}
	return err
}

// compactIfBloated rewrites the journal if most of it is old. mu is held.
func (j *Journal) compactIfBloated() error {
	if !j.file.bloated() {
		return nil
	}

	err := j.file.compact()
	if err == nil || errors.Is(err, disk.ErrFull) || errors.Is(err, disk.ErrNoDescriptor) {
		return nil // the next call tries again
	}
	return j.opt.Fail(fmt.Errorf("rewrite the journal: %w", err))
}

func (j *Journal) cacheID() string { return j.file.fs.CacheID(path.Dir(j.file.name)) }
