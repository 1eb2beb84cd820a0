// Package retryafter honors the HTTP header Retry-After, with which a server asks for a pause.
package retryafter

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

const header = "Retry-After"

// maxPause limits the pause that a server may ask for, so that one wrong header stops nothing for hours.
const maxPause = 5 * time.Minute

// Of returns the pause that a response asks for, in seconds or as a date. It is 0 if there is none, and at most five minutes.
func Of(response *http.Response) time.Duration {
	value := response.Header.Get(header)

	var pause time.Duration
	if seconds, err := strconv.ParseUint(value, 10, 31); err == nil {
		pause = time.Duration(seconds) * time.Second
	} else if date, err := http.ParseTime(value); err == nil {
		pause = time.Until(date)
	}
	return min(max(pause, 0), maxPause)
}

// Transport holds back all requests to a host for as long as that has asked with status 429 or 503. It repeats nothing, so it
// goes below whatever does. It is safe for concurrent use.
type Transport struct {
	// Next sends the requests.
	Next http.RoundTripper

	mu       sync.Mutex           // guards resumeAt
	resumeAt map[string]time.Time // by host
}

// RoundTrip implements http.RoundTripper.
func (t *Transport) RoundTrip(q *http.Request) (*http.Response, error) {
	if err := t.wait(q.Context(), q.URL.Host); err != nil {
		if q.Body != nil {
			_ = q.Body.Close() // as every RoundTripper must
		}
		return nil, err
	}

	response, err := t.Next.RoundTrip(q)
	if err != nil {
		return nil, err
	}

	if response.StatusCode == http.StatusTooManyRequests || response.StatusCode == http.StatusServiceUnavailable {
		t.postpone(q.URL.Host, Of(response))
		response.Header.Del(header) // Azure's SDK would give up if the pause is longer than its own
	}
	return response, nil
}

// CloseIdleConnections lets http.Client reach that method of Next.
func (t *Transport) CloseIdleConnections() { (&http.Client{Transport: t.Next}).CloseIdleConnections() }

func (t *Transport) wait(ctx context.Context, host string) error {
	for {
		t.mu.Lock()
		pause := time.Until(t.resumeAt[host])
		t.mu.Unlock()

		if pause <= 0 {
			return nil
		}
		if !backoff.Sleep(ctx, pause) {
			return fmt.Errorf("the server has asked for a pause of %s: %w", pause.Round(time.Second), ctx.Err())
		}
	}
}

func (t *Transport) postpone(host string, pause time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.resumeAt == nil {
		t.resumeAt = map[string]time.Time{}
	}
	if until := time.Now().Add(pause); until.After(t.resumeAt[host]) {
		t.resumeAt[host] = until
	}
}
