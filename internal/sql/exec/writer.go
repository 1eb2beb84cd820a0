package exec

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/serde"
)

// Writer turns the rows of a source without windows into records. It is not safe for concurrent use.
type Writer struct {
	source *plan.Source
	keys   *KeyCodec
	values format.Codec
}

// NewWriter returns a writer for a source.
func NewWriter(s *plan.Source, r format.Registry) *Writer {
	return &Writer{s, NewKeyCodec(s, r), format.New(s.FormatOptions(plan.ValueRole, r))}
}

// Record returns the record for a row that is laid out as the source's Scope. Without ROWTIME, it has the current time.
func (w *Writer) Record(ctx context.Context, row types.Row) (_ *kgo.Record, err error) {
	r := &kgo.Record{Topic: w.source.Topic, Timestamp: time.Now()}
	if ms, ok := row[plan.RowTime].(int64); ok {
		r.Timestamp = time.UnixMilli(ms)
	}
	key, value := Key{Values: w.part(row, plan.KeyRole)}, w.part(row, plan.ValueRole)
	if w.source.Kind == syntax.Table && key.hasNull() {
		return nil, fmt.Errorf("the primary key of %s cannot be NULL; give each of its columns a value", w.source.Noun())
	}
	if !w.source.Key.IsNull(key.Values) {
		if r.Key, err = w.keys.Append(ctx, []byte{}, serde.Field{}, key); err != nil {
			return nil, fmt.Errorf("write the key as %s: %w", w.source.Key.Format, err)
		}
	}
	if !w.source.Value.IsNull(value) {
		if r.Value, err = w.values.Append(ctx, []byte{}, value); err != nil {
			return nil, fmt.Errorf("write the value as %s: %w", w.source.Value.Format, err)
		}
	}
	return r, nil
}

func (w *Writer) part(row types.Row, role plan.Role) (values types.Row) {
	_, indexes := w.source.Part(role)
	for _, i := range indexes {
		values = append(values, row[i])
	}
	return values
}
