// Package backlog has the sizes from which a stream application treats its input as a backlog. A test with little input
// lowers them through the context that it runs the application with.
package backlog

import "context"

// Thresholds are numbers of records in one partition or task.
type Thresholds struct {
	// Lag is the lag from which a writer of a repartition topic counts as working on a backlog.
	Lag int64
	// Span is how many offsets of such a topic share one bound within a commit.
	Span int64
}

type contextKey struct{}

// NewContext returns a context with other thresholds than the defaults.
func NewContext(ctx context.Context, t Thresholds) context.Context {
	return context.WithValue(ctx, contextKey{}, t)
}

// FromContext returns the thresholds of a context, or the defaults.
func FromContext(ctx context.Context) Thresholds {
	if t, ok := ctx.Value(contextKey{}).(Thresholds); ok {
		return t
	}
	return Thresholds{Lag: 2000, Span: 256}
}
