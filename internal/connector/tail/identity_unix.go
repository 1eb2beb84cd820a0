//go:build unix

package tail

import (
	"io/fs"
	"syscall"
)

// Identity returns the device and the inode of a file. Both are 0 on a system without inodes.
func Identity(info fs.FileInfo) (device, inode uint64) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, 0
	}
	return uint64(stat.Dev), stat.Ino
}
