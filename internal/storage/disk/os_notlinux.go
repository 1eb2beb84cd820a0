//go:build !linux

package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

func writeVec(f *osFile, pieces [][]byte, off int64) (int, error) {
	return writeEach(f.f, pieces, off)
}

func allocate(f *osFile, off, n int64, keepSize bool) error {
	return fmt.Errorf("allocate %s: %w", f.Name(), errors.ErrUnsupported)
}

func cacheID(string) string { return "" }

func sectorSize(string) int { return defaultSectorSize }

func syncAll(path string) error {
	return fmt.Errorf("sync all of %s: %w", path, errors.ErrUnsupported)
}

// syncFile is fsync, which on macOS is F_FULLFSYNC.
func syncFile(f *osFile) error { return f.f.Sync() }

// writeEach writes the pieces one by one.
func writeEach(f *os.File, pieces [][]byte, off int64) (int, error) {
	done := 0
	for _, p := range pieces {
		n, err := f.WriteAt(p, off+int64(done))
		done += n
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

// Gone implements File.
func (f *osFile) Gone() bool {
	named, err := os.Stat(f.Name())
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	if f.use() != nil {
		return false
	}
	defer f.done()
	open, err := f.f.Stat()
	return err == nil && !os.SameFile(named, open)
}

// directState is empty, because only Linux has direct writes here.
type directState struct{}
