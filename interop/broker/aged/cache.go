//go:build linux

package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// evict removes the files below a directory from the page cache, and leaves the rest of the machine's cache alone.
func evict(dir string) error {
	// The kernel drops only clean pages. Starting all writes before waiting for any lets the disk combine them.
	err := forEachFile(dir, func(fd int) error { return unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE) })
	if err != nil {
		return err
	}

	return forEachFile(dir, func(fd int) error {
		return errors.Join(
			unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT),
			unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED),
		)
	})
}

// forEachFile calls f with a descriptor of each regular file below a directory, which need not exist.
func forEachFile(dir string, f func(fd int) error) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	return filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}

		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()

		return f(int(file.Fd()))
	})
}
