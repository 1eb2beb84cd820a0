package text

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// randomText joins some of the pieces.
func randomText(random *rand.Rand, most int, pieces ...string) string {
	var b strings.Builder
	for range random.IntN(most) {
		b.WriteString(pieces[random.IntN(len(pieces))])
	}
	return b.String()
}

// libraryRows describes the rows that encoding/csv finds in a text without CR.
func libraryRows(s string) (rows []string) {
	r := csv.NewReader(strings.NewReader(s))
	r.Comma = Delimiter(s)
	r.FieldsPerRecord = -1
	r.TrimLeadingSpace = r.Comma != '\t'
	lines := strings.Split(s, "\n")

	for {
		cells, err := r.Read()
		if errors.Is(err, io.EOF) {
			return rows
		}
		if bad, ok := errors.AsType[*csv.ParseError](err); ok {
			return append(rows, fmt.Sprint(bad.StartLine, bad.Err))
		}

		for i := range cells {
			if line, column := r.FieldPos(i); !strings.HasPrefix(lines[line-1][column-1:], `"`) {
				cells[i] = strings.TrimSpace(cells[i])
			}
		}

		width := len(cells)
		for len(cells) > 0 && cells[len(cells)-1] == "" {
			cells = cells[:len(cells)-1]
		}
		if line, _ := r.FieldPos(0); len(cells) > 0 {
			rows = append(rows, fmt.Sprintf("%d %d %q", line, width, cells))
		}
	}
}

func describeRows(parts []Part) (rows []string) {
	for _, part := range parts {
		for row, err := range part.Rows {
			if bad, ok := errors.AsType[*LineError](err); ok {
				return append(rows, fmt.Sprint(bad.Line, errors.Unwrap(bad.Err)))
			}
			rows = append(rows, fmt.Sprintf("%d %d %q", row.Line, row.Width, row.Cells))
		}
	}
	return rows
}

func TestPartsOfAnySizeHaveTheRowsOfTheLibrary(t *testing.T) {
	for seed := range uint64(20_000) {
		random := rand.New(rand.NewPCG(seed, 0))
		d := string(delimiters[random.IntN(len(delimiters))])
		s := randomText(random, 30, d, d, d, "\n", "\n", " ", "\u00a0", "a", "some longer text", "é¢", "\t",
			d+`"x`+d+"\n"+`""y "`+d, "\n"+`""`+"\n", d+` "z"`+"\n", `"`[:min(seed%3, 1)])

		parts, err := Parts(s, random.IntN(len(s)+1))
		if got, want := describeRows(parts), libraryRows(s); err != nil || !slices.Equal(got, want) {
			t.Fatalf("seed %d: %q has the rows %q, %v; want %q", seed, s, got, err, want)
		}
	}
}

func TestOnlyALineAboveTheLimitIsRefused(t *testing.T) {
	longest := strings.Repeat("x", MaxCSVLine)
	if _, err := Parts("a\n"+longest+"\n"+longest, 1); err != nil {
		t.Error(err)
	}

	_, err := Parts("a\n"+longest+"\n\n"+longest+"x\nb", 1)
	if bad, ok := errors.AsType[*LineError](err); !ok || bad.Line != 4 {
		t.Errorf("got %v; want an error in line 4", err)
	}
}

func TestCellsAreEscapedAsIfEachSignWereJudged(t *testing.T) {
	for r := range rune(0x80) {
		if want := r == '"' || r == '\'' || unicode.In(r, unicode.Z, unicode.Cc, unicode.Cf); isPadding(r) != want {
			t.Errorf("is %q padding? want %t", r, want)
		}
	}

	for seed := range uint64(20_000) {
		cell := randomText(rand.New(rand.NewPCG(seed, 0)), 7,
			"=", "+", "-", "@", "＝", "＠", "ａ", "1", "a", " ", "\u00a0", "\u200b", "\x00", ";", ",", "|", "\t", "\n", "\r", `"`, "'")

		want := ""
		for i, r := range cell {
			if strings.ContainsRune(formulaSigns, r) && startsFormula(cell[:i], cell[i:]) {
				want += "'"
			}
			want += string(r)
		}
		if strings.ContainsAny(want, delimiters+"\"\r\n") || strings.TrimSpace(want) != want {
			want = `"` + strings.ReplaceAll(want, `"`, `""`) + `"`
		}

		if got := string(AppendSafeCell(nil, []byte(cell))); got != want {
			t.Fatalf("seed %d: %q becomes %q; want %q", seed, cell, got, want)
		}
	}
}
