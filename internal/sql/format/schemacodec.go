package format

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/sql/types"
)

// maxCachedSchemas is how many schemas of its records a codec remembers.
const maxCachedSchemas = 1000

// idBytes is the length of the magic byte and the id of a schema.
const idBytes = 5

// schemaCodec has the formats with a schema. Avro and Protobuf go through Connect's values, as they do in ksqlDB.
type schemaCodec struct {
	Options
	json *jsonCodec

	writer  *schemaWriter
	readers map[schema.Header]*convert.Payloads
	// lastReader is nil, or the one for the last record that has begun with the id of its schema, which is lastPrefix.
	lastReader *convert.Payloads
	lastPrefix [idBytes]byte
	fields     fieldMatcher
	// columns says where the used ones are in the records of the schema columnsOf.
	columns   []splitColumn
	columnsOf *connect.Schema
	buffer    []byte
	// expected has the reader's schema for each part of the columns. It is nil until a record lacks a field.
	expected map[*types.Type]*connect.Schema
	// decoded is the schema of the current record, and mismatch how that record differs from guessed columns.
	decoded  *connect.Schema
	mismatch error
	// decodedFields counts the fields in the structs of the current record.
	decodedFields int
}

// schemaWriter is the schema with which a codec writes.
type schemaWriter struct {
	id       int
	payloads *convert.Payloads
	schema   *connect.Schema
}

// SubjectError says that a codec has no schema to write with, whatever the row.
type SubjectError struct {
	Subject string
	Err     error
}

// Error names the subject and the reason.
func (e *SubjectError) Error() string { return fmt.Sprintf("subject %s: %v", e.Subject, e.Err) }

// Unwrap returns the reason.
func (e *SubjectError) Unwrap() error { return e.Err }

// Prepare finds or registers the schema with which a codec of the options writes. It does nothing for a format without a schema.
func Prepare(ctx context.Context, o Options) error {
	if c, ok := New(o).(*schemaCodec); ok && o.Format != None {
		return c.prepare(ctx)
	}
	return nil
}

func (c *schemaCodec) prepare(ctx context.Context) (err error) {
	if c.writer != nil {
		return nil
	}
	w, err := c.findWriter(ctx)
	if err != nil {
		return &SubjectError{c.Subject(), err}
	}
	if c.writer = w; c.Format == JSONSchema {
		c.json.written = respell(c.json.written, w.schema)
	}
	return nil
}

func (c *schemaCodec) findWriter(ctx context.Context) (*schemaWriter, error) {
	if c.Format.UsesRegistry() && c.Registry == nil {
		return nil, ErrNoRegistry
	}
	if c.SchemaID != 0 {
		return c.registeredWriter(ctx, c.SchemaID)
	}

	var units *SubjectUnits
	if c.PreferLatest && c.Format.UsesRegistry() {
		id, err := c.Registry.Latest(ctx, c.Subject())
		if err == nil {
			var w *schemaWriter
			if w, err = c.registeredWriter(ctx, id); err == nil {
				return w, nil
			}
		}
		if IsOutage(err) {
			return nil, err
		}
		if units, err = c.SubjectUnits(ctx); err != nil {
			return nil, err
		}
	}

	t, text, err := c.derive(units)
	if err != nil {
		return nil, err
	}
	parsed, err := formats.Parse(t, text, nil)
	if err != nil {
		return nil, err
	}
	w, err := newSchemaWriter(parsed, "")
	if err == nil && c.Format.UsesRegistry() {
		w.id, err = c.Registry.Register(ctx, c.Subject(), t, text)
	}
	return w, err
}

// registeredWriter returns the writer for a schema, if that has the format and a field for each column.
func (c *schemaCodec) registeredWriter(ctx context.Context, id int) (*schemaWriter, error) {
	w, err := c.Spec.lookUp(ctx, c.Registry, id)
	if err != nil {
		return nil, err
	}
	if w.id = id; c.Unwrapped && c.Columns[0].Type.Kind != types.KindStruct {
		return w, nil
	}
	for _, column := range c.rowType().Fields {
		if fieldIndex(w.schema, column.Name) < 0 {
			return nil, fmt.Errorf("schema %d has no field for the column %s; remove the column, or choose another schema", id, column.Name)
		}
	}
	return w, nil
}

func (s Spec) lookUp(ctx context.Context, r Registry, id int) (*schemaWriter, error) {
	parsed, err := r.Schema(ctx, HeaderOf(id))
	if err != nil {
		return nil, fmt.Errorf("schema %d: %w", id, err)
	}
	if found := Of(parsed.Type()); found != s.Format {
		return nil, fmt.Errorf("schema %d is for the format %s, not %s; change the format", id, found, s.Format)
	}
	return newSchemaWriter(parsed, s.FullName)
}

func newSchemaWriter(parsed schema.Schema, message string) (w *schemaWriter, err error) {
	w = &schemaWriter{}
	if w.payloads, err = convert.NewPayloads(parsed); err == nil {
		w.schema, err = w.payloads.Schema(message)
	}
	return w, err
}

