package tail

import (
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Chunk is a piece of a file that begins with a line. A line ends with LF, CRLF or CR.
type Chunk struct {
	// Data holds the bytes of the file.
	Data string
	// AtEnd says that the file ended after Data.
	AtEnd bool
	// OnlyLF makes CR a part of the line in UTF-8.
	OnlyLF bool

	encoding encoding
	next     int // where the next line begins
	nextLF   int // saves searching again in a file whose lines end with CR
}

// Offset returns the number of bytes of Data before the next line.
func (c *Chunk) Offset() int { return c.next }

// Rest returns the number of bytes of Data from the next line on.
func (c *Chunk) Rest() int { return len(c.Data) - c.next }

// Next returns the next line without its ending, or false if no complete line is left. It converts UTF-16 to UTF-8. The line is
// valid UTF-8 only if the file is valid text.
func (c *Chunk) Next() (line string, ok bool) {
	end := c.lineEnd()
	if end < 0 {
		return "", false
	}

	width := c.encoding.width()
	after := end + width
	if c.has(end, '\r') {
		if after+width > len(c.Data) && !c.AtEnd {
			return "", false
		}
		if c.has(after, '\n') {
			after += width
		}
	}

	line = c.encoding.decode(c.Data[c.next:end])
	c.next = after
	return line, true
}

// Exceeds reports whether the next line has more than limit bytes, whether or not it has ended.
func (c *Chunk) Exceeds(limit int) bool {
	if c.Rest() <= limit {
		return false
	}

	end := c.lineEnd()
	return end < 0 || end-c.next > limit
}

// Cut returns up to limit bytes of a line that has not ended, as Next would. It does not divide a character at the limit.
func (c *Chunk) Cut(limit int) string {
	end := min(c.next+limit, len(c.Data))
	if end < len(c.Data) {
		end = c.next + c.encoding.boundary(c.Data[c.next:], limit)
	}

	part := c.encoding.decode(c.Data[c.next:end])
	c.next = end
	return part
}

// SkipZeros skips the zero bytes before the next line. A program that does not append leaves them in a file that was truncated.
func (c *Chunk) SkipZeros() {
	if c.encoding == utf8Text {
		c.next = len(c.Data) - len(strings.TrimLeft(c.Data[c.next:], "\x00"))
	}
}

// lineEnd returns the index of the next CR or LF, or -1.
func (c *Chunk) lineEnd() int {
	if c.encoding != utf8Text {
		for i := c.next; i < len(c.Data); i += 2 {
			if c.has(i, '\n') || c.has(i, '\r') {
				return i
			}
		}
		return -1
	}

	if c.nextLF < c.next {
		c.nextLF = len(c.Data)
		if i := strings.IndexByte(c.Data[c.next:], '\n'); i >= 0 {
			c.nextLF = c.next + i
		}
	}
	if i := strings.IndexByte(c.Data[c.next:c.nextLF], '\r'); i >= 0 && !c.OnlyLF {
		return c.next + i
	}
	if c.nextLF == len(c.Data) {
		return -1
	}
	return c.nextLF
}

func (c *Chunk) has(i int, char rune) bool {
	return i+c.encoding.width() <= len(c.Data) && c.encoding.unit(c.Data[i:]) == char
}

type encoding int

const (
	utf8Text encoding = iota
	utf16LittleEndian
	utf16BigEndian
)

// encodingBytes is how many bytes detectEncoding needs.
const encodingBytes = 4

// detectEncoding recognizes UTF-16 by its byte order mark, or by the zero bytes of two Latin characters.
func detectEncoding(start string) encoding {
	alternates := len(start) >= encodingBytes && (start[0] == 0) == (start[2] == 0) && (start[1] == 0) == (start[3] == 0)

	switch {
	case strings.HasPrefix(start, "\xff\xfe"), alternates && start[0] != 0 && start[1] == 0:
		return utf16LittleEndian
	case strings.HasPrefix(start, "\xfe\xff"), alternates && start[0] == 0 && start[1] != 0:
		return utf16BigEndian
	}
	return utf8Text
}

// markBytes returns the length of the byte order mark at the start of a file.
func (e encoding) markBytes(start string) int {
	const mark = '\uFEFF'

	switch {
	case e == utf8Text && strings.HasPrefix(start, string(mark)):
		return utf8.RuneLen(mark)
	case e != utf8Text && e.unit(start) == mark:
		return e.width()
	}
	return 0
}

// width returns the bytes of a code unit.
func (e encoding) width() int {
	if e == utf8Text {
		return 1
	}
	return 2
}

// unit returns the first code unit of data.
func (e encoding) unit(data string) rune {
	switch e {
	case utf16LittleEndian:
		return rune(data[0]) | rune(data[1])<<8
	case utf16BigEndian:
		return rune(data[0])<<8 | rune(data[1])
	}
	return rune(data[0])
}

// boundary returns the start of the character at an index, which must be at least utf8.UTFMax.
func (e encoding) boundary(data string, i int) int {
	if e == utf8Text {
		for start := i; start > i-utf8.UTFMax; start-- {
			if utf8.RuneStart(data[start]) {
				return start
			}
		}
		return i
	}

	const surrogateMask, highSurrogate = 0xfc00, 0xd800
	i -= i % 2
	if e.unit(data[i-2:])&surrogateMask == highSurrogate {
		i -= 2
	}
	return i
}

// decode converts UTF-16 to UTF-8. What is not UTF-16 becomes a byte that is not UTF-8, so that callers need only one check.
func (e encoding) decode(data string) string {
	if e == utf8Text {
		return data
	}

	const invalid = 0xff
	text := make([]byte, 0, len(data))
	for ; len(data) >= 2; data = data[2:] {
		char := e.unit(data)
		if utf16.IsSurrogate(char) && len(data) >= 4 {
			if pair := utf16.DecodeRune(char, e.unit(data[2:])); pair != utf8.RuneError {
				char = pair
				data = data[2:]
			}
		}

		if utf16.IsSurrogate(char) {
			text = append(text, invalid)
		} else {
			text = utf8.AppendRune(text, char)
		}
	}
	if data != "" {
		text = append(text, invalid)
	}
	return string(text)
}
