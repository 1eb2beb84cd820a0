package wal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// A file keeps the bytes of an entry long after its owner has settled: until the file is used again, and in a quiet log for
// ever. Wipe overwrites them with zeros. It only touches free files whose rounds no longer count, as their next use would, so
// a crash in between is nothing new to a reader. To get a file there, it moves the log on to another one, lets the owners settle
// out of turn, and commits a round that says so.

// contents says which rounds may have bytes in a file. The zero value is a file with only zeros.
type contents struct {
	// The bytes before file.at are from the rounds from current on. It is 0 if there are none.
	current uint64
	// The bytes from file.at up to end are from earlier uses of the file, whose first round is earlier, or 0 if there are none.
	earlier uint64
	end     int64
}

// reuse notes that the file is written from its beginning again.
func (c *contents) reuse() {
	c.earlier = cmp.Or(c.earlier, c.current)
	c.current = 0
}

// note notes a round that ends at a position.
func (c *contents) note(round uint64, end int64) {
	c.current = cmp.Or(c.current, round)
	if end >= c.end {
		c.earlier, c.end = 0, end
	}
}

// has reports whether the file may have bytes of a round up to that one.
func (c *contents) has(through uint64) bool {
	oldest := cmp.Or(c.earlier, c.current)
	return oldest != 0 && oldest <= through
}

// Round returns a number that is at least the number of each commit with an entry that was added so far.
func (w *Log) Round() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()

	if len(w.open.parts) == 0 {
		return w.open.number - 1
	}
	return w.open.number
}

