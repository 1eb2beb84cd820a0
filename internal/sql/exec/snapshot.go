package exec

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
)

// snapshot makes all reads of a topic in one query end at the same offsets.
type snapshot struct {
	Topics
	reads map[string]int            // how many steps read each topic
	whole map[string][]records.Span // what a topic had at its first read
}

func newSnapshot(topics Topics, reads map[string]int) *snapshot {
	return &snapshot{Topics: topics, reads: reads, whole: map[string][]records.Span{}}
}

func (s *snapshot) isRepeated(topic string) bool { return s.reads[topic] > 1 }

// Spans implements Topics.
func (s *snapshot) Spans(ctx context.Context, topic string, b Bounds) (spans []records.Span, err error) {
	if !s.isRepeated(topic) {
		return s.Topics.Spans(ctx, topic, b)
	}

	whole, known := s.whole[topic]
	if !known {
		if whole, err = s.Topics.Spans(ctx, topic, Everything()); err != nil {
			return nil, err
		}
		s.whole[topic] = whole
	}

	current, err := s.Topics.Spans(ctx, topic, b)
	for _, span := range current {
		i := slices.IndexFunc(whole, func(first records.Span) bool { return first.Partition == span.Partition })
		if i < 0 {
			continue
		}

		span.End = min(span.End, whole[i].End)
		span.Start = min(span.Start, span.End)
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
