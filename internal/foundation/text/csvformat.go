package text

import "bytes"

// What a byte asks of the cell that contains it.
const (
	needsQuotes = 1 << iota
	mayBeSign   // it begins one of formulaSigns
)

// cellBytes has those bits for each byte.
var cellBytes = [256]uint8{
	',': needsQuotes, ';': needsQuotes, '\t': needsQuotes, '|': needsQuotes,
	'"': needsQuotes, '\r': needsQuotes, '\n': needsQuotes,
	'=': mayBeSign, '+': mayBeSign, '-': mayBeSign, '@': mayBeSign, 0xef: mayBeSign,
}

// FormatRow returns a line of CSV with commas. Unlike encoding/csv, it also quotes the cells that Rows would trim, or that a
// spreadsheet with another delimiter would split.
func FormatRow(cells ...string) string {
	var b []byte
	for i, cell := range cells {
		if i > 0 {
			b = append(b, ',')
		}

		content := []byte(cell)
		b = appendCell(b, content, classify(content))
	}
	return string(append(b, '\n'))
}

// AppendSafeCell appends a cell as FormatRow writes it after EscapeFormula.
func AppendSafeCell(b, cell []byte) []byte {
	class := classify(cell)
	if class&mayBeSign != 0 && nextSign(cell, 0) >= 0 {
		cell = []byte(EscapeFormula(string(cell))) // an apostrophe has no class
	}
	return appendCell(b, cell, class)
}

func classify(cell []byte) (class uint8) {
	for _, c := range cell {
		class |= cellBytes[c]
	}
	return class
}

func appendCell(b, cell []byte, class uint8) []byte {
	if class&needsQuotes == 0 && (!mayHaveSpaces(cell) || len(bytes.TrimSpace(cell)) == len(cell)) {
		return append(b, cell...)
	}
	return AppendQuotedCell(b, cell)
}

// AppendQuotedCell appends a cell in quotes.
func AppendQuotedCell(b, cell []byte) []byte {
	b = append(b, '"')
	for {
		end := bytes.IndexByte(cell, '"') + 1
		if end == 0 {
			return append(append(b, cell...), '"')
		}

		b = append(append(b, cell[:end]...), '"')
		cell = cell[end:]
	}
}
