package records

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
)

// A read without an end may never fall silent, because some partition always has news. So it also looks at single
// partitions that deliver nothing.

const (
	// stalledAfter is how long a partition may deliver nothing while others do, and the time between two looks.
	stalledAfter = 5 * time.Second
	// stalledProbes is how many partitions one look fetches from. In a backlog, many only wait for their turn.
	stalledProbes = 4
	// stalledPatience limits each step of a look, which holds up the other partitions.
	stalledPatience = time.Second
)

// findStalled looks for partitions that have records and deliver none, because they are damaged or the store is down.
func (r *reader) findStalled(ctx context.Context) error {
	quiet := slices.DeleteFunc(slices.Collect(maps.Values(r.open)), func(c *cursor) bool {
		return c.spans[0].End != Open || time.Since(c.arrived) < stalledAfter
	})
	if len(quiet) == 0 {
		return nil
	}

	look, cancel := context.WithTimeout(ctx, stalledPatience)
	defer cancel()

	// After an error, the next look tries again.
	ends, _ := offsetQuery{atEnd, r.o.Committed}.send(look, r.idle, client.Map(quiet, (*cursor).key))
	behind := slices.DeleteFunc(quiet, func(c *cursor) bool {
		end, known := ends[c.key()]
		return !known || end.Err != nil || end.Offset <= c.spans[0].Start
	})

	slices.SortFunc(behind, func(a, b *cursor) int { return a.probed.Compare(b.probed) })
	for _, c := range behind[:min(len(behind), stalledProbes)] {
		if err := r.probeStalled(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// probeStalled fetches the next batch of a partition, and acts if the broker cannot deliver it.
func (r *reader) probeStalled(ctx context.Context, c *cursor) error {
	look, cancel := context.WithTimeout(ctx, stalledPatience)
	defer cancel()

	details, _ := r.idle.Admin.ListTopicsWithInternal(look, c.topic)
	topic := details[c.topic]
	partition, found := topic.Partitions[c.index]
	if !found {
		return nil
	}

	next := c.spans[0].Start
	got, err := r.fetch(look, r.idle.Broker(int(partition.Leader)), topic.ID, c.topic, c.index, next, 1)
	waits := err == nil && r.waitsForStore(look, c, partition.Leader, got)
	if waits && c.loading != next+1 {
		c.loading = next + 1 // the probe may only have begun the load, so the next look decides
		return nil
	}

	c.probed = time.Now()
	switch {
	case waits:
		return r.awaitStore(ctx, c, partition.Leader, kerr.ErrorForCode(got.ErrorCode), time.Since(c.arrived))
	case err == nil && got.ErrorCode == kerr.CorruptMessage.Code:
		if err := r.unreadable(ctx, c, errDamaged); err != nil {
			return err
		}
		r.moveOn(c)
	}
	return nil
}
