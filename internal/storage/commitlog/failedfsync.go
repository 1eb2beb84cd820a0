package commitlog

import (
	"errors"
	"io"
	"io/fs"
	"path"

	"github.com/klamm/klamm/internal/storage/disk"
)

// unsyncedFile says that an fsync has failed. The kernel then counts pages as written that are not on the disk. They can
// be read until the machine restarts, and no fsync writes them any more. So the next process writes the journal again,
// and everything that this does not call durable. The file itself need not be durable: a restart of the machine drops these
// pages too.
const unsyncedFile = "klamm.unsynced"

// noteUnsynced creates the file.
func (d *Dir) noteUnsynced() {
	if f, err := d.fs.Create(path.Join(d.path, unsyncedFile)); err == nil {
		_ = f.Close()
	}
}

// hasUnsynced reports whether an fsync has failed in a log directory. Dir.rebooted does not prove that the pages are gone.
func hasUnsynced(f disk.FS, dir string) bool {
	_, err := f.Stat(path.Join(dir, unsyncedFile))
	return err == nil
}

// forgetUnsynced removes the file once all logs are durable again.
func (d *Dir) forgetUnsynced() error {
	if err := d.fs.Remove(path.Join(d.path, unsyncedFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// rewriteUnsynced replaces a journal whose last frame may not be on the disk. This has to come before the next append.
// Otherwise a power failure would leave a gap with complete frames after it, which makes the whole journal count as damaged.
// Without the journal, recovery would not know of the power failure, and would take every unfinished write for damage.
func (j *journal) rewriteUnsynced() error {
	err := j.compact()
	if errors.Is(err, disk.ErrFull) { // only a start lets the operator free space, and that risk loses no records
		_ = j.fs.Remove(j.name + ".tmp")
		return nil
	}
	return err
}

// rewrite writes everything again that the journal does not call durable, and syncs it.
func (lf *logFlusher) rewrite() error {
	buf := make([]byte, 256<<10)
	for _, s := range lf.store.segs {
		if s.synced >= s.size {
			continue
		}
		h, err := lf.store.acquire(s)
		if err != nil {
			return err
		}
		for at := s.synced; at < s.size && err == nil; {
			var n int
			if n, err = h.f.ReadAt(buf[:min(int64(len(buf)), s.size-at)], at); n > 0 {
				_, err = h.f.WriteAt(buf[:n], at)
				at += int64(n)
			} else if err == nil {
				err = io.ErrUnexpectedEOF
			}
		}
		if err == nil {
			err = h.f.Sync()
		}
		h.release()
		if err != nil {
			return lf.d.fail(err)
		}
	}
	return nil
}
