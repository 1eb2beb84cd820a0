package records

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/settings"
)

// DeletedError says that retention or a trim has overtaken a read, so that its result would have a hole.
//
// It is no error if the start of a log moves before any record of that partition was passed on, unless the span is Pinned.
// The result then equals that of a read that began a little later.
type DeletedError struct {
	Topic     string
	Partition int32
	// First and Last are the offsets that the read has missed.
	First, Last int64
}

// Error implements error.
func (e *DeletedError) Error() string {
	return fmt.Sprintf("offsets %d to %d of %s partition %d were deleted before they could be read",
		e.First, e.Last, e.Topic, e.Partition)
}

// Remedy says what the user can do.
func (e *DeletedError) Remedy() string {
	return "run it again to read the records that are left; if retention deleted them, let the topic keep records for longer"
}

// Unwrap returns the failure that a command shows.
func (e *DeletedError) Unwrap() error {
	return &failure.Error{Code: failure.CodeInput, What: "could not read all of topic " + e.Topic, Why: e.Error(), Try: e.Remedy()}
}

// Pin returns copies of spans that are Pinned.
func Pin(spans []Span) []Span {
	spans = slices.Clone(spans)
	for i := range spans {
		spans[i].Pinned = true
	}

	return spans
}

// trimmed deals with a partition whose log now starts after its cursor. If it returns nil, the read continues at that start.
func (r *reader) trimmed(ctx context.Context, p *partition, start int64) error {
	if s := p.spans[0]; s.Start < start {
		missed := &DeletedError{Topic: p.topic, Partition: p.index, First: s.Start, Last: start - 1}
		if p.end() != Open {
			missed.Last = min(start, p.end()) - 1
		}

		leavesHole := p.hasPassed || s.Pinned
		if leavesHole && !r.o.SkipDeleted && !r.isOnlyCompacted(ctx, p.topic) {
			return missed
		}
		r.note("%s", missed)
	}

	p.moveTo(start)
	return nil
}

// isOnlyCompacted reports whether nothing but compaction deletes records of a topic. That also moves the start of a log, but
// only past records that others have replaced, and every reader of such a topic expects those gaps.
func (r *reader) isOnlyCompacted(ctx context.Context, topic string) bool {
	const key = "cleanup.policy"

	ctx, cancel := context.WithTimeout(ctx, r.cl.Timeout)
	defer cancel()

	query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{topic}, Keys: []string{key}}
	return settings.Describe(ctx, r.cl, query)[topic].Value(key) == "compact"
}
