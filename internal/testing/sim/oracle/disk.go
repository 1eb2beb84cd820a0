package oracle

import (
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// stateDisk is the file system below the state of all instances. It can be full for some directories, and it never syncs, because
// no instance loses power.
type stateDisk struct {
	vfs.FS
	full *sync.Map // has the directories as keys
}

// installStateDisk replaces Pebble's default file system, which the engine uses. Call it once, before any run.
func installStateDisk() { vfs.Default = stateDisk{vfs.Default, new(sync.Map)} }

// setFull decides whether writes below a directory fail.
func setFull(dir string, full bool) { vfs.Default.(stateDisk).full.Store(dir, full) }

func (d stateDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	return stateFile{File: f, disk: d, name: name}, nil
}

func (d stateDisk) OpenDir(name string) (vfs.File, error) {
	f, err := d.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return stateFile{File: f, disk: d, name: name}, nil
}

func (d stateDisk) isFull(path string) bool {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if full, _ := d.full.Load(path); full == true {
			return true
		}
	}
	return false
}

// stateFile is a file or a directory on a stateDisk.
type stateFile struct {
	vfs.File
	disk stateDisk
	name string
}

func (f stateFile) Write(p []byte) (int, error) {
	if f.disk.isFull(f.name) {
		return 0, &fs.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
	}
	return f.File.Write(p)
}

func (stateFile) Sync() error { return nil }

func (stateFile) SyncData() error { return nil }

func (stateFile) SyncTo(int64) (fullSync bool, err error) { return true, nil }
