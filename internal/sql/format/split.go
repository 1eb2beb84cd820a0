package format

import (
	"bytes"
	"math"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/types"
)

// splitColumn is a used column in the records of one schema.
type splitColumn struct {
	fieldSource
	position int // in the row
	// reader has the column's type, and makes values without allocating for each.
	reader *jsonReader
	// class is others unless the column has the values of its field as they are.
	class valueClass
}

// decodeFields is a shortcut for Decode that builds only the used columns. It reports false, and leaves the row as it was, if
// there may be an error or a mismatch to report. fields may be nil.
func (c *schemaCodec) decodeFields(fields *convert.Fields, into types.Row) bool {
	if fields == nil {
		return false
	}
	if fields.Schema != c.columnsOf && !c.findColumns(fields.Schema) {
		return false
	}

	c.decoded, c.decodedFields, c.mismatch = fields.Schema, len(c.Columns), nil

	for i := range c.columns {
		column := &c.columns[i]
		if column.class != others && !fields.Split[column.index].IsNull {
			into[column.position] = column.plainValue(&fields.Split[column.index])
			continue
		}

		v, err := c.convertField(fields, column)
		if err != nil || c.mismatch != nil {
			for _, filled := range c.columns[:i] {
				into[filled.position] = nil
			}
			return false
		}
		into[column.position] = v
	}
	return true
}

// findColumns prepares for the records of a schema. It reports false if a query that wants all their fields lacks some.
func (c *schemaCodec) findColumns(s *connect.Schema) bool {
	c.columns, c.columnsOf = c.columns[:0], nil

	matched := 0
	for i, source := range c.match(c.json.read.t, s) {
		column := splitColumn{fieldSource: source, position: c.Positions[i], reader: c.json.read.fields[i]}
		if source.index >= 0 {
			column.class = plainClass(s.Fields[source.index].Schema, column.reader.class)
			matched++
		}
		if column.position >= 0 {
			c.columns = append(c.columns, column)
		}
	}

	if c.Guess != nil && c.Guess.AllMembers && matched < len(s.Fields) {
		return false
	}

	c.columnsOf = s
	return true
}

// plainClass returns the class of a column if that takes all values of a schema as they are, and otherwise others.
func plainClass(s *connect.Schema, class valueClass) valueClass {
	var fits bool
	switch class {
	case booleans:
		fits = s.Type == connect.TypeBoolean
	case ints:
		fits = s.Type == connect.TypeInt32
	case bigInts:
		fits = s.Type == connect.TypeInt32 || s.Type == connect.TypeInt64
	case doubles:
		fits = s.Type == connect.TypeFloat32 || s.Type == connect.TypeFloat64
	case texts:
		fits = s.Type == connect.TypeString
	}

	if !fits || !convert.IsPlain(s) {
		return others
	}
	return class
}

func (c *splitColumn) plainValue(f *schema.SplitField) any {
	switch c.class {
	case booleans:
		return f.Number != 0
	case ints:
		return c.reader.ints.Box(int32(f.Number))
	case bigInts:
		return c.reader.bigInts.Box(f.Number)
	case doubles:
		return c.reader.doubles.Box(math.Float64frombits(uint64(f.Number)))
	}

	if v := c.reader.cache.known(f.Text); v != nil {
		return v
	}
	if len(f.Text) <= longestCached && bytes.IndexByte(f.Text, 0) >= 0 { // the cache cannot hold it
		return types.BoxString(f.Text)
	}
	return c.reader.simpleText(f.Text, 0, len(f.Text))
}

func (c *schemaCodec) convertField(fields *convert.Fields, column *splitColumn) (any, error) {
	switch {
	case column.fallback != nil:
		return c.fromConnect(column.fallback.Default, column.fallback, column.reader.t)
	case column.index < 0:
		return nil, nil
	}

	v, err := fields.Value(column.index)
	if err != nil {
		return nil, err
	}
	return c.fromConnect(v, fields.Schema.Fields[column.index].Schema, column.reader.t)
}
