package iceberg

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/avro"

	"github.com/klamm/klamm/connect"
)

// controlEvent is what a record in a control topic of Apache's sink says about files.
type controlEvent struct {
	group string
	// table is empty for some kinds of events.
	table string
	files int
}

// announces ignores case, as some catalogs do.
func (e controlEvent) announces(name connect.TableName) bool {
	return e.files > 0 && strings.EqualFold(e.table, name.String())
}

// maxEventSchemas is enough for the kinds of events, and for the partition types of some tables.
const maxEventSchemas = 64

// eventDecoder reads the records of a control topic. Each has two fixed bytes, the length of an Avro schema in two more,
// that schema, and a value.
type eventDecoder struct{ schemas map[string]*avro.Schema }

func (d *eventDecoder) decode(record []byte) (event controlEvent, err error) {
	rest, isEvent := bytes.CutPrefix(record, []byte{0xC2, 0x01})
	if !isEvent || len(rest) < 2 || len(rest) < 2+int(binary.BigEndian.Uint16(rest)) {
		return event, errors.New("no schema")
	}

	end := 2 + int(binary.BigEndian.Uint16(rest))
	text, value := rest[2:end], rest[end:]

	schema := d.schemas[string(text)]
	if schema == nil {
		if schema, err = avro.Parse(string(text)); err != nil {
			return event, err
		}
		if d.schemas == nil || len(d.schemas) == maxEventSchemas {
			d.schemas = map[string]*avro.Schema{}
		}
		d.schemas[string(text)] = schema
	}

	var fields map[string]any
	if _, err := schema.Decode(value, &fields); err != nil {
		return event, err
	}
	return eventOf(fields)
}

func eventOf(fields map[string]any) (controlEvent, error) {
	group, hasGroup := fields["group_id"].(string)
	payload, hasPayload := fields["payload"].(map[string]any)
	if !hasGroup || !hasPayload {
		return controlEvent{}, errors.New("no group or no payload")
	}

	data, _ := payload["data_files"].([]any)
	deletes, _ := payload["delete_files"].([]any)
	event := controlEvent{group: group, files: len(data) + len(deletes)}

	if table, hasTable := payload["table_reference"].(map[string]any); hasTable {
		namespace, _ := table["namespace"].([]any)
		for _, level := range namespace {
			event.table += fmt.Sprint(level) + "."
		}
		event.table += fmt.Sprint(table["name"])
	}
	return event, nil
}
