package table

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/protocol/text"
)

// cell is a cell with its line. The zero value is none.
type cell struct {
	line    int
	content string
}

// keepFirst sets c, unless it is set.
func (c *cell) keepFirst(other cell) {
	if c.line == 0 {
		*c = other
	}
}

// reading is what becomes of a column's cells with one decimal separator.
type reading struct {
	numbers  int
	fraction bool // a number has the separator
	misfit   cell // the first that is no number
	changed  cell // the first number that JSON spells in another way
}

func (r *reading) observe(d Decimal, c cell) (number string) {
	number, ok := d.parse(c.content)
	if !ok {
		r.misfit.keepFirst(c)
		return ""
	}

	r.numbers++
	r.fraction = r.fraction || strings.Contains(c.content, string(d))
	if number != c.content {
		r.changed.keepFirst(c)
	}
	return number
}

// column is a column of a table that is read: first what its cells look like, and then its type.
type column struct {
	name      string
	member    []byte       // the name in JSON, with a colon
	unnamed   bool         // its cell in the header is empty
	accepts   schema.Kinds // 0 without a schema
	keepsText bool

	filled, booleans int // how many cells are not empty, and true or false
	point, comma     reading
	ambiguous        cell // the first that is another number with each separator
	ambiguousDate    cell
	escaped          cell // the first formula with an apostrophe before it

	kind    schema.Kinds // Boolean, Number or String
	decimal Decimal
}

func (c *column) observe(at cell) {
	if at.content == "" {
		return
	}

	c.filled++
	if isBoolean(at.content) {
		c.booleans++
	}

	withPoint, withComma := c.point.observe(Point, at), c.comma.observe(Comma, at)
	if withPoint != "" && withComma != "" && withPoint != withComma {
		c.ambiguous.keepFirst(at)
	}

	if text.UnescapeFormula(at.content) != at.content {
		c.escaped.keepFirst(at)
	}
	if c.ambiguousDate.line == 0 && strings.Count(at.content, "/") == 2 {
		if _, err := text.ParseTime(at.content, time.UTC); errors.Is(err, text.ErrAmbiguousDate) {
			c.ambiguousDate = at
		}
	}
}

func (c *column) reading() *reading {
	if c.decimal == Comma {
		return &c.comma
	}
	return &c.point
}

// evident returns the decimal separator that the column's own cells prove.
func (c *column) evident() Decimal {
	switch {
	case c.keepsText:
	case c.point.numbers > c.comma.numbers && c.point.fraction:
		return Point
	case c.comma.numbers > c.point.numbers && c.comma.fraction:
		return Comma
	}
	return Unknown
}

// usualDecimal returns the decimal separator of the columns that have only numbers, if they agree.
func usualDecimal(columns []*column) Decimal {
	usual := Unknown
	for _, c := range columns {
		d := c.evident()
		if d == Unknown || max(c.point.numbers, c.comma.numbers) < c.filled {
			continue
		}
		if usual != Unknown && usual != d {
			return Unknown
		}
		usual = d
	}
	return usual
}

// chooseType sets the kind and the decimal separator. The user chose given, and the table's other columns use usual.
// hasCommas says that commas separate the cells, in which case 1.234 means the same as in JSON.
func (c *column) chooseType(given, usual Decimal, hasCommas bool) error {
	c.decimal = given
	for _, d := range []Decimal{c.evident(), usual} {
		if c.decimal == Unknown {
			c.decimal = d
		}
	}
	guessed := c.decimal == Unknown
	if guessed {
		c.decimal = Point
	}

	c.kind = schema.String
	switch {
	case c.keepsText || c.filled == 0:
	case c.booleans == c.filled:
		c.kind = schema.Boolean
	case c.reading().numbers == c.filled:
		c.kind = schema.Number
	}

	if guessed && c.ambiguous.line > 0 && c.makes(schema.Number) && (!hasCommas || c.point.changed.line > 0) {
		withPoint, _ := Point.parse(c.ambiguous.content)
		withComma, _ := Comma.parse(c.ambiguous.content)
		return &text.LineError{Line: c.ambiguous.line, Err: fmt.Errorf(
			"%s in column %s can be %s or %s; use --decimal point, --decimal comma, or --text-columns to keep it as text",
			c.ambiguous.content, c.name, withPoint, withComma)}
	}
	return nil
}

// makes reports whether the cells that can be of a kind become it. A schema that takes no text gets all of them, so that its
// error names a cell that is at fault.
func (c *column) makes(kind schema.Kinds) bool {
	if c.accepts == 0 {
		return c.kind == kind
	}
	return c.accepts.Has(kind) && (c.kind == kind || !c.accepts.Has(schema.String))
}

// explain tells what the user may not expect of the column.
func (c *column) explain(note func(format string, args ...any)) {
	r := c.reading()
	if c.unnamed && c.filled > 0 {
		note("a column without a name is called %s", c.name)
	}

	switch {
	case c.makes(schema.Number) && r.changed.line > 0:
		number, _ := c.decimal.parse(r.changed.content)
		note("column %s has numbers: %s in line %d is %s (--text-columns keeps them as text)",
			c.name, r.changed.content, r.changed.line, number)
	case c.accepts == 0 && !c.keepsText && r.misfit.line > 0 && 2*r.numbers >= c.filled && !isDigits(r.misfit.content):
		note("column %s stays text, because %.50q in line %d is not a number", c.name, r.misfit.content, r.misfit.line)
	}

	if at := c.ambiguousDate; at.line > 0 {
		note("column %s stays as it is: %.50s in line %d can begin with the day or with the month", c.name, at.content, at.line)
	}
	if at := c.escaped; at.line > 0 {
		note("column %s loses the apostrophes that keep spreadsheets from running formulas, first in line %d", c.name, at.line)
	}
}

// omitsEmpty reports whether an empty cell is left out, so that the schema's default applies.
func (c *column) omitsEmpty() bool {
	if c.accepts == 0 {
		return c.unnamed && c.filled == 0
	}
	return !c.accepts.Has(schema.Null) && !c.accepts.Has(schema.EmptyString)
}

// appendValue appends a cell as JSON.
func (c *column) appendValue(b []byte, content string) []byte {
	switch {
	case content == "" && (c.accepts == 0 || c.accepts.Has(schema.Null)):
		return append(b, "null"...)
	case c.makes(schema.Boolean) && isBoolean(content):
		return append(b, strings.ToLower(content)...)
	case c.makes(schema.Structure) && strings.IndexAny(content, "{[") == 0 && json.Valid([]byte(content)):
		return append(b, content...)
	case c.makes(schema.Number):
		if number, ok := c.decimal.parse(content); ok {
			return append(b, number...)
		}
	}
	return quote(b, text.UnescapeFormula(content))
}

func isBoolean(cell string) bool {
	return strings.EqualFold(cell, "true") || strings.EqualFold(cell, "false")
}
