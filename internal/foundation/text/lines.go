package text

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// maxReusedLine is how much of a long line goes into memory that the next one uses again.
const maxReusedLine = 2 << 20

// Lines reads a stream line by line. It returns a line as soon as its ending arrives, so the stream can be a terminal.
type Lines struct {
	in         *bufio.Reader
	limit      int
	splitAtCR  bool
	check      bool
	afterCR    bool // the last line ended in CR, so an LF that follows belongs to it
	terminated bool
	number     int
	err        error
	start      []byte // of a line that spans several reads
}

// NewLines returns Lines that read text, as Decode does. A line has at most limit bytes.
func NewLines(r io.Reader, limit int) *Lines {
	l := NewByteLines(NewReader(r), limit)
	l.splitAtCR, l.check = true, true
	return l
}

// NewByteLines returns Lines that end only at LF, and keep all other bytes. A line has at most limit bytes.
func NewByteLines(r io.Reader, limit int) *Lines {
	return &Lines{in: bufio.NewReaderSize(r, min(limit+1, 64<<10)), limit: limit}
}

// NewJavaLines returns Lines that end at LF, CRLF or CR, as in Java's BufferedReader, and keep all other bytes. A line has
// at most limit bytes.
func NewJavaLines(r io.Reader, limit int) *Lines {
	l := NewByteLines(r, limit)
	l.splitAtCR = true
	return l
}

// Next returns the next line without its ending, or io.EOF. The line is valid until the next call. The last line needs no
// ending. A line that is too long or not text causes a *LineError. After an error, Next returns it again.
func (l *Lines) Next() ([]byte, error) {
	if l.err != nil {
		return nil, l.err
	}
	line, err := l.read()
	if err == nil && l.check {
		for bytes.HasPrefix(line, []byte(byteOrderMark)) { // files that were joined with cat have several
			line = line[len(byteOrderMark):]
		}
		err = Check(line)
	}
	if err == nil {
		l.number++
		return line, nil
	}
	if _, tooLong := errors.AsType[*LimitError](err); tooLong || errors.Is(err, ErrEncoding) {
		err = &LineError{l.number + 1, err}
	}
	l.err = err
	return nil, err
}

// Number returns the number of the line that Next returned last, counted from 1.
func (l *Lines) Number() int { return l.number }

// Terminated reports whether the line that Next returned last had an ending.
func (l *Lines) Terminated() bool { return l.terminated }

// ending returns the ending of the last line, which must have one. It reads ahead, and so invalidates the line.
func (l *Lines) ending() string {
	if !l.afterCR {
		return "\n"
	}
	if next, _ := l.in.Peek(1); string(next) == "\n" {
		return "\r\n"
	}
	return "\r"
}

// read returns the bytes of the next line.
func (l *Lines) read() ([]byte, error) {
	l.start = l.start[:0]
	var parts [][]byte // after start; a growing slice would need several times the limit before it is refused
	for size := 0; ; {
		if _, err := l.in.Peek(1); err != nil {
			if size == 0 || !errors.Is(err, io.EOF) {
				return nil, err
			}
			l.terminated, l.err = false, io.EOF
			return l.join(parts), nil
		}
		part, _ := l.in.Peek(l.in.Buffered())
		if l.afterCR {
			if l.afterCR = false; part[0] == '\n' {
				_, _ = l.in.Discard(1)
				continue
			}
		}
		end := l.indexEnd(part)
		if l.terminated = end >= 0; l.terminated {
			l.afterCR = part[end] == '\r'
			part = part[:end]
			_, _ = l.in.Discard(1)
		}
		_, _ = l.in.Discard(len(part))
		switch size += len(part); {
		case size > l.limit:
			return nil, &LimitError{int64(l.limit)}
		case l.terminated && size == len(part):
			return part, nil
		case size <= maxReusedLine:
			l.start = append(l.start, part...)
		default:
			parts = append(parts, bytes.Clone(part))
		}

		if l.terminated {
			return l.join(parts), nil
		}
	}
}

// join returns a line that has not arrived at once.
func (l *Lines) join(parts [][]byte) []byte {
	if parts == nil {
		return l.start
	}
	return bytes.Join(append([][]byte{l.start}, parts...), nil)
}

// indexEnd returns the index of the first line ending in b, or -1.
func (l *Lines) indexEnd(b []byte) int {
	end := bytes.IndexByte(b, '\n')
	if !l.splitAtCR {
		return end
	}
	if end >= 0 {
		b = b[:end]
	}
	if cr := bytes.IndexByte(b, '\r'); cr >= 0 {
		return cr
	}
	return end
}
