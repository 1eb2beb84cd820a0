// Package backlog has the size from which a stream application treats its input as a backlog. A test with little input lowers it
// through the context that it runs the application with.
package backlog

import "context"

const defaultSpan = 256

type contextKey struct{}

// WithSpan returns a context with another span than the default.
func WithSpan(ctx context.Context, offsets int64) context.Context {
	return context.WithValue(ctx, contextKey{}, offsets)
}

// Span returns how many offsets of a repartition topic share one proof of its time within a commit.
func Span(ctx context.Context) int64 {
	if offsets, ok := ctx.Value(contextKey{}).(int64); ok {
		return offsets
	}
	return defaultSpan
}
