package groups

import (
	"context"

	"github.com/klamm/klamm/internal/client/records"
)

// discountAborted takes aborted records out of the lags, if no committed record follows them. A consumer commits the offset after
// the last record that it got, so they would count forever. first has the oldest unread records. The result says whether those
// have changed for a group that is still behind, because of an open transaction.
func (c *cluster) discountAborted(ctx context.Context, pages []Description, first firstRecords) (changed bool) {
	var suspects []*Offset
	ask := map[Partition]int64{}
	for i := range pages {
		for j := range pages[i].Offsets {
			o := &pages[i].Offsets[j]
			if r, _ := first.from(o.Key(), o.Next()); o.Lag > 0 && o.End >= 0 && r.transactional {
				suspects = append(suspects, o)
				ask[o.Key()] = atEnd
			}
		}
	}
	if len(suspects) == 0 || c.know(ctx, topicsOf(sortedKeys(ask))) != nil {
		return false
	}

	stable, _ := c.places(ctx, ask, readCommitted) // the other partitions keep their lag
	decided := func(o *Offset) records.Span { return o.spanTo(min(stable[o.Key()].offset, o.End)) }

	var spans []records.Span
	for _, o := range suspects {
		if s := decided(o); s.Start < s.End {
			spans = append(spans, s)
		}
	}
	committed, complete := c.firstRecords(ctx, spans, records.ReadOptions{Committed: true})
	if !complete {
		return false
	}

	for _, o := range suspects {
		s := decided(o)
		if _, found := committed.from(o.Key(), s.Start); found || s.Start >= s.End {
			continue
		}

		o.skipTo, o.Lag = s.End, min(o.Lag, o.End-s.End)
		changed = changed || o.Lag > 0
	}
	return changed
}
