//go:build unix

package node

import (
	"syscall"

	"github.com/klamm/klamm/internal/storage/disk"
)

// device returns the number of the file system that a path is on, or 0 if it is not known.
func device(d disk.FS, path string) uint64 { return uint64(stat(d, path).Dev) }

// inode returns the number of a file within its file system, or 0 if it is not known.
func inode(d disk.FS, path string) uint64 { return stat(d, path).Ino }

func stat(d disk.FS, path string) *syscall.Stat_t {
	if info, err := d.Stat(path); err == nil {
		if s, ok := info.Sys().(*syscall.Stat_t); ok {
			return s
		}
	}
	return new(syscall.Stat_t)
}
