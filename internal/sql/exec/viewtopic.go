package exec

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// maxViewRowBytes limits a row of a view as JSON. It is fixed, because a row has to be taken back as it was added, and a
// record with it as both key and value fits into ViewBatchBytes.
const maxViewRowBytes = 3 << 20

// ViewBatchBytes is the max.message.bytes of a view's topic.
const ViewBatchBytes = 8 << 20

var errLargeViewRow = fmt.Errorf("a row has more than %d MiB, which is the limit in a materialized view", maxViewRowBytes>>20)

// viewEncoder writes the records of a view. A value has all columns, so that a consumer can ignore the key.
type viewEncoder struct {
	ctx          context.Context
	layout       *plan.ViewLayout
	keys, values format.Codec

	keyRow     types.Row
	key, value []byte
}

func newViewEncoder(ctx context.Context, p *plan.Plan, registry format.Registry) *viewEncoder {
	values := p.Sink.FormatOptions(plan.ValueRole, registry)
	values.Columns = p.Fields()

	return &viewEncoder{
		ctx:    ctx,
		layout: p.View,
		keys:   format.New(p.Sink.FormatOptions(plan.KeyRole, registry)),
		values: format.New(values),
	}
}

// encode implements incremental.Env.Encode.
func (e *viewEncoder) encode(row types.Row, number int64) (_, _ []byte, err error) {
	if e.value, err = e.values.Append(e.ctx, e.value[:0], row); err != nil {
		return nil, nil, err
	}
	if len(e.value) > maxViewRowBytes {
		return nil, nil, errLargeViewRow
	}

	e.keyRow = e.keyRow[:0]
	for _, column := range e.layout.Key {
		e.keyRow = append(e.keyRow, row[column])
	}
	if e.layout.Numbered {
		e.keyRow = append(e.keyRow, number)
	}

	e.key, err = e.keys.Append(e.ctx, e.key[:0], e.keyRow)
	return e.key, e.value, err
}

// respellViewKey implements materialize.Options.Respell.
func respellViewKey(ctx context.Context, keys *KeyCodec, data []byte) []byte {
	key := Key{Values: make(types.Row, keys.width)}
	if keys.decodeInto(ctx, nil, data, &key) != nil {
		return nil
	}

	own, err := keys.codec.Append(ctx, nil, key.Values)
	if err != nil {
		return nil
	}

	return own
}
