package demo

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// Poll asks a URL for JSON until done accepts the answer or ctx ends. It ignores failures, because state is unavailable while it
// moves between instances.
func Poll[T any](ctx context.Context, url string, done func(T) bool) (T, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	for err == nil {
		var answer T
		if response, err := http.DefaultClient.Do(request); err == nil {
			err := json.NewDecoder(response.Body).Decode(&answer)
			response.Body.Close()
			if err == nil && response.StatusCode == http.StatusOK && done(answer) {
				return answer, nil
			}
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	var zero T
	return zero, err
}
