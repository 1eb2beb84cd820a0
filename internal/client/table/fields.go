package table

import (
	"bytes"
	"encoding/json"

	"github.com/klamm/klamm/internal/data/jsonscan"
)

// maxCellNesting is how deep a value may be that becomes a row. It is the limit of encoding/json.
const maxCellNesting = 10_000

// fieldCells takes the cells for some fields out of JSON objects. Null is an empty cell, and a nested value stays JSON. If a name
// is repeated, the last value wins.
type fieldCells struct {
	names   []string
	indexes map[string]int // of the names
	// follows has the index of the field that came after each one in the last object, and ends with the first field's. Most
	// objects are alike, so this saves looking the names up.
	follows []int

	// cells are by index. They are valid until the next call of read, and while its value is.
	cells    [][]byte
	hasOther bool   // the object has a field that is not among the names
	spelled  []byte // memory for the cells that are no part of the value
}

// index returns the index of a field's cell, and adds the field if it is new.
func (f *fieldCells) index(name string) int {
	i, known := f.indexes[name]
	if known {
		return i
	}
	if f.indexes == nil {
		f.indexes = map[string]int{}
		f.follows = []int{0}
	}

	i = len(f.names)
	f.indexes[name] = i
	f.names = append(f.names, name)
	f.follows = append(f.follows, 0)
	f.cells = append(f.cells, nil)
	return i
}

// read sets the cells, and reports whether a value is a JSON object in UTF-8. If not, all are empty.
func (f *fieldCells) read(value []byte) (isObject bool) {
	clear(f.cells)
	f.hasOther = false
	f.spelled = f.spelled[:0]

	s := jsonscan.Scanner{Data: value, MaxDepth: maxCellNesting}
	if s.Peek() != '{' {
		return false
	}

	previous := len(f.names)
	for n := 0; s.More(n, '}'); n++ {
		i, wanted := f.find(s.Key(), previous)
		if !wanted {
			f.hasOther = true
			s.Skip()
			continue
		}

		f.cells[i] = f.cell(&s)
		previous = i
	}

	if s.End() != nil {
		clear(f.cells)
		return false
	}
	return true
}

// find returns the index of a name that comes after the field with the index previous.
func (f *fieldCells) find(name []byte, previous int) (i int, wanted bool) {
	if len(f.names) == 0 {
		return 0, false
	}
	if i = f.follows[previous]; f.names[i] == string(name) {
		return i, true
	}

	if i, wanted = f.indexes[string(name)]; wanted {
		f.follows[previous] = i
	}
	return i, wanted
}

// cell reads a value.
func (f *fieldCells) cell(s *jsonscan.Scanner) []byte {
	start := len(f.spelled)

	switch s.Peek() {
	case '"':
		raw := s.Skip()
		if s.Err != nil {
			return nil
		}
		if bytes.IndexByte(raw, '\\') < 0 {
			return raw[1 : len(raw)-1]
		}

		content, end := jsonscan.AppendUnescaped(f.spelled, raw, 1)
		if end < 0 {
			return []byte(jsonscan.Unquote(raw)) // it replaces half of a surrogate pair
		}
		f.spelled = content
	case '{', '[':
		if raw := s.SkipCompact(); raw != nil {
			return raw
		}

		compact := bytes.NewBuffer(f.spelled)
		_ = json.Compact(compact, s.Skip()) // the scanner has the same error
		f.spelled = compact.Bytes()
	case 'n':
		s.Literal()
		return nil
	default:
		return s.Literal()
	}

	return f.spelled[start:]
}

// fieldNames returns the names of a JSON object's fields in their order, each once. Other values have none.
func fieldNames(value []byte) []string {
	var f fieldCells
	if !eachField(value, maxCellNesting, func(name string, _ []byte) { f.index(name) }) {
		return nil
	}
	return f.names
}
