package journal

import (
	"errors"
	"io/fs"
	"path"

	"github.com/klamm/klamm/internal/storage/disk"
)

// unsyncedFile says that an fsync has failed. The kernel then counts pages as written that are not on the disk. They can
// be read until the machine restarts, and no fsync writes them any more. So the next process writes the journal again,
// and everything that this does not call durable. The file itself need not be durable: a restart of the machine drops these
// pages too.
const unsyncedFile = "klamm.unsynced"

// rewriteUnsynced replaces a journal whose last frame may not be on the disk. This has to come before the next append.
// Otherwise a power failure would leave a gap with complete frames after it, which makes the whole journal count as damaged.
// Without the journal, recovery would not know of the power failure, and would take every unfinished write for damage.
func (j *file) rewriteUnsynced() error {
	err := j.compact()
	if errors.Is(err, disk.ErrFull) { // only a start lets the operator free space, and that risk loses no records
		_ = j.fs.Remove(j.name + ".tmp")
		return nil
	}
	return err
}

// NoteFailedSync tells the next process that an fsync has failed in a log directory.
func NoteFailedSync(f disk.FS, dir string) {
	if marker, err := f.Create(path.Join(dir, unsyncedFile)); err == nil {
		_ = marker.Close()
	}
}

// HasFailedSync reports whether an fsync has failed in a log directory. Journal.Rebooted does not prove that its pages are gone.
func HasFailedSync(f disk.FS, dir string) bool {
	_, err := f.Stat(path.Join(dir, unsyncedFile))
	return err == nil
}

// ForgetFailedSync undoes NoteFailedSync, once all logs are durable again.
func ForgetFailedSync(f disk.FS, dir string) error {
	if err := f.Remove(path.Join(dir, unsyncedFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
