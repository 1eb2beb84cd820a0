//go:build unix

package herder

import (
	"math"
	"syscall"
)

// descriptorLimit returns how many file descriptors the process may have.
func descriptorLimit() int64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return math.MaxInt32
	}

	return int64(min(uint64(limit.Cur), math.MaxInt32))
}
