//go:build unix && !linux

package disk

import "golang.org/x/sys/unix"

// blockSize returns the unit of the counts in s.
func blockSize(s *unix.Statfs_t) int64 { return int64(s.Bsize) }
