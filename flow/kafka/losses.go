package kafka

import (
	"context"
	"log/slog"
	"maps"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/loss"
)

// beginJob lets a source with a group stop at losses, and continue past accepted ones. The caller must call end.
func (c *consumer) beginJob(ctx context.Context) (end func()) {
	if c.group == "" {
		return func() {}
	}

	c.job = loss.NewJob(loss.Options{Name: loss.Name{Kind: loss.Flow, Name: c.group}, Group: c.group, Logger: slog.Default()})
	return c.job.Begin(ctx, c.client.Client)
}

// lose returns nil if an operator has accepted a loss. A source without a group has no position to continue at, so nobody can.
func (c *consumer) lose(ctx context.Context, l loss.Loss) error {
	if c.job == nil {
		return l.Err
	}

	return c.job.Check(ctx, c.client.Client, l)
}

// checkReset returns nil if the source may continue at another offset than its next one.
func (c *consumer) checkReset(ctx context.Context, reset *OffsetResetError) error {
	if c.onReset != nil {
		return c.onReset(ctx, reset)
	}

	// Only an unclean election takes back records that were read. The source repeats their offsets, and so misses none of
	// the records that replace them, whereas a new run would continue after those.
	if reset.To < reset.From && c.hasRead[reset.Partition] {
		slog.WarnContext(ctx, "a partition has lost records that were read", "event", "flow_offset_reset",
			"topic", reset.Topic, "partition", reset.Partition, "from", reset.From, "to", reset.To, "error", reset)
		return nil
	}

	l := loss.BeyondEnd(reset.Topic, reset.Partition, reset.From)
	if reset.To > reset.From {
		l = loss.Deleted(reset.Topic, reset.Partition, reset.From, reset.To)
	}

	l.Err = reset
	l.Remedy = "to always continue, set SourceOptions.OnOffsetReset"
	return c.lose(ctx, l)
}

// commitStarts commits the first offset of each partition that the group has neither read nor has an offset for. Without it,
// a later run could not tell that records were deleted meanwhile. A failure leaves that to the next check.
func (c *consumer) commitStarts(ctx context.Context) {
	c.mu.Lock()
	maps.DeleteFunc(c.unstarted, func(partition int32, _ bool) bool { return c.hasRead[partition] })
	unstarted := maps.Clone(c.unstarted)
	c.mu.Unlock()
	if len(unstarted) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	starts, _ := kadm.NewClient(c.client.Client).ListStartOffsets(ctx, c.topic)

	offsets := map[int32]kgo.EpochOffset{}
	for partition, start := range starts[c.topic] {
		if unstarted[partition] && start.Err == nil {
			offsets[partition] = kgo.EpochOffset{Epoch: -1, Offset: start.Offset}
		}
	}

	c.client.CommitOffsetsSync(loss.KeepingOffsets(ctx), map[string]map[int32]kgo.EpochOffset{c.topic: offsets},
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
			if err != nil || len(response.Topics) == 0 {
				return
			}

			c.mu.Lock()
			defer c.mu.Unlock()
			for _, p := range response.Topics[0].Partitions {
				if p.ErrorCode == 0 {
					delete(c.unstarted, p.Partition)
				}
			}
		})
}
