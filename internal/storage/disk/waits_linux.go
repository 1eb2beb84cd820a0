//go:build linux && (amd64 || arm64)

package disk

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// awaitWritten is sync_file_range that writes and waits.
func awaitWritten(fd uintptr, off, n int64) error {
	errno := blockingCall(unix.SYS_SYNC_FILE_RANGE, fd, uintptr(off), uintptr(n), unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	if errno != 0 {
		return errno
	}
	return nil
}

// discarded takes the bytes that awaitRead reads. Nobody looks at it.
var discarded byte

// awaitRead waits until the page cache has the byte at off.
func awaitRead(fd uintptr, off int64) {
	_ = blockingCall(unix.SYS_PREAD64, fd, uintptr(unsafe.Pointer(&discarded)), 1, uintptr(off))
}
