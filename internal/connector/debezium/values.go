package debezium

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"

	"github.com/klamm/klamm/connect"
)

// Binary returns a new schema for binary columns, and the function that makes its values.
func Binary(config connect.Config) (*connect.Schema, func([]byte) any) {
	asText := map[string]func([]byte) string{
		"base64": base64.StdEncoding.EncodeToString, "base64-url-safe": base64.URLEncoding.EncodeToString, "hex": hex.EncodeToString,
	}[config.String(keyBinaryMode)]
	if asText == nil {
		return &connect.Schema{Type: connect.TypeBytes}, func(data []byte) any { return data }
	}
	return &connect.Schema{Type: connect.TypeString}, func(data []byte) any { return asText(data) }
}

// Point returns a new schema for a point.
func Point() *connect.Schema {
	s := Named(connect.TypeStruct, "data.geometry.Point")
	s.Doc = "Geometry (POINT)"
	s.Fields = []connect.Field{
		Required("x", connect.TypeFloat64), Required("y", connect.TypeFloat64),
		Optional("wkb", connect.TypeBytes), Optional("srid", connect.TypeInt32),
	}
	return s
}

// Tolerate decides about a value that its field cannot hold. It returns nil if the value should become null.
func (e *Events) Tolerate(table TableName, column string, reason error) error {
	mode, name := e.config.String(keyFailureMode), table.String()+"."+column
	if mode == "fail" {
		return fmt.Errorf("column %s: %w; exclude the column, or set %s=warn to get null", name, reason, keyFailureMode)
	}
	if _, isKnown := e.dropped[name]; mode == "warn" && !isKnown {
		text := fmt.Sprintf("the column %s has values that become null: %v", name, reason)
		e.dropped[name] = difference{Table: table, Reason: text}
		e.Differences.Warn(table, text, "event", "connect_value_dropped", "table", table.String(), "column", column)
	}
	return nil
}
