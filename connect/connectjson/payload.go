package connectjson

import "github.com/klamm/klamm/connect"

// Payload returns the body of a message or a request: strings and bytes as they are, nil for null, and any other value as JSON
// with numeric decimals. The result may alias the value.
func Payload(s *connect.Schema, v any) ([]byte, error) {
	switch v := v.(type) {
	case nil:
		return nil, nil
	case string:
		return []byte(v), nil
	case []byte:
		return v, nil
	}
	return Encoder{NumericDecimals: true}.Append(nil, s, v)
}
