//go:build unix

package disk

import (
	"errors"
	"fmt"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

var errLocked error = unix.EWOULDBLOCK

// lockDir opens and locks a directory. Some file systems, NFS among them, lock only what is open for
// writing, which a directory never is; there the lock file has to do.
func lockDir(dir string) (*os.File, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := tryLock(d); errors.Is(err, errLocked) {
		d.Close()
		return nil, err
	}
	return d, nil
}

func tryLock(f *os.File) error {
	for {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err != unix.EINTR {
			return err
		}
	}
}

func isFull(err error) bool {
	return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
}

// isOutOfDescriptors reports whether the process or the system has no descriptor left.
func isOutOfDescriptors(err error) bool {
	return errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE)
}

// descriptorLimit returns how many descriptors this process may have.
func descriptorLimit() int {
	var l unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l); err != nil {
		return 1024 // what most systems allow at least
	}
	return int(min(uint64(l.Cur), math.MaxInt32))
}

// fileID tells a file from others of the same name.
type fileID struct{ device, inode uint64 }

// identify returns the id of a file.
func identify(f *os.File) (fileID, error) {
	var s unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &s); err != nil {
		return fileID{}, &os.PathError{Op: "fstat", Path: f.Name(), Err: err}
	}
	return fileID{uint64(s.Dev), s.Ino}, nil
}

func syncDir(path string) error {
	d, err := os.Open(path)
	if err != nil {
		return err
	}
	err = d.Sync()
	if cerr := d.Close(); err == nil {
		err = cerr
	}
	return err
}

func freeSpace(path string) (total, free int64, err error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return 0, 0, &os.PathError{Op: "statfs", Path: path, Err: err}
	}
	return int64(s.Blocks) * blockSize(&s), int64(s.Bavail) * blockSize(&s), nil
}

// DeviceOf returns a name that all paths on one device have in common. It is the path itself where that is unknown.
func DeviceOf(f FS, path string) string {
	if info, err := f.Stat(path); err == nil {
		if s, ok := info.Sys().(*syscall.Stat_t); ok {
			return fmt.Sprint("device ", s.Dev)
		}
	}
	return path
}
