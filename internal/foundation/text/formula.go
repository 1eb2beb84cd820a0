package text

import (
	"iter"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// formulaSigns start a formula in some spreadsheet.
	formulaSigns = "=+-@＝＋－＠"
	// cellBreaks end a cell if a spreadsheet splits the file at something other than its commas. The quotes around a cell do
	// not prevent that, because they are then in the middle of another cell.
	cellBreaks = ";\t\r\n"
)

// EscapeFormula puts an apostrophe before each sign in a cell at which a spreadsheet would start a formula, whether it splits
// the file at commas, semicolons, tabs or spaces. Numbers stay as they are. The console's lib/csv.ts does the same.
func EscapeFormula(cell string) string {
	var escaped strings.Builder
	done := 0
	for sign := range formulaStarts(cell) {
		escaped.WriteString(cell[done:sign])
		escaped.WriteByte('\'')
		done = sign
	}

	return escaped.String() + cell[done:]
}

// UnescapeFormula undoes EscapeFormula.
func UnescapeFormula(cell string) string {
	if strings.IndexByte(cell, '\'') < 0 {
		return cell
	}

	var plain strings.Builder
	done := 0
	for sign := range formulaStarts(cell) {
		plain.WriteString(strings.TrimSuffix(cell[done:sign], "'"))
		done = sign
	}

	return plain.String() + cell[done:]
}

// formulaStarts returns the index of each sign that can start a formula.
func formulaStarts(cell string) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := nextSign(cell, 0); i >= 0; i = nextSign(cell, i+1) {
			r, _ := utf8.DecodeRuneInString(cell[i:])
			if strings.ContainsRune(formulaSigns, r) && startsFormula(cell[:i], cell[i:]) && !yield(i) {
				return
			}
		}
	}
}

// nextSign returns the next index at which a formula may start, or -1. It passes over the signs within words and dates.
func nextSign[T string | []byte](cell T, from int) int {
	for i := from; i < len(cell); i++ {
		if cellBytes[cell[i]]&mayBeSign == 0 {
			continue
		}
		if i == 0 || cell[i-1] == ';' || cell[i-1] >= utf8.RuneSelf || isPadding(rune(cell[i-1])) {
			return i
		}
	}
	return -1
}

// startsFormula judges the sign at the beginning of rest.
func startsFormula(before, rest string) bool {
	content := strings.TrimRightFunc(before, isPadding)
	padding := before[len(content):]

	switch {
	case strings.HasSuffix(content, ";") || strings.ContainsAny(padding, cellBreaks):
		return true
	case content == "":
		trimmed := strings.TrimSpace(rest)
		_, notNumber := strconv.ParseFloat(trimmed, 64)
		return trimmed == "=" || notNumber != nil && utf8.RuneCountInString(trimmed) > 1
	case strings.Contains(padding, " "):
		// Spaces are everywhere, so this spares what it can: other signs, which LibreOffice does not run, and the = of
		// "a = b", which would be a cell by itself.
		isAlone := strings.HasPrefix(rest, "= ") && !strings.Contains(padding, `"`)
		return rest[0] == '=' && !isAlone
	}
	return false
}

// isPadding reports whether a spreadsheet may drop a character before a formula, as LibreOffice drops NUL. Apostrophes count
// too, so that escaping can be undone.
func isPadding(r rune) bool {
	if r < utf8.RuneSelf {
		return r <= ' ' || r == '"' || r == '\'' || r == 0x7f
	}
	return unicode.In(r, unicode.Z, unicode.Cc, unicode.Cf)
}
