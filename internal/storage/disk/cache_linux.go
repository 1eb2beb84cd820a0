package disk

import (
	"os"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// loadStep is how much one call asks the kernel to read. It ignores what exceeds the device's largest request.
const loadStep = 256 << 10

// noCachestat says that the kernel is older than Linux 6.5, or that a sandbox refuses the call.
var noCachestat atomic.Bool

// Cached implements Loader.
func (f *osFile) Cached(off, n int64) bool {
	if n <= 0 || f.use() != nil {
		return true
	}
	defer f.done()

	if !noCachestat.Load() {
		var stat unix.Cachestat_t
		err := unix.Cachestat(uint(f.fd), &unix.CachestatRange{Off: uint64(off), Len: uint64(n)}, &stat, 0)
		if err == nil {
			page := int64(os.Getpagesize())
			return int64(stat.Cache) > (off+n-1)/page-off/page
		}
		noCachestat.Store(true)
	}

	// Logs are read forwards, so the last byte is the likeliest to be missing.
	return f.tryRead(off+n-1) != unix.EAGAIN
}

// Load implements Loader. A plain read would start the kernel's readahead, which nobody could wait for or limit.
func (f *osFile) Load(off, n int64) {
	if f.use() != nil {
		return
	}
	defer f.done()

	end := off + n
	for at := off; at < end; at += loadStep {
		_ = unix.Fadvise(int(f.fd), at, min(loadStep, end-at), unix.FADV_WILLNEED)
	}
	for at := off; at < end; at += loadStep {
		awaitRead(f.fd, min(at+loadStep, end)-1)
	}
}

// tryRead reads one byte if that needs no disk. It asks the system itself, because the library's call allocates.
func (f *osFile) tryRead(off int64) unix.Errno {
	var b byte
	vector := unix.Iovec{Base: &b, Len: 1}

	low, high := uintptr(off), uintptr(uint64(off)>>32) // a kernel of 64 bits ignores high
	_, _, err := unix.Syscall6(unix.SYS_PREADV2, f.fd, uintptr(unsafe.Pointer(&vector)), 1, low, high, unix.RWF_NOWAIT)
	return err
}
