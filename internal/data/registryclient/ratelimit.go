package registryclient

import (
	"cmp"
	"net/http"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/retryafter"
)

// The pause after a refusal that names none doubles between these.
const (
	firstPause = 250 * time.Millisecond
	maxPause   = 10 * time.Second
)

// repeatingTransport repeats a request that a registry's rate limit has refused with the status 429.
type repeatingTransport struct {
	next    http.RoundTripper
	maxWait time.Duration
	pauses  retryafter.Pauses
}

// RoundTrip implements http.RoundTripper. It returns a refusal that would keep the request waiting for more than maxWait.
func (t *repeatingTransport) RoundTrip(q *http.Request) (*http.Response, error) {
	deadline := time.Now().Add(t.maxWait)
	for attempt := 1; ; attempt++ {
		response, err := t.pauses.Transport(t.next).RoundTrip(q)
		if err != nil || response.StatusCode != http.StatusTooManyRequests {
			return response, err
		}

		pause := cmp.Or(t.pauses.Remaining(q.URL.Host), backoff.Nth(attempt, firstPause, maxPause))
		if pause > time.Until(deadline) || q.Body != nil && q.GetBody == nil {
			return response, nil
		}

		response.Body.Close()
		t.pauses.Extend(q.URL.Host, pause)

		if q = q.Clone(q.Context()); q.GetBody != nil {
			if q.Body, err = q.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}
