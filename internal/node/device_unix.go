//go:build unix

package node

import (
	"syscall"

	"github.com/klamm/klamm/internal/storage/disk"
)

// device returns the number of the file system that a path is on, or 0 if it is not known.
func device(d disk.FS, path string) uint64 {
	if info, err := d.Stat(path); err == nil {
		if s, ok := info.Sys().(*syscall.Stat_t); ok {
			return uint64(s.Dev)
		}
	}
	return 0
}
