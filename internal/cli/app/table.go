package app

import (
	"bufio"
	"cmp"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/foundation/text"
)

const (
	columnGap      = 2
	narrowestBreak = 16 // a column is not made narrower than this
)

// Table aligns cells in columns. In a terminal that is too narrow for it, long cells continue on the next line. Nothing
// is written before Flush.
type Table struct {
	w     io.Writer
	width int // of the terminal, 0 without one
	rows  [][]string
}

// NewTable returns an empty Table that is written to w.
func NewTable(w io.Writer) *Table { return &Table{w: w, width: TerminalWidth(w)} }

// Row adds a row. Tabs and newlines in a cell become spaces, and other control characters become a mark, because names
// come from other people and must not control the terminal.
func (t *Table) Row(cells ...string) {
	row := make([]string, len(cells))
	for i, c := range cells {
		row[i] = text.Visible(c)
	}
	t.rows = append(t.rows, row)
}

// Flush writes the table.
func (t *Table) Flush() error {
	// A tabwriter writes each cell and each run of spaces separately.
	out := bufio.NewWriter(t.w)
	w := tabwriter.NewWriter(out, 0, 8, columnGap, ' ', 0)
	limits := t.limits()
	for _, row := range t.rows {
		lines := make([][]string, len(row))
		height := 1
		for i, cell := range row {
			lines[i] = BreakWords(cell, limits[i])
			height = max(height, len(lines[i]))
		}
		for n := range height {
			for i := range row {
				if i > 0 {
					_, _ = io.WriteString(w, "\t")
				}
				if n < len(lines[i]) {
					_, _ = io.WriteString(w, lines[i][n])
				}
			}
			_, _ = io.WriteString(w, "\n")
		}
	}
	t.rows = nil
	return cmp.Or(w.Flush(), out.Flush())
}

// limits returns the width of each column, the widest ones narrowed until the table fits the terminal or no column can
// become narrower.
func (t *Table) limits() (widths []int) {
	for _, row := range t.rows {
		for i, cell := range row {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(cell))
		}
	}
	if t.width == 0 || len(widths) == 0 {
		return widths
	}
	over := (len(widths)-1)*columnGap - t.width
	for _, n := range widths {
		over += n
	}
	for over > 0 {
		widest := slices.Index(widths, slices.Max(widths))
		second := narrowestBreak
		for i, n := range widths {
			if i != widest {
				second = max(second, n)
			}
		}
		less := min(over, max(1, widths[widest]-second))
		if widths[widest]-less < narrowestBreak {
			break
		}
		widths[widest] -= less
		over -= less
	}
	return widths
}

// BreakWords breaks a text between words into lines of at most width characters. A longer word gets a line of its own.
func BreakWords(text string, width int) (lines []string) {
	if utf8.RuneCountInString(text) <= width {
		return []string{text}
	}
	line := ""
	for _, word := range strings.Fields(text) {
		switch {
		case line == "":
			line = word
		case utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) <= width:
			line += " " + word
		default:
			lines, line = append(lines, line), word
		}
	}
	return append(lines, line)
}
