package disk

import (
	"errors"
	"io/fs"
	"os"
)

// TryLockFile takes a brief lock that excludes all other callers with the same path, in any process. It returns nil if
// somebody else has the lock. The file exists only while the lock is held, and after a crash, which releases the lock.
func TryLockFile(path string) (unlock func(), err error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, err
	}

	held, err := lockIfCurrent(f)
	if !held {
		f.Close()
		return nil, err
	}

	// Unix must remove the file while it is locked, or it could remove the next holder's. Windows refuses that, but it also
	// refuses to remove a file that the next holder has open.
	return func() {
		err := os.Remove(path)
		f.Close()
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			_ = os.Remove(path) // or the next holder does
		}
	}, nil
}

// lockIfCurrent locks a file, and reports whether it still has its name. The previous holder may have removed it since it was
// opened, and a third one may have locked a new file of that name.
func lockIfCurrent(f *os.File) (bool, error) {
	err := tryLock(f)
	if errors.Is(err, errLocked) {
		return false, nil
	}
	if err != nil {
		return false, &os.PathError{Op: "lock", Path: f.Name(), Err: err}
	}

	opened, err := f.Stat()
	if err != nil {
		return false, err
	}

	named, err := os.Stat(f.Name())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && os.SameFile(opened, named), err
}
