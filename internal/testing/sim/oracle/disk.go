package oracle

import (
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// stateDisk is the file system below the state of all instances. It never syncs, because no instance loses power.
type stateDisk struct {
	vfs.FS
	troubles *sync.Map // from trouble to bool
}

// condition is what is wrong with a disk.
type condition int

const (
	// full makes writes fail.
	full condition = iota
	// worn makes reads of tables take time. Pebble reads a damaged one again and again, which would stop the virtual clock.
	worn
)

// trouble is a condition of everything below a directory.
type trouble struct {
	dir string
	condition
}

// installStateDisk replaces Pebble's default file system, which the engine uses. Call it once, before any run.
func installStateDisk() { vfs.Default = stateDisk{vfs.Default, new(sync.Map)} }

func (t trouble) begin() { vfs.Default.(stateDisk).troubles.Store(t, true) }

func (t trouble) end() { vfs.Default.(stateDisk).troubles.Delete(t) }

func (d stateDisk) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.Open(name, options...)
	if err != nil {
		return nil, err
	}
	return stateFile{File: f, disk: d, name: name}, nil
}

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

func (d stateDisk) has(path string, c condition) bool {
	for ; path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, found := d.troubles.Load(trouble{path, c}); found {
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
	if f.disk.has(f.name, full) {
		return 0, &fs.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
	}
	return f.File.Write(p)
}

func (f stateFile) ReadAt(p []byte, offset int64) (int, error) {
	if filepath.Ext(f.name) == ".sst" && f.disk.has(f.name, worn) {
		time.Sleep(time.Millisecond)
	}
	return f.File.ReadAt(p, offset)
}

func (stateFile) Sync() error { return nil }

func (stateFile) SyncData() error { return nil }

func (stateFile) SyncTo(int64) (fullSync bool, err error) { return true, nil }
