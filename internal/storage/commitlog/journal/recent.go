package journal

import (
	"errors"
	"io/fs"
	"iter"
	"path"
	"sync"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/disk"
)

// RecentFile is the name of Recent in its log directory.
const RecentFile = "klamm.recent"

// Recent is a second journal, which says what logs contain even if it is not durable yet. A process that is killed loses nothing
// that it wrote, so the next one needs to read only what was appended after a log's last unit. The file is never synced,
// and means nothing once the page cache may have been lost. It is safe for concurrent use.
type Recent struct {
	bugs Bugs

	mu sync.Mutex // guards file, except for its boot, which never changes
	// file has only units that were written through this page cache. While it is not open, it has none.
	file file
}

// OpenRecent opens what the last process has noted. That is nothing if the machine went down since, or if the system cannot tell.
func OpenRecent(f disk.FS, dir string, bugs Bugs) *Recent {
	r := &Recent{bugs: bugs}
	r.file = file{fs: f, name: path.Join(dir, RecentFile), boot: f.CacheID(dir), volatile: true, units: map[string]unitRef{}}
	if !r.Enabled() {
		return r
	}

	last, err := load(f, r.file.name)
	if err != nil || last.boot != r.file.boot && !bugs.OldRecent {
		return r
	}
	if r.file.f, err = f.Open(r.file.name); err == nil {
		r.file.end, r.file.units, r.file.live = last.end, last.units, last.live
	}
	return r
}

// Enabled reports whether the system can tell that the page cache was lost. Otherwise Note must not be called.
func (r *Recent) Enabled() bool { return r.file.boot != "" }

// Unit returns the newest unit of the partition with that directory. It is nil if there is none or it cannot be read, because a
// start can do without.
func (r *Recent) Unit(name string) *Unit {
	r.mu.Lock()
	defer r.mu.Unlock()

	u, _ := r.file.unit(name)
	return u
}

// Reset replaces all units. If the new ones cannot be written, it removes the file, and fails only if that is not possible
// either.
func (r *Recent) Reset(units iter.Seq[*Unit]) error {
	var frames []byte
	refs := map[string]unitRef{}
	for u := range units {
		entry, baseSize := appendEntry(nil, u, r.bugs)
		placeEntry(refs, u.ID.Dir(), len(frames), baseSize, len(entry))
		frames = append(frames, entry...)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if len(refs) > 0 && r.Enabled() && r.file.replace(frames, refs) == nil {
		return nil
	}

	r.close()
	if err := r.file.fs.Remove(r.file.name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Note adds a unit, unless deleted reports true. That is called with the lock held, so the unit cannot follow the Remove of its
// log. Errors are ignored, because a start can do without.
func (r *Recent) Note(u *Unit, deleted func() bool) {
	entry, baseSize := appendEntry(nil, u, r.bugs)
	refs := map[string]unitRef{}
	placeEntry(refs, u.ID.Dir(), 0, baseSize, len(entry))

	r.mu.Lock()
	defer r.mu.Unlock()

	switch f := &r.file; {
	case deleted():
	case f.f == nil:
		_ = f.replace(entry, refs)
	case f.note(entry, refs) == nil && f.bloated():
		_ = f.compact()
	}
}

// Remove removes the unit of a deleted log, if it has one.
func (r *Recent) Remove(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if _, ok := r.file.units[name]; ok {
		gone := framing.Append(nil, frameGone, func(b []byte) []byte { return append(b, name...) })
		_ = r.file.note(gone, goneRefs(name))
	}
}

// Close closes the file.
func (r *Recent) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.close()
}

// close closes the file and forgets its units. The next unit creates another. mu is held.
func (r *Recent) close() {
	r.file.close()
	r.file.units, r.file.live = map[string]unitRef{}, 0
}
