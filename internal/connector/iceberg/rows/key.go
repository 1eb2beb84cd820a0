package rows

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
	"github.com/klamm/klamm/internal/data/values"
)

// The first byte of a [Row.Key].
const (
	keyAbsent  = 0 // no row has this key
	keyVersion = 1
)

const idColumnsRemedy = "name the columns that identify a row in iceberg.tables.default-id-columns"

var errNoKey = errors.New("the record has no key, and the table has one row for each key; " + idColumnsRemedy +
	", or set iceberg.tables.upsert-mode-enabled=false")

// KeyColumns returns [Options.Key] for a new table whose rows have keys like this record's.
func KeyColumns(in *Input) ([]string, error) {
	var names []string
	switch key := in.Key.(type) {
	case nil:
	case *connect.Struct:
		for _, f := range key.Schema.Fields {
			names = append(names, f.Name)
		}
	case map[string]any:
		names = slices.Sorted(maps.Keys(key))
	default:
		names = []string{ColumnKey}
	}

	if len(names) == 0 {
		return nil, errNoKey
	}
	return names, nil
}

// keyColumns returns the columns with these names that exist, ordered by field id.
func keyColumns(root *column, names []string) ([]*column, error) {
	var keys []*column
	for _, name := range names {
		i := root.find(name)
		if i < 0 {
			continue
		}

		c := root.children[i]
		repeats := c.kind == kindList || c.kind == kindMap
		c.walk(func(inner *column) { repeats = repeats || inner.depth > 0 })
		if repeats {
			return nil, c.errorf("a list or a map cannot identify a row; make it a string in %s, or %s",
				KeyTypes, idColumnsRemedy)
		}
		if slices.Contains(keys, c) {
			return nil, errSameName(c)
		}

		keys = append(keys, c)
		c.walk(func(inner *column) { keys = append(keys, inner) })
	}

	slices.SortFunc(keys, func(a, b *column) int { return cmp.Compare(a.field.ID, b.field.ID) })
	return keys, nil
}

// keyPart returns a record's value for one of the key columns.
func keyPart(in *Input, o Options, name string) (slot, error) {
	if o.KeyFromValue && in.Value != nil {
		part, _ := fieldOf(in.Schema, in.Value, name)
		if !hasFields(in.Value) && strings.EqualFold(name, ColumnValue) {
			part = slot{schema: in.Schema, value: in.Value, present: true}
		}

		isName := func(other string) bool { return strings.EqualFold(other, name) }
		if !part.present || slices.ContainsFunc(in.Unavailable, isName) {
			return slot{}, fieldError(name, "it identifies a row, and the record's value lacks it; %s", idColumnsRemedy)
		}
		return part, nil
	}

	if in.Key == nil {
		return slot{}, errNoKey
	}
	if !hasFields(in.Key) && len(o.Key) == 1 && (o.KeyFromValue || name == ColumnKey) {
		return slot{schema: in.KeySchema, value: in.Key, present: true}, nil
	}

	part, fields := fieldOf(in.KeySchema, in.Key, name)
	if !part.present || fields != len(o.Key) && !o.KeyFromValue {
		return slot{}, fmt.Errorf("the record's key does not consist of the fields %.300q, which identify the table's rows; "+
			"change the key with a transform, or write to a new table", o.Key)
	}
	return part, nil
}

// fieldOf returns a field of a struct or an object, and the number of its fields. It prefers the exact name.
func fieldOf(s *connect.Schema, v any, name string) (field slot, fields int) {
	switch v := v.(type) {
	case *connect.Struct:
		i := v.Schema.FieldIndex(name)
		if i < 0 {
			i = slices.IndexFunc(v.Schema.Fields, func(f connect.Field) bool { return strings.EqualFold(f.Name, name) })
		}
		if i >= 0 && i < len(v.Values) {
			field = slot{schema: v.Schema.Fields[i].Schema, value: v.Values[i], present: true}
		}
		return field, len(v.Values)
	case map[string]any:
		_, field.schema = values.Children(s)
		if field.value, field.present = v[name]; field.present {
			return field, len(v)
		}
		for other, member := range v {
			if strings.EqualFold(other, name) {
				field.value, field.present = member, true
			}
		}
		return field, len(v)
	}
	return slot{}, 0
}

// appendKey appends the key of a row. It lists the ids and the values of the key columns that are not null, each in its
// widest type, so that adding, renaming, reordering and widening columns changes no key.
func appendKey(dst []byte, names []string, keys []*column, row cells) []byte {
	if len(names) == 0 {
		return dst
	}

	dst = append(dst, keyVersion)
	var cell format.Cell
	for _, c := range keys {
		row.first(c, &cell)
		if cell.Definition < c.definition {
			continue
		}

		dst = binary.AppendUvarint(dst, uint64(c.field.ID))
		switch c.kind {
		case kindStruct:
		case kindInt, kindLong:
			dst = binary.BigEndian.AppendUint64(dst, uint64(numberOf(cell.Value)))
		case kindFloat, kindDouble:
			dst = binary.BigEndian.AppendUint64(dst, canonicalBits(floatOf(cell.Value)))
		case kindDecimal:
			var buffer [16]byte
			digits := appendSingleValue(buffer[:0], c, cell.Value)
			dst = append(append(dst, byte(len(digits))), digits...)
		default:
			dst = append(binary.AppendUvarint(dst, uint64(len(cell.Value))), cell.Value...)
		}
	}
	return dst
}

// canonicalBits gives every NaN the same bits, because other programs do not keep them when they rewrite a file.
func canonicalBits(f float64) uint64 {
	if math.IsNaN(f) {
		f = math.NaN()
	}
	return math.Float64bits(f)
}
