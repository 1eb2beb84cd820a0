package text

import (
	"bytes"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"unsafe"
)

// MaxCSVLine is the size limit of a line of CSV, in bytes.
const MaxCSVLine = 1 << 20

// delimiters are the characters that spreadsheets put between cells, the most common one first.
const delimiters = ",;\t|"

// Row is a row of CSV.
type Row struct {
	Line  int      // where the row starts, counted from 1
	Cells []string // at least one; Rows reuses the slice for the next row
	Width int      // the number of cells, including the empty ones at the end
}

// DecodeCSV is Decode that keeps the line endings within quotes, which are part of a cell. A table can be large, so the result may
// share the memory of b, which must not change afterwards.
func DecodeCSV(b []byte) (string, error) {
	if isDecoded(b) {
		return unsafe.String(unsafe.SliceData(b), len(b)), nil
	}

	quoted := false
	return decode(b, func(line []byte) bool {
		quoted = quoted != (bytes.Count(line, []byte{'"'})%2 == 1)
		return quoted
	})
}

// Rows returns the rows of CSV in a text that DecodeCSV or Decode returned. The delimiter is a comma, a semicolon, a tab or a bar,
// whichever Excel's line "sep=" names or most lines have. Rows removes spaces around unquoted cells, empty cells at the end
// of a row, and empty rows. Titles and headers are rows like any other. A *LineError ends the sequence.
func Rows(s string) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		parts, err := Parts(s, len(s))
		if err != nil {
			yield(Row{}, err)
		} else if len(parts) > 0 {
			parts[0].Rows(yield)
		}
	}
}

// Part is some consecutive rows of CSV.
type Part struct{ start splitter }

// Parts divides CSV so that several goroutines can read it. Each part but the last has at least so many bytes. Up to the
// first error, they yield the same rows as Rows.
func Parts(s string, bytes int) (parts []Part, err error) {
	if err := checkLineSizes(s); err != nil {
		return nil, err
	}

	delimiter, rest := findDelimiter(s)
	for line := 1; rest != ""; {
		end := rowEnd(rest, bytes)
		parts = append(parts, Part{splitter{text: rest[:end], line: line, delimiter: byte(delimiter)}})
		line += strings.Count(rest[:end], "\n")
		rest = rest[end:]
	}
	return parts, nil
}

// rowEnd returns the end of the row that an index is in. In valid CSV, an even number of quotes comes before it.
func rowEnd(s string, index int) int {
	if index >= len(s) {
		return len(s)
	}

	quotes := strings.Count(s[:index], `"`)
	for line := range strings.Lines(s[index:]) {
		index += len(line)
		quotes += strings.Count(line, `"`)
		if quotes%2 == 0 {
			break
		}
	}
	return index
}

// Rows yields the rows of the part. A *LineError ends them.
func (p Part) Rows(yield func(Row, error) bool) {
	split := p.start

	var cells []string
	for split.pos < len(split.text) {
		line := split.line

		var err error
		if cells, err = split.appendRow(cells[:0]); err != nil {
			yield(Row{}, &LineError{line, fmt.Errorf("%w; put the cell in quotes, and double the quotes in it", err)})
			return
		}

		row := Row{Line: line, Cells: cells, Width: len(cells)}
		for len(row.Cells) > 0 && row.Cells[len(row.Cells)-1] == "" {
			row.Cells = row.Cells[:len(row.Cells)-1]
		}
		if len(row.Cells) > 0 && !yield(row, nil) {
			return
		}
	}
}

// checkLineSizes refuses a line that exceeds MaxCSVLine.
func checkLineSizes(s string) error {
	for start := 0; len(s)-start > MaxCSVLine; {
		end := strings.LastIndexByte(s[start:start+MaxCSVLine+1], '\n')
		if end < 0 {
			return &LineError{strings.Count(s[:start], "\n") + 1, &LimitError{MaxCSVLine}}
		}
		start += end + 1
	}
	return nil
}

// Delimiter returns the delimiter that Rows uses for s.
func Delimiter(s string) rune {
	delimiter, _ := findDelimiter(s)
	return delimiter
}

// findDelimiter returns the delimiter of s, and s with an empty line in place of "sep=".
func findDelimiter(s string) (delimiter rune, body string) {
	first, _, _ := strings.Cut(s, "\n")
	if named, ok := strings.CutPrefix(strings.Trim(first, `"`), "sep="); ok && len(named) == 1 && strings.Contains(delimiters, named) {
		return rune(named[0]), s[len(first):]
	}
	var lines, total [len(delimiters)]int // how many lines have each delimiter, and how often it occurs
	var seen [len(delimiters)]bool
	quoted := false
	for _, c := range []byte(s[:min(len(s), MaxCSVLine)]) {
		if cellBytes[c]&needsQuotes == 0 {
			continue
		}

		switch i := strings.IndexByte(delimiters, c); {
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '\n':
			clear(seen[:])
		case i >= 0:
			if total[i]++; !seen[i] {
				seen[i] = true
				lines[i]++
			}
		}
	}
	best := 0
	for i := range lines {
		if lines[i] > lines[best] || lines[i] == lines[best] && total[i] > total[best] {
			best = i
		}
	}
	return rune(delimiters[best]), s
}

// ParseInt is strconv.ParseInt in base 10 for the cell of a table. It allows spaces around the number, and the ".0" that some
// programs add. It refuses an exponent, with which a spreadsheet has probably dropped digits.
func ParseInt(cell string, bits int) (int64, error) {
	digits, fraction, _ := strings.Cut(strings.TrimSpace(cell), ".")
	if fraction != "0" && fraction != "00" { // 1.000 may be a thousand
		digits = strings.TrimSpace(cell)
	}
	return strconv.ParseInt(digits, 10, bits)
}
