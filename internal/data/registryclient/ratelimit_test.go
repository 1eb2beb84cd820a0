package registryclient

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

// throttling refuses all requests until some time, and keeps their bodies.
type throttling struct {
	until      time.Time
	retryAfter string
	bodies     []string
}

func (r *throttling) RoundTrip(q *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(q.Body)
	r.bodies = append(r.bodies, string(body))

	response := &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(`{"id":7}`))}
	if time.Now().Before(r.until) {
		response.StatusCode = http.StatusTooManyRequests
		response.Header = http.Header{"Retry-After": {r.retryAfter}}
	}
	return response, nil
}

func TestARequestWaitsForTheRateLimit(t *testing.T) {
	for _, c := range []struct {
		retryAfter string
		requests   int
		succeeds   bool
	}{
		{"40", 2, true},
		{"Sat, 01 Jan 2000 00:00:40 GMT", 2, true},
		{"", 10, true},
		{"-1", 10, true},
		{"3600", 1, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			registry := &throttling{until: time.Now().Add(40 * time.Second), retryAfter: c.retryAfter}
			client, err := New(Options{URLs: []string{"registry"}, Transport: registry, RateLimitWait: time.Minute})
			if err != nil {
				t.Fatal(err)
			}

			id, err := client.RegisterSchema(t.Context(), "orders", sr.Schema{Schema: `"long"`}, -1, -1)
			sent := registry.bodies
			if (err == nil && id == 7) != c.succeeds || len(sent) != c.requests || sent[len(sent)-1] != sent[0] {
				t.Errorf("Retry-After %q: got %d and %v after %q", c.retryAfter, id, err, sent)
			}
		})
	}
}
