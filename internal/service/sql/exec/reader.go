package exec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/service/sql/format"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/timeformat"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// reader turns the records of a source into the rows of a Read step.
type reader struct {
	*plan.Source
	keys       *KeyCodec
	values     format.Codec // nil without value columns
	rows       rowPool
	keyIndexes []int
	// headerIndexes are the columns for headers that the query uses.
	headerIndexes []int
	used          []bool
	timeOf        func(types.Row) (int64, error) // nil without a column for the time
}

func newReader(s *plan.Step, registry format.Registry) *reader {
	r := &reader{Source: s.Source, keys: NewKeyCodec(s.Source, registry), rows: rowPool{width: s.Width}, used: make([]bool, s.Width)}
	for _, i := range s.Used {
		r.used[i] = true
	}
	if r.timeOf = timeOf(s.Source); r.timeOf != nil {
		r.used[r.Index(r.TimeColumn)] = true
	}
	_, r.keyIndexes = r.Part(plan.KeyRole)
	for i, c := range r.Columns {
		if index := plan.FirstColumn + i; r.used[index] && (c.Role == plan.HeadersRole || c.Role == plan.HeaderRole) {
			r.headerIndexes = append(r.headerIndexes, index)
		}
	}
	o := r.FormatOptions(plan.ValueRole, registry)
	_, o.Positions = r.Part(plan.ValueRole)
	for i, position := range o.Positions {
		if !r.used[position] {
			o.Positions[i] = -1
		}
	}
	if len(o.Columns) > 0 {
		r.values = format.New(o)
	}
	return r
}

// timeOf returns the function that reads the time of a row from its column, or nil if the source has none.
func timeOf(s *plan.Source) func(types.Row) (int64, error) {
	if s.TimeColumn == "" {
		return nil
	}
	index := s.Index(s.TimeColumn)
	pattern, _ := timeformat.Compile(s.TimePattern) // the planner has checked it
	return func(row types.Row) (ms int64, err error) {
		switch v := row[index].(type) {
		case nil:
			err = errors.New("it is NULL")
		case int64:
			ms = v
		case types.Timestamp:
			ms = int64(v)
		case string:
			var t time.Time
			t, err = pattern.Parse(v, time.UTC)
			ms = t.UnixMilli()
		}
		if err == nil && ms < 0 {
			err = errors.New("it is before 1970")
		}
		if err != nil {
			return 0, fmt.Errorf("the column %s has no valid time: %w", s.TimeColumn, err)
		}
		return ms, nil
	}
}

// decoded is the value of a record.
type decoded struct {
	row types.Row // nil for null
	err error
}

func (r *reader) decodeKey(ctx context.Context, header, data []byte, k *Key) {
	if err := r.keys.decodeInto(ctx, header, data, k); err != nil {
		k.err = fmt.Errorf("the key is not readable as %s: %w", r.Key.Format, err)
	}
}

func (r *reader) decodeValue(ctx context.Context, header, data []byte) decoded {
	row := r.rows.get()
	if r.values == nil {
		return decoded{row: row}
	}
	switch present, err := r.values.Decode(ctx, header, data, row); {
	case err != nil:
		return decoded{err: fmt.Errorf("the value is not readable as %s: %w", r.Value.Format, err)}
	case !present:
		return decoded{}
	}
	return decoded{row: row}
}

// recycle takes back what decodeKey and decodeValue have returned.
func (r *reader) recycle(k Key, v decoded) {
	r.keys.rows.put(k.Values)
	r.rows.put(v.row)
}

// setKey copies a key into the columns of a row.
func (r *reader) setKey(row types.Row, k Key) {
	for i, v := range k.Values {
		row[r.keyIndexes[i]] = v
	}
	if r.Window != nil {
		row[plan.WindowStart], row[plan.WindowEnd] = k.Start, k.End
	}
}

// setMetadata fills the pseudocolumns and the columns for headers.
func (r *reader) setMetadata(row types.Row, ms int64, at Position, headers []kgo.RecordHeader) {
	if r.used[plan.RowTime] {
		row[plan.RowTime] = ms
	}
	if r.used[plan.RowPartition] {
		row[plan.RowPartition] = at.Partition
	}
	if r.used[plan.RowOffset] {
		row[plan.RowOffset] = at.Offset
	}
	for _, index := range r.headerIndexes {
		switch c := &r.Columns[index-plan.FirstColumn]; c.Role {
		case plan.HeadersRole:
			all := make([]any, len(headers))
			for j, h := range headers {
				all[j] = types.Struct{h.Key, bytesOrNull(h.Value)}
			}
			row[index] = all
		case plan.HeaderRole:
			row[index] = bytesOrNull(LastHeader(headers, c.Header))
		}
	}
}

func bytesOrNull(data []byte) any {
	if data == nil {
		return nil
	}
	return slices.Clone(data)
}

// LastHeader returns the value of the last header with a name, or nil.
func LastHeader(headers []kgo.RecordHeader, name string) []byte {
	for _, h := range slices.Backward(headers) {
		if h.Key == name {
			return h.Value
		}
	}
	return nil
}
