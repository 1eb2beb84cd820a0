package replica

import (
	"io/fs"
	"strings"
)

// WriteAt fails while the disk is immutable.
func (f *slowFile) WriteAt(b []byte, at int64) (int, error) {
	if f.immutable() {
		return 0, fs.ErrPermission
	}
	return f.File.WriteAt(b, at)
}

// Truncate fails while the disk is immutable.
func (f *slowFile) Truncate(size int64) error {
	if f.immutable() {
		return fs.ErrPermission
	}
	return f.File.Truncate(size)
}

func (f *slowFile) immutable() bool {
	return f.d.Immutable.Load() && strings.HasSuffix(f.Name(), ".log")
}
