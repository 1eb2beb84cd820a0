package exec

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/serde"
)

// maxGuessedValue limits the memory that a value gets in advance. What it leaves unused is in no budget.
const maxGuessedValue = 512

// Writer turns the rows of a source without windows into records. It is not safe for concurrent use.
type Writer struct {
	source *plan.Source
	keys   *KeyCodec
	values format.Codec
	// keyColumns and valueColumns are the positions of these parts in a row.
	keyColumns, valueColumns []int
	// valueBytes is the size of the last value, which the next one is likely to have too.
	valueBytes int
	// isStandard refuses the times that a reader would take for numbers in another unit.
	isStandard bool
}

// NewWriter returns a writer for a source, and for a session with some settings.
func NewWriter(s *plan.Source, r format.Registry, current settings.Settings) *Writer {
	w := &Writer{source: s, isStandard: current.IsStandard()}
	w.keys, w.values = newWritingCodecs(s, r, current)
	_, w.keyColumns = s.Part(plan.KeyRole)
	_, w.valueColumns = s.Part(plan.ValueRole)

	return w
}

// newWritingCodecs returns the codecs that write a source. In the standard dialect, they do not turn NULL into zero.
func newWritingCodecs(s *plan.Source, r format.Registry, current settings.Settings) (*KeyCodec, format.Codec) {
	key, value := s.FormatOptions(plan.KeyRole, r), s.FormatOptions(plan.ValueRole, r)
	key.KeepsNulls = current.IsStandard()
	value.KeepsNulls = current.IsStandard()

	return &KeyCodec{format.New(key), len(key.Columns), NewWindowSplitter(s.Window)}, format.New(value)
}

// Record returns the record for a row that is laid out as the source's Scope. Without ROWTIME, it has the current time.
func (w *Writer) Record(ctx context.Context, row types.Row) (_ *kgo.Record, err error) {
	r := &kgo.Record{Topic: w.source.Topic, Timestamp: time.Now()}
	if ms, ok := row[plan.RowTime].(int64); ok {
		r.Timestamp = time.UnixMilli(ms)
	}
	key, value := Key{Values: pick(row, w.keyColumns)}, pick(row, w.valueColumns)
	if w.source.Kind == syntax.Table && key.hasNull() {
		return nil, fmt.Errorf("the primary key of %s cannot be NULL; give each of its columns a value", w.source.Noun())
	}
	if ms := types.FarTimeIn(value); ms != 0 && w.isStandard && !w.source.Derived {
		return nil, types.FarTimeWarning("the row has", ms, "no query could read it back, so store it as BIGINT or TEXT")
	}

	if !w.source.Key.IsNull(key.Values) {
		if r.Key, err = w.keys.Append(ctx, []byte{}, serde.Field{}, key); err != nil {
			return nil, fmt.Errorf("write the key as %s: %w", w.source.Key.Format, err)
		}
	}
	if !w.source.Value.IsNull(value) {
		if r.Value, err = w.values.Append(ctx, make([]byte, 0, min(w.valueBytes, maxGuessedValue)), value); err != nil {
			return nil, fmt.Errorf("write the value as %s: %w", w.source.Value.Format, err)
		}
		w.valueBytes = len(r.Value) + len(r.Value)/8
	}
	return r, nil
}

// pick returns the values at some positions of a row.
func pick(row types.Row, indexes []int) (values types.Row) {
	values = slices.Grow(values, len(indexes))
	for _, i := range indexes {
		values = append(values, row[i])
	}
	return values
}
