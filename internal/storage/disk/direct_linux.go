package disk

import (
	"errors"
	"io"
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/klamm/klamm/internal/storage/offheap"
)

// copiedDirectBytes is the most that one direct write takes from memory that is not aligned.
const copiedDirectBytes = 64 << 10

// alignedBuffers has memory at addresses that every disk accepts for direct writes.
var alignedBuffers = sync.Pool{New: func() any {
	page := os.Getpagesize()
	return (*[copiedDirectBytes]byte)(offheap.Align(make([]byte, copiedDirectBytes+page), page))
}}

// directState is what WriteDirect and ReadDirect know about a file.
type directState struct {
	on      *os.File // the descriptor that has O_DIRECT; a file that was opened again has another
	refused bool     // the file system or the disk does not take it
}

// WriteDirect implements Direct.
func (f *osFile) WriteDirect(p []byte, off int64) error {
	if err := f.use(); err != nil {
		return err
	}
	defer f.done()
	defer f.written()
	f.bypassCache()

	for len(p) > 0 && !f.direct.refused {
		n, err := f.writeAligned(p, off)
		if errors.Is(err, unix.EINVAL) { // the disk has larger sectors
			f.direct.refused, err, n = true, f.setFlags(0), 0
		}
		if err != nil {
			return mark(err)
		}
		p, off = p[n:], off+int64(n)
	}
	_, err := f.f.WriteAt(p, off)
	return mark(err)
}

// ReadDirect implements DirectReader.
func (f *osFile) ReadDirect(p []byte, off int64) (int, error) {
	if err := f.use(); err != nil {
		return 0, err
	}
	defer f.done()
	f.bypassCache()

	// ReadAt would ask again after a short read at the end of the file, at a position that is not aligned.
	for !f.direct.refused {
		n, err := unix.Pread(int(f.fd), p, off)
		switch {
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EINVAL): // the disk has larger sectors
			f.direct.refused = true
			if err := f.setFlags(0); err != nil {
				return 0, err
			}
		case err != nil:
			return 0, &os.PathError{Op: "read", Path: f.name, Err: err}
		case n < len(p):
			return n, io.EOF
		default:
			return n, nil
		}
	}
	return f.f.ReadAt(p, off)
}

// bypassCache gives the descriptor O_DIRECT, unless that was refused.
func (f *osFile) bypassCache() {
	if !f.direct.refused && f.direct.on != f.f {
		f.direct.on, f.direct.refused = f.f, f.setFlags(unix.O_DIRECT) != nil
	}
}

// writeAligned writes p, or a copy of its beginning if it is not aligned. It returns how many bytes that was.
func (f *osFile) writeAligned(p []byte, off int64) (int, error) {
	if offheap.IsAligned(p, os.Getpagesize()) {
		return f.f.WriteAt(p, off)
	}

	buf := alignedBuffers.Get().(*[copiedDirectBytes]byte)
	defer alignedBuffers.Put(buf)

	n := copy(buf[:], p)
	return f.f.WriteAt(buf[:n], off)
}

func (f *osFile) setFlags(flags int) error {
	_, err := unix.FcntlInt(f.fd, unix.F_SETFL, flags)
	return os.NewSyscallError("fcntl", err)
}
