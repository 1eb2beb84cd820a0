package records

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/kafka/fetch"
)

// GapCheck finds records that a member of a group has left out. The library's consumer, which members use, skips the rest of
// a batch without a word when it meets a malformed record.
type GapCheck struct {
	next        map[kadm.Partition]int64 // the offset up to which nothing is missing
	mayHaveGaps map[string]bool          // by topic
}

// NewGapCheck returns a GapCheck for one consumer.
func NewGapCheck() *GapCheck {
	return &GapCheck{next: map[kadm.Partition]int64{}, mayHaveGaps: map[string]bool{}}
}

// Reset forgets where the consumer is. Call it after a rebalance.
func (g *GapCheck) Reset() { clear(g.next) }

// Follows returns an error if the consumer cl has left out records before rec because it could not read them.
func (g *GapCheck) Follows(ctx context.Context, cl *client.Client, rec *kgo.Record) error {
	p := kadm.Partition{Topic: rec.Topic, Partition: rec.Partition}
	next, known := g.next[p]
	if !known {
		next = rec.Offset
		if at, ok := cl.CommittedOffsets()[rec.Topic][rec.Partition]; ok && at.Offset >= 0 {
			next = at.Offset
		}
	}

	if next < rec.Offset && !g.isCompacted(ctx, cl, rec.Topic) {
		var err error
		from := logOffset{cl: cl, topic: rec.Topic, partition: rec.Partition, offset: next}
		if next, err = checkBatches(ctx, from, rec.Offset); err != nil {
			return err
		}
	}

	g.next[p] = max(next, rec.Offset+1)
	return nil
}

// isCompacted reports whether a topic is compacted, or does not say.
func (g *GapCheck) isCompacted(ctx context.Context, cl *client.Client, topic string) bool {
	const key = "cleanup.policy"

	may, known := g.mayHaveGaps[topic]
	if !known {
		query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{topic}, Keys: []string{key}}
		config := settings.Describe(ctx, cl, query)[topic]
		_, told := config.Row(key)

		may = !told || strings.Contains(config.Value(key), "compact")
		g.mayHaveGaps[topic] = may
	}
	return may
}

// checkBatches fails unless the batches from one offset to another can be read. It returns the offset after the last of them.
func checkBatches(ctx context.Context, at logOffset, to int64) (checked int64, _ error) {
	for at.offset < to {
		got, err := at.retry(ctx, at.fetchExisting)
		switch {
		case err != nil:
			return 0, at.wrap(err)
		case got.ErrorCode == kerr.OffsetOutOfRange.Code: // deleted meanwhile
			return to, nil
		case got.ErrorCode == kerr.CorruptMessage.Code:
			return 0, at.unreadable(at.explainDamage(ctx))
		}

		batch, next := fetch.FirstBatch(got.RecordBatches)
		if batch == nil {
			return 0, at.unreadable(errDamaged)
		}
		if err := fetch.CheckBatch(batch, at.offset, fetch.NewDecompressor()); err != nil {
			return 0, at.unreadable(err)
		}

		at.offset = max(at.offset+1, next)
	}
	return at.offset, nil
}
