package table

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/text"
)

// wholeValue is the column that has a record's value as one cell.
const wholeValue = "%v"

// part is a column that is not a field of the value.
type part struct {
	name string
	of   func(*kgo.Record) string
}

// partOf returns the part of a record that a verb of franz-go's record format stands for.
func partOf(verb string) (p part, ok bool) {
	switch verb {
	case "%t":
		return part{"topic", func(r *kgo.Record) string { return r.Topic }}, true
	case "%p":
		return part{"partition", func(r *kgo.Record) string { return strconv.Itoa(int(r.Partition)) }}, true
	case "%o":
		return part{"offset", func(r *kgo.Record) string { return strconv.FormatInt(r.Offset, 10) }}, true
	case "%d":
		return part{"timestamp", func(r *kgo.Record) string { return r.Timestamp.UTC().Format("2006-01-02T15:04:05.000Z") }}, true
	case "%k":
		return part{"key", func(r *kgo.Record) string { return string(r.Key) }}, true
	case wholeValue:
		return part{"value", func(r *kgo.Record) string { return string(r.Value) }}, true
	}
	return part{}, false
}

// Writer formats records as CSV, with a column for each field of their values, and with formulas made harmless. Only one
// goroutine may use it.
type Writer struct {
	columns []string
	chosen  bool // by the user, who wants no other fields
	started bool // the header has been written
}

// NewWriter returns a Writer of these columns: names of fields, or %t, %p, %o, %d, %k and %v for the topic, partition, offset,
// timestamp, key and whole value. Without any, the columns are the fields of the first record, or its value if that is no object.
func NewWriter(columns []string) (*Writer, error) {
	for _, name := range columns {
		if _, known := partOf(name); !known && (name == "" || len(name) == 2 && name[0] == '%') {
			return nil, fmt.Errorf("%q is not a column; use names of fields, or %%t, %%p, %%o, %%d, %%k and %%v", name)
		}
	}
	return &Writer{columns: columns, chosen: len(columns) > 0}, nil
}

// Append appends a record's row to b, and the header before the first. It fails for a record that would lose a part of its value.
func (w *Writer) Append(b []byte, r *kgo.Record) ([]byte, error) {
	names, cells, isObject := fieldsOf(r.Value)
	if len(w.columns) == 0 {
		w.columns = names
	}
	if len(w.columns) == 0 {
		w.columns = []string{wholeValue}
	}

	if err := w.checkFit(names, isObject || r.Value == nil); err != nil {
		return b, err
	}

	row := make([]string, len(w.columns))
	for i, name := range w.columns {
		row[i] = cells[name]
		if p, ok := w.part(name); ok {
			row[i] = p.of(r)
		}
		if !utf8.ValidString(row[i]) || strings.Contains(row[i], "\x00") && !isObject {
			return b, errors.New("it is not text; use --decode if it has a schema, or else --key hex or --value hex")
		}
	}

	if !w.started {
		w.started = true
		b = appendRow(b, w.header())
	}
	return appendRow(b, row), nil
}

// part is partOf, except for a field that merely has the name of a verb.
func (w *Writer) part(column string) (part, bool) {
	p, ok := partOf(column)
	return p, ok && (w.chosen || len(w.columns) == 1 && column == wholeValue)
}

// checkFit returns an error if a value with these fields has no place in the columns.
func (w *Writer) checkFit(names []string, hasFields bool) error {
	isField := func(column string) bool {
		_, isPart := w.part(column)
		return !isPart
	}
	if slices.Contains(w.columns, wholeValue) || !slices.ContainsFunc(w.columns, isField) {
		return nil
	}
	if !hasFields {
		return errors.New("its value is not a JSON object in UTF-8; add %v to --columns to get whole values")
	}
	if w.chosen {
		return nil
	}

	added := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(w.columns, name) })
	if len(added) > 0 {
		return fmt.Errorf("it has the field %.100q, which the first record lacks; name all columns with --columns %.1000s",
			added[0], strings.Join(slices.Concat(w.columns, added), ","))
	}
	return nil
}

func (w *Writer) header() []string {
	names := slices.Clone(w.columns)
	for i, column := range names {
		if p, ok := w.part(column); ok {
			names[i] = p.name
		}
	}
	return names
}

func appendRow(b []byte, cells []string) []byte {
	for i := range cells {
		cells[i] = text.EscapeFormula(cells[i])
	}
	return append(b, text.FormatRow(cells...)...)
}

// fieldsOf returns the names of a JSON object's fields in their order, and a cell for each. Null is an empty cell, and a nested
// value stays JSON.
func fieldsOf(value []byte) (names []string, cells map[string]string, isObject bool) {
	if !bytes.HasPrefix(bytes.TrimSpace(value), []byte{'{'}) || !utf8.Valid(value) || !json.Valid(value) {
		return nil, nil, false
	}

	// The value is valid, so none of these calls can fail.
	decoder := json.NewDecoder(bytes.NewReader(value))
	_, _ = decoder.Token()
	cells = map[string]string{}
	for decoder.More() {
		token, _ := decoder.Token()
		var raw json.RawMessage
		_ = decoder.Decode(&raw)

		name := token.(string)
		if _, repeated := cells[name]; !repeated {
			names = append(names, name)
		}
		cells[name] = cellOf(raw)
	}
	return names, cells, true
}

func cellOf(raw json.RawMessage) string {
	var s string
	if json.Unmarshal(raw, &s) == nil { // a string, or null
		return s
	}

	var compact bytes.Buffer
	_ = json.Compact(&compact, raw) // it is valid
	return compact.String()
}
