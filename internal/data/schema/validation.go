package schema

import "errors"

// ErrUnavailable is wrapped by the error of a validation that could not ask the registry. The record may be valid.
var ErrUnavailable = errors.New("the schema registry is unavailable")

// Validation is what a topic demands of the keys or the values of its records: the id of a schema that is registered under the
// subject that Strategy derives.
type Validation struct {
	Topic    string
	Part     Part
	Strategy Strategy
	// Payload also demands that the data conforms to the schema.
	Payload bool
}
