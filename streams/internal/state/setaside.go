package state

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// damagedDir is the subdirectory for the files of the last damaged database.
	damagedDir = "damaged"
	// lockFile is the file that Pebble locks.
	lockFile = "LOCK"
)

// SetAside moves the files of a closed database to a subdirectory, and returns its path. It replaces those that were set aside
// earlier. The files named by keep stay where they are.
func SetAside(dir string, keep ...string) (string, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil { // the directory itself may have been removed
		return "", err
	}
	lock, err := bufferedFS{vfs.Default}.Lock(filepath.Join(dir, lockFile))
	if err != nil {
		return "", err
	}
	defer lock.Close()

	aside := filepath.Join(dir, damagedDir)
	if err := os.RemoveAll(aside); err != nil {
		return "", err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}
	if err := os.Mkdir(aside, 0o755); err != nil {
		return "", err
	}

	// If a crash interrupts this, the rest is a damaged database too.
	for _, entry := range entries {
		name := entry.Name()
		if name == lockFile || slices.Contains(keep, name) {
			continue
		}
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(aside, name)); err != nil {
			return "", err
		}
	}
	return aside, nil
}
