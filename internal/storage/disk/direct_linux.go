package disk

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// directState is what WriteDirect knows about a file.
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
	if !f.direct.refused && f.direct.on != f.f {
		f.direct.on, f.direct.refused = f.f, f.setFlags(unix.O_DIRECT) != nil
	}
	buf := takeAligned(len(p))
	defer buf.release()
	for len(p) > 0 && !f.direct.refused {
		n := copy(buf.bytes, p)
		_, err := f.f.WriteAt(buf.bytes[:n], off)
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

func (f *osFile) setFlags(flags int) error {
	_, err := unix.FcntlInt(f.fd, unix.F_SETFL, flags)
	return os.NewSyscallError("fcntl", err)
}
