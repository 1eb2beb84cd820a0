package disk

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxPieces is how many pieces the kernel accepts in one call (IOV_MAX).
const maxPieces = 1024

func writeVec(f *osFile, pieces [][]byte, off int64) (int, error) {
	done := 0
	for len(pieces) > 0 {
		batch := pieces[:min(len(pieces), maxPieces)]
		want := 0
		for _, p := range batch {
			want += len(p)
		}
		n, err := unix.Pwritev(int(f.fd), batch, off+int64(done))
		if err == unix.EINTR || err == unix.EAGAIN {
			continue
		}
		if err != nil {
			return done, &os.PathError{Op: "pwritev", Path: f.Name(), Err: err}
		}
		done += n
		if n < want {
			// A short count without an error: the rest tells why, byte by byte.
			for _, p := range batch {
				if n >= len(p) {
					n -= len(p)
					continue
				}
				m, err := f.f.WriteAt(p[n:], off+int64(done))
				n, done = 0, done+m
				if err != nil {
					return done, err
				}
			}
		}
		pieces = pieces[len(batch):]
	}
	return done, nil
}

// SendTo implements Sender.
func (f *osFile) SendTo(socket uintptr, off int64, n int) (int, error) {
	if err := f.use(); err != nil {
		return 0, err
	}
	defer f.done()
	return syscall.Sendfile(int(socket), int(f.fd), &off, n)
}

// WriteBack implements WriteBacker.
func (f *osFile) WriteBack(off, n int64) error {
	return f.syncRange(off, n, awaitWritten)
}

// StartWriteBack implements WriteBacker.
func (f *osFile) StartWriteBack(off, n int64) {
	start := func(fd uintptr, off, n int64) error {
		return unix.SyncFileRange(int(fd), off, n, unix.SYNC_FILE_RANGE_WRITE)
	}
	_ = f.syncRange(off, n, start) // the file remembers a failed write
}

func (f *osFile) syncRange(off, n int64, call func(fd uintptr, off, n int64) error) error {
	if err := f.use(); err != nil {
		return err
	}
	defer f.done()
	f.syncing.Lock() // like an fsync, it may be the only call that learns of a lost write
	defer f.syncing.Unlock()
	for f.failed == nil {
		switch err := call(f.fd, off, n); err {
		case nil:
			return nil
		case unix.EINTR:
		case unix.ENOSYS, unix.EOPNOTSUPP, unix.EINVAL, unix.ESPIPE, unix.EPERM:
			return errors.ErrUnsupported
		default:
			f.failed = &os.PathError{Op: "sync_file_range", Path: f.Name(), Err: err}
			f.wrote.Store(neverDurable)
		}
	}
	return f.failed
}

// DataEnd implements Sparse. Only the descriptor's own position moves, which nobody uses.
func (f *osFile) DataEnd(off int64) (int64, error) {
	if err := f.use(); err != nil {
		return 0, err
	}
	defer f.done()
	for {
		data, err := unix.Seek(int(f.fd), off, unix.SEEK_DATA)
		if err == unix.ENXIO {
			return off, nil
		}
		if err == nil {
			off, err = unix.Seek(int(f.fd), data, unix.SEEK_HOLE)
		}
		if err != nil {
			return 0, &os.PathError{Op: "lseek", Path: f.Name(), Err: err}
		}
	}
}

func allocate(f *osFile, off, n int64, keepSize bool) error {
	mode := uint32(0)
	if keepSize {
		mode = unix.FALLOC_FL_KEEP_SIZE
	}
	for {
		err := unix.Fallocate(int(f.fd), mode, off, n)
		switch {
		case err == nil:
			return nil
		case err == unix.EINTR:
			continue
		case errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS):
			return fmt.Errorf("fallocate %s: %w", f.Name(), errors.ErrUnsupported)
		}
		return &os.PathError{Op: "fallocate", Path: f.Name(), Err: err}
	}
}

func syncFile(f *osFile) error {
	for {
		errno := blockingCall(unix.SYS_FDATASYNC, f.fd, 0, 0, 0)
		if errno == 0 {
			return nil
		}
		if errno != unix.EINTR {
			return &os.PathError{Op: "fdatasync", Path: f.Name(), Err: errno}
		}
	}
}

// Gone implements File. It asks the system itself, as the library's calls allocate
// and this one belongs to every group commit.
func (f *osFile) Gone() bool {
	var s unix.Statx_t
	switch err := statx(unsafe.StringData(f.name), &s); err {
	case 0:
		return fileID{unix.Mkdev(s.Dev_major, s.Dev_minor), s.Ino} != f.id
	case unix.ENOENT, unix.ENOTDIR:
		return true
	}
	return false
}

// statx describes the file of a path that ends with a zero byte.
func statx(path *byte, s *unix.Statx_t) unix.Errno {
	for {
		dir := unix.AT_FDCWD
		_, _, err := unix.Syscall6(unix.SYS_STATX, uintptr(dir), uintptr(unsafe.Pointer(path)), 0, unix.STATX_INO, uintptr(unsafe.Pointer(s)), 0)
		if err != unix.EINTR {
			return err
		}
	}
}
