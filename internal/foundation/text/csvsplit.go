package text

import (
	"encoding/csv"
	"math/bits"
	"strings"
	"unicode/utf8"
	"unsafe"
)

// splitter takes CSV apart as encoding/csv does, but its cells are parts of the text, and it knows which of them had quotes.
type splitter struct {
	text      string
	pos       int
	line      int // of pos, counted from 1
	delimiter byte
}

// appendRow appends the cells of the next row, without the spaces around those that have no quotes.
func (s *splitter) appendRow(cells []string) ([]string, error) {
	for {
		cell, err := s.cell()
		if err != nil {
			return nil, err
		}
		cells = append(cells, cell)

		if s.pos == len(s.text) {
			return cells, nil
		}
		s.pos++

		switch s.text[s.pos-1] {
		case s.delimiter:
		case '\n':
			s.line++
			return cells, nil
		default:
			return nil, csv.ErrQuote
		}
	}
}

// cell reads a cell, and stops before the byte that follows it.
func (s *splitter) cell() (string, error) {
	text := s.text
	end := nextStop(text, s.pos, s.delimiter)

	cell := text[s.pos:end]
	s.pos = end
	if end == len(text) || text[end] != '"' {
		if mayHaveSpaces(cell) {
			cell = strings.TrimSpace(cell)
		}
		return cell, nil
	}

	// Spaces may come before the quotes, except between tabs.
	if cell != "" && (s.delimiter == '\t' || strings.TrimSpace(cell) != "") {
		return "", csv.ErrBareQuote
	}
	return s.quoted()
}

// quoted reads a cell from its opening quote on.
func (s *splitter) quoted() (string, error) {
	text, start := s.text, s.pos+1
	doubled := 0

	for end := nextStop(text, start, '"'); end < len(text); end = nextStop(text, end+1, '"') {
		switch {
		case text[end] == '\n':
			s.line++
		case end+1 < len(text) && text[end+1] == '"':
			doubled++
			end++
		default:
			s.pos = end + 1
			return undouble(text[start:end], doubled), nil
		}
	}

	return "", csv.ErrQuote
}

// nextStop returns the index of the next quote, LF or delimiter, or the length of the text. It looks at eight bytes at once:
// subtracting 1 from each sets the high bit of the first that was 0.
func nextStop(text string, pos int, delimiter byte) int {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080

	for ; pos+8 <= len(text); pos += 8 {
		b := text[pos : pos+8]
		word := uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
			uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56

		marks := ((word ^ '"'*ones) - ones) | ((word ^ '\n'*ones) - ones) | ((word ^ uint64(delimiter)*ones) - ones)
		if marks &= highBits &^ word; marks != 0 {
			return pos + bits.TrailingZeros64(marks)/8
		}
	}

	for pos < len(text) && text[pos] != '"' && text[pos] != '\n' && text[pos] != delimiter {
		pos++
	}
	return pos
}

// undouble returns the content of a cell that has so many pairs of quotes.
func undouble(cell string, pairs int) string {
	if pairs == 0 {
		return cell
	}

	content := make([]byte, len(cell)-pairs)
	from := 0
	for to := range content {
		content[to] = cell[from]
		if cell[from] == '"' {
			from++
		}
		from++
	}
	return unsafe.String(unsafe.SliceData(content), len(content))
}

// mayHaveSpaces reports whether a cell could begin or end with white space.
func mayHaveSpaces[T string | []byte](cell T) bool {
	if len(cell) == 0 {
		return false
	}

	first, last := cell[0], cell[len(cell)-1]
	return first <= ' ' || last <= ' ' || (first|last) >= utf8.RuneSelf
}
