package records

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client"
)

// cutRounds limits how often ResolveCut asks for the ends, because busy topics may never stand still.
const cutRounds = 8

// ResolveCut returns the committed records of all partitions of some topics, as of one moment if it can.
//
// Partitions answer at slightly different times. If two rounds of answers agree, all partitions had those ends between
// the rounds. If no two agree, the last round counts.
func ResolveCut(ctx context.Context, cl *client.Client, topics []string) ([]Span, error) {
	spans, err := Resolve(ctx, cl, topics, nil, Whole(), true)
	if err != nil || len(spans) <= 1 {
		return spans, err
	}

	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	for range cutRounds - 1 {
		ends, err := everywhere(ctx, cl, spans, offsetQuery{atEnd, true}.lister(cl), "could not read the end offsets")
		if err != nil {
			return nil, err
		}
		if slices.EqualFunc(spans, ends, func(s Span, end int64) bool { return s.Next == end }) {
			break
		}

		for i, end := range ends {
			spans[i].Next = end
			spans[i].End = max(end, spans[i].Start)
		}
	}

	return spans, nil
}
