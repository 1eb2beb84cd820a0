package table

import (
	"strings"

	"github.com/klamm/klamm/internal/data/jsonscan"
)

const (
	// maxPathDepth is how deep Paths looks into nested objects.
	maxPathDepth = 3
	// maxNesting limits a value that has fields.
	maxNesting = 200
)

// Field returns a field of a JSON object as it is written, or nil. A path such as address.city leads into nested objects, unless
// a field has that very name.
func Field(value []byte, path string) (found []byte) {
	var nested []byte
	isObject := eachField(value, maxNesting, func(name string, field []byte) {
		if name == path {
			found = field
		} else if rest, ok := strings.CutPrefix(path, name+"."); ok && nested == nil {
			nested = Field(field, rest)
		}
	})

	switch {
	case !isObject:
		return nil
	case found == nil:
		return nested
	}
	return found
}

// Paths returns the paths of a JSON object's fields in their order, up to a limit. It lists the fields of a nested object
// instead of the object.
func Paths(value []byte, limit int) (paths []string) {
	var add func(prefix string, object []byte, depth int)
	add = func(prefix string, object []byte, depth int) {
		eachField(object, maxNesting, func(name string, field []byte) {
			switch {
			case len(paths) == limit:
			case field[0] == '{' && depth < maxPathDepth:
				add(prefix+name+".", field, depth+1)
			default:
				paths = append(paths, prefix+name)
			}
		})
	}

	add("", value, 1)
	return paths
}

// eachField passes the fields of an object to each, and reports whether value is a valid object.
func eachField(value []byte, maxDepth int, each func(name string, field []byte)) bool {
	s := jsonscan.Scanner{Data: value, MaxDepth: maxDepth}
	if s.Peek() != '{' {
		return false
	}

	for i := 0; s.More(i, '}'); i++ {
		name := string(s.Key())
		if field := s.Skip(); s.Err == nil {
			each(name, field)
		}
	}
	return s.End() == nil
}
