package exec

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/serde"
)

// Key is the key of a row.
type Key struct {
	Values types.Row
	// Start and End are the bounds of its window in milliseconds, if it has one.
	Start, End int64
}

func (k Key) hasNull() bool { return slices.Contains(k.Values, nil) }

// isNull reports whether a join finds no match for the key.
func (k Key) isNull() bool { return len(k.Values) == 0 || k.hasNull() }

// KeyCodec converts the keys of a topic. A window follows the key as in Kafka Streams: its start, and before that the end of a session.
type KeyCodec struct {
	codec format.Codec // nil for the internal format
	width int
	WindowSplitter
}

// NewKeyCodec returns the codec for the keys of a source. It is not safe for concurrent use.
func NewKeyCodec(s *plan.Source, r format.Registry) *KeyCodec {
	o := s.FormatOptions(plan.KeyRole, r)
	return &KeyCodec{format.New(o), len(o.Columns), NewWindowSplitter(s.Window)}
}

// keysOf returns the codec for the stores and internal topics of a step.
func keysOf(p plan.Partitioning) serde.Serde[Key] {
	if p.Columns == nil {
		return &KeyCodec{WindowSplitter: NewWindowSplitter(p.Window)}
	}
	o := format.Options{Spec: p.Spec, Columns: p.Columns, IsKey: true}
	return &KeyCodec{format.New(o), len(o.Columns), NewWindowSplitter(p.Window)}
}

// Append implements serde.Serde.
func (c *KeyCodec) Append(ctx context.Context, dst []byte, _ serde.Field, k Key) (_ []byte, err error) {
	switch {
	case c.codec == nil:
		dst = types.AppendRow(dst, k.Values)
	case c.width > 0:
		if dst, err = c.codec.Append(ctx, dst, k.Values); err != nil {
			return nil, err
		}
	}
	if c.window == nil {
		return dst, nil
	}
	if c.window.Kind == syntax.Session {
		dst = binary.BigEndian.AppendUint64(dst, uint64(k.End))
	}
	return binary.BigEndian.AppendUint64(dst, uint64(k.Start)), nil
}

// Decode implements serde.Serde.
func (c *KeyCodec) Decode(ctx context.Context, f serde.Field, data []byte) (k Key, err error) {
	if c.width > 0 {
		k.Values = make(types.Row, c.width)
	}
	err = c.decodeInto(ctx, f.SchemaHeader, data, &k)
	return k, err
}

// NewLendingDecoder returns a Decode that uses the same row for all results. Package streams looks for this method.
func (c *KeyCodec) NewLendingDecoder() func(context.Context, serde.Field, []byte) (Key, error) {
	switch {
	case c.codec == nil && c.window == nil:
		var rows types.RowDecoder
		return func(_ context.Context, _ serde.Field, data []byte) (k Key, err error) {
			k.Values, err = rows.Decode(data, 0)
			return k, err
		}
	case c.width > 0:
		values := make(types.Row, c.width)
		return func(ctx context.Context, f serde.Field, data []byte) (Key, error) {
			clear(values)
			k := Key{Values: values}
			err := c.decodeInto(ctx, f.SchemaHeader, data, &k)
			return k, err
		}
	}
	return c.Decode
}

// decodeInto needs a key with a NULL for each column, unless the format is the internal one.
func (c *KeyCodec) decodeInto(ctx context.Context, header, data []byte, k *Key) (err error) {
	if c.window != nil {
		var ok bool
		if data, k.Start, k.End, ok = c.Cut(data); !ok {
			return errors.New("it is too short to have a window; check WINDOW_TYPE")
		}
	}
	switch {
	case c.codec == nil:
		k.Values, err = types.DecodeRow(data, 0)
	case c.width > 0:
		_, err = c.codec.Decode(ctx, header, data, k.Values)
	}
	return err
}

// rowsOf returns the serde for rows in stores and internal topics. A row from before a column was added gets NULL for it.
func rowsOf(width int) serde.Serde[types.Row] { return rowCodec{width} }

type rowCodec struct{ width int }

// Append implements serde.Serde.
func (rowCodec) Append(_ context.Context, dst []byte, _ serde.Field, row types.Row) ([]byte, error) {
	return types.AppendRow(dst, row), nil
}

// Decode implements serde.Serde.
func (c rowCodec) Decode(_ context.Context, _ serde.Field, data []byte) (types.Row, error) {
	return types.DecodeRow(data, c.width)
}

// NewLendingDecoder returns a Decode that uses the same row for all results. Package streams looks for this method.
func (c rowCodec) NewLendingDecoder() func(context.Context, serde.Field, []byte) (types.Row, error) {
	var rows types.RowDecoder
	return func(_ context.Context, _ serde.Field, data []byte) (types.Row, error) {
		return rows.Decode(data, c.width)
	}
}
