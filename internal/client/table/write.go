package table

import (
	"bytes"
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
	name   string
	append func([]byte, *kgo.Record) []byte
}

// partOf returns the part of a record that a verb of franz-go's record format stands for.
func partOf(verb string) (p part, ok bool) {
	switch verb {
	case "%t":
		return part{"topic", func(b []byte, r *kgo.Record) []byte { return append(b, r.Topic...) }}, true
	case "%p":
		return part{"partition", func(b []byte, r *kgo.Record) []byte { return strconv.AppendInt(b, int64(r.Partition), 10) }}, true
	case "%o":
		return part{"offset", func(b []byte, r *kgo.Record) []byte { return strconv.AppendInt(b, r.Offset, 10) }}, true
	case "%d":
		return part{"timestamp", func(b []byte, r *kgo.Record) []byte { return text.AppendMillis(b, r.Timestamp) }}, true
	case "%k":
		return part{"key", func(b []byte, r *kgo.Record) []byte { return append(b, r.Key...) }}, true
	case wholeValue:
		return part{"value", func(b []byte, r *kgo.Record) []byte { return append(b, r.Value...) }}, true
	}
	return part{}, false
}

// Writer formats records as CSV, with a column for each field of their values, and with formulas made harmless. Only one
// goroutine may use it.
type Writer struct {
	columns []string
	chosen  bool // by the user, who wants no other fields
	started bool // the header has been written

	// The first record sets these.
	sources     []source // of the columns
	fields      fieldCells
	needsObject bool // the fields are all that a row has of its value

	partCell []byte
}

// source is where a column gets its cells: from a part of the record, or else from a field.
type source struct {
	part
	field int // an index in the Writer's fields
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
	if w.sources == nil {
		w.plan(r.Value)
	}

	isObject := w.fields.read(r.Value)
	if err := w.checkFit(r.Value, isObject); err != nil {
		return b, err
	}

	row := b
	if !w.started {
		row = w.appendHeader(row)
	}

	for _, from := range w.sources {
		if from.append == nil {
			row = append(text.AppendSafeCell(row, w.fields.cells[from.field]), ',')
			continue
		}

		w.partCell = from.append(w.partCell[:0], r)
		if !utf8.Valid(w.partCell) || !isObject && bytes.IndexByte(w.partCell, 0) >= 0 {
			return b, errors.New("it is not text; use --decode if it has a schema, or else --key hex or --value hex")
		}
		row = append(text.AppendSafeCell(row, w.partCell), ',')
	}

	w.started = true
	row[len(row)-1] = '\n'
	return row, nil
}

// plan finds the source of each column. Unless the user has chosen them, they are the fields of the first value.
func (w *Writer) plan(first []byte) {
	if len(w.columns) == 0 {
		w.columns = fieldNames(first)
	}
	if len(w.columns) == 0 {
		w.columns = []string{wholeValue}
	}

	for _, column := range w.columns {
		// A field may merely have the name of a verb.
		if p, ok := partOf(column); ok && (w.chosen || len(w.columns) == 1 && column == wholeValue) {
			w.sources = append(w.sources, source{part: p})
		} else {
			w.sources = append(w.sources, source{part: part{name: column}, field: w.fields.index(column)})
		}
	}

	w.needsObject = len(w.fields.names) > 0 && !slices.Contains(w.columns, wholeValue)
}

// checkFit returns an error if the value whose fields have been read has no place in the columns.
func (w *Writer) checkFit(value []byte, isObject bool) error {
	switch {
	case !w.needsObject || value == nil:
		return nil
	case !isObject:
		return errors.New("its value is not a JSON object in UTF-8; add %v to --columns to get whole values")
	case w.chosen || !w.fields.hasOther:
		return nil
	}

	added := slices.DeleteFunc(fieldNames(value), func(name string) bool { return slices.Contains(w.columns, name) })
	return fmt.Errorf("it has the field %.100q, which the first record lacks; name all columns with --columns %.1000s",
		added[0], strings.Join(slices.Concat(w.columns, added), ","))
}

func (w *Writer) appendHeader(b []byte) []byte {
	for _, from := range w.sources {
		b = append(text.AppendSafeCell(b, []byte(from.name)), ',')
	}

	b[len(b)-1] = '\n'
	return b
}