// Append implements Codec.
func (c *schemaCodec) Append(ctx context.Context, dst []byte, row types.Row) ([]byte, error) {
	if err := c.prepare(ctx); err != nil {
		return nil, err
	}

	first := len(dst)
	if c.Format.UsesRegistry() {
		dst = HeaderOf(c.writer.id).Append(dst)
	}
	if c.Format == JSONSchema {
		return c.json.Append(ctx, dst, row)
	}
	v, err := c.toConnect(c.rowValue(row), c.json.read.t, c.writer.schema)
	if err != nil {
		return nil, err
	}

	start := len(dst)
	if dst, err = c.writer.payloads.Append(dst, c.writer.schema, v); err == nil && c.Format == ProtobufNoSR {
		dst = slices.Delete(dst, start, start+1) // the index of the message
	}
	if err != nil && c.lacksRequiredColumn() {
		return nil, &SubjectError{c.Subject(), err}
	}

	if err == nil && c.KeepsNulls && c.Format.IsProtobuf() {
		err = c.checkNulls(ctx, row, dst[first:])
	}
	return dst, err
}

// lacksRequiredColumn reports whether the writer's schema needs a field that no row has.
func (c *schemaCodec) lacksRequiredColumn() bool {
	sources := c.match(c.json.read.t, c.writer.schema)
	for i, f := range c.writer.schema.Fields {
		hasColumn := slices.ContainsFunc(sources, func(source fieldSource) bool { return source.index == i })
		if !hasColumn && !f.Schema.Optional && f.Schema.Default == nil {
			return true
		}
	}
	return false
}

// Decode implements Codec.
func (c *schemaCodec) Decode(ctx context.Context, header, data []byte, into types.Row) (bool, error) {
	if c.Format == JSONSchema {
		return c.json.Decode(ctx, header, data, into)
	}
	payloads, payload, err := c.reader(ctx, header, data)
	if err != nil {
		return false, err
	}
	if !c.Unwrapped && c.decodeFields(payloads.Fields(payload), into) {
		return true, nil
	}

	c.decodedFields = 0
	c.mismatch = nil
	s, v, err := payloads.Read(payload)
	if err != nil {
		return false, malformedError{err}
	}

	c.decoded = s
	v, err = c.fromConnect(v, s, c.json.read.t)
	if err != nil || v == nil {
		return false, err
	}
	c.Guess.report(c.mismatch)
	if c.Unwrapped {
		v = types.Struct{v}
	}
	for i, field := range v.(types.Struct) {
		c.set(into, i, field)
	}
	return true, nil
}

func (c *schemaCodec) reader(ctx context.Context, header, data []byte) (_ *convert.Payloads, payload []byte, err error) {
	if c.Format == ProtobufNoSR {
		if err := c.prepare(ctx); err != nil {
			return nil, nil, err
		}
		c.buffer = append(append(c.buffer[:0], 0), data...)
		return c.writer.payloads, c.buffer, nil
	}
	if c.lastReader != nil && header == nil && len(data) >= idBytes && [idBytes]byte(data) == c.lastPrefix {
		return c.lastReader, data[idBytes:], nil
	}

	h, payload, err := schema.Split(header, data)
	if err != nil {
		return nil, nil, fmt.Errorf("%w; declare the format in which the topic was written", malformedError{err})
	}
	if c.readers[h] != nil {
		if header == nil && h.Magic == schema.MagicID {
			c.lastReader, c.lastPrefix = c.readers[h], [idBytes]byte(data)
		}
		return c.readers[h], payload, nil
	}
	if c.Registry == nil {
		return nil, nil, ErrNoRegistry
	}
	parsed, err := c.Registry.Schema(ctx, h)
	if err == nil && Of(parsed.Type()) != c.Format {
		err = errors.New("it is for the format " + string(Of(parsed.Type())))
	}
	var payloads *convert.Payloads
	if err == nil {
		payloads, err = convert.NewPayloads(parsed)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("schema %s: %w", h, err)
	}
	if c.Format == Avro && c.expected == nil {
		written, _ := payloads.Schema("") // only other formats can fail
		if lacksFields(written, c.json.read.t) {
			if err := c.loadReaderSchema(ctx); err != nil {
				return nil, nil, err
			}
		}
	}
	if len(c.readers) >= maxCachedSchemas || c.readers == nil {
		c.readers, c.fields = map[schema.Header]*convert.Payloads{}, nil
	}
	c.readers[h] = payloads
	return payloads, payload, nil
}

// respell returns a type whose fields have the names that a schema has for them, and whose times fit it.
func respell(t types.Type, s *connect.Schema) types.Type {
	t.Micro = t.Micro && s.Type == connect.TypeFloat64
	if t.Elem != nil && s.Value != nil {
		t.Elem = new(respell(*t.Elem, s.Value))
	}
	t.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		if j := fieldIndex(s, f.Name); j >= 0 {
			t.Fields[i] = types.Field{Name: s.Fields[j].Name, Type: respell(f.Type, s.Fields[j].Schema)}
		}
	}
	return t
}
