package debezium

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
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

// Inexact is the error that comes with a value which only approximates the database's. It is the value that Debezium writes.
type Inexact string

// Error returns what the value lacks, and the remedy.
func (e Inexact) Error() string { return string(e) }

// Approximation returns what stands for a value that was converted with an error: itself if that is [Inexact], or else null.
func Approximation(value any, err error) any {
	if _, isInexact := errors.AsType[Inexact](err); err != nil && !isInexact {
		return nil
	}

	return value
}

// Tolerate decides about a value that its field cannot hold. It returns nil if the event should get the [Approximation].
// source is the field of that name in the event.
func (e *Events) Tolerate(table TableName, column string, source *connect.Struct, reason error) error {
	mode, name := e.config.String(keyFailureMode), table.String()+"."+column
	if mode == "skip" {
		return nil
	}

	cause := fmt.Sprintf("the column %s has a value that its field cannot hold: %v", name, reason)
	if mode == "fail" {
		remedy := "exclude the column, or set " + keyFailureMode + "=warn to get null or the nearest value for all such values"
		if err := e.AskOperator(connect.Loss{Position: name + " " + locate(source), Cause: cause, Remedy: remedy}); err != nil {
			return err
		}
	}

	if _, isKnown := e.dropped[name]; !isKnown {
		e.dropped[name] = difference{Table: table, Reason: cause}
		e.Differences.Warn(table, cause, "event", "connect_value_dropped", "table", table.String(), "column", column)
	}
	return nil
}

// locate says where an event is, in words that hold after a restart. A snapshot does not keep its place in the log.
func locate(source *connect.Struct) string {
	switch {
	case source == nil || source.Get("snapshot") != nil:
		return "in a snapshot"
	case source.Schema.FieldIndex("txId") >= 0:
		return fmt.Sprint("in transaction ", source.Get("txId"))
	case source.Get("gtid") != nil:
		return fmt.Sprint("in transaction ", source.Get("gtid"))
	}
	return fmt.Sprint("at ", source.Get("file"), ":", source.Get("pos"))
}
