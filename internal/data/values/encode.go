package values

import (
	"errors"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/schema"
)

// ErrRequired is the error for a null that its schema does not allow.
var ErrRequired = errors.New("the value is null, and its schema is not optional and has no default")

// OrDefault returns what to write for a value. A default replaces null if useDefault is set or the schema does not allow null.
func OrDefault(s *connect.Schema, v any, useDefault bool) (any, error) {
	switch {
	case v != nil || s == nil:
		return v, nil
	case s.Default != nil && (useDefault || !s.Optional):
		return s.Default, nil
	case !s.Optional:
		return nil, ErrRequired
	}
	return nil, nil
}

// InField adds the name of a field to the path in an error.
func InField(name string, err error) error {
	if inner, ok := err.(*schema.FieldError); ok {
		return &schema.FieldError{Path: name + "." + inner.Path, Err: inner.Err}
	}
	return &schema.FieldError{Path: name, Err: err}
}

// AppendComma appends the comma before element i of an array or object.
func AppendComma(dst []byte, i int) []byte {
	if i > 0 {
		return append(dst, ',')
	}
	return dst
}

// Children returns the schemas of the keys and the values in a map or array, whose own schema may be nil.
func Children(s *connect.Schema) (key, value *connect.Schema) {
	if s == nil {
		return nil, nil
	}
	return s.Key, s.Value
}
