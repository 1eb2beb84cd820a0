package jdbc

import (
	"errors"
	"strings"

	"github.com/klamm/klamm/connect"
)

// change is what a record asks of a table.
type change struct {
	// record has the row as its value, or no value for a delete or a truncation.
	record    *connect.Record
	table     string
	operation string
	// event is the record's change event, or nil.
	event *connect.Struct
}

// ignored says that a record changes no table. It names the key with which the user has asked for that, or is empty if nothing
// is lost.
type ignored string

func (i ignored) Error() string { return "ignored without " + string(i) }

// changeOf returns a badRecord or an ignored error for a record that changes no table. The operation of a row is
// modeAuto if the user has chosen none.
func (o *sinkOptions) changeOf(r *connect.Record) (c change, err error) {
	c = change{record: r, operation: o.insertMode}
	var source *connect.Struct

	switch v := r.Value.(type) {
	case nil:
		c.operation = opDelete
	case *connect.Struct:
		if o.readsEvents && strings.HasSuffix(v.Schema.Name, ".SchemaChangeValue") {
			return c, badRecordf("it describes a change of a schema; leave its topic out of topics or topics.regex")
		}
		if !o.readsEvents && isChangeEvent(v) && o.writes(r.Topic, "after") {
			return c, badRecordf("it is a change event; use the class io.debezium.connector.jdbc.JdbcSinkConnector, " +
				"or the transform ExtractNewRecordState")
		}
		if o.readsEvents && isChangeEvent(v) {
			source, _ = v.Get("source").(*connect.Struct)
			if c, err = o.changeOfEvent(r, v); err != nil {
				return c, err
			}
		}
	default:
		return c, badRecordf("its value is no struct; use a converter that has schemas, such as AvroConverter or " +
			"JsonConverter with schemas.enable=true")
	}

	switch {
	case c.operation == opTruncate && o.truncates == disabled:
		return c, ignored(keyTruncates)
	case c.operation == opDelete && o.deletes == disabled && o.readsEvents:
		return c, ignored(keyDeletes)
	case c.operation == opDelete && o.deletes == disabled:
		return c, badRecordf("it is a tombstone; set delete.enabled=true, or drop tombstones with the transform Filter")
	}

	c.table, err = o.tableName(r.Topic, source)
	if errors.Is(err, errNoSource) && r.Value == nil {
		return c, ignored("") // the event before the tombstone has deleted the row
	}
	if err != nil {
		return c, badRecord{err}
	}
	return c, nil
}

func isChangeEvent(v *connect.Struct) bool {
	return strings.HasSuffix(v.Schema.Name, "Envelope") && v.Schema.FieldIndex("op") >= 0
}

func (o *sinkOptions) changeOfEvent(r *connect.Record, event *connect.Struct) (change, error) {
	c := change{record: new(*r), operation: o.insertMode, event: event}
	c.record.Value = nil

	row, hasRow := event.Get("after").(*connect.Struct)
	switch op := event.Get("op"); {
	case op == "d":
		c.operation = opDelete
	case op == "t":
		c.operation = opTruncate
	case hasRow:
		c.record.Value = row
	default:
		return c, badRecordf("its change event has no row in the field after")
	}
	return c, nil
}
