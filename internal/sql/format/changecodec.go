package format

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/data/unavailable"
	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/sql/types"
)

var (
	errNoEvent = errors.New(`it is no change event, because it has no known "op"; if a transform has unwrapped the ` +
		"events, declare their own format")
	errNoPosition = errors.New(`the event of a TRUNCATE has neither a position nor a time in "source"`)
	errNoField    = errors.New("the event lacks it; if the column is newer than the event, copy the table again with " +
		"klamm connect snapshot, and if it was dropped or renamed, declare the table again")
)

// ChangeCodec is the Codec of the format DEBEZIUM.
type ChangeCodec struct {
	Options
	opener   eventOpener
	detector *unavailable.Detector
	headers  connect.Record

	// names are the fields of the last row, and fields has the index among them for each column, or -1.
	names  []string
	fields []int
}

func newChangeCodec(o Options) *ChangeCodec {
	return &ChangeCodec{Options: o, opener: eventOpener{registry: o.Registry}, detector: unavailable.DefaultDetector()}
}

// Append implements Codec. It always fails.
func (*ChangeCodec) Append(context.Context, []byte, types.Row) ([]byte, error) {
	return nil, errors.New("the format DEBEZIUM can only be read")
}

// Decode implements Codec for keys. A value needs DecodeChange.
func (c *ChangeCodec) Decode(ctx context.Context, header, data []byte, into types.Row) (bool, error) {
	key, err := c.opener.open(ctx, header, data)
	if err != nil {
		return false, err
	}

	c.match(key)
	if key.size() != len(c.Columns) || slices.Contains(c.fields, -1) {
		return false, errors.New("its fields are not the columns of the primary key; if the key has changed, " +
			"declare the table again after klamm connect snapshot has copied it, or capture the table into a new topic")
	}

	_, err = c.readRow(key, unavailable.Gaps{}, into)
	return true, err
}

// DecodeChange is Decode for the value of a record. present is false unless the event has a row. After an error in a
// column, it is true, and the row has the other columns.
func (c *ChangeCodec) DecodeChange(
	ctx context.Context, header []byte, record *kgo.Record, into types.Row,
) (change Change, present bool, err error) {
	if record.Value == nil {
		return Change{Ignore: record.Key == nil}, false, nil
	}

	event, err := c.opener.open(ctx, header, record.Value)
	if err != nil || event.isNull() {
		return change, false, err
	}

	change.Position = positionOf(event)
	switch op, after := event.field("op").text(), event.field("after"); {
	case op == "d":
	case op == "t" && change.Position.isUnknown():
		err = errNoPosition
	case op == "t":
		change.Truncates = true
	case op == "m", event.size() == 1 && event.nameAt(0) == "ts_ms":
		change.Ignore = true
	case op != "c" && op != "r" && op != "u":
		err = errNoEvent
	case after.size() == 0:
		err = errors.New(`the event has no row in "after"`)
	default:
		c.match(after)
		change.Unchanged, err = c.readRow(after, c.gapsOf(record), into)
		present = true
	}

	return change, present, err
}

// match finds the columns among the fields of a row. Most rows have the fields of the last one.
func (c *ChangeCodec) match(row eventPart) {
	isSame := c.fields != nil && row.size() == len(c.names)
	for i := 0; isSame && i < len(c.names); i++ {
		isSame = row.nameAt(i) == c.names[i]
	}
	if isSame {
		return
	}

	c.names = c.names[:0]
	for i := range row.size() {
		c.names = append(c.names, strings.Clone(row.nameAt(i)))
	}

	c.fields = make([]int, len(c.Columns))
	for i, column := range c.Columns {
		c.fields[i] = row.find(column.Name)
	}
}

// readRow fills the used columns, and returns the positions of those that have a placeholder, and the first error.
func (c *ChangeCodec) readRow(row eventPart, gaps unavailable.Gaps, into types.Row) (unchanged []int, first error) {
	for i, position := range c.Positions {
		column, index := &c.Columns[i], c.fields[i]
		if position >= 0 && index < 0 && slices.Contains(c.Required, column.Name) {
			first = cmp.Or(first, inField(column.Name, errNoField))
		}
		if position < 0 || index < 0 {
			continue
		}

		field := row.at(index)
		v, err := field.read()
		if gaps.Has(c.names[index], v) {
			unchanged = append(unchanged, position)
			continue
		}

		if err == nil {
			converter := eventValues{timeUnit: c.TimeUnit, onlyText: c.Untyped.Has(column.Name)}
			v, err = converter.convert(v, field.schema, &column.Type)
		}
		if err != nil {
			first = cmp.Or(first, inField(column.Name, err))
			continue
		}
		into[position] = v
	}

	return unchanged, first
}

func (c *ChangeCodec) gapsOf(record *kgo.Record) unavailable.Gaps {
	c.headers.Headers = c.headers.Headers[:0]
	for _, h := range record.Headers {
		if !unavailable.MarksGaps(h.Key) {
			continue
		}

		// The converter of the headers may have written JSON.
		text := string(h.Value)
		if _, tree, err := new(convert.Envelopes).Open(h.Value); err == nil && tree.Is(jsontree.String) {
			text = tree.Text
		}
		c.headers.Headers = append(c.headers.Headers, connect.Header{Key: h.Key, Value: text})
	}

	return c.detector.GapsOf(&c.headers)
}

// positionOf knows the logs of PostgreSQL and MySQL. Only their times order the events of other databases.
func positionOf(event eventPart) LogPosition {
	source := event.field("source")
	offset := cmp.Or(source.field("lsn").number(), source.field("pos").number())
	if offset == 0 { // an incremental snapshot of PostgreSQL
		offset = lastNumber(source.field("sequence").text())
	}

	schema := source.field("schema").text()
	if schema == "" {
		schema = source.field("db").text()
	}

	origin := frontier.OriginOf(source.field("name").text(), schema, source.field("table").text())
	return newLogPosition(lastNumber(source.field("file").text()), offset, microsOf(source), microsOf(event), origin)
}

func microsOf(p eventPart) int64 {
	return cmp.Or(p.field("ts_us").number(), 1000*p.field("ts_ms").number())
}

// lastNumber returns the last run of digits in a text such as binlog.000012, or 0.
func lastNumber(text string) int64 {
	const digits = "0123456789"

	text = text[:strings.LastIndexAny(text, digits)+1]
	if text == "" {
		return 0
	}

	n, _ := strconv.ParseInt(text[len(strings.TrimRight(text, digits)):], 10, 64)
	return n
}
