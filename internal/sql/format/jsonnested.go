package format

import "github.com/klamm/klamm/internal/sql/types"

// This file lets expectedMembers continue through objects and arrays.

// simpleDepth is how many levels of them it reads, and how many further ones it passes.
const simpleDepth = 8

// markSimple lets simpleStruct read the structs in some levels below a reader. Those inside a collection are left out, because
// a record can have any number of them, and their fields have to be counted.
func (r *jsonReader) markSimple(levels int) {
	if levels == 0 {
		return
	}

	for _, field := range r.fields {
		field.isSimple = field.t.Kind == types.KindStruct
		field.markSimple(levels - 1)
	}
}

// simpleStruct returns the value of an object with the members of the last one or nil, and the position after it.
func (r *jsonReader) simpleStruct(data []byte) (_ any, end int) {
	if !r.isSimple || len(r.recent) == 0 {
		return nil, -1
	}

	fields := make(types.Struct, len(r.fields))
	read, at := r.expectedMembers(data, 0, 0, fields)
	if read == 0 || at == len(data) || data[at] != '}' {
		return nil, -1
	}
	return fields, at + 1
}

// nestedEnd is simpleEnd that also passes some levels of objects and arrays, with at most a space after a comma or a colon.
func nestedEnd(data []byte, levels int) int {
	opening := data[0]
	if opening != '{' && opening != '[' {
		return simpleEnd(data)
	}

	closing := opening + '}' - '{' // the same holds for the brackets
	switch {
	case levels == 0 || len(data) < 2:
		return -1
	case data[1] == closing:
		return 2
	}

	for at := 1; ; at = skipSpace(data, at+1) {
		if opening == '{' {
			if at >= len(data) || data[at] != '"' {
				return -1
			}
			if at = itemEnd(data, at, 0); at < 0 || data[at] != ':' {
				return -1
			}
			at = skipSpace(data, at+1)
		}

		switch at = itemEnd(data, at, levels-1); {
		case at < 0:
			return -1
		case data[at] == closing:
			return at + 1
		case data[at] != ',':
			return -1
		}
	}
}

// itemEnd is nestedEnd for a value at a position. It returns -1 unless a byte follows the value.
func itemEnd(data []byte, at, levels int) int {
	rest := data[at:]

	size := 0
	if len(rest) >= windowBytes {
		size = (*window)(rest).skip()
	}
	if size == 0 && len(rest) > 0 {
		size = nestedEnd(rest, levels)
	}

	if size <= 0 || size >= len(rest) {
		return -1
	}
	return at + size
}

func skipSpace(data []byte, at int) int {
	if at < len(data) && data[at] == ' ' {
		return at + 1
	}
	return at
}
