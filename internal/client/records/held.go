package records

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// HeldBack reports whether an open transaction keeps a part of their range out of some spans.
func HeldBack(spans []Span) bool {
	return slices.ContainsFunc(spans, func(s Span) bool { return s.Held > 0 })
}

// writtenEnds returns where the log of each span ends, open transactions included. It returns nil unless they are needed.
func writtenEnds(ctx context.Context, cl *client.Client, spans []Span, needed bool) ([]int64, error) {
	if !needed {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	return everywhere(ctx, cl, spans, offsetQuery{timestamp: atEnd}.lister(cl), "could not read the end offsets")
}

// held returns how many more offsets the span would have if its log ended at written.
func (s Span) held(r Range, from, to, written int64) int64 {
	whole := s
	whole.Next = written
	whole.resolve(r, from, to)

	return max(whole.End-max(whole.Start, s.Next), 0)
}

// NoteHeld names the partitions in which an open transaction holds back offsets, as Read does. note may be nil.
func NoteHeld(spans []Span, note func(format string, args ...any)) {
	if note == nil {
		return
	}

	for _, s := range spans {
		if s.Held > 0 {
			note("left out %s of %s/%d, because a transaction is open from offset %d; "+
				"try again when it has ended, or see klamm explain %[2]s:%[3]d",
				humanize.Count(s.Held, "offset"), s.Topic, s.Partition, s.Next)
		}
	}
}
