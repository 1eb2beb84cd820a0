// Package otlpdata decodes the logs, metrics and traces of OpenTelemetry's protocol, in Protobuf and in JSON.
//
// It decodes one log record, data point or span at a time, with one table of fields for both encodings. Generated code
// builds a whole request at once, in which two bytes can become hundreds, and has no way to limit that.
package otlpdata

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxDepth limits the stack that a small request can demand.
	maxDepth = 100
	// valueBytes covers a value in a map or a slice, including the room that these keep for growth.
	valueBytes = 200
	// textCopies covers a string that is repaired, unescaped or written in hexadecimal.
	textCopies = 2
)

// ErrTooManyValues says that a part of a request exceeds Decoder.MaxValues.
var ErrTooManyValues = errors.New("an item has too many values")

var errTooDeep = fmt.Errorf("the request nests more than %d messages", maxDepth)

// Object is a decoded message. Its fields have the protocol's names. Attributes are an Object of plain values, and
// times and ids are strings.
type Object = map[string]any

// Base64 is a value of bytes.
type Base64 string

// NonFinite is a double that JSON lacks: "NaN", "Infinity" or "-Infinity".
type NonFinite string

// Decoder decodes one request. It cannot be used after an error.
type Decoder struct {
	// JSON selects that encoding instead of Protobuf.
	JSON bool
	// MaxValues limits the values of an item together with its scope and resource. An attribute counts as four.
	MaxValues int
	// Repair makes UTF-8 of a string in Protobuf that is not. If it is nil, such a string stays as it is.
	Repair func(string) string
	// Memory grows to cover the most that is decoded at a time.
	Memory budget.Reservation

	held  usage
	depth int
}

// usage is the size of the decoded objects that are still in use.
type usage struct{ values, bytes int }

// stream stands in an Object for a list that Each decodes.
type stream struct {
	field  *field
	parent []byte // the encoded message that has the list
}

// Decode returns a request, which refers to data. Only [Decoder.Each] decodes and checks its list "resources", their
// "scopes", their "items", and the "data_points" in a metric's data.
func (d *Decoder) Decode(data []byte, s Signal) (Object, error) {
	read := d.readProtobuf
	if d.JSON {
		read = d.readJSON
	}

	request, err := read(data, s.request)
	if err != nil {
		return nil, err
	}
	return request.(Object), nil
}

// Each decodes the elements of one of the lists that Decode names, and stops at the first error. A nil list is empty.
// visit may change an element, but must not keep it. A list can be read again, which takes no further memory.
func (d *Decoder) Each(list any, visit func(Object) error) error {
	s, ok := list.(stream)
	if !ok {
		return nil
	}

	before := d.held
	deliver := func(element any, err error) error {
		if err != nil {
			return fmt.Errorf("%s: %w", s.field.protoName, err)
		}

		err = visit(element.(Object))
		d.held = before
		return err
	}

	if d.JSON {
		return d.eachJSON(s, deliver)
	}
	return d.eachProtobuf(s, deliver)
}

// hold accounts for memory before it is allocated.
func (d *Decoder) hold(bytes int) error {
	d.held.bytes += bytes
	return d.Memory.Grow("the decoded request", d.held.bytes)
}

// enter begins a message.
func (d *Decoder) enter() error {
	d.depth++
	if d.depth > maxDepth {
		return errTooDeep
	}
	return nil
}

// leave ends a message, and returns it in its shape.
func (d *Decoder) leave(m *message, o Object) any {
	d.depth--

	switch m.shape {
	case shapeValue:
		return o["value"]
	case shapeArray:
		values, _ := o["values"].([]any)
		return append([]any{}, values...)
	case shapeMap:
		return Child(o, "values")
	}
	return o
}

// set stores the value of a field, or the next element of a list.
func (d *Decoder) set(o Object, f *field, value any) error {
	d.held.values++
	if d.held.values > d.MaxValues {
		return ErrTooManyValues
	}
	if err := d.hold(valueBytes); err != nil {
		return err
	}

	switch {
	case f.kind == kindMessage && f.message.shape == shapePair:
		pair := value.(Object)
		key, _ := pair["key"].(string)
		Child(o, f.name)[key] = pair["value"]
	case f.repeated:
		list, _ := o[f.name].([]any)
		o[f.name] = append(list, value)
	case (f.kind == kindID || f.kind == kindTime) && value == "":
	default:
		o[f.name] = value
	}
	return nil
}

// Child returns the object in a field, which it creates if necessary.
func Child(o Object, name string) Object {
	c, ok := o[name].(Object)
	if !ok {
		c = Object{}
		o[name] = c
	}
	return c
}

// formatTime returns "" for 0, which means that the time is unknown.
func formatTime(nanos uint64) string {
	if nanos == 0 {
		return ""
	}
	return time.Unix(int64(nanos/1e9), int64(nanos%1e9)).UTC().Format("2006-01-02T15:04:05.000000000Z")
}

// formatDouble returns the numbers that JSON lacks as strings, as Protobuf's JSON does.
func formatDouble(value float64) any {
	switch {
	case math.IsNaN(value):
		return NonFinite("NaN")
	case math.IsInf(value, 1):
		return NonFinite("Infinity")
	case math.IsInf(value, -1):
		return NonFinite("-Infinity")
	}
	return value
}
