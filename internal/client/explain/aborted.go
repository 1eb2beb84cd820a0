package explain

import (
	"context"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/records"
)

// skipAborted moves the offsets of groups past aborted records and markers, if no committed record follows them. A consumer
// commits the offset after the last record that it got, so it would look as if it never read them.
func skipAborted(ctx context.Context, cl *client.Client, all []groups.Description, known []*facts) {
	stable := map[groups.Partition]int64{}
	for _, p := range known {
		stable[groups.Partition{Topic: p.Topic, Index: p.Partition}] = p.stable
	}

	unread := func(o groups.Offset) records.Span {
		return records.Span{Topic: o.Topic, Partition: o.Partition, Start: o.Committed, End: stable[o.Key()]}
	}

	var spans []records.Span
	for _, g := range all {
		for _, o := range g.Offsets {
			if o.Lag > 0 && o.Note == "" && o.Committed < stable[o.Key()] {
				spans = append(spans, unread(o))
			}
		}
	}

	aborted := groups.WithoutCommitted(ctx, cl, spans)
	for i := range all {
		for j, o := range all[i].Offsets {
			if span := unread(o); o.Lag > 0 && aborted[span] {
				skipTo(&all[i], &all[i].Offsets[j], span.End)
			}
		}
	}
}

// skipTo moves one of a group's offsets forward, and corrects the lag.
func skipTo(g *groups.Description, o *groups.Offset, offset int64) {
	skipped := min(offset-o.Committed, o.Lag)
	o.Committed = offset
	o.Lag -= skipped
	g.Lag -= skipped
	if o.Lag > 0 {
		return
	}

	o.LagSeconds, g.LagSeconds = nil, nil
	for _, other := range g.Offsets {
		if client.Deref(other.LagSeconds) > client.Deref(g.LagSeconds) {
			g.LagSeconds = other.LagSeconds
		}
	}
}
