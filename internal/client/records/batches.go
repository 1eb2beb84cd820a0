package records

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
)

// ReadBatches is like Read for committed records, but passes many records of one partition at once. It may reuse them
// and their bytes when each returns nil, unless IsLasting. Each partition may have only one span, which must have an end.
//
// check, unless it is nil, sees each record before each does, and its error ends the read. Other goroutines may call it, also
// ahead of each and several times for a record.
func ReadBatches(
	ctx context.Context, cl *client.Client, spans []Span, check func(*kgo.Record) error, each func([]*kgo.Record) error,
) error {
	spans = slices.Clone(spans)
	if err := readInBulk(ctx, cl, spans, check, each); err != nil {
		return err
	}

	b := &batcher{check: check, each: each}
	return read(ctx, cl, spans, ReadOptions{Committed: true}, b, b.add)
}

// lasting is the Context of the first record of a batch that IsLasting.
var lasting = context.WithValue(context.Background(), lastingKey{}, true)

type lastingKey struct{}

// IsLasting reports whether ReadBatches leaves a batch and its bytes alone until each has returned for the next one too. Other
// goroutines can then work on it without a pause between batches.
func IsLasting(batch []*kgo.Record) bool { return len(batch) > 0 && batch[0].Context == lasting }

// batcher collects the records that a reader passes on.
type batcher struct {
	check func(*kgo.Record) error // may be nil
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

	for i := 0; b.check != nil && i < len(b.batch); i++ {
		if err := b.check(b.batch[i]); err != nil {
			return err
		}
	}
	if err := b.each(b.batch); err != nil {
		return err
	}

	clear(b.batch)
	b.batch = b.batch[:0]
	return nil
}
