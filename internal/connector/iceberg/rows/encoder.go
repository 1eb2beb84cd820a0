package rows

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
)

// gapLevel is the repetition level of the cells of an unavailable value.
const gapLevel = 0xff

// Encoder turns records into rows of one schema. Only one goroutine at a time may call Encode, EncodeKey and Fill.
type Encoder struct {
	*layout
	options     Options
	partitioner *partitioner
	keys        []*column // the key columns that the table has, by field id
	metadata    metadataColumns
	keyColumn   int // the index of ColumnKey, or -1

	// These describe the record that is being encoded.
	data       []byte
	slots      []slot  // a stack, with the fields of the record and of each struct around the current value
	entries    []entry // a stack, with the entries of each map around the current value
	starts     []int   // where each top-level column begins in data
	valuesOnly bool    // what a schema declares is no reason to evolve
	decimal    decimalScratch
	scratch    []byte
}

// metadataColumns has the indexes of the columns for a record's position and time, or -1.
type metadataColumns struct{ partition, offset, timestamp int }

// NewEncoder returns an encoder for a table's schema and partition spec.
func NewEncoder(schema *ice.Schema, spec ice.PartitionSpec, o Options) (*Encoder, error) {
	l, err := newLayout(schema, o.Types)
	if err != nil {
		return nil, err
	}

	e := &Encoder{
		layout:    l,
		options:   o,
		metadata:  findMetadata(l.root),
		keyColumn: l.root.find(ColumnKey),
		starts:    make([]int, len(l.root.children)),
	}
	if e.keys, err = keyColumns(l.root, o.Key); err != nil {
		return nil, err
	}
	if e.partitioner, err = newPartitioner(l, spec); err != nil {
		return nil, err
	}
	return e, nil
}

// findMetadata ignores a column of another type, which its user meant for something else.
func findMetadata(root *column) metadataColumns {
	find := func(name string, kinds ...kind) int {
		if i := root.find(name); i >= 0 && slices.Contains(kinds, root.children[i].kind) {
			return i
		}
		return -1
	}
	return metadataColumns{
		partition: find(ColumnPartition, kindInt, kindLong),
		offset:    find(ColumnOffset, kindLong),
		timestamp: find(ColumnTimestamp, kindTimestampTz),
	}
}

func (m metadataColumns) has(i int) bool {
	return i == m.partition || i == m.offset || i == m.timestamp
}

// Encode encodes a record. An error that is not [ErrEvolve] means that the record is bad.
func (e *Encoder) Encode(in *Input, row *Row) error {
	e.valuesOnly = e.options.FixedSchema
	e.begin(row)
	slots := e.pushSlots(len(e.root.children))

	if err := e.gatherValue(in, slots); err != nil {
		return err
	}
	if err := e.gatherKey(in, slots); err != nil {
		return err
	}

	row.HasGaps = false
	for i, c := range e.root.children {
		e.starts[i] = len(e.data)

		var err error
		switch s := &slots[i]; {
		case e.metadata.has(i):
			err = e.putMetadata(c, in, s)
		case s.gap:
			row.HasGaps = true
			e.putNulls(c, levels{repetition: gapLevel})
		default:
			err = e.put(c, s.schema, s.value, levels{})
		}
		if err != nil {
			return err
		}
	}

	row.Data = e.data
	row.Key = appendKey(row.Key[:0], e.options.Key, e.keys, cells{row.Data, e.starts})

	var err error
	row.Partition, err = e.partitioner.partition(cells{row.Data, e.starts})
	return err
}

// EncodeKey sets only row.Key. If no row of the table can have the key, it is one that matches nothing.
func (e *Encoder) EncodeKey(in *Input, row *Row) error {
	// A key of a wider type still matches if its value fits the column.
	e.valuesOnly = true
	e.begin(row)

	err := e.putKey(in)
	row.Data = e.data[:0]

	switch {
	case errors.Is(err, ErrEvolve):
		row.Key = append(row.Key[:0], keyAbsent)
	case err != nil:
		return err
	default:
		row.Key = appendKey(row.Key[:0], e.options.Key, e.keys, cells{data: e.data})
	}
	return nil
}

// Fill replaces the gaps of a row with the values in the Data of an older row, and sets HasGaps and Partition again.
// Gaps that both have remain. If old is nil, the gaps become null; that is [ErrEvolve] for a required column.
func (e *Encoder) Fill(row *Row, old []byte) error {
	filled := e.scratch[:0]
	hasGaps := false

	data := row.Data
	for _, c := range e.root.children {
		var own, older []byte
		own, data = cutColumn(data, c)
		older, old = cutColumn(old, c)

		switch {
		case !isGap(own):
			filled = append(filled, own...)
		case len(older) > 0:
			filled = append(filled, older...)
			hasGaps = hasGaps || isGap(older)
		case c.field.Required:
			return c.errorf("%w: the value is unavailable, and the column is required", ErrEvolve)
		default:
			filled = appendNulls(filled, c, levels{})
		}
	}
	e.scratch = filled

	// The old data may follow the row's in one buffer, so the row must not grow into it.
	row.Data = append(slices.Clip(row.Data)[:0], filled...)
	row.HasGaps = hasGaps

	var err error
	row.Partition, err = e.partitioner.partition(cells{data: row.Data})
	return err
}

// PartitionValues returns the values of a [Row.Partition] by partition field id, for a manifest.
func (e *Encoder) PartitionValues(partition string) map[int]any {
	return e.partitioner.values(partition)
}

