//go:build linux && !amd64 && !arm64

package disk

import "golang.org/x/sys/unix"

// Other processors pass offsets to the system in their own ways, which the library knows.

func awaitWritten(fd uintptr, off, n int64) error {
	return unix.SyncFileRange(int(fd), off, n, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
}

func awaitRead(fd uintptr, off int64) {
	var b [1]byte
	_, _ = unix.Pread(int(fd), b[:], off)
}
