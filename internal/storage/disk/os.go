package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// OS returns the operating system's file system. On Linux, Sync is fdatasync,
// Allocate is fallocate, SyncAll is syncfs and WriteVecAt is pwritev; other systems
// use the closest call they have. Files get mode 0600 and directories 0700, because
// other users have no business with the records.
//
// Its files share the file descriptors of the process. A node, whose connections
// need some too, uses Descriptors.
func OS() FS { return NewDescriptors().Disk() }

// Disk returns the operating system's file system, like OS. Its files take their
// file descriptors from d.
func (d *Descriptors) Disk() FS { return osFS{d} }

type osFS struct{ d *Descriptors }

func (s osFS) Create(path string) (File, error) {
	f, err := s.d.openFile(path, os.O_CREATE|os.O_EXCL)
	return f, mark(err)
}

func (s osFS) Open(path string) (File, error) { return s.d.openFile(path, 0) }

func (s osFS) Remove(path string) error {
	return s.d.delete(path, func() error { return os.Remove(path) })
}

func (s osFS) Rename(oldpath, newpath string) error {
	return mark(s.d.rename(oldpath, newpath, func() error { return os.Rename(oldpath, newpath) }))
}

func (osFS) MkdirAll(path string) error { return mark(os.MkdirAll(path, 0o700)) }

func (s osFS) List(path string) (list []fs.DirEntry, err error) {
	err = s.d.opening(forever, func() error {
		list, err = os.ReadDir(path)
		return err
	})
	return list, err
}

func (osFS) Stat(path string) (fs.FileInfo, error) { return os.Stat(path) }

func (s osFS) SyncDir(path string) error {
	return mark(s.d.opening(forever, func() error { return syncDir(path) }))
}

func (s osFS) SyncAll(path string) error {
	return mark(s.d.syncAll(path, func() error { return syncAll(path) }))
}

func (osFS) CacheID(path string) string { return cacheID(path) }

func (osFS) Free(path string) (total, free int64, err error) { return freeSpace(path) }

// SectorSize implements [FS].
func (osFS) SectorSize(path string) int { return sectorSize(path) }

// lockFile is the file in a locked directory that names the process which holds the lock.
const lockFile = ".lock"

// Lock locks the directory itself where the system can do that, and the file .lock in it. The file
// names the holder and keeps out releases that lock nothing else; the directory stays locked when
// somebody removes the file. The file is never removed here: two processes could then lock two files
// of the same name.
func (osFS) Lock(dir string) (Unlocker, error) {
	d, err := lockDir(dir)
	if errors.Is(err, errLocked) {
		return nil, inUse(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", dir, err)
	}
	f, err := lockPID(dir)
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return osLock{d, f}, nil
}

// TryLock locks a file until it is closed. It returns false only if the file is locked already, and so true on a file
// system without locks.
func TryLock(f *os.File) bool { return !errors.Is(tryLock(f), errLocked) }

// lockPID locks the lock file and writes the id of this process into it.
func lockPID(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, mark(err)
	}
	err = tryLock(f)
	if errors.Is(err, errLocked) {
		f.Close()
		return nil, inUse(dir)
	}
	if err == nil {
		err = f.Truncate(0)
	}
	if err == nil {
		_, err = f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	}
	if err != nil && !errors.Is(mark(err), ErrFull) { // on a full disk the lock holds without a name
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
	}
	return f, nil
}

// inUse is the error for a directory that another process has locked.
func inUse(dir string) error {
	holder := "another process"
	if b, err := os.ReadFile(filepath.Join(dir, lockFile)); err == nil && len(b) > 1 && len(b) < 32 {
		holder = "process " + strings.TrimSpace(string(b))
	}
	return fmt.Errorf("%s is in use by %s; stop that process, or choose another log directory", dir, holder)
}

// osLock is a lock that is held.
type osLock struct{ dir, file *os.File }

// Unlock releases the lock; closing the descriptors does it.
func (l osLock) Unlock() error { return errors.Join(l.file.Close(), l.dir.Close()) }

// mark makes errors that are due to a full disk wrap ErrFull too.
func mark(err error) error {
	if err != nil && isFull(err) {
		return fmt.Errorf("%w (%w)", err, ErrFull)
	}
	return err
}
