package state

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const writeBufferBytes = 64 << 10

// bufferedFS gives new tables a larger write buffer. Pebble alone makes a system call for every 4 KiB.
type bufferedFS struct{ vfs.FS }

// Create implements vfs.FS.
func (fs bufferedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.Create(name, category)
	switch {
	case err != nil:
		return nil, err
	case isTable(name):
		return &bufferedFile{f, bufio.NewWriterSize(f, writeBufferBytes)}, nil
	case strings.HasSuffix(name, ".log"):
		// Pebble keeps a write-ahead log open although it is turned off. It stays empty, so it needs no descriptor.
		if err := f.Close(); err != nil {
			return nil, err
		}
		return vfs.NewMem().Create("discarded", category)
	}

	return f, nil
}

// ErrLocked says that the directory of a database is in use.
var ErrLocked = errors.New("another instance is using it")

// Lock implements vfs.FS. Pebble has no error of its own for a lock that is taken.
func (fs bufferedFS) Lock(name string) (io.Closer, error) {
	lock, err := fs.FS.Lock(name)
	if _, cannotCreate := errors.AsType[*os.PathError](err); err != nil && !cannotCreate {
		return nil, fmt.Errorf("%w (%v)", ErrLocked, err)
	}
	return lock, err
}

// Unwrap implements vfs.FS.
func (fs bufferedFS) Unwrap() vfs.FS { return fs.FS }

// bufferedFile is a table that is being written. Pebble only appends to it, and opens it again for reading.
type bufferedFile struct {
	vfs.File
	w *bufio.Writer
}

func (f *bufferedFile) Write(p []byte) (int, error) { return f.w.Write(p) }
func (f *bufferedFile) Sync() error                 { return errors.Join(f.w.Flush(), f.File.Sync()) }
func (f *bufferedFile) SyncData() error             { return errors.Join(f.w.Flush(), f.File.SyncData()) }
func (f *bufferedFile) Close() error                { return errors.Join(f.w.Flush(), f.File.Close()) }

func (f *bufferedFile) SyncTo(length int64) (fullSync bool, err error) {
	if err := f.w.Flush(); err != nil {
		return false, err
	}
	return f.File.SyncTo(length)
}
