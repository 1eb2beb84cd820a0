package keys

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/protocol/lookup"
)

// The offsets that a scan reads of a partition at a time. They grow, because recent keys are asked for most.
const (
	firstWindow  = 1 << 10
	windowGrowth = 8
	maxWindow    = 1 << 20
)

// scan reads the next window of each partition that the client has to search itself.
func (s *search) scan(ctx context.Context) error {
	partitions := s.at(scanning)
	if err := s.findEnds(ctx, partitions); err != nil {
		return err
	}
	s.report()

	byIndex := map[int32]*partition{}
	windows := client.Map(partitions, func(p *partition) records.Span {
		byIndex[p.index] = p

		// The offsets of a compacted topic can be sparse, so a window is never a tiny part of those that are left.
		const maxWindows = 64
		first := max(p.from, p.start)
		size := p.window
		if size == maxWindow {
			size = max(size, (p.before-first)/maxWindows)
		}
		return records.Span{Topic: s.topic, Partition: p.index, Start: min(max(first, p.before-size), p.before), End: p.before}
	})

	o := records.ReadOptions{
		Committed:   s.each == nil,
		SkipDeleted: true,
		Filter:      func(r *kgo.Record) bool { return s.matcher.MayMatch(r.Key) },
	}
	take := func(r *kgo.Record) error { return s.take(byIndex[r.Partition], r) }
	if err := records.Read(ctx, s.cl, windows, o, take); err != nil {
		return err
	}

	for i, p := range partitions {
		p.hasFetched = true
		p.window = min(p.window*windowGrowth, maxWindow)
		s.advance(p, windows[i].Start)
	}
	s.report()
	return nil
}

// findEnds asks where the partitions begin and end, if their pass has only just begun.
func (s *search) findEnds(ctx context.Context, partitions []*partition) error {
	unknown := slices.DeleteFunc(slices.Clone(partitions), func(p *partition) bool { return p.before != lookup.FromEnd })
	if len(unknown) == 0 {
		return nil
	}

	indexes := client.Map(unknown, func(p *partition) int32 { return p.index })
	spans, err := records.Resolve(ctx, s.cl, []string{s.topic}, indexes, records.Whole(), s.each == nil)
	if err != nil {
		return err
	}

	for i, p := range unknown { // both are ordered by partition
		p.start, p.held = spans[i].Start, spans[i].Held
		p.before, p.end = spans[i].End, spans[i].End
	}
	return nil
}
