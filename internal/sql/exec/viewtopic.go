package exec

import (
	"context"
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// maxViewRowBytes limits a row of a view as it is written. It is fixed, because a row has to be taken back as it was added, and a
// record with it as both key and value fits into ViewBatchBytes.
const maxViewRowBytes = 3 << 20

// ViewBatchBytes is the max.message.bytes of a view's topic.
const ViewBatchBytes = 8 << 20

var errLargeViewRow = fmt.Errorf("a row has more than %d MiB, which is the limit in a materialized view", maxViewRowBytes>>20)

// viewEncoder writes the records of a view.
type viewEncoder struct {
	ctx          context.Context
	layout       *plan.ViewLayout
	keys, values format.Codec

	keyRow     types.Row
	key, value []byte
}

func newViewEncoder(ctx context.Context, p *plan.Plan, registry format.Registry) *viewEncoder {
	return &viewEncoder{
		ctx:    ctx,
		layout: p.View,
		keys:   format.New(p.Sink.FormatOptions(plan.KeyRole, registry)),
		values: format.New(p.ViewValues(registry)),
	}
}

// encode implements incremental.Env.Encode.
func (e *viewEncoder) encode(row types.Row, number int64) (_, _ []byte, err error) {
	if e.value, err = e.values.Append(e.ctx, e.value[:0], row); err != nil {
		return nil, nil, rowFault(err)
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
	return e.key, e.value, rowFault(err)
}

// rowFault returns the error of a codec if the row has caused it. Any other ends the run, because the view would store it as the
// row's error, and could not take that back later.
func rowFault(err error) error {
	if format.IsOutage(err) || errors.As(err, new(*format.SubjectError)) {
		panic(&meter.Abort{Err: err})
	}

	return err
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
