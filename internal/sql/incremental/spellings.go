package incremental

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// spellings counts the ways in which the rows of a group write its key, as '1 mon' or as '30 days'. The group has to
// show one that a row still has. It keeps nothing for other keys.
type spellings struct {
	*index
	data []byte
}

// count applies a change whose key has some values.
func (s *spellings) count(c change, values types.Row) {
	if !slices.ContainsFunc(values, types.HasOtherSpellings) {
		return
	}

	s.data = types.AppendRow(append(s.data[:0], c.data[:c.orderEnd]...), values)
	c.data = s.data
	s.add(c)
}

// first returns an encoded row with the first spelling of a key, or nil if none is kept.
func (s *spellings) first(key []byte, values types.Row) (row []byte) {
	if slices.ContainsFunc(values, types.HasOtherSpellings) {
		s.scan(key, func(e *entry) bool {
			row = slices.Clone(e.row)
			return false
		})
	}

	return row
}
