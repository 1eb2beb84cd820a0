//go:build unix

package membership

import (
	"syscall"

	"github.com/klamm/klamm/internal/storage/disk"
)

// inode returns the number of a file within its file system, or 0 if it is not known.
func inode(d disk.FS, path string) uint64 {
	if info, err := d.Stat(path); err == nil {
		if s, ok := info.Sys().(*syscall.Stat_t); ok {
			return s.Ino
		}
	}
	return 0
}
