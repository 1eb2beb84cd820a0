package rows

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/schema"
)

// table evolves as the sink does.
type table struct {
	testing.TB
	options Options
	schema  *ice.Schema
	encoder *Encoder
}

func newTable(t testing.TB, o Options, fields ...ice.NestedField) *table {
	tb := &table{TB: t, options: o}
	if len(fields) > 0 {
		tb.use(ice.NewSchema(0, fields...))
	}
	return tb
}

func (t *table) use(s *ice.Schema) {
	t.Helper()
	t.schema = s
	t.encoder = must(NewEncoder(s, ice.PartitionSpec{}, t.options))
}

// encode encodes the first input.
func (t *table) encode(inputs ...Input) (row Row, err error) {
	t.Helper()
	if t.encoder != nil {
		if err := t.encoder.Encode(&inputs[0], &row); !errors.Is(err, ErrEvolve) {
			return row, err
		}
	}

	evolved, err := Evolve(t.schema, 0, inputs, t.options)
	if errors.Is(err, ErrEvolve) {
		t.Fatalf("Evolve asks to evolve: %v", err)
	} else if err != nil {
		return row, err
	}

	t.use(evolved)
	if err := t.encoder.Encode(&inputs[0], &row); err != nil {
		t.Fatalf("the record does not fit after Evolve: %v", err)
	}
	return row, nil
}

func (t *table) write(rows ...Row) *File {
	w := t.encoder.NewWriter(t.TempDir())
	for _, row := range rows {
		w.Add(row.Data)
	}

	f := must(w.Finish())
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// read returns the rows of a file as show does.
func (t *table) read(f io.ReaderAt, size int64) (shown []string) {
	t.Helper()
	err := t.encoder.Read(f, size, func(position int64, data []byte) error {
		if position != int64(len(shown)) {
			t.Errorf("row %d has the position %d", len(shown), position)
		}
		shown = append(shown, t.show(data))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return shown
}

// columns lists the top-level columns, except for the metadata.
func (t *table) columns() string {
	var list []string
	for i, c := range t.encoder.root.children {
		if !t.encoder.metadata.has(i) {
			list = append(list, showType(c))
		}
	}
	return strings.Join(list, " ")
}

func showType(c *column) string {
	text := c.field.Name + ":" + strings.ReplaceAll(c.typeName(), " ", "")
	if !c.isLeaf() {
		var inner []string
		for _, child := range c.children {
			inner = append(inner, showType(child))
		}
		text += "<" + strings.Join(inner, " ") + ">"
	}
	if c.field.Required {
		text += "!"
	}
	return text
}

// show assembles a row from its cells, without the metadata columns and the fields that are null.
func (t *table) show(data []byte) string {
	a := assembler{}
	for len(data) > 0 {
		var cell format.Cell
		data = cell.Cut(data)
		a[cell.Leaf] = append(a[cell.Leaf], cell)
	}

	var fields []string
	for i, c := range t.encoder.root.children {
		if text := a.value(c); text != "null" && !t.encoder.metadata.has(i) {
			fields = append(fields, c.field.Name+"="+text)
		}
	}
	for leaf, rest := range a {
		if len(rest) > 0 {
			t.Errorf("leaf %d has %d cells too many", leaf, len(rest))
		}
	}
	slices.Sort(fields)
	return strings.Join(fields, " ")
}

// assembler has the remaining cells of each leaf.
type assembler map[int][]format.Cell

func (a assembler) value(c *column) string {
	first := a[c.firstLeaf][0]
	isEmpty := (c.kind == kindList || c.kind == kindMap) && first.Definition == c.definition
	if c.isLeaf() || isEmpty || first.Definition < c.definition {
		for leaf := c.firstLeaf; leaf < c.endLeaf; leaf++ {
			if other := a[leaf][0]; other.Definition != first.Definition {
				return "leaves disagree"
			}
			a[leaf] = a[leaf][1:]
		}
	}

	var parts []string
	switch {
	case first.Definition < c.definition:
		return "null"
	case isEmpty:
		return "[]"
	case c.isLeaf():
		return showValue(c, first.Value)
	case c.kind == kindStruct:
		for _, child := range c.children {
			if text := a.value(child); text != "null" {
				parts = append(parts, child.field.Name+"="+text)
			}
		}
		slices.Sort(parts)
		return "{" + strings.Join(parts, " ") + "}"
	}

	for len(parts) == 0 || len(a[c.firstLeaf]) > 0 && a[c.firstLeaf][0].Repetition == c.depth+1 {
		for _, child := range c.children {
			parts = append(parts, a.value(child))
		}
	}
	return "[" + strings.Join(parts, " ") + "]"
}

func showValue(c *column, value []byte) string {
	switch c.kind {
	case kindBoolean:
		return fmt.Sprint(value[0] == 1)
	case kindFloat, kindDouble:
		return fmt.Sprint(floatOf(value))
	case kindString:
		return fmt.Sprintf("%q", value)
	case kindBinary, kindFixed, kindUUID:
		return "0x" + hex.EncodeToString(value)
	case kindDecimal:
		return connect.Decimal{Unscaled: schema.FromTwosComplement(appendSingleValue(nil, c, value)), Scale: c.scale}.String()
	}
	return fmt.Sprint(numberOf(value))
}

func contents(f *File) []byte {
	var all bytes.Buffer
	must(all.ReadFrom(io.NewSectionReader(f, 0, f.Size())))
	return all.Bytes()
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func optional(t connect.Type) *connect.Schema { return &connect.Schema{Type: t, Optional: true} }

func named(t connect.Type, name string) *connect.Schema {
	return &connect.Schema{Type: t, Name: name, Optional: true}
}

func avroLogical(t connect.Type, name string) *connect.Schema {
	return &connect.Schema{Type: t, Parameters: map[string]string{convert.LogicalTypeParameter: name}}
}

func decimalSchema(precision, scale int) *connect.Schema {
	s := connect.DecimalSchema(scale)
	s.Optional = true
	s.Parameters[precisionParameter] = fmt.Sprint(precision)
	return s
}

// structOf takes a name, a schema and a value for each field.
func structOf(parts ...any) *connect.Struct {
	record := &connect.Struct{Schema: optional(connect.TypeStruct)}
	for part := range slices.Chunk(parts, 3) {
		f := connect.Field{Name: part[0].(string), Schema: part[1].(*connect.Schema)}
		record.Schema.Fields = append(record.Schema.Fields, f)
		record.Values = append(record.Values, part[2])
	}
	return record
}

func recordOf(parts ...any) Input {
	value := structOf(parts...)
	return Input{Schema: value.Schema, Value: value}
}

func wantError(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want one with %q", err, text)
	}
}

func wantEqual[T comparable](t testing.TB, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}
