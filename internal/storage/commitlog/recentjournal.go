package commitlog

import (
	"context"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// renewRecent replaces what the last process has noted by what recovery has found. Otherwise a log that
// has changed since could grow until it looks like before.
func (d *Dir) renewRecent() error {
	return d.recent.Reset(func(yield func(*journal.Unit) bool) {
		for _, l := range d.found {
			if l.failure() == nil && l.journal.sinceUnit >= l.journal.recentStep()/recentPart && !yield(l.journal.unit()) {
				return
			}
		}
	})
}

// recentStep is how many bytes are appended before the log is noted again. mu is held.
//
// A note takes 2 us, which is 2 ms for each GiB, and half a us more for each producer
// (BenchmarkNoteRecent).
func (lj *logJournal) recentStep() int64 {
	lj.store.st.Lock()
	elements := lj.producers.table.Len() + lj.producers.table.IdleFiles() + len(lj.store.segs) + len(lj.txns.aborted)/4
	lj.store.st.Unlock()

	return lj.d.opt.recent + int64(elements)*lj.d.opt.recent/16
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
			l.journal.noteRecent(recentPart)
		}
	}
}

// noteRecent notes what the log contains, if this part of recentStep was appended since the last time.
func (lj *logJournal) noteRecent(part int64) {
	if !lj.d.recent.Enabled() {
		return
	}

	lj.mu.Lock()
	if lj.sinceRecent < lj.recentStep()/part {
		lj.mu.Unlock()
		return
	}
	u := lj.unit()
	lj.sinceRecent = 0
	lj.mu.Unlock()

	lj.d.recent.Note(u, lj.deleted)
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
		return // deleted since, or its next reader reports the error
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
func (p partitionDir) confirms(u *journal.Unit) bool {
	n := len(u.Segments)
	if n == 0 || u.Segments[n-1].Size == 0 {
		return true
	}
	s := u.Segments[n-1]
	f, err := p.d.fs.Open(p.path(s.LogName()))
	if err != nil {
		return false
	}
	defer f.Close()
	w := p.d.walk(f, u.Last, s.Base, s.Size, 64<<10)
	defer w.close()
	b, err := w.batch()
	return err == nil && b.Check() == nil && u.Last+int64(b.Size()) == s.Size && b.NextOffset() == u.Point
}
