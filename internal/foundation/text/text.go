// Package text reads text as people and their programs save it: in UTF-8 with or without a byte order mark, in UTF-16 with
// one, and with LF, CRLF or CR line endings. Callers get UTF-8 and LF, or an error that names the line and the cause. Every
// function that reads has a limit, and stops reading when the input exceeds it.
package text

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
)

// Limits that suit most callers, in bytes.
const (
	// MaxSecret is for a password or a token.
	MaxSecret = 1 << 20
	// MaxConfig is for settings, keys and certificates.
	MaxConfig = 16 << 20
	// MaxDocument is for files that grow with a cluster, such as plans and offsets.
	MaxDocument = 128 << 20
)

// LimitError reports input that is larger than its reader allows.
type LimitError struct {
	Limit int64 // in bytes
}

// Error implements error.
func (e *LimitError) Error() string {
	switch {
	case e.Limit%(1<<20) == 0:
		return fmt.Sprintf("larger than the limit of %d MiB", e.Limit>>20)
	case e.Limit%(1<<10) == 0:
		return fmt.Sprintf("larger than the limit of %d KiB", e.Limit>>10)
	}
	return fmt.Sprintf("larger than the limit of %d bytes", e.Limit)
}

// LineError is an error in one line of the input.
type LineError struct {
	Line int // counted from 1
	Err  error
}

// Error implements error.
func (e *LineError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }

// Unwrap returns the cause.
func (e *LineError) Unwrap() error { return e.Err }

// ReadFile returns the text of a file of at most limit bytes, as Decode does. Errors are *fs.PathError.
func ReadFile(path string, limit int64) (string, error) {
	b, err := ReadFileBytes(path, limit)
	if err != nil {
		return "", err
	}
	s, err := Decode(b)
	if err != nil {
		return "", &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return s, nil
}

// ReadFileBytes returns the exact bytes of a file of at most limit bytes. Errors are *fs.PathError.
func ReadFileBytes(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() && info.Size() > limit {
		return nil, &fs.PathError{Op: "read", Path: path, Err: &LimitError{limit}}
	}
	b, err := ReadAllBytes(f, limit)
	if _, ok := errors.AsType[*LimitError](err); ok {
		err = &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return b, err
}

// ReadAll returns the text of a stream of at most limit bytes, as Decode does.
func ReadAll(r io.Reader, limit int64) (string, error) {
	b, err := ReadAllBytes(r, limit)
	if err != nil {
		return "", err
	}
	return Decode(b)
}

// ReadAllBytes returns the exact bytes of a stream of at most limit bytes.
func ReadAllBytes(r io.Reader, limit int64) ([]byte, error) {
	b, err := readAll(io.LimitReader(r, limit+1), min(sizeOf(r), limit))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > limit {
		return nil, &LimitError{limit}
	}
	return b, nil
}

// sizeOf returns the size of a regular file, and 0 for other readers.
func sizeOf(r io.Reader) int64 {
	if f, ok := r.(interface{ Stat() (fs.FileInfo, error) }); ok {
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			return info.Size()
		}
	}
	return 0
}

// readAll is io.ReadAll that needs no copy if r has the expected size.
func readAll(r io.Reader, expected int64) ([]byte, error) {
	if expected == 0 {
		return io.ReadAll(r)
	}

	all := bytes.NewBuffer(make([]byte, 0, expected+bytes.MinRead))
	_, err := all.ReadFrom(r)
	return all.Bytes(), err
}

// Decode returns b as UTF-8 with LF line endings and without byte order marks. Bytes that are not text cause a *LineError.
func Decode(b []byte) (string, error) {
	if isDecoded(b) {
		return string(b), nil
	}
	return decode(b, func([]byte) bool { return false })
}

// isDecoded reports whether Decode has nothing to convert or to refuse.
func isDecoded(b []byte) bool {
	return bytes.IndexByte(b, '\r') < 0 && !bytes.Contains(b, []byte(byteOrderMark)) && Check(b) == nil
}

// decode is Decode that asks for each line whether its ending stays as it is.
func decode(b []byte, keepsEnding func(line []byte) bool) (string, error) {
	var s strings.Builder
	s.Grow(len(b))
	lines := NewLines(bytes.NewReader(b), 2*len(b))
	for {
		line, err := lines.Next()
		if errors.Is(err, io.EOF) {
			return s.String(), nil
		}
		if err != nil {
			return "", err
		}
		s.Write(line)
		switch {
		case !lines.Terminated():
		case keepsEnding(line):
			s.WriteString(lines.ending())
		default:
			s.WriteByte('\n')
		}
	}
}

// Transcode does to b what NewReader does, for formats that have their own rules for line endings and other bytes, such as
// Java's properties in Latin-1. A zero byte causes a *LineError. The result may be a part of b.
func Transcode(b []byte) (out []byte, err error) {
	out = bytes.TrimPrefix(b, []byte(byteOrderMark))
	if IsUTF16(b) {
		out, err = io.ReadAll(NewReader(bytes.NewReader(b)))
	}

	if zero := bytes.IndexByte(out, 0); zero >= 0 {
		out, err = out[:zero], errZeroByte
	}
	if err != nil {
		return nil, &LineError{bytes.Count(out, []byte{'\n'}) + 1, err}
	}
	return out, nil
}
