// Package tail reads the lines of a file that grows, and notices when what it has read is no longer the file's content.
package tail

import (
	"bytes"
	"errors"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// WindowBytes is how many bytes before its position a Reader verifies.
const WindowBytes = 4 << 10

// ErrChanged says that a file no longer has the bytes that were read from it.
var ErrChanged = errors.New("the file was truncated or replaced")

// Reader is a position in a file, with the bytes before it.
type Reader struct {
	file     io.ReaderAt
	position int64
	window   []byte // the last WindowBytes before position, or all of them
	encoding encoding
}

// Open returns a reader at a position in bytes. It returns ErrChanged if the file is shorter.
func Open(file io.ReaderAt, position int64) (*Reader, error) {
	r := &Reader{file: file, position: position}
	if position == 0 {
		return r, nil
	}

	start, err := ReadAt(file, 0, encodingBytes)
	if err != nil {
		return nil, err
	}
	r.encoding = detectEncoding(string(start))

	size := min(position, WindowBytes)
	r.window, err = ReadAt(file, position-size, int(size))
	if err != nil {
		return nil, err
	}
	if int64(len(r.window)) < size {
		return nil, ErrChanged
	}
	return r, nil
}

// Position returns the number of bytes before the next line.
func (r *Reader) Position() int64 { return r.position }

// Checksum returns the checksum of the window before the position. It is the same in every release.
func (r *Reader) Checksum() uint64 { return xxhash.Sum64(r.window) }

// AtLineStart reports whether the position is 0 or follows the end of a line.
func (r *Reader) AtLineStart() bool { return r.position == 0 || r.follows('\n') || r.follows('\r') }

// Verify returns ErrChanged unless the file still has the window before the position.
func (r *Reader) Verify() error {
	var buffer []byte
	_, err := r.Read(&buffer, 0)
	return err
}

// Read returns up to limit bytes after the position, which it does not move. It reads the window in the same call, so the chunk
// never comes from other content than the lines before it. If it returns an error, the chunk has what was read before that.
// buffer is scratch space, which readers may share.
func (r *Reader) Read(buffer *[]byte, limit int) (Chunk, error) {
	size := len(r.window) + limit
	*buffer = slices.Grow((*buffer)[:0], size)[:size]

	n, err := r.file.ReadAt(*buffer, r.position-int64(len(r.window)))
	atEnd := errors.Is(err, io.EOF)
	if atEnd {
		err = nil
	}

	data, same := bytes.CutPrefix((*buffer)[:n], r.window)
	if !same && err == nil {
		err = ErrChanged
	}
	if !same {
		return Chunk{}, err
	}

	c := Chunk{Data: string(data), AtEnd: atEnd, nextLF: -1}
	if r.position == 0 {
		r.encoding = detectEncoding(c.Data)
		c.next = r.encoding.markBytes(c.Data)
	}
	c.encoding = r.encoding

	// The last chunk may have ended between CR and LF.
	if r.follows('\r') && c.has(0, '\n') {
		c.next = c.encoding.width()
	}
	return c, err
}

// Advance moves the position past the first bytes of the last chunk.
func (r *Reader) Advance(data string) {
	r.position += int64(len(data))

	data = data[max(0, len(data)-WindowBytes):]
	excess := max(0, len(r.window)+len(data)-WindowBytes)
	r.window = append(slices.Delete(r.window, 0, excess), data...)
}

func (r *Reader) follows(char rune) bool {
	start := len(r.window) - r.encoding.width()
	return start >= 0 && r.encoding.unit(string(r.window[start:])) == char
}

// ReadAt returns size bytes of a file, or fewer at its end.
func ReadAt(file io.ReaderAt, offset int64, size int) ([]byte, error) {
	data := make([]byte, size)
	n, err := file.ReadAt(data, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return data[:n], err
}
