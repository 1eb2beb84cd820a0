package text

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"strconv"
	"strings"
)

// MaxCSVLine is the size limit of a line of CSV, in bytes.
const MaxCSVLine = 1 << 20

// delimiters are the characters that spreadsheets put between cells, the most common one first.
const delimiters = ",;\t|"

// Row is a row of CSV.
type Row struct {
	Line  int      // where the row starts, counted from 1
	Cells []string // at least one
	Width int      // the number of cells, including the empty ones at the end
}

// DecodeCSV is Decode that keeps the line endings within quotes, which are part of a cell.
func DecodeCSV(b []byte) (string, error) {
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
		if err := checkLineSizes(s); err != nil {
			yield(Row{}, err)
			return
		}
		delimiter, body := findDelimiter(s)
		body = strings.ReplaceAll(body, "\r\n", "\r\r\n") // the reader drops one CR, even within quotes
		r := csv.NewReader(strings.NewReader(body))
		r.Comma, r.FieldsPerRecord, r.TrimLeadingSpace = delimiter, -1, delimiter != '\t'
		for {
			start := r.InputOffset()
			cells, err := r.Read()
			if errors.Is(err, io.EOF) {
				return
			}
			if bad, ok := errors.AsType[*csv.ParseError](err); ok {
				yield(Row{}, &LineError{bad.StartLine, fmt.Errorf("%w; put the cell in quotes, and double the quotes in it", bad.Err)})
				return
			}
			line, _ := r.FieldPos(0)
			source := strings.ReplaceAll(body[start:r.InputOffset()], "\r\n", "\n")
			row := Row{Line: line, Cells: trimCells(cells, source), Width: len(cells)}
			if len(row.Cells) > 0 && !yield(row, nil) {
				return
			}
		}
	}
}

// checkLineSizes refuses a line that exceeds MaxCSVLine.
func checkLineSizes(s string) error {
	number := 0
	for line := range strings.SplitSeq(s, "\n") {
		if number++; len(line) > MaxCSVLine {
			return &LineError{number, &LimitError{MaxCSVLine}}
		}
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
	for _, c := range s[:min(len(s), MaxCSVLine)] {
		switch i := strings.IndexRune(delimiters, c); {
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

// trimCells removes the spaces around cells that have no quotes in source, and the empty cells at the end.
func trimCells(cells []string, source string) []string {
	for i, cell := range cells {
		if trimmed := strings.TrimSpace(cell); trimmed != cell && !strings.Contains(source, quote(cell)) {
			cells[i] = trimmed
		}
	}
	for len(cells) > 0 && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1]
	}
	return cells
}

// quote puts a cell in quotes.
func quote(cell string) string { return `"` + strings.ReplaceAll(cell, `"`, `""`) + `"` }

// FormatRow returns a line of CSV with commas. Unlike encoding/csv, it also quotes the cells that Rows would trim, or that a
// spreadsheet with another delimiter would split.
func FormatRow(cells ...string) string {
	var b strings.Builder
	for i, cell := range cells {
		if i > 0 {
			b.WriteByte(',')
		}
		if strings.ContainsAny(cell, delimiters+"\"\r\n") || strings.TrimSpace(cell) != cell {
			cell = quote(cell)
		}
		b.WriteString(cell)
	}
	return b.String() + "\n"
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
