package state

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// OpenDir implements vfs.FS. Pebble keeps five handles of its directory, and only syncs them. So they hold no descriptor.
func (fs bufferedFS) OpenDir(name string) (vfs.File, error) {
	dir, err := fs.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}

	return closedDirectory{dir, fs.FS, name}, dir.Close()
}

// closedDirectory is a directory that is opened again for each sync. Its other methods fail.
type closedDirectory struct {
	vfs.File
	fs   vfs.FS
	name string
}

func (d closedDirectory) Sync() error {
	dir, err := d.fs.OpenDir(d.name)
	if err != nil {
		return err
	}

	return errors.Join(dir.Sync(), dir.Close())
}

func (d closedDirectory) Close() error { return nil }
