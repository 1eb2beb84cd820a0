package format

import (
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// checkNulls returns an error if the bytes of a row have a value where the row has NULL. Which fields of Protobuf can be absent
// depends on their schema in many ways, so it reads the bytes as any query would.
func (c *schemaCodec) checkNulls(ctx context.Context, row types.Row, data []byte) error {
	if !losesNull(types.Struct(row), nil) {
		return nil
	}

	read := make(types.Row, len(row))
	if _, err := c.Decode(ctx, nil, data, read); err != nil {
		return err
	}

	for i, v := range row {
		if read[i] != nil && losesNull(v, read[i]) {
			return fmt.Errorf("the column %s has a NULL, which Protobuf would turn into zero or an empty value; use coalesce(), "+
				"or for a simple value PROTOBUF_NULLABLE_REPRESENTATION='OPTIONAL' after KEY_ or VALUE_",
				syntax.Spell(c.Columns[i].Name))
		}
	}

	return nil
}

// losesNull reports whether a written value has a NULL that the value read from it lacks. If that is nil as a whole, it reports
// whether there is any NULL to lose.
func losesNull(written, read any) bool {
	if written == nil {
		return true
	}

	after := partsOf(read)
	for i, part := range partsOf(written) {
		switch {
		case i >= len(after) && losesNull(part, nil):
			return true
		case i < len(after) && after[i] != nil && losesNull(part, after[i]):
			return true
		}
	}

	return false
}

// partsOf returns the fields of a struct, the elements of an array, or the values of a map in the order of their keys.
func partsOf(v any) (parts []any) {
	switch v := v.(type) {
	case types.Struct:
		return v
	case []any:
		return v
	case types.Map:
		byKey := func(a, b types.Entry) int { return types.Compare(a.Key, b.Key) }
		for _, e := range slices.SortedFunc(slices.Values(v), byKey) {
			parts = append(parts, e.Value)
		}
	}

	return parts
}