func (e *Encoder) begin(row *Row) {
	e.data = row.Data[:0]
	e.slots = e.slots[:0]
	e.entries = e.entries[:0]
}

// gatherValue assigns the fields of a record's value to the top-level columns.
func (e *Encoder) gatherValue(in *Input, slots []slot) error {
	skip := skipped{ignore: in.Ignore, unavailable: in.Unavailable}

	var err error
	switch {
	case hasFields(in.Value):
		err = e.gather(e.root, in.Schema, in.Value, slots, skip)
	case in.Value != nil:
		err = e.assign(e.root, ColumnValue, slot{schema: in.Schema, value: in.Value}, slots)
	}
	if err != nil {
		return err
	}

	for _, name := range in.Unavailable {
		if i := e.root.find(name); i >= 0 {
			slots[i] = slot{gap: true}
		}
	}
	return nil
}

// gatherKey assigns a record's key to its columns, after the value has been assigned.
func (e *Encoder) gatherKey(in *Input, slots []slot) error {
	if len(e.options.Key) == 0 {
		return e.gatherAppendKey(in, slots)
	}

	for _, name := range e.options.Key {
		part, err := keyPart(in, e.options, name)
		if err != nil {
			return err
		}

		i := e.root.find(name)
		if i < 0 {
			if err := e.checkUnknown(e.root, name, part); err != nil {
				return err
			}
			continue
		}

		c := e.root.children[i]
		if e.metadata.has(i) {
			return errReserved(name)
		}
		if !e.valuesOnly && declaresWider(c, part.schema) {
			return errWider(c)
		}
		if slots[i].present && !e.options.KeyFromValue {
			if err := e.checkEqual(c, part, slots[i]); err != nil {
				return err
			}
		}
		slots[i] = part
	}
	return nil
}

func (e *Encoder) gatherAppendKey(in *Input, slots []slot) error {
	key := slot{schema: in.KeySchema, value: in.Key}

	switch {
	case in.Key == nil || e.keyColumn < 0 && e.options.FixedSchema:
		return nil
	case e.keyColumn < 0:
		return e.checkUnknown(e.root, ColumnKey, key)
	case slots[e.keyColumn].present:
		return errReserved(ColumnKey)
	}
	slots[e.keyColumn] = key
	return nil
}

// checkEqual compares a field of the key with the value's field of the same name, as the column would store them.
func (e *Encoder) checkEqual(c *column, key, value slot) error {
	if err := e.put(c, key.schema, key.value, levels{}); err != nil {
		return err
	}
	middle := len(e.data)
	if err := e.put(c, value.schema, value.value, levels{}); err != nil {
		return err
	}

	if !bytes.Equal(e.data[:middle], e.data[middle:]) {
		return c.errorf("the record's key and value differ in it; rename one of them with the transform ReplaceField")
	}
	e.data = e.data[:0]
	return nil
}

// putKey appends the cells of the key columns alone.
func (e *Encoder) putKey(in *Input) error {
	for _, name := range e.options.Key {
		part, err := keyPart(in, e.options, name)
		if err != nil {
			return err
		}

		if i := e.root.find(name); i >= 0 {
			err = e.put(e.root.children[i], part.schema, part.value, levels{})
		} else {
			err = e.checkUnknown(e.root, name, part)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (e *Encoder) putMetadata(c *column, in *Input, field *slot) error {
	if field.present {
		return errReserved(c.path)
	}

	switch {
	case c.top == e.metadata.partition:
		e.putNumber(c, int64(in.Partition), levels{})
	case c.top == e.metadata.offset:
		e.putNumber(c, in.Offset, levels{})
	case in.Timestamp.IsZero():
		return e.put(c, nil, nil, levels{})
	default:
		micros, ok := wholeMicros(in.Timestamp.Unix(), in.Timestamp.Nanosecond()/1000)
		if !ok {
			return c.errorf("the record's timestamp is more than 292,000 years away; let its producer send milliseconds")
		}
		e.putNumber(c, micros, levels{})
	}
	return nil
}

func hasFields(v any) bool {
	switch v.(type) {
	case *connect.Struct, map[string]any:
		return true
	}
	return false
}

// isReserved reports whether a top-level column with this name would be ours, or would keep Spark from reading the table.
func isReserved(name string) bool {
	switch strings.ToLower(name) {
	case ColumnPartition, ColumnOffset, ColumnTimestamp,
		"_file", "_pos", "_deleted", "_spec_id", "_partition", "_row_id", "_last_updated_sequence_number":
		return true
	}
	return false
}

func errReserved(name string) error {
	return fieldError(name, "the table or its readers use this name; rename the field with the transform ReplaceField")
}

// cells finds the cells of a row.
type cells struct {
	data   []byte
	starts []int // where each top-level column begins, or nil if that is not known
}

// first sets cell to the first cell of a column.
func (r cells) first(c *column, cell *format.Cell) {
	data := r.data
	if r.starts != nil {
		data = data[r.starts[c.top]:]
	}

	data = cell.Cut(data)
	for cell.Leaf != c.firstLeaf {
		data = cell.Cut(data)
	}
}

// cutColumn splits a row after the cells of the top-level column with which it begins.
func cutColumn(data []byte, c *column) (own, rest []byte) {
	var cell format.Cell
	for rest = data; len(rest) > 0; {
		next := cell.Cut(rest)
		if cell.Leaf >= c.endLeaf {
			break
		}
		rest = next
	}
	return data[:len(data)-len(rest)], rest
}

func isGap(column []byte) bool {
	var cell format.Cell
	cell.Cut(column)
	return cell.Repetition == gapLevel
}
