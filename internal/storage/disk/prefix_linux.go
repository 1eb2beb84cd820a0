package disk

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// SyncPrefix implements PrefixSyncer. Linux offers an fdatasync of a range only as msync, so the range is mapped, and never
// touched. The mapping has to be shared and writable, or msync does nothing.
func (f *osFile) SyncPrefix(n int64) error {
	if err := f.use(); err != nil {
		return err
	}
	defer f.done()

	if !f.syncsRanges() {
		return mark(f.sync())
	}
	mapped, err := unix.Mmap(int(f.fd), 0, int(n), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return mark(f.sync())
	}
	defer func() { _ = unix.Munmap(mapped) }()

	f.syncing.Lock()
	defer f.syncing.Unlock()
	if f.failed != nil {
		return mark(f.failed)
	}

	if err := blockingCall(unix.SYS_MSYNC, uintptr(unsafe.Pointer(&mapped[0])), uintptr(n), unix.MS_SYNC, 0); err != 0 {
		f.failed = &os.PathError{Op: "msync", Path: f.Name(), Err: err}
		f.wrote.Store(neverDurable)
	}
	return mark(f.failed)
}

// syncsRanges reports whether msync is known to cover what was written through a descriptor, and the file's length. In ext4 and
// XFS, it is the function that completes a write with O_DSYNC.
func (f *osFile) syncsRanges() bool {
	var s unix.Statfs_t
	if unix.Fstatfs(int(f.fd), &s) != nil {
		return false
	}

	kind := uint32(s.Type)
	return kind == unix.EXT4_SUPER_MAGIC || kind == unix.XFS_SUPER_MAGIC
}
