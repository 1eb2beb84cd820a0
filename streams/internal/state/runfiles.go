package state

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const runFileSuffix = ".run"

// runFiles keeps the run files of all stores consistent with the database, across a crash at any point. A file is
// synced before a description of its runs can become durable, and is removed only after the deletion of the last one is
// durable. It is safe for concurrent use.
type runFiles struct {
	fs  guardedFS
	dir string

	mu       sync.Mutex      // guards the next three fields
	last     uint64          // the highest number that was used
	writing  map[uint64]bool // false once only descriptions keep a file
	unsynced map[uint64]bool

	// syncing is held while files are synced or removed. Each sync has to wait for the one that has taken over its
	// files.
	syncing sync.Mutex
}

func newRunFiles(fs guardedFS, dir string) *runFiles {
	return &runFiles{fs: fs, dir: dir, writing: map[uint64]bool{}, unsynced: map[uint64]bool{}}
}

// recover removes the files that a database that was just opened does not need. names has the files in its directory.
func (f *runFiles) recover(db *pebble.DB, names []string) error {
	described, err := describedFiles(db)
	if err != nil {
		return err
	}

	var garbage []uint64
	for _, name := range names {
		digits, isRunFile := strings.CutSuffix(name, runFileSuffix)
		file, err := strconv.ParseUint(digits, 10, 64)
		if !isRunFile || err != nil {
			continue
		}

		f.last = max(f.last, file)
		f.writing[file] = false
		if !described[file] {
			garbage = append(garbage, file)
		}
	}

	for file := range described {
		if _, exists := f.writing[file]; !exists {
			return fmt.Errorf("%s is missing", f.path(file))
		}
	}
	return f.remove(garbage)
}

func (f *runFiles) path(file uint64) string {
	return f.fs.PathJoin(f.dir, fmt.Sprintf("%06d%s", file, runFileSuffix))
}

// reserve returns the number of a new file, which is kept at least until release.
func (f *runFiles) reserve() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.last++
	f.writing[f.last] = true
	return f.last
}

// create creates a file. Errors of this call and of writes fail the database, and are not returned.
func (f *runFiles) create(file uint64) vfs.File {
	created, _ := f.fs.Create(f.path(file), vfs.WriteCategoryUnspecified)
	return created
}

// noteWritten must be called between a write and the commit that describes it.
func (f *runFiles) noteWritten(file uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.unsynced[file] = true
}

// release says that a file gets no more runs. It ignores the number 0.
func (f *runFiles) release(file uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if file != 0 {
		f.writing[file] = false
	}
}

// sync makes what was written durable. Pebble syncs the directory when it has written a table. An error fails the
// database.
func (f *runFiles) sync() {
	f.syncing.Lock()
	defer f.syncing.Unlock()

	f.mu.Lock()
	unsynced := f.unsynced
	f.unsynced = map[uint64]bool{}
	f.mu.Unlock()

	for file := range unsynced {
		f.fs.health.unlessFailed(func() error {
			opened, err := f.fs.OpenReadWrite(f.path(file), vfs.WriteCategoryUnspecified)
			if err != nil {
				return err
			}
			return errors.Join(opened.SyncData(), opened.Close())
		})
	}
}

// garbage returns the files that have no runs and will get none. They may be removed after the next flush.
func (f *runFiles) garbage(db *pebble.DB) ([]uint64, error) {
	var released []uint64
	f.mu.Lock()
	for file, writing := range f.writing {
		if !writing {
			released = append(released, file)
		}
	}
	f.mu.Unlock()
	if len(released) == 0 {
		return nil, nil
	}

	described, err := describedFiles(db)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(released, func(file uint64) bool { return described[file] }), nil
}

func (f *runFiles) remove(files []uint64) error {
	f.syncing.Lock()
	defer f.syncing.Unlock()

	for _, file := range files {
		f.mu.Lock()
		delete(f.writing, file)
		delete(f.unsynced, file)
		f.mu.Unlock()

		// A file whose first commit was aborted does not exist.
		if err := f.fs.Remove(f.path(file)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// describedFiles returns the files that the runs of any store are in.
func describedFiles(db *pebble.DB) (map[uint64]bool, error) {
	it, err := db.NewIter(nil)
	if err != nil {
		return nil, err
	}

	files := map[uint64]bool{}
	for ok := it.First(); ok; {
		key := it.Key()
		kind := bytes.IndexByte(key, 0) + 5 // after the store's name and the partition
		switch {
		case kind >= len(key):
			ok = it.Next()
		case key[kind] < runKind:
			ok = it.SeekGE(append(slices.Clone(key[:kind]), runKind))
		case key[kind] == runKind && len(key) > kind+8:
			files[binary.BigEndian.Uint64(key[kind+1:])] = true
			fallthrough
		default:
			ok = it.Next()
		}
	}
	return files, it.Close()
}

// runSyncingFS syncs the run files before Pebble writes a table, which may describe their runs.
type runSyncingFS struct {
	vfs.FS
	files *runFiles
}

// Create implements vfs.FS.
func (fs runSyncingFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if isTable(name) {
		fs.files.sync()
	}
	return fs.FS.Create(name, category)
}

// Unwrap implements vfs.FS.
func (fs runSyncingFS) Unwrap() vfs.FS { return fs.FS }
