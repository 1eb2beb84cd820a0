package exec

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
)

// snapshot makes all reads of one query end at the same cut. The first read fixes it for all topics.
type snapshot struct {
	Topics
	reads map[string]int            // how many steps read each topic
	cut   map[string][]records.Span // nil until it is fixed
	// hasFrontiers says that only Topics.Cut may choose the cut.
	hasFrontiers bool
}

func newSnapshot(topics Topics, reads map[string]int) *snapshot {
	return &snapshot{Topics: topics, reads: reads}
}

// isOpen reports whether the reader of a topic may choose the cut, because no other read has to agree with it yet.
func (s *snapshot) isOpen() bool { return s.cut == nil && len(s.reads) == 1 && !s.hasFrontiers }

func (s *snapshot) fix(spans []records.Span) {
	s.cut = map[string][]records.Span{}
	for _, span := range spans {
		s.cut[span.Topic] = append(s.cut[span.Topic], span)
	}
}

// Spans implements Topics.
func (s *snapshot) Spans(ctx context.Context, topic string, b Bounds) (spans []records.Span, err error) {
	if s.cut == nil {
		all, err := s.Cut(ctx, slices.Sorted(maps.Keys(s.reads)))
		if err != nil {
			return nil, err
		}
		s.fix(all)
	}

	whole := s.cut[topic]
	isShared := s.reads[topic] > 1 // all steps must start at the same records
	if isShared {
		whole = records.Pin(whole)
	}
	if b.Times == Everything().Times {
		return b.Clip(slices.Clone(whole)), nil
	}

	// Only the brokers know the offsets of times.
	current, err := s.Topics.Spans(ctx, topic, b)
	for _, span := range current {
		i := slices.IndexFunc(whole, func(first records.Span) bool { return first.Partition == span.Partition })
		if i < 0 {
			continue
		}

		span.End = min(span.End, whole[i].End)
		span.Start = min(span.Start, span.End)
		span.Pinned = isShared
		spans = append(spans, span)
	}
	return spans, err
}

// Read is ReadBatches for one record at a time.
func (s *snapshot) Read(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	return s.ReadBatches(ctx, spans, func(batch []*kgo.Record) error {
		for _, record := range batch {
			if err := each(record); err != nil {
				return err
			}
		}
		return nil
	})
}
