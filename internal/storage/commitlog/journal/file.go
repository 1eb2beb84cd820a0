package journal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"path"
	"slices"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/disk"
)

// The journal consists of frames. docs/reference/format/journal.md has the format.
const (
	journalLevel = 1 // format of the journal

	// maxGroup limits the bytes of the units in a group, unless it has only one.
	maxGroup = 16 << 20
	// maxUnit is what the length of a group's frame can express.
	maxUnit = math.MaxUint32 - 1
)

// The kinds of frames.
const (
	frameBegin byte = 1 // the format; the first frame of a file
	frameOpen  byte = 2 // a process opened the directory; with the result of disk.FS.CacheID
	frameClean byte = 3 // the directory was stopped cleanly; only as the last frame
	frameGroup byte = 4 // frames of the next two kinds, written and synced together
	frameUnit  byte = 5 // everything about one partition
	frameGone  byte = 6 // a partition was deleted
)

// file is a file in the journal's format. It takes no lock: its owner orders all calls.
type file struct {
	fs   disk.FS
	name string
	// boot identifies the page cache to which the logs were written, or is empty if the system cannot tell.
	boot string
	// volatile means that nothing is synced, because the file is about what is not synced either.
	volatile bool
	// sector is the disk's physical sector size, or 0 if the file need not survive a power failure.
	sector int

	// f is nil if the file is not open.
	f disk.File
	// end is the position after the last complete frame, where the next one goes.
	end int64
	// units has the place of each partition's newest base by the name of its directory, and that of its amendment by its
	// amendmentKey. It has no zero values, and no amendment without a base.
	units map[string]unitRef
	// live is the sum of the sizes in units.
	live int64
}

// unitRef is the place of a partition's newest unit.
type unitRef struct {
	pos int64
	n   int64
}

// appendGroup appends a group of frames, unless there are none.
func appendGroup(b, frames []byte) ([]byte, error) {
	switch {
	case len(frames) == 0:
		return b, nil
	case int64(len(frames)) > maxUnit:
		return nil, fmt.Errorf("the state of a partition has %d bytes, and the limit is 4 GiB; "+
			"lower producer.id.expiration.ms", len(frames))
	}
	return framing.Append(b, frameGroup, func(b []byte) []byte { return append(b, frames...) }), nil
}

// fitsGroup reports whether a unit of n bytes may join a group that has so many already.
func fitsGroup(has int, n int64) bool { return has == 0 || int64(has)+n <= maxGroup }

// appendHead appends the first frames of a journal. They fill a sector, so that no later write can destroy them:
// without them, the next start would not know that the power has failed, and would mistake unfinished writes for
// damage.
func (j *file) appendHead(b []byte) []byte {
	const unpadded = framing.HeadSize + 2 + framing.HeadSize + 1
	padding := make([]byte, max(0, j.sector-unpadded-len(j.boot)))
	b = framing.Append(b, frameBegin, func(b []byte) []byte { return append(append(b, journalLevel), padding...) })
	return j.appendOpen(b)
}

func (j *file) appendOpen(b []byte) []byte {
	return framing.Append(b, frameOpen, func(b []byte) []byte { return append(b, j.boot...) })
}

// note writes frames as one group and syncs it. units are the places of the units in frames, by
// partition; a zero unitRef removes the partition.
func (j *file) note(frames []byte, units map[string]unitRef) error {
	group, err := appendGroup(nil, frames)
	if err != nil {
		return err
	}

	at := j.end + framing.HeadSize + 1
	if err := j.append(group); err != nil {
		return err
	}
	for name, r := range units {
		j.live += r.n - j.units[name].n
		if r.n == 0 {
			delete(j.units, name)
			continue
		}
		j.units[name] = unitRef{at + r.pos, r.n}
	}
	return nil
}

// goneFrames returns the frames of the next group, which says that a partition's directory was deleted. It ends with
// its sector, so that no torn write can destroy it: the last unit would count again, and its segments as lost.
func (j *file) goneFrames(name string) []byte {
	const head = framing.HeadSize + 1 // with the kind
	frames := framing.Append(nil, frameGone, func(b []byte) []byte { return append(b, name...) })

	sector := int64(j.sector)
	unpadded := j.end + head + int64(len(frames)) + head
	padding := make([]byte, (sector-unpadded%sector)%sector)

	// Every release reads this as the deletion of a directory that it does not have.
	return framing.Append(frames, frameGone, func(b []byte) []byte { return append(b, padding...) })
}

