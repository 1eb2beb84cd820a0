package exec

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/materialize"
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

// lookUpInView is lookUp for a view that runs in this process. It reads the view's index, and the records that this lacks.
func (p *puller) lookUpInView(op *plan.Read, keys []types.Row) (rows []types.Row, err error) {
	index := p.Views[op.Source.Topic]
	if index == nil || !op.Source.Materialized {
		return nil, errNeedsScan
	}

	r := p.newReader(op)
	encoded, ok := encodeViewKeys(p.ctx, op.Source, keys, p.Registry)
	if !ok || r.usesMetadata {
		return nil, errNeedsScan
	}

	found, ok := index.Find(encoded)
	if !ok {
		return nil, errNeedsScan
	}

	values, err := p.completeLookup(op.Source.Topic, encoded, found)
	if err != nil {
		return nil, err
	}

	for _, key := range encoded {
		d, err := p.decodeQuietly(r, &kgo.Record{Topic: r.Topic, Key: key, Value: values[string(key)]})
		if err != nil || d.fault != nil {
			return nil, errNeedsScan
		}
		if d.row != nil {
			rows = append(rows, d.row)
		}
	}

	return rows, nil
}

func encodeViewKeys(ctx context.Context, s *plan.Source, keys []types.Row, registry format.Registry) (encoded [][]byte, ok bool) {
	codec := format.New(s.FormatOptions(plan.KeyRole, registry))
	for _, key := range keys {
		data, err := codec.Append(ctx, nil, key)
		if err != nil {
			return nil, false
		}
		encoded = append(encoded, data)
	}

	return encoded, true
}

// completeLookup returns the values that some keys have at the query's cut.
func (p *puller) completeLookup(topic string, keys [][]byte, found materialize.Found) (map[string][]byte, error) {
	spans, err := p.topics.Spans(p.ctx, topic, Everything())
	if err != nil {
		return nil, err
	}

	// The index can be ahead of the brokers' markers. The only read of a query may take the later cut.
	isOnlyRead := len(p.topics.reads) == 1 && p.topics.reads[topic] == 1
	if len(spans) != 1 || spans[0].End < found.To && !isOnlyRead {
		return nil, errNeedsScan
	}

	values := map[string][]byte{}
	for i, key := range keys {
		values[string(key)] = found.Values[i]
	}

	rest := spans[0]
	rest.Start, rest.End = max(rest.Start, found.From), max(rest.End, found.To)
	if rest.Start >= rest.End {
		return values, nil
	}

	return values, p.topics.Read(p.ctx, []records.Span{rest}, func(record *kgo.Record) error {
		if _, isWanted := values[string(record.Key)]; isWanted {
			values[string(record.Key)] = slices.Clone(record.Value)
		}
		return nil
	})
}
