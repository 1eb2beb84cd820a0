package disk

import (
	"fmt"
	"math"
	"os"
	"path"
	"sync"
	"sync/atomic"
	"time"
)

// States of osFile.users beside the number of operations under way.
const (
	// parked says that the descriptor is closed.
	parked = -1
	// closing is added when the owner closes the file: the last operation closes the descriptor.
	closing = math.MinInt32 / 2
)

// neverDurable is what a file notes as its last write when it could not be synced.
const neverDurable = math.MaxUint64

// osFile is a file of the operating system. Between use and done its file descriptor
// stays open.
type osFile struct {
	d      *Descriptors
	users  atomic.Int32  // operations under way, or one of the states above
	recent atomic.Bool   // used since closeIdle came by last
	wrote  atomic.Uint64 // epoch of the last write that no Sync has made durable; 0 for none

	name string // it was opened by; from nameOf
	id   fileID
	f    *os.File // stays as it is while there are users
	fd   uintptr

	path    string // the name now; guarded by d.mu, as are the next two
	at      int    // index in d.open
	unnamed bool   // removed or replaced: it cannot be opened again

	reopening sync.Mutex // lets one goroutine open the file again
	syncing   sync.Mutex // guards failed, and lets one fsync run: of two, the system tells only one that a write was lost
	failed    error

	direct directState
}

// nameOf returns a path in its shortest form, with a zero byte behind it as the system wants it.
func nameOf(name string) string {
	name = path.Clean(name) + "\x00"
	return name[:len(name)-1]
}

// openFile opens a file for reading and writing.
func (d *Descriptors) openFile(name string, flag int) (File, error) {
	f := &osFile{d: d, name: nameOf(name)}
	f.path = f.name
	if err := f.open(openTimeout, flag); err != nil {
		return nil, err
	}
	d.track(f)
	d.add(f)
	return f, nil
}

// open opens the file, for the first time or again.
func (f *osFile) open(maxWait time.Duration, flag int) error {
	for f.d.crowded() && f.d.release() {
	}
	return f.d.opening(maxWait, func() error {
		file, err := os.OpenFile(f.path, os.O_RDWR|flag, 0o600)
		if err != nil {
			return err
		}
		id, err := identify(file)
		switch {
		case err != nil:
		case f.f == nil:
			f.id = id
		case f.id != id:
			err = fmt.Errorf("%s was replaced by another file while it was in use", f.path)
		}
		if err != nil {
			_ = file.Close()
			return err
		}
		f.f, f.fd = file, file.Fd()
		return nil
	})
}

// use makes sure that the file has a descriptor until done.
func (f *osFile) use() error {
	for {
		n := f.users.Load()
		switch {
		case n >= 0:
			if f.users.CompareAndSwap(n, n+1) {
				if !f.recent.Load() {
					f.recent.Store(true)
				}
				return nil
			}
		case n == parked:
			if err := f.reopen(); err != nil {
				return err
			}
		default:
			return &os.PathError{Op: "use", Path: f.name, Err: os.ErrClosed}
		}
	}
}

// reopen gives a descriptor to a file that has lost it.
func (f *osFile) reopen() error {
	f.reopening.Lock()
	defer f.reopening.Unlock()
	if f.users.Load() != parked {
		return nil
	}
	if err := f.open(forever, 0); err != nil {
		return err
	}
	f.d.add(f)
	f.users.Store(0)
	return nil
}

// done ends what use began.
func (f *osFile) done() {
	if f.users.Add(-1) == closing {
		_ = f.f.Close()
	}
}

// written notes that the file was written to. It is called before done.
func (f *osFile) written() {
	if e := f.d.epoch.Load(); f.wrote.Load() < e {
		f.wrote.Store(e)
	}
}

// sync makes the file durable. After an error it never tries again, because the
// system reports a lost write only once.
func (f *osFile) sync() error {
	f.syncing.Lock()
	defer f.syncing.Unlock()
	if f.failed == nil {
		f.wrote.Store(0)
		if f.failed = syncFile(f); f.failed != nil {
			f.wrote.Store(neverDurable)
		}
	}
	return f.failed
}

// ReadAt implements File.
func (f *osFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.use(); err != nil {
		return 0, err
	}
	defer f.done()
	return f.f.ReadAt(p, off)
}

// WriteAt implements File.
func (f *osFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.use(); err != nil {
		return 0, err
	}
	defer f.done()
	n, err := f.f.WriteAt(p, off)
	f.written()
	return n, mark(err)
}

// WriteVecAt implements File.
func (f *osFile) WriteVecAt(pieces [][]byte, off int64) (int, error) {
	if err := f.use(); err != nil {
		return 0, err
	}
	defer f.done()
	n, err := writeVec(f, pieces, off)
	f.written()
	return n, mark(err)
}

// Truncate implements File.
func (f *osFile) Truncate(size int64) error {
	if err := f.use(); err != nil {
		return err
	}
	defer f.done()
	err := f.f.Truncate(size)
	f.written()
	return mark(err)
}

// Allocate implements File.
func (f *osFile) Allocate(off, n int64, keepSize bool) error {
	if err := f.use(); err != nil {
		return err
	}
	defer f.done()
	err := allocate(f, off, n, keepSize)
	f.written()
	return mark(err)
}

// Sync implements File.
func (f *osFile) Sync() error {
	if err := f.use(); err != nil {
		return err
	}
	defer f.done()
	return mark(f.sync())
}

// Size implements File.
func (f *osFile) Size() (int64, error) {
	if err := f.use(); err != nil {
		return 0, err
	}
	defer f.done()
	info, err := f.f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// Name implements File.
func (f *osFile) Name() string { return f.name }

// Close implements File. An operation that is under way ends first.
func (f *osFile) Close() error {
	f.reopening.Lock()
	defer f.reopening.Unlock()
	f.d.mu.Lock()
	n := f.users.Load()
	if n < parked {
		f.d.mu.Unlock()
		return &os.PathError{Op: "close", Path: f.name, Err: os.ErrClosed}
	}
	f.d.forget(f)
	if n == parked {
		f.users.Store(closing)
		f.d.mu.Unlock()
		return nil
	}
	f.d.remove(f)
	f.d.mu.Unlock()
	if f.users.Add(closing) == closing {
		return f.f.Close()
	}
	return nil
}
