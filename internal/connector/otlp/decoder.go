package otlp

import (
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"
)

// These limit the memory and the stack that a small request can demand.
const (
	maxValues = 500_000
	maxDepth  = 100
)

// object is a decoded message, as it appears in a record.
type object = map[string]any

// decoder has what the two encodings share.
type decoder struct{ values, depth int }

func decode(body []byte, mediaType string, m *message) (object, error) {
	var d decoder
	read := d.readProtobuf
	if mediaType == jsonType {
		read = d.readJSON
	}

	request, err := read(body, m)
	if refused, ok := errors.AsType[*refusal](err); ok {
		return nil, refused
	} else if err != nil {
		return nil, &refusal{http.StatusBadRequest, fmt.Sprintf("the body is not OTLP in %s: %.300v", mediaType, err)}
	}
	return request.(object), nil
}

// enter begins a message.
func (d *decoder) enter() error {
	d.depth++
	if d.depth > maxDepth {
		return &refusal{http.StatusBadRequest, fmt.Sprintf("the request nests more than %d messages", maxDepth)}
	}
	return nil
}

// leave ends a message, and returns it in its shape.
func (d *decoder) leave(m *message, o object) any {
	d.depth--

	switch m.shape {
	case shapeValue:
		return o["value"]
	case shapeArray:
		values, _ := o["values"].([]any)
		return append([]any{}, values...)
	case shapeMap:
		return child(o, "values")
	}
	return o
}

// set stores the value of a field, or the next element of a list.
func (d *decoder) set(o object, f *field, value any) error {
	d.values++
	if d.values > maxValues {
		return tooLarge(fmt.Sprint(maxValues, " values"))
	}

	switch {
	case f.kind == kindMessage && f.message.shape == shapePair:
		pair := value.(object)
		key, _ := pair["key"].(string)
		child(o, f.name)[key] = pair["value"]
	case f.repeated:
		list, _ := o[f.name].([]any)
		o[f.name] = append(list, value)
	case (f.kind == kindID || f.kind == kindTime) && value == "":
	default:
		o[f.name] = value
	}
	return nil
}

// child returns the object in a field, which it creates if necessary.
func child(o object, name string) object {
	c, ok := o[name].(object)
	if !ok {
		c = object{}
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
		return "NaN"
	case math.IsInf(value, 1):
		return "Infinity"
	case math.IsInf(value, -1):
		return "-Infinity"
	}
	return value
}
