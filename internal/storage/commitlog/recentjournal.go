package commitlog

import (
	"context"
	"errors"
	"io/fs"
	"path"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// recentFile is a second journal, which says what logs contain even if it is not durable yet. A process
// that is killed loses nothing that it wrote, so the next one needs to read only what was appended after
// a log's last unit. The file is never synced, and means nothing once the page cache may have been lost.
const recentFile = "klamm.recent"

// openRecent opens what the last process has noted. That is nothing if the machine went down since, or if
// the system cannot tell.
func (d *Dir) openRecent() {
	j := &journal{fs: d.fs, name: path.Join(d.path, recentFile), boot: d.fs.CacheID(d.path), volatile: true, units: map[string]unitRef{}}
	d.recent = j
	if j.boot == "" {
		return
	}
	l, err := loadJournalFile(j.fs, j.name)
	if err != nil || l.boot != j.boot && !d.hooks.oldRecent {
		return
	}
	if j.f, err = j.fs.Open(j.name); err == nil {
		j.end, j.units, j.live = l.end, l.units, l.live
	}
}

// renewRecent replaces what the last process has noted by what recovery has found. Otherwise a log that
// has changed since could grow until it looks like before.
func (d *Dir) renewRecent() error {
	var b []byte
	units := map[string]unitRef{}
	for name, l := range d.found {
		if len(l.unread) > 0 {
			d.unread = append(d.unread, l)
		}
		if l.failure() == nil && l.sinceUnit >= l.recentStep()/recentPart {
			entry, baseSize := d.appendEntry(nil, l.unit())
			placeEntry(units, name, len(b), baseSize, len(entry))
			b = append(b, entry...)
		}
	}
	j := d.recent
	if len(units) > 0 && j.boot != "" && j.replace(b, units) == nil {
		return nil
	}
	d.closeRecent()
	if err := d.fs.Remove(j.name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// closeRecent closes the file, which does not count any more. The next unit creates another.
func (d *Dir) closeRecent() {
	j := d.recent
	if j == nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.f != nil {
		j.f.Close()
	}
	j.f, j.units, j.live = nil, map[string]unitRef{}, 0
}

// recentStep is how many bytes are appended before the log is noted again. mu is held.
//
// A note takes 2 us, which is 2 ms for each GiB, and half a us more for each producer
// (BenchmarkNoteRecent).
func (l *Log) recentStep() int64 {
	l.store.st.Lock()
	elements := l.prod.Len() + l.prod.IdleFiles() + len(l.store.segs) + len(l.txns.aborted)/4
	l.store.st.Unlock()

	return l.d.opt.recent + int64(elements)*l.d.opt.recent/16
}

// recentPart is the part of recentStep that is worth a note at certain times, and less is not.
const recentPart = 8

// noteRecents notes all logs that have changed enough. Many slow logs are as much to read as a few fast
// ones.
func (d *Dir) noteRecents() {
	for l := range d.all() {
		// A busy log may be waiting for a slow disk. It must not hold up the others, and has its turn next time.
		if l.mu.TryLock() {
			l.mu.Unlock()
			l.noteRecent(recentPart)
		}
	}
}

// noteRecent notes what the log contains, if this part of recentStep was appended since the last time. It
// ignores errors, because a start can do without.
func (l *Log) noteRecent(part int64) {
	j := l.d.recent
	if j.boot == "" {
		return
	}
	l.mu.Lock()
	if l.sinceRecent < l.recentStep()/part {
		l.mu.Unlock()
		return
	}
	u := l.unit()
	l.sinceRecent = 0
	l.mu.Unlock()
	b, baseSize := l.d.appendEntry(nil, u)
	units := map[string]unitRef{}
	placeEntry(units, l.name(), 0, baseSize, len(b))
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case l.deleted():
	case j.f == nil:
		_ = j.replace(b, units)
	case j.note(b, units) == nil && j.bloated():
		_ = j.compact()
	}
}

// forgetRecent removes a deleted log from what is noted.
func (d *Dir) forgetRecent(name string) {
	j := d.recent
	j.mu.Lock()
	defer j.mu.Unlock()
	if _, ok := j.units[name]; ok {
		gone := framing.Append(nil, frameGone, func(b []byte) []byte { return append(b, name...) })
		_ = j.note(gone, goneRefs(name))
	}
}

// unread is a part of a segment that klamm.recent describes and the journal does not.
type unread struct {
	s        *segment
	from, to int64
	off      int64 // offset at from
}

// readUnread looks for damage in what recovery has not read, in the background.
func (d *Dir) readUnread(ctx context.Context) {
	for _, l := range d.unread {
		for _, u := range l.unread {
			if ctx.Err() != nil {
				return
			}
			l.store.check(ctx, u)
		}
		l.unread = nil
	}
	d.unread = nil
}

// check reads the batches of u. Damage is logged, and its records are no longer served.
func (ss *segmentStore) check(ctx context.Context, u unread) {
	f, err := ss.d.fs.Open(ss.path(u.s.LogName()))
	if err != nil {
		return // deleted since, or whoever needs it will say what is wrong
	}
	h := newHandle(f)
	defer h.release()
	w := ss.walk(u.s, h, u.from, u.off, u.to, 1<<20)
	defer w.close()
	w.cold = ss.d.coldReads(iosched.Bulk)
	_ = ss.checkAll(ctx, u.s, w, func(_, _ int64) error { return nil }) // it was truncated since
}

// confirms reports whether the last batch that u describes is where it says. If it is not, somebody
// copied or restored files while the broker ran.
func (p partitionDir) confirms(u *unit) bool {
	n := len(u.segs)
	if n == 0 || u.segs[n-1].Size == 0 {
		return true
	}
	s := u.segs[n-1]
	f, err := p.d.fs.Open(p.path(s.LogName()))
	if err != nil {
		return false
	}
	defer f.Close()
	w := p.d.walk(f, u.last, s.Base, s.Size, 64<<10)
	defer w.close()
	b, err := w.batch()
	return err == nil && b.Check() == nil && u.last+int64(b.Size()) == s.Size && b.NextOffset() == u.point
}
