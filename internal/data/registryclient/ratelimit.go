package registryclient

import (
	"cmp"
	"net/http"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/retryafter"
)

// The pause after a refusal that names none doubles between these.
const (
	firstPause = 250 * time.Millisecond
	maxPause   = 10 * time.Second
)

// limitedTransport honors a registry's rate limit: after the status 429, no request is sent until the time that it names.
type limitedTransport struct {
	next    http.RoundTripper
	maxWait time.Duration

	mu        sync.Mutex // guards notBefore
	notBefore time.Time
}

// RoundTrip implements http.RoundTripper. It returns a refusal that would keep the request waiting for more than maxWait.
func (t *limitedTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	deadline := time.Now().Add(t.maxWait)
	for attempt := 1; ; attempt++ {
		if wait := time.Until(t.postpone(time.Time{})); wait > 0 && !backoff.Sleep(q.Context(), wait) {
			return nil, q.Context().Err()
		}

		response, err := t.next.RoundTrip(q)
		if err != nil || response.StatusCode != http.StatusTooManyRequests {
			return response, err
		}

		next := time.Now().Add(cmp.Or(retryafter.Of(response), backoff.Nth(attempt, firstPause, maxPause)))
		if next.After(deadline) || q.Body != nil && q.GetBody == nil {
			return response, nil
		}

		response.Body.Close()
		t.postpone(next)

		if q = q.Clone(q.Context()); q.GetBody != nil {
			if q.Body, err = q.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}

// postpone holds all requests back until some time, and returns until when they are held back.
func (t *limitedTransport) postpone(until time.Time) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()

	if until.After(t.notBefore) {
		t.notBefore = until
	}
	return t.notBefore
}
