package disk

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// Volatile reports whether path is known to be on one of the operating system's file systems in memory, whose fsync does nothing.
func Volatile(f FS, path string) bool {
	info, err := f.Stat(path)
	if err != nil {
		return false
	}
	if _, ofSystem := info.Sys().(*syscall.Stat_t); !ofSystem {
		return false
	}

	var s unix.Statfs_t
	if unix.Statfs(path, &s) != nil {
		return false
	}
	return uint32(s.Type) == unix.TMPFS_MAGIC || uint32(s.Type) == unix.RAMFS_MAGIC
}