// append writes and syncs a frame. If the write fails, nothing of it is left.
func (j *file) append(b []byte) error {
	if _, err := j.f.WriteAt(b, j.end); err != nil {
		return errors.Join(err, j.f.Truncate(j.end))
	}
	if !j.volatile {
		if err := j.sync(); err != nil {
			return err
		}
	}
	j.end += int64(len(b))
	return nil
}

// sync makes the file durable, or returns a SyncError.
func (j *file) sync() error {
	if err := j.f.Sync(); err != nil {
		return &SyncError{err}
	}
	return nil
}

// SyncError is the error of an fsync. It stops the directory.
type SyncError struct{ err error }

// Error implements error.
func (e *SyncError) Error() string { return "fsync: " + e.err.Error() }

// Unwrap returns the cause.
func (e *SyncError) Unwrap() error { return e.err }

// bloated reports whether the file should be compacted, because most of it is old.
func (j *file) bloated() bool { return j.end > 1<<20 && j.end > 4*j.live }

// compact replaces the file by one with only the newest units.
func (j *file) compact() error { return j.rewrite(j.f, j.units) }

// replace replaces the file by one with only these units, which are given as for note.
func (j *file) replace(frames []byte, units map[string]unitRef) error {
	return j.rewrite(bytes.NewReader(frames), units)
}

// rewrite replaces the file by one with the units at these places of from.
func (j *file) rewrite(from io.ReaderAt, units map[string]unitRef) error {
	head := j.appendHead(nil)
	written := loaded{end: int64(len(head)), units: make(map[string]unitRef, len(units))}
	err := disk.PutFile(j.fs, j.name, head, func(to disk.File) error {
		if err := written.copyUnits(to, from, units); err != nil || j.volatile {
			return err
		}
		return to.Sync()
	})
	if err == nil && !j.volatile {
		err = j.fs.SyncDir(path.Dir(j.name))
	}
	if err != nil {
		return err
	}

	f, err := j.fs.Open(j.name)
	if err != nil {
		return fmt.Errorf("open %s, which was just replaced: %v", j.name, err) // not to be tried again, whatever it is
	}
	j.close()

	j.f = f
	j.end, j.units, j.live = written.end, written.units, written.live
	return nil
}

// copyUnits appends units to the file that l describes, with one group in memory at a time.
func (l *loaded) copyUnits(to io.WriterAt, from io.ReaderAt, units map[string]unitRef) (err error) {
	// The order stays, because a base cancels the amendments before it.
	names := slices.SortedFunc(maps.Keys(units), func(a, b string) int { return cmp.Compare(units[a].pos, units[b].pos) })
	names = slices.DeleteFunc(names, func(name string) bool { return units[name].n == 0 })

	var frames, group []byte
	for len(names) > 0 {
		frames = frames[:0]
		for ; len(names) > 0 && fitsGroup(len(frames), units[names[0]].n); names = names[1:] {
			r, at := units[names[0]], len(frames)
			frames = append(frames, make([]byte, r.n)...)
			if n, err := from.ReadAt(frames[at:], r.pos); int64(n) < r.n {
				return fmt.Errorf("read the unit of %s: %w", names[0], err)
			}
			l.units[names[0]] = unitRef{l.end + framing.HeadSize + 1 + int64(at), r.n}
		}

		if group, err = appendGroup(group[:0], frames); err != nil {
			return err
		}
		if _, err := to.WriteAt(group, l.end); err != nil {
			return err
		}
		l.end += int64(len(group))
		l.live += int64(len(frames))
	}
	return nil
}

// unit returns the newest unit of a partition, or nil.
func (j *file) unit(name string) (*Unit, error) {
	base, ok := j.units[name]
	if !ok {
		return nil, nil
	}

	var b []byte
	for _, r := range [...]unitRef{base, j.units[amendmentKey(name)]} {
		if r.n == 0 {
			continue
		}

		at := len(b)
		b = append(b, make([]byte, r.n)...)
		if n, err := j.f.ReadAt(b[at:], r.pos); int64(n) < r.n {
			return nil, fmt.Errorf("read %s: %w", j.name, err)
		}
		if _, n := framing.Next(b[at:]); n == 0 {
			return nil, fmt.Errorf("%s is damaged at byte %d; restart the broker, which then reads the logs instead", j.name, r.pos)
		}
	}

	u, err := ParseEntry(b)
	if err != nil {
		return nil, fmt.Errorf("%s at byte %d: %w", j.name, base.pos, err)
	}
	return u, nil
}

// close closes the file, if it is open.
func (j *file) close() {
	if j.f != nil {
		j.f.Close()
		j.f = nil
	}
}
