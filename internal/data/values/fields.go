package values

import (
	"strings"

	"github.com/klamm/klamm/connect"
)

// HasFields reports whether a value is a struct or a map.
func HasFields(v any) bool {
	t := TypeOf(v)
	return t == connect.TypeStruct || t == connect.TypeMap
}

// Field returns a field of a struct or a map. Other values have none. defaults may be nil.
func Field(v any, name string, defaults *connect.Defaults) (value any, found bool) {
	switch v := v.(type) {
	case *connect.Struct:
		if i := v.Schema.FieldIndex(name); i >= 0 {
			return defaults.Field(v, i), true
		}
	case map[string]any:
		value, found = v[name]
	case connect.Map:
		for _, entry := range v {
			if entry.Key == name {
				return entry.Value, true
			}
		}
	}
	return value, found
}

// LastHeader returns the value of the last header with a key, or nil.
func LastHeader(headers []connect.Header, key string) (value any) {
	for _, h := range headers {
		if h.Key == key {
			value = h.Value
		}
	}
	return value
}

// ChangeEvent returns a value if it is Debezium's envelope, and otherwise nil.
func ChangeEvent(v any) *connect.Struct {
	event, ok := v.(*connect.Struct)
	if !ok || !strings.HasSuffix(event.Schema.Name, ".Envelope") || event.Schema.FieldIndex("after") < 0 {
		return nil
	}

	return event
}
