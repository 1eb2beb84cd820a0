package text

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// byteOrderMark is U+FEFF in UTF-8.
const byteOrderMark = "\xef\xbb\xbf"

// ErrEncoding matches the errors for bytes that are not text.
var ErrEncoding = errors.New("save the file as UTF-8")

// Encoding is a character encoding.
type Encoding string

// The encodings that Detect tells apart. UTF32 is only recognized, so that an error can name it.
const (
	UTF8    Encoding = "UTF-8"
	UTF16LE Encoding = "UTF-16LE"
	UTF16BE Encoding = "UTF-16BE"
	UTF32   Encoding = "UTF-32"
)

// Detect returns the encoding of a text that starts with head, and the length of its byte order mark. It looks at four
// bytes. Text without a mark is UTF-16 if it starts with two Latin-1 characters in that encoding, and otherwise UTF-8.
func Detect(head []byte) (encoding Encoding, mark int) {
	switch s := string(head[:min(len(head), 4)]); {
	case s == "\xff\xfe\x00\x00", s == "\x00\x00\xfe\xff":
		return UTF32, 4
	case len(s) >= 3 && s[:3] == byteOrderMark:
		return UTF8, 3
	case len(s) >= 2 && s[:2] == "\xff\xfe":
		return UTF16LE, 2
	case len(s) >= 2 && s[:2] == "\xfe\xff":
		return UTF16BE, 2
	case len(s) == 4 && s[0] != 0 && s[1] == 0 && s[2] != 0 && s[3] == 0:
		return UTF16LE, 0
	case len(s) == 4 && s[0] == 0 && s[1] != 0 && s[2] == 0 && s[3] != 0:
		return UTF16BE, 0
	}
	return UTF8, 0
}

// Check returns an error that matches ErrEncoding if b is not UTF-8, or contains a zero byte.
func Check(b []byte) error {
	if bytes.IndexByte(b, 0) >= 0 {
		return fmt.Errorf("a zero byte is not text; %w", ErrEncoding)
	}
	if utf8.Valid(b) {
		return nil
	}
	for column := 1; ; column++ {
		r, size := utf8.DecodeRune(b)
		if r == utf8.RuneError && size == 1 {
			return fmt.Errorf("byte 0x%02x in column %d is not UTF-8; %w", b[0], column, ErrEncoding)
		}
		b = b[size:]
	}
}

// reader is Transcode for a stream.
type reader struct {
	in       *bufio.Reader
	encoding Encoding // empty before the first read
	pending  []byte   // the rest of a character that did not fit
	char     [utf8.UTFMax]byte
	err      error
}

// NewReader returns a reader that does what Transcode does. It never waits for more than a line, so r can be a terminal.
func NewReader(r io.Reader) io.Reader { return &reader{in: bufio.NewReader(r)} }

// Read implements io.Reader.
func (r *reader) Read(p []byte) (n int, err error) {
	if r.encoding == "" {
		r.detect()
	}
	if r.encoding == UTF8 && (r.err == nil || r.in.Buffered() > 0) {
		return r.in.Read(p)
	}
	for n < len(p) {
		if len(r.pending) == 0 {
			if r.err != nil || n > 0 && r.in.Buffered() == 0 {
				break
			}
			var c rune
			if c, r.err = r.readUTF16(); r.err != nil {
				break
			}
			r.pending = utf8.AppendRune(r.char[:0], c)
		}
		copied := copy(p[n:], r.pending)
		n, r.pending = n+copied, r.pending[copied:]
	}
	if n > 0 {
		return n, nil
	}
	return 0, r.err
}

// detect finds the encoding, and skips the byte order mark.
func (r *reader) detect() {
	head, err := r.in.Peek(1)
	for err == nil && len(head) < 4 {
		if head[len(head)-1] == '\n' && r.in.Buffered() == len(head) {
			break // a short line was typed, and its writer waits for an answer
		}
		head, err = r.in.Peek(len(head) + 1)
	}
	encoding, mark := Detect(head)
	_, _ = r.in.Discard(mark) // they are buffered
	r.encoding = encoding
	switch {
	case encoding == UTF32:
		r.err = fmt.Errorf("the text is UTF-32; %w", ErrEncoding)
	case encoding == UTF8:
		r.err = err // Peek has consumed it, and a terminal reports its end only once
	}
}

// readUTF16 reads one character.
func (r *reader) readUTF16() (rune, error) {
	first, err := r.readUnit()
	if err != nil || !utf16.IsSurrogate(first) {
		return first, err
	}
	second, err := r.readUnit()
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	c := utf16.DecodeRune(first, second)
	if c == utf8.RuneError {
		return 0, fmt.Errorf("the text is UTF-16 with half of a surrogate pair; %w", ErrEncoding)
	}
	return c, nil
}

// readUnit reads one code unit of UTF-16.
func (r *reader) readUnit() (rune, error) {
	a, err := r.in.ReadByte()
	if err != nil {
		return 0, err
	}
	b, err := r.in.ReadByte()
	if errors.Is(err, io.EOF) {
		return 0, fmt.Errorf("the text is UTF-16 and ends within a character; %w", ErrEncoding)
	}
	if r.encoding == UTF16LE {
		a, b = b, a
	}
	return rune(a)<<8 | rune(b), err
}
