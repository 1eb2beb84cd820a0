package mapping

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

// ErrFieldNotRegistered means that a value has a field that its registered schema lacks.
var ErrFieldNotRegistered = errors.New("the registered schema lacks the field; add it there, or drop it with ReplaceField")

func isInvalidInName(r rune) bool {
	return r != '_' && (r < '0' || r > '9') && (r|0x20 < 'a' || r|0x20 > 'z')
}

// Scrubber makes the names of fields and types valid in Avro and Protobuf, if it is true.
type Scrubber bool

// Name returns the name to use.
func (on Scrubber) Name(name string) string {
	if !on || name == "" {
		return name
	}
	name = strings.Map(func(r rune) rune {
		if isInvalidInName(r) {
			return '_'
		}
		return r
	}, url.QueryEscape(name))
	if c := name[0] | 0x20; c < 'a' || c > 'z' {
		return "x" + name
	}
	return name
}

// FullName is Name for each part of a name with dots.
func (on Scrubber) FullName(name string) string {
	parts := strings.Split(name, ".")
	for i, part := range parts {
		parts[i] = on.Name(part)
	}

	return strings.Join(parts, ".")
}

// Check returns an error unless a name is valid.
func (on Scrubber) Check(name string) error {
	if name = on.Name(name); name == "" || strings.ContainsFunc(name, isInvalidInName) || name[0] <= '9' {
		return fmt.Errorf("the name %q is not allowed; rename it with a transform, or set the converter's scrub.invalid.names=true", name)
	}
	return nil
}

// Sources returns, for each name, the index of the struct's field with that name, or -1. It returns an error if the struct has a
// field that the names lack, because its values would be lost.
func (on Scrubber) Sources(s *connect.Schema, names []string) ([]int, error) {
	indexes := slices.Repeat([]int{-1}, len(names))
	for i, f := range s.Fields {
		j := slices.Index(names, on.Name(f.Name))
		if j < 0 {
			return nil, values.InField(f.Name, ErrFieldNotRegistered)
		}
		indexes[j] = i
	}
	return indexes, nil
}
