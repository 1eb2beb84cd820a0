package records

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
)

// ReadBatches is like Read for committed records, but passes many records of one partition at once. It may reuse them
// and their bytes when each returns nil. Each partition may have only one span, which must have an end.
func ReadBatches(ctx context.Context, cl *client.Client, spans []Span, each func([]*kgo.Record) error) error {
	spans = slices.Clone(spans)
	if err := readInBulk(ctx, cl, spans, each); err != nil {
		return err
	}

	b := &batcher{each: each}
	return read(ctx, cl, spans, ReadOptions{Committed: true}, b, b.add)
}

// batcher collects the records that a reader passes on.
type batcher struct {
	each  func([]*kgo.Record) error
	batch []*kgo.Record
}

func (b *batcher) add(r *kgo.Record) error {
	b.batch = append(b.batch, r)
	return nil
}

// flush passes on the collected records. b may be nil.
func (b *batcher) flush() error {
	if b == nil || len(b.batch) == 0 {
		return nil
	}
	if err := b.each(b.batch); err != nil {
		return err
	}

	clear(b.batch)
	b.batch = b.batch[:0]
	return nil
}
