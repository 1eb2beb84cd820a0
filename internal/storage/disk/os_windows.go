package disk

import (
	"errors"
	"math"
	"os"

	"golang.org/x/sys/windows"
)

var errLocked error = windows.ERROR_LOCK_VIOLATION

// lockDir only opens the directory. Windows locks no directories, and needs none locked: it lets
// nobody remove the lock file while that is open.
func lockDir(dir string) (*os.File, error) { return os.Open(dir) }

// tryLock locks a byte far behind the process id, so that others can read that.
func tryLock(f *os.File) error {
	at := windows.Overlapped{OffsetHigh: 1 << 20}
	return windows.LockFileEx(windows.Handle(f.Fd()),
		windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, &at)
}

func isFull(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL)
}

func isOutOfDescriptors(err error) bool { return errors.Is(err, windows.ERROR_TOO_MANY_OPEN_FILES) }

// descriptorLimit returns a number that is never reached: Windows has no such limit, and
// its open files cannot be renamed, so they must not be opened again by their names.
func descriptorLimit() int { return math.MaxInt32 }

// fileID is empty, as files are not opened again.
type fileID struct{}

func identify(*os.File) (fileID, error) { return fileID{}, nil }

// syncDir does nothing: NTFS journals its directories and gives no handle to flush one.
func syncDir(string) error { return nil }

func freeSpace(path string) (total, free int64, err error) {
	p, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return 0, 0, err
	}
	var avail, all, unused uint64
	if err := windows.GetDiskFreeSpaceEx(p, &avail, &all, &unused); err != nil {
		return 0, 0, &os.PathError{Op: "GetDiskFreeSpaceEx", Path: path, Err: err}
	}
	return int64(all), int64(avail), nil
}

// DeviceOf returns a name that all paths on one device have in common. It is the path itself where that is unknown, as on
// Windows.
func DeviceOf(_ FS, path string) string { return path }
