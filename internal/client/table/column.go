package table

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/foundation/text"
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

// observe takes a cell, and the number that it is with the separator d, or "".
func (r *reading) observe(d Decimal, c cell, number string) {
	if number == "" {
		r.misfit.keepFirst(c)
		return
	}

	r.numbers++
	r.fraction = r.fraction || strings.IndexByte(c.content, d[0]) >= 0
	if number != c.content {
		r.changed.keepFirst(c)
	}
}

// column is a column of a table that is read: first what its cells look like, and then its type.
type column struct {
	name      string
	member    []byte       // the name in JSON, with a colon
	unnamed   bool         // its cell in the header is empty
	accepts   schema.Kinds // 0 without a schema
	keepsText bool
	times     *times // nil unless the field is a date or a time

	filled, booleans int // how many cells are not empty, and true or false
	point, comma     reading
	ambiguous        cell // the first that is another number with each separator
	ambiguousDate    cell
	escaped          cell // the first formula with an apostrophe before it

	kind     schema.Kinds // Boolean, Number or String
	verbatim schema.Kinds // Number or String if that is all that its cells have to become, and otherwise 0
	decimal  Decimal
}

func (c *column) observe(at cell) {
	if at.content == "" {
		return
	}

	c.filled++
	if c.times != nil {
		c.times.observe(at.content)
		return
	}

	at.content = c.normalize(at.content)
	if isInteger(at.content) { // nothing below applies to it
		c.point.numbers++
		c.comma.numbers++
		return
	}
	if isBoolean(at.content) {
		c.booleans++
	}

	if c.escaped.line == 0 && len(text.UnescapeFormula(at.content)) != len(at.content) {
		c.escaped.keepFirst(at)
	}

	if first := at.content[0] | 0x20; first >= 'a' && first <= 'z' { // it is neither a number nor a date
		c.point.misfit.keepFirst(at)
		c.comma.misfit.keepFirst(at)
		return
	}

	withPoint, _ := Point.parse(at.content)
	withComma, _ := Comma.parse(at.content)
	c.point.observe(Point, at, withPoint)
	c.comma.observe(Comma, at, withComma)
	if withPoint != "" && withComma != "" && withPoint != withComma {
		c.ambiguous.keepFirst(at)
	}

	if withPoint == "" && c.ambiguousDate.line == 0 && strings.Count(at.content, "/") == 2 {
		if _, err := text.ParseTime(at.content, time.UTC); errors.Is(err, text.ErrAmbiguousDate) {
			c.ambiguousDate = at
		}
	}
}

// needsNumber reports whether the field takes numbers and no text, so that no cell is an identifier.
func (c *column) needsNumber() bool {
	return c.accepts.Has(schema.Number) && !c.accepts.Has(schema.String)
}

func (c *column) normalize(content string) string {
	if c.needsNumber() {
		return normalizeNumber(content)
	}
	return content
}

// number returns a cell as a JSON number.
func (c *column) number(content string) (string, bool) {
	content = c.normalize(content)
	if number, ok := c.decimal.parse(content); ok {
		return number, true
	}

	isLong := isDigits(strings.TrimPrefix(content, "-"))
	return content, isLong && c.needsNumber()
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

	switch {
	case c.accepts != 0:
	case c.kind == schema.Number && c.reading().changed.line == 0, c.kind == schema.String && c.escaped.line == 0:
		c.verbatim = c.kind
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

	if c.times != nil && c.times.zoneless.line > 0 {
		note("column %s has times without a zone, first in line %d; they are read as local time",
			c.name, c.times.zoneless.line)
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

// canRefuse reports whether appendValue can fail. In other columns, the schema refuses what does not fit.
func (c *column) canRefuse() bool {
	return c.times != nil || c.accepts&^schema.Null == schema.Number|schema.Decimal
}

// appendValue appends a cell as JSON.
func (c *column) appendValue(b []byte, at cell) ([]byte, error) {
	content := at.content
	switch {
	case content == "" && (c.accepts == 0 || c.accepts.Has(schema.Null)):
		return append(b, "null"...), nil
	case c.times != nil:
		return c.times.appendValue(b, at)
	case c.verbatim == schema.Number:
		return append(b, content...), nil
	case c.verbatim == schema.String:
		return quote(b, content), nil
	case c.makes(schema.Boolean) && isBoolean(content):
		return append(b, strings.ToLower(content)...), nil
	case c.makes(schema.Structure) && isStructure(content):
		return append(b, content...), nil
	case c.makes(schema.Number):
		if number, ok := c.number(content); ok {
			return append(b, number...), nil
		}
	}

	if c.canRefuse() {
		return b, fmt.Errorf("%.100q is not a number; write one such as -1234%s50, or leave the cell empty",
			content, c.decimal)
	}
	return quote(b, text.UnescapeFormula(content)), nil
}

func isStructure(cell string) bool {
	return strings.IndexAny(cell, "{[") == 0 && json.Valid([]byte(cell))
}

func isBoolean(cell string) bool {
	return len(cell) == len("true") && strings.EqualFold(cell, "true") ||
		len(cell) == len("false") && strings.EqualFold(cell, "false")
}
