package format

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/serde"
)

// Codec converts the keys or the values of one topic. It is not safe for concurrent use. An outage of the registry gives an error
// that wraps serde.ErrUnavailable. No error shows a value.
type Codec interface {
	// Append appends a row with a value for each column. Spec.IsNull is false for it.
	Append(ctx context.Context, dst []byte, row types.Row) ([]byte, error)
	// Decode sets the values of a row that has only NULL at Options.Positions. It reports false if data means null. header is the
	// record header that names the schema, or nil. The values do not refer to data.
	Decode(ctx context.Context, header, data []byte, into types.Row) (present bool, err error)
}

// Options describe the keys or the values of a topic.
type Options struct {
	Spec
	Topic string
	IsKey bool
	// Columns are what the format holds. Spec.Check has accepted them.
	Columns []types.Field
	// Positions says where Decode puts each column, or is -1 for one that nobody reads. Nil means in order.
	Positions []int
	// Required names the columns that a change event must have.
	Required []string
	// Skimmed has the positions that a Skimmer fills.
	Skimmed []int
	// Registry may be nil if the format does not use one.
	Registry Registry
	// PreferLatest writes with the latest schema of the subject if that has all the columns, instead of registering one.
	PreferLatest bool
	// Guess is nil unless the columns come from a sample.
	Guess *Guess
	// OnTruncation, which may be nil, is told when a declared integer drops the fraction of a JSON number.
	OnTruncation func(error)
	// KeepsNulls makes Append fail for a NULL that Protobuf would turn into zero.
	KeepsNulls bool
	// Bulk spends up to BulkBytes on decoding many records faster.
	Bulk bool
}

// New returns a codec. It does no I/O.
func New(o Options) Codec {
	if o.Positions == nil {
		for i := range o.Columns {
			o.Positions = append(o.Positions, i)
		}
	}
	switch o.Format {
	case Kafka:
		return &kafkaCodec{Options: o}
	case Delimited:
		return newDelimitedCodec(o)
	case Debezium:
		return newChangeCodec(o)
	case JSON:
		return newJSONCodec(o)
	}
	return &schemaCodec{Options: o, json: newJSONCodec(o)}
}

// Subject returns the subject of a topic's keys or values.
func (o Options) Subject() string {
	if o.IsKey {
		return o.Topic + "-key"
	}
	return o.Topic + "-value"
}

// IsOutage reports whether an error of a codec is no fault of the record.
func IsOutage(err error) bool {
	return errors.Is(err, serde.ErrUnavailable) || errors.As(err, new(*budget.ExceededError))
}

// malformedError says that some bytes are not valid in their format.
type malformedError struct{ error }

// Unwrap returns the reason.
func (e malformedError) Unwrap() error { return e.error }

// IsMalformed reports whether an error of Decode says that no columns could read the data in this format.
func IsMalformed(err error) bool {
	return errors.As(err, new(malformedError)) || errors.As(err, new(*jsonscan.SyntaxError))
}

// rowType returns the type of what the format writes: the only column, or a struct of all.
func (o Options) rowType() types.Type {
	if o.Unwrapped {
		return o.Columns[0].Type
	}
	return types.StructOf(o.Columns...)
}

// rowValue returns a row as a value of rowType.
func (o Options) rowValue(row types.Row) any {
	if o.Unwrapped {
		return row[0]
	}
	return types.Struct(row)
}

func (o Options) usedColumns() (n int) {
	for _, position := range o.Positions {
		if position >= 0 {
			n++
		}
	}
	return n
}

func (o *Options) set(into types.Row, column int, v any) {
	if i := o.Positions[column]; i >= 0 {
		into[i] = v
	}
}

func inField(name string, err error) error { return fmt.Errorf("field %s: %w", name, err) }

var errNotUTF8 = errors.New("the text is not valid UTF-8; declare the column as BYTES")

// kafkaCodec has the encodings of Kafka's own serializers.
type kafkaCodec struct {
	Options
	ints    types.Slab[int32]
	bigInts types.Slab[int64]
}

// Append implements Codec.
func (*kafkaCodec) Append(_ context.Context, dst []byte, row types.Row) ([]byte, error) {
	switch v := row[0].(type) {
	case int32:
		return binary.BigEndian.AppendUint32(dst, uint32(v)), nil
	case int64:
		return binary.BigEndian.AppendUint64(dst, uint64(v)), nil
	case float64:
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(v)), nil
	case string:
		return append(dst, v...), nil
	}
	return append(dst, row[0].([]byte)...), nil
}

// Decode implements Codec.
func (c *kafkaCodec) Decode(_ context.Context, _, data []byte, into types.Row) (bool, error) {
	switch kind := c.Columns[0].Type.Kind; {
	case kind == types.KindString && utf8.Valid(data):
		c.set(into, 0, types.BoxString(data))
	case kind == types.KindString:
		c.set(into, 0, string([]rune(string(data)))) // as in Java, so that a binary key does not cost the record
		c.Guess.report(errBinary)
	case kind == types.KindUUID:
		id, err := types.ParseUUID(string(data))
		if err != nil {
			return false, err
		}
		c.set(into, 0, id)
	case kind == types.KindBytes:
		c.set(into, 0, bytes.Clone(data))
	case kind == types.KindInt && len(data) == 4:
		c.set(into, 0, c.ints.Box(int32(binary.BigEndian.Uint32(data))))
	case kind == types.KindBigInt && len(data) == 8:
		c.set(into, 0, c.bigInts.Box(int64(binary.BigEndian.Uint64(data))))
	case kind == types.KindDouble && len(data) == 8:
		c.set(into, 0, math.Float64frombits(binary.BigEndian.Uint64(data)))
	default:
		return false, fmt.Errorf("%d bytes are not a binary %s; for a number in digits, use the format JSON or DELIMITED", len(data), kind)
	}
	return true, nil
}
