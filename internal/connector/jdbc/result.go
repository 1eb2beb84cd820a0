package jdbc

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

const (
	// batchBytes ends a batch early.
	batchBytes = 8 << 20
	// maxTieBytes limits a batch that grows because its last rows have the same position.
	maxTieBytes = 64 << 20
	// valueBytes is what a value counts for, besides its text or bytes.
	valueBytes = 64
)

// result streams the rows of one query. It reads one row ahead, to know whether a batch ends between two positions.
type result struct {
	*poller
	rows    *sql.Rows
	cancel  context.CancelFunc
	zones   []*time.Location // of each column
	precise []bool           // of each column, whether it is a timestamp that keeps all its digits
	raw     []any
	targets []any // point to raw
	count   int64
	// inUTC names the columns that the query selects a second time, in UTC, and twins has their indexes.
	inUTC []string
	twins []int

	next         *connect.Struct // nil after the last row
	nextPosition position
	nextBytes    int
}

// start derives the schema, and reads the first row. columns says which of a table's columns allow NULL.
func (r *result) start(columns []database.Column) error {
	types, err := r.rows.ColumnTypes()
	if err != nil {
		return r.db.Wrap("read the columns", err)
	}
	r.raw = make([]any, len(types))
	for i, t := range types {
		r.zones = append(r.zones, r.db.ZoneOf(t.DatabaseTypeName()))
		r.targets = append(r.targets, &r.raw[i])
	}
	types = types[:len(types)-len(r.order())-len(r.inUTC)]

	schema := &connect.Schema{Type: connect.TypeStruct, Name: r.table.Name}
	for _, t := range types {
		field := mapNumeric(r.db.SchemaOf(t), r.config.String("numeric.mapping"))
		precise := field.Name == connect.TimestampName && r.granularity() != logicalTimestamps
		r.precise = append(r.precise, precise)
		if precise {
			field = r.granularity().schema()
		}

		i := r.db.FindColumn(columns, t.Name())
		field.Optional = i < 0 || r.table.Name == "" || columns[i].Nullable
		if schema.FieldIndex(t.Name()) >= 0 {
			return fmt.Errorf("two columns have the name %q; rename one with AS", t.Name())
		}
		schema.Fields = append(schema.Fields, connect.Field{Name: t.Name(), Schema: field})
	}
	// Converters and transforms know a schema by its address.
	if !reflect.DeepEqual(schema, r.schema) {
		r.schema = schema
	}

	for _, name := range r.inUTC {
		r.twins = append(r.twins, schema.FieldIndex(name))
	}
	if err := r.advance(); err != nil {
		return err
	}

	if r.hasMore() && !r.nextPosition.follows(r.position) {
		return errors.New("the database does not compare the mode's columns as times or whole numbers, " +
			"so rows would be repeated; convert the columns in a query")
	}
	return nil
}

// mapNumeric returns the schema that numeric.mapping chooses for a decimal. It returns other schemas as they are.
func mapNumeric(s *connect.Schema, mapping string) *connect.Schema {
	if s.Name != connect.DecimalName || mapping == "none" {
		return s
	}
	precision, _ := strconv.Atoi(s.Parameters[database.PrecisionParameter])
	switch scale, _ := strconv.Atoi(s.Parameters["scale"]); {
	case scale > 0 && (mapping == "best_fit_eager_double" || mapping == "best_fit" && precision < 19):
		return &connect.Schema{Type: connect.TypeFloat64}
	case scale != 0 || precision >= 19:
		return s
	case precision > 9:
		return &connect.Schema{Type: connect.TypeInt64}
	case precision > 4:
		return &connect.Schema{Type: connect.TypeInt32}
	case precision > 2:
		return &connect.Schema{Type: connect.TypeInt16}
	}
	return &connect.Schema{Type: connect.TypeInt8}
}

func (r *result) hasMore() bool { return r.next != nil }

// advance reads the next row.
func (r *result) advance() (err error) {
	if !r.rows.Next() {
		r.next, err = nil, r.rows.Err()
		r.close()
		return r.db.Wrap("read the rows", err)
	}
	if err := r.rows.Scan(r.targets...); err != nil {
		return r.db.Wrap("read the rows", err)
	}
	if r.nextPosition, err = r.positionOf(r.raw); err != nil {
		return err
	}
	for k, i := range r.twins {
		if exact := r.raw[len(r.schema.Fields)+k]; exact != nil && i >= 0 {
			r.raw[i] = exact
		}
	}

	r.next, r.nextBytes = connect.NewStruct(r.schema), 0
	for i, f := range r.schema.Fields {
		if r.next.Values[i], err = r.value(i); err == nil {
			err = r.checkExact(i, r.next.Values[i])
		}
		if err != nil {
			return fmt.Errorf("column %s of the row at %v: %w", f.Name, r.nextPosition.offset(r.clock), err)
		}

		text, _ := r.raw[i].(string)
		data, _ := r.raw[i].([]byte)
		r.nextBytes += valueBytes + len(text) + len(data)
	}
	return nil
}

func (r *result) granularity() granularity {
	return granularity(r.config.String(keyGranularity))
}

// value converts a column of the current row.
func (r *result) value(i int) (_ any, err error) {
	schema := r.schema.Fields[i].Schema
	if r.precise[i] || schema.Name == connect.TimestampName || schema.Name == connect.DateName {
		if r.raw[i], err = r.db.ReadTime(r.raw[i]); err != nil {
			return nil, err
		}
	}

	if !r.precise[i] {
		return database.Value(schema, r.raw[i], r.zones[i])
	}

	// Value knows what counts as null.
	timestamp := connect.TimestampSchema()
	timestamp.Optional = schema.Optional
	if v, err := database.Value(timestamp, r.raw[i], r.zones[i]); v == nil {
		return nil, err
	}

	t, err := database.ParseTime(r.raw[i], r.zones[i])
	if err != nil {
		return nil, err
	}
	return r.granularity().value(t, r.db.Zone)
}

// batch returns about limit rows. It adds the rest of the rows that share the last position, because an offset can only say that
// all of them are copied. If those are too many, its offset stays before them, and a crash would repeat them.
func (r *result) batch(limit int) (records []connect.Record, err error) {
	tied, size := false, 0
	for r.hasMore() && (len(records) < limit && size < batchBytes || tied && size < maxTieBytes) {
		records = append(records, connect.Record{Topic: r.topic, ValueSchema: r.schema, Value: r.next, SourcePartition: r.partition})
		at := r.nextPosition
		size += r.nextBytes
		r.ties.add(at.time)
		if err := r.advance(); err != nil {
			return nil, err
		}
		if tied = r.hasMore() && r.time+r.number != "" && at.equal(r.nextPosition); !tied {
			r.position = at
		}
	}
	if len(records) > 0 {
		records[len(records)-1].SourceOffset = r.position.offset(r.clock)
	}
	r.count += int64(len(records))
	return records, nil
}

func (r *result) close() {
	if r.hasMore() {
		r.cancel() // drivers would read the rest first
	}
	_ = r.rows.Close()
	r.cancel()
}
