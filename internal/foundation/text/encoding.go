package text

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// byteOrderMark is U+FEFF in UTF-8.
const byteOrderMark = "\xef\xbb\xbf"

// ErrEncoding matches the errors for bytes that are not text.
var ErrEncoding = errors.New("save the file as UTF-8")

var (
	errZeroByte = fmt.Errorf("a zero byte is not text (is it UTF-32, or UTF-16 without a byte order mark?); %w", ErrEncoding)
	errNotUTF16 = fmt.Errorf("the text is UTF-16 with an incomplete character; %w", ErrEncoding)
)

// IsUTF16 reports whether b begins with a byte order mark of UTF-16.
func IsUTF16(b []byte) bool {
	return bytes.HasPrefix(b, []byte("\xff\xfe")) || bytes.HasPrefix(b, []byte("\xfe\xff"))
}

// Check returns an error that matches ErrEncoding if b is not UTF-8, or contains a zero byte.
func Check(b []byte) error {
	if bytes.IndexByte(b, 0) >= 0 {
		return errZeroByte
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

// NewReader returns a reader that removes a byte order mark, and converts what follows one of UTF-16 to UTF-8. All other
// bytes stay as they are. It never waits for more than a line, so r can be a terminal.
func NewReader(r io.Reader) io.Reader {
	return &markReader{in: bufio.NewReader(r)}
}

// markReader looks at the first byte, and spares a stream without a byte order mark the decoder's small buffers.
type markReader struct {
	in     *bufio.Reader
	chosen io.Reader // nil before the first byte
	err    error     // a terminal reports its end only once
}

// Read implements io.Reader.
func (m *markReader) Read(p []byte) (n int, err error) {
	if m.chosen == nil && m.err == nil {
		var first []byte
		first, m.err = m.in.Peek(1)

		m.chosen = m.in
		if m.err == nil && first[0] >= byteOrderMark[0] { // UTF-16's marks begin with higher bytes
			m.chosen = transform.NewReader(m.in, &decoder{Transformer: unicode.BOMOverride(transform.Nop)})
		}
	}

	if m.err == nil {
		n, m.err = m.chosen.Read(p)
	}
	return n, m.err
}

// decoder is BOMOverride that fails where that would replace invalid UTF-16 with U+FFFD.
type decoder struct {
	transform.Transformer
	started, isUTF16 bool
}

// Transform implements transform.Transformer.
func (d *decoder) Transform(dst, src []byte, atEOF bool) (written, read int, err error) {
	mark := 0
	if !d.started {
		d.isUTF16 = IsUTF16(src)
		if d.isUTF16 {
			mark = 2
		} else if bytes.ContainsAny(src, "\r\n") {
			atEOF = true // BOMOverride would wait for a third byte, while whoever typed "y" waits for an answer
		}
	}

	written, read, err = d.Transformer.Transform(dst, src, atEOF)
	d.started = d.started || read > 0
	if !d.isUTF16 || read == 0 {
		return written, read, err
	}

	units := src[mark:read]
	for i, c := range string(dst[:written]) {
		size := min(len(units), 2*utf16.RuneLen(c))
		if unit := string(units[:size]); c == utf8.RuneError && unit != "\xfd\xff" && unit != "\xff\xfd" {
			return i, read - len(units), errNotUTF16
		}
		units = units[size:]
	}
	return written, read, err
}
