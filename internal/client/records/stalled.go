package records

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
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

// stalled is a partition that has records which have not arrived.
type stalled struct {
	*cursor
	id     kadm.TopicID
	leader int32
}

// findStalled looks for partitions that have records and deliver none, because they are damaged or the store is down.
func (r *reader) findStalled(ctx context.Context) error {
	behind := r.behind(ctx)
	slices.SortFunc(behind, func(a, b stalled) int { return a.probed.Compare(b.probed) })

	for _, s := range behind[:min(len(behind), stalledProbes)] {
		if err := r.probeStalled(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// behind returns the partitions without an end that have been quiet for a while, although they have more records. It
// leaves out those that it cannot ask about, since the next look tries again.
func (r *reader) behind(ctx context.Context) []stalled {
	quiet := slices.DeleteFunc(slices.Collect(maps.Values(r.open)), func(c *cursor) bool {
		return c.spans[0].End != Open || time.Since(c.arrived) < stalledAfter
	})
	if len(quiet) == 0 {
		return nil
	}

	look, cancel := context.WithTimeout(ctx, stalledPatience)
	defer cancel()

	topics := client.Map(quiet, func(c *cursor) string { return c.topic })
	slices.Sort(topics)
	details, _ := r.idle.Admin.ListTopicsWithInternal(look, slices.Compact(topics)...)

	// Asking about a partition without a leader would use up the patience in every look.
	var led []stalled
	for _, c := range quiet {
		topic := details[c.topic]
		if partition, found := topic.Partitions[c.index]; found && partition.Err == nil && partition.Leader >= 0 {
			led = append(led, stalled{cursor: c, id: topic.ID, leader: partition.Leader})
		}
	}
	if len(led) == 0 {
		return nil
	}

	ends, _ := offsetQuery{atEnd, r.o.Committed}.send(look, r.idle, client.Map(led, stalled.key))
	return slices.DeleteFunc(led, func(s stalled) bool {
		end, known := ends[s.key()]
		return !known || end.Err != nil || end.Offset <= s.spans[0].Start
	})
}

// probeStalled fetches the next batch of a partition, and acts if it cannot be delivered or read.
func (r *reader) probeStalled(ctx context.Context, s stalled) error {
	look, cancel := context.WithTimeout(ctx, stalledPatience)
	defer cancel()

	next := s.spans[0].Start
	got, err := r.fetch(look, r.idle.Broker(int(s.leader)), s.id, s.topic, s.index, next, 1)
	waits := err == nil && r.waitsForStore(look, s.cursor, s.leader, got)
	if waits && s.loading != next+1 {
		s.loading = next + 1 // the probe may only have begun the load, so the next look decides
		return nil
	}

	s.probed = time.Now()
	switch {
	case err != nil:
		return nil
	case waits:
		return r.awaitStore(ctx, s.cursor, s.leader, kerr.ErrorForCode(got.ErrorCode), time.Since(s.arrived))
	}

	// Unlike probe, this leaves readable batches to the consumer, which may have them in its buffer.
	if _, why := after(r.decodeOptions(s.cursor), got, next, r.decompressor(false)); why != nil {
		return r.passUnreadable(ctx, s.cursor, why)
	}
	return nil
}
