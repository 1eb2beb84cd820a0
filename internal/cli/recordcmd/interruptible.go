package recordcmd

import (
	"context"
	"io"
	"os"
)

// Interruptible returns a reader that fails with ctx's error when ctx ends, even while r is blocked. The blocked read can
// then continue until the process ends.
func Interruptible(ctx context.Context, r io.Reader) io.Reader {
	if f, ok := r.(*os.File); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return regularFile{ctx: ctx, file: f}
		}
	}

	return &interruptible{ctx: ctx, r: r, buf: make([]byte, 1<<20)}
}

// regularFile is an Interruptible reader that never waits for input, and so needs no goroutine and no buffer.
type regularFile struct {
	ctx  context.Context
	file *os.File
}

// Read implements io.Reader.
func (f regularFile) Read(p []byte) (int, error) {
	if err := f.ctx.Err(); err != nil {
		return 0, err
	}
	return f.file.Read(p)
}

// Stat tells the readers of whole documents how much memory they need.
func (f regularFile) Stat() (os.FileInfo, error) { return f.file.Stat() }

// interruptible is an Interruptible reader for pipes and terminals.
type interruptible struct {
	ctx  context.Context
	r    io.Reader
	buf  []byte
	left []byte // unread part of buf
	err  error
	done chan struct{} // closed at the end of the current read; nil if there is none
}

// Read implements io.Reader.
func (i *interruptible) Read(p []byte) (int, error) {
	if len(i.left) == 0 {
		if i.done == nil {
			i.done = make(chan struct{})
			go func() {
				defer close(i.done)
				var n int
				n, i.err = i.r.Read(i.buf)
				i.left = i.buf[:n]
			}()
		}
		select {
		case <-i.done:
			i.done = nil
		case <-i.ctx.Done():
			return 0, i.ctx.Err()
		}
	}
	n := copy(p, i.left)
	if i.left = i.left[n:]; len(i.left) == 0 {
		return n, i.err
	}
	return n, nil
}