// Wipe durably removes the entries of all commits up to a number, which Last or Round has returned, from the log's files.
// Others can add entries meanwhile. It needs space for a second file. The caller holds no lock that an Owner needs.
func (w *Log) Wipe(ctx context.Context, through uint64) error {
	select {
	case w.wiper <- struct{}{}:
		defer w.wiper.Unlock()
	case <-ctx.Done():
		return ctx.Err()
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if through <= w.wiped {
		return nil
	}

	w.commitThrough(through)
	w.wiping = through
	defer func() { w.wiping = 0 }()

	for done := false; !done; {
		var err error
		if done, err = w.wipeStep(ctx, through); err != nil {
			return fmt.Errorf("wipe the write-ahead log: %w", err)
		}
	}

	if err := w.removeDropped(); err != nil {
		return fmt.Errorf("wipe the write-ahead log: %w", err)
	}
	w.wiped = through
	return nil
}

// wipeStep does the next thing that Wipe needs, and reports whether no file has such a round. mu is held, but not while it waits.
func (w *Log) wipeStep(ctx context.Context, through uint64) (done bool, err error) {
	for w.writing {
		w.vacant.Wait()
	}
	if w.closed {
		return false, fs.ErrClosed
	}
	if err := ctx.Err(); err != nil {
		return false, err
	}

	w.release()
	affected := func(f *file) bool { return f != nil && f.contents.has(through) }
	free := slices.IndexFunc(w.free, func(f *file) bool { return affected(f) && f.last < w.first })
	full := slices.IndexFunc(w.full, affected)

	switch {
	case free >= 0:
		return false, w.wipeFree(free, through)
	case full >= 0:
		return false, w.settleThrough(w.full[full].last)
	case affected(w.cur), affected(w.open.next), slices.ContainsFunc(w.free, affected):
		return false, w.commitOnward()
	}
	return true, nil
}

// wipeFree wipes a free file whose rounds no longer count. mu is held, but not while it writes.
func (w *Log) wipeFree(i int, through uint64) error {
	f := w.free[i]
	w.free = slices.Delete(w.free, i, i+1)
	if f.bad {
		w.drop(f)
		_ = f.Close()
		return nil
	}

	// A busy log has overwritten most of the file by itself.
	from, left := int64(0), contents{}
	if f.contents.current > through {
		from, left = f.at, contents{current: f.contents.current, end: f.at}
	}

	w.borrowed = f
	w.mu.Unlock()
	err := w.overwrite(f, from, f.contents.end)
	w.mu.Lock()

	// Close and move forget all files. This one is then left to the caller.
	if w.borrowed != f {
		_ = f.Close()
		return err
	}
	w.borrowed = nil

	// Nothing depends on the file, so after an error it is only dropped. That also keeps its fsync from being repeated.
	if f.bad = err != nil; !f.bad {
		f.contents = left
	}
	w.free = append(w.free, f)
	w.offerRoom()
	return nil
}

// overwrite durably fills whole sectors of a file with zeros.
func (w *Log) overwrite(f *file, from, to int64) (err error) {
	grant := w.opt.Device().Stream(iosched.Bulk)
	for from < to && err == nil {
		grant = grant.Next(min(int64(len(zeros)), to-from))
		n := min(w.padded(int(grant.Bytes)), int64(len(zeros)), to-from)
		err = f.write(zeros[:n], from)
		from += n
	}
	grant.Done()

	if err != nil {
		return err
	}
	return f.Sync()
}

// settleThrough lets the owners settle whose entries up to a round the log still needs, or waits for those that are settling.
// mu is held, but not while it waits.
func (w *Log) settleThrough(round uint64) error {
	n := slices.IndexFunc(w.dirty, func(u unsettled) bool { return u.since > round })
	if n < 0 {
		n = len(w.dirty)
	}
	if w.opt.SettleAll == nil {
		n = min(n, 1)
	}
	if n == 0 {
		w.ended.Wait()
		return nil
	}

	group := w.beginTurn(n, 0)
	w.mu.Unlock()
	err := w.settleGroup(group, false)
	w.mu.Lock()

	w.endTurn(group, err)
	return err
}

// commitOnward commits a round, even an empty one, to make it durable which rounds no longer count. If the current file has to
// be wiped, the round begins another one. Nobody is writing. mu is held, but not while it waits.
func (w *Log) commitOnward() error {
	r := w.open
	hasPlace := w.fits(r, len(r.buf)) || len(r.parts) > 0 ||
		w.cur != nil && w.cur.size-w.cur.at >= w.sector // the last sector of each file is kept for an empty round
	freesFile := slices.ContainsFunc(w.free, func(f *file) bool { return f.last >= w.first })
	outgrewNext := len(r.parts) > 0 && w.next() >= 0 // the round after it can begin that file

	if hasPlace && (r.next != nil || freesFile || outgrewNext) {
		w.commit()
		if w.cur == nil { // the write has failed
			return errNoFile
		}
		return nil
	}

	// Another file is needed. Only a log with a single one exceeds Options.MaxBytes for that.
	size := max(w.largest, w.opt.FirstFile)
	if len(w.full) > 0 && w.bytes+size > w.opt.MaxBytes {
		return w.settleThrough(w.full[0].last)
	}

	w.mu.Unlock()
	defer w.mu.Lock()

	if !w.opt.Space(size) {
		return disk.ErrFull
	}
	return w.createChecked(size)
}

// drop gives up a file that is in no list. mu is held.
func (w *Log) drop(f *file) {
	w.bytes -= f.size
	w.dropped = append(w.dropped, f.Name())
}

// removeDropped makes it durable that the files are gone which the log has given up. mu is held, but not while it waits.
func (w *Log) removeDropped() (err error) {
	names, dir := w.dropped, path.Join(w.dir, dirName)
	if len(names) == 0 {
		return nil
	}

	w.mu.Unlock()
	for _, name := range names {
		if path.Dir(name) != dir { // on a volume that the log has left
			continue
		}
		if removeErr := w.fs.Remove(name); !errors.Is(removeErr, fs.ErrNotExist) {
			err = errors.Join(err, removeErr)
		}
	}
	if syncErr := w.fs.SyncDir(dir); !errors.Is(syncErr, fs.ErrNotExist) {
		err = errors.Join(err, syncErr)
	}
	w.mu.Lock()

	if err == nil {
		w.dropped = w.dropped[len(names):]
	}
	return err
}
