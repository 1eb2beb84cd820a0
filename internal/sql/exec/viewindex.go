package exec

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// ViewIndex passes the current records of a materialized view to each, until that returns an error. They are valid during the
// call. It passes those with some keys, or all in the order of their keys if keys is nil. It may return materialize.ErrNoIndex
// before the first record, and the query then reads the topic.
type ViewIndex func(ctx context.Context, keys [][]byte, each func(key, value []byte) error) error

// readView passes the rows of a materialized view from its index, so the cost does not depend on the view's history. keys is nil
// unless the condition holds only for those. It returns errNeedsScan if the caller has to read the topic.
func (p *puller) readView(op *plan.Read, keys []types.Row, condition *check.Expr, next consumer) error {
	index := p.Views[op.Source.Topic]
	if index == nil || !op.Source.Materialized {
		return errNeedsScan
	}

	r := p.newReader(op)
	if r.usesMetadata { // only the topic has times and offsets
		return errNeedsScan
	}

	next = p.filter(condition, next)
	key, row := make(types.Row, len(r.keyIndexes)), make(types.Row, r.width)
	record := kgo.Record{Topic: r.Topic}

	err := index(p.ctx, encodeViewKeys(p.ctx, op.Source, keys), func(keyBytes, value []byte) error {
		clear(key)
		clear(row)
		record.Key, record.Value = keyBytes, value

		d := decoded{key: Key{Values: key}}
		if err := errors.Join(p.ctx.Err(), p.decodeInto(r, &record, row, &d)); err != nil {
			return err
		}
		if err := p.report(r, &d); err != nil || d.row == nil {
			return err
		}
		return next(d.row)
	})

	if errors.Is(err, materialize.ErrNoIndex) {
		return errNeedsScan
	}
	return err
}

// encodeViewKeys returns nil unless it knows the bytes of all keys.
func encodeViewKeys(ctx context.Context, s *plan.Source, keys []types.Row) (encoded [][]byte) {
	if keys == nil || s.Key.Format.UsesRegistry() {
		return nil
	}

	codec := format.New(s.FormatOptions(plan.KeyRole, nil))
	encoded = make([][]byte, 0, len(keys))
	for _, key := range keys {
		data, err := codec.Append(ctx, nil, key)
		if err != nil {
			return nil
		}
		encoded = append(encoded, data)
	}

	return encoded
}
