package store

import (
	"bytes"
	"encoding/json"
	"errors"
)

// unmarshal parses a key or a value of an internal topic. It keeps numbers as json.Number, and removes the envelope that
// Java's workers wrote while their internal converters could have schemas.
func unmarshal(data []byte, into any) error {
	if bytes.HasPrefix(data, []byte(`{"schema":`)) {
		var envelope map[string]json.RawMessage
		if json.Unmarshal(data, &envelope) == nil && len(envelope) == 2 && envelope["payload"] != nil {
			data = envelope["payload"]
		}
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	if err := d.Decode(into); err != nil {
		return err
	}
	if d.More() {
		return errors.New("text follows the JSON value")
	}
	return nil
}

// marshal writes JSON as Java does, which leaves <, > and & alone.
func marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// WithNumbers replaces each json.Number in a partition or an offset with an int64, a uint64 or a float64, and returns the map.
func WithNumbers(m map[string]any) map[string]any {
	for key, value := range m {
		m[key] = number(value)
	}
	return m
}

func number(value any) any {
	n, ok := value.(json.Number)
	if !ok {
		return value
	}
	if i, err := n.Int64(); err == nil {
		return i
	}
	var u uint64
	if json.Unmarshal([]byte(n), &u) == nil {
		return u
	}
	f, _ := n.Float64()
	return f
}
