package iceberg

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// operation is what a record does to a table.
type operation int

const (
	opWrite operation = iota
	opDelete
	opTruncate
)

// change is a record as a table gets it.
type change struct {
	operation operation
	rows.Input
	record *connect.Record
	// isBacklog says that the record was in its partition when the task got that.
	isBacklog bool
}

// badRecord says why a table can never take a record.
type badRecord struct{ error }

func (b badRecord) Unwrap() error { return b.error }

// changeReader turns records into changes.
type changeReader struct {
	detector *unavailable.Detector
	// operationField is the value of keyOperation.
	operationField string
}

// read sets c from a record. An error means that the record is bad.
func (cr changeReader) read(r *connect.Record, upserts bool, c *change) error {
	*c = change{record: r, Input: rows.Input{
		Schema:    r.ValueSchema,
		Value:     r.Value,
		KeySchema: r.KeySchema,
		Key:       r.Key,
		Partition: r.Origin.Partition,
		Offset:    r.Origin.Offset,
		Timestamp: r.Timestamp,
	}}
	if !upserts {
		return cr.detector.Check(r)
	}

	var err error
	switch {
	case r.Value == nil:
		c.operation = opDelete
	case isEvent(r.Value):
		err = c.readEvent()
	case cr.operationField != "":
		err = c.readOperation(cr.operationField)
	}

	if err != nil || c.operation != opWrite {
		return err
	}
	return c.findGaps(cr.detector.GapsOf(r))
}

// isEvent reports whether a value is one of Debezium's change events, with or without its schema.
func isEvent(value any) bool {
	switch v := value.(type) {
	case *connect.Struct:
		return strings.HasSuffix(v.Schema.Name, "Envelope") && v.Schema.FieldIndex("op") >= 0 && v.Schema.FieldIndex("after") >= 0
	case map[string]any:
		source, _ := v["source"].(map[string]any)
		return v["op"] != nil && source["connector"] != nil
	}
	return false
}

// readEvent replaces a change event with its row. For a delete, it uses the old row, which may have the key's columns.
func (c *change) readEvent() error {
	event, part := c.Value, "after"

	switch op := fieldOf(event, "op"); op {
	case "c", "r", "u":
	case "d":
		c.operation, part = opDelete, "before"
	case "t":
		c.operation = opTruncate
	default:
		return errors.New("its change event is no insert, update, delete or truncation; drop it with the transform Filter")
	}

	c.Schema, c.Value = nil, fieldOf(event, part)
	if row, ok := c.Value.(*connect.Struct); ok {
		c.Schema = row.Schema
	}

	if c.operation == opWrite && c.Value == nil {
		return errors.New("its change event has no row in the field after")
	}
	return nil
}

func (c *change) readOperation(field string) error {
	c.Ignore = field

	op, _ := fieldOf(c.Value, field).(string)
	switch strings.ToUpper(op) {
	case "I", "INSERT", "U", "UPDATE", "C", "R":
	case "D", "DELETE":
		c.operation = opDelete
	default:
		return fmt.Errorf("its field %q is not I, U or D; check %s", field, keyOperation)
	}
	return nil
}

// findGaps names the fields that change data capture has left out, because they have not changed.
func (c *change) findGaps(gaps unavailable.Gaps) error {
	if _, found := gaps.Find(c.Value); !found {
		return nil
	}

	names := fieldNames(c.Value)
	if len(names) == 0 {
		return unavailable.Error("", "the value has no fields")
	}

	for _, name := range names {
		value := fieldOf(c.Value, name)
		if gaps.Has(name, value) {
			c.Unavailable = append(c.Unavailable, name)
		} else if inner, found := gaps.FindInside(value); found {
			return unavailable.Error(inner, "it is only a part of a column")
		}
	}
	return gaps.CheckNames(func() []string { return names })
}

// fieldOf returns nil if the value has no such field.
func fieldOf(value any, name string) any {
	switch v := value.(type) {
	case *connect.Struct:
		return v.Get(name)
	case map[string]any:
		return v[name]
	}
	return nil
}

func fieldNames(value any) (names []string) {
	switch v := value.(type) {
	case *connect.Struct:
		for _, f := range v.Schema.Fields {
			names = append(names, f.Name)
		}
	case map[string]any:
		names = slices.Sorted(maps.Keys(v))
	}
	return names
}
