package flow

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cancellation"
)

// Backoff says how [Retry] repeats a call. The zero value repeats after every error, until the run ends.
type Backoff struct {
	// Attempts is the highest number of calls for one element; 0 means no limit.
	Attempts int
	// Min is the first delay; 0 means 100 ms. The delay doubles up to Max; 0 means 30 s. Each is shortened by up to a fifth at
	// random, so that callers that failed together do not return together.
	Min, Max time.Duration
	// Retryable says whether another call may help after an error; nil means always.
	Retryable func(error) bool
}

// Retry returns a function for [MapAsync] that calls f again when it fails. When it gives up, its error wraps the last one of f.
// If the context has ended, the error wraps its cause too. It does not repeat a call that panics.
func Retry[A, B any](b Backoff, f func(context.Context, A) (B, error)) func(context.Context, A) (B, error) {
	return func(ctx context.Context, value A) (B, error) {
		if b.Attempts < 0 || b.Min < 0 || b.Max < 0 {
			var zero B
			return zero, fmt.Errorf("flow: Backoff has Attempts %d, Min %s and Max %s; none may be negative", b.Attempts, b.Min, b.Max)
		}
		longest := cmp.Or(b.Max, max(b.Min, 30*time.Second))
		delays := backoff.New(cmp.Or(b.Min, 100*time.Millisecond), longest)
		for attempt := 1; ; attempt++ {
			result, err := f(ctx, value)
			if err == nil || b.Retryable != nil && !b.Retryable(err) {
				return result, err
			}

			delay := delays.Next()
			if attempt == b.Attempts || sleep(ctx, delay-rand.N(delay/5+1)) != nil {
				return result, cancellation.Wrap(ctx, fmt.Errorf("gave up after attempt %d: %w", attempt, err))
			}
		}
	}
}
