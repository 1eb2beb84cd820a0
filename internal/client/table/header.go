package table

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/text"
)

// sampleRows is how many rows decide which one is the header.
const sampleRows = 1000

// findHeader sets the header. It stays empty if the text has no rows.
func (r *reader) findHeader() error {
	if len(r.Columns) > 0 {
		r.header = text.Row{Line: r.HeaderLine, Cells: r.Columns}
		return nil
	}

	var sample []text.Row
	for row, err := range text.Rows(r.content) {
		if err != nil {
			return err
		}
		if row.Line >= r.HeaderLine {
			row.Cells = slices.Clone(row.Cells)
			sample = append(sample, row)
		}
		if len(sample) == sampleRows {
			break
		}
	}

	switch {
	case r.HeaderLine > 0 && (len(sample) == 0 || sample[0].Line != r.HeaderLine):
		return fmt.Errorf("--header-line %d: no row starts in that line", r.HeaderLine)
	case r.HeaderLine > 0:
		r.header = sample[0]
	case len(sample) > 0:
		return r.guessHeader(sample)
	}
	return nil
}

// guessHeader takes the first row that is as wide as most. What stands above it must look like a title.
func (r *reader) guessHeader(rows []text.Row) error {
	width := usualWidth(rows)
	at := slices.IndexFunc(rows, func(row text.Row) bool { return len(row.Cells) >= width })
	header, titles := rows[at], rows[:at]

	for _, title := range titles {
		if len(title.Cells) > 1 && 2*len(title.Cells) > len(header.Cells) {
			return fmt.Errorf("the header can be line %d, with %d cells, or line %d, with %d; name its line with --header-line",
				title.Line, len(title.Cells), header.Line, len(header.Cells))
		}
	}
	if i := slices.IndexFunc(header.Cells, looksLikeData); i >= 0 {
		return &text.LineError{Line: header.Line, Err: fmt.Errorf("%.100q does not look like the name of a column; "+
			"name the columns with --columns, or use --header-line %d if this is the header", header.Cells[i], header.Line)}
	}

	r.header = header
	if len(titles) > 0 {
		r.Note("the header is in line %d, and the text above it is skipped (--header-line names another line)", header.Line)
	}
	return nil
}

// usualWidth returns the most common number of cells, and of two the larger. Titles can outnumber the rows of a small table, so
// rows of one cell count only if they are all.
func usualWidth(rows []text.Row) int {
	counts := map[int]int{}
	usual := 1
	for _, row := range rows {
		width := len(row.Cells)
		if width == 1 {
			continue
		}

		counts[width]++
		if counts[width] > counts[usual] || counts[width] == counts[usual] && width > usual {
			usual = width
		}
	}

	// A list of one column, in which one line contains a delimiter.
	if len(rows[0].Cells) == 1 && len(rows[len(rows)-1].Cells) == 1 && counts[usual] == 1 {
		return 1
	}
	return usual
}

// fieldName returns the name of the schema's field that a column stands for, or else the column's own. They may differ
// in letter case, and in what separates their words.
func (r *reader) fieldName(column string) (string, error) {
	if _, exact := r.Fields[column]; exact {
		return column, nil
	}

	words := strings.FieldsFunc(column, func(c rune) bool { return c == ' ' || c == '-' || c == '_' })
	for _, spelling := range []string{column, strings.Join(words, "_"), strings.Join(words, "")} {
		var found []string
		for field := range r.Fields {
			if strings.EqualFold(field, spelling) && !slices.Contains(r.header.Cells, field) {
				found = append(found, field)
			}
		}

		slices.Sort(found)
		if len(found) > 1 {
			return "", fmt.Errorf("column %s can be the field %s; spell it as the schema does",
				column, strings.Join(found, " or "))
		}
		if len(found) == 1 {
			return found[0], nil
		}
	}

	return column, nil
}

func looksLikeData(cell string) bool {
	_, withPoint := Point.parse(cell)
	_, withComma := Comma.parse(cell)
	return withPoint || withComma
}
