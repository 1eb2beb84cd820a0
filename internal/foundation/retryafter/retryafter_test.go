package retryafter

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// answer is a server that always has the same status and Retry-After.
type answer struct {
	status     int
	retryAfter string
}

func (a answer) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: a.status, Header: http.Header{header: {a.retryAfter}}, Body: http.NoBody}, nil
}

// get returns how long a request has taken.
func get(ctx context.Context, transport http.RoundTripper, host string) (time.Duration, error) {
	start := time.Now()
	q, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+host, nil)
	_, err := transport.RoundTrip(q)
	return time.Since(start), err
}

func TestOnlyTheHostThatAsksInAnOutageGetsAPause(t *testing.T) {
	for server, want := range map[answer]time.Duration{
		{http.StatusTooManyRequests, "40"}:                               40 * time.Second,
		{http.StatusServiceUnavailable, "Sat, 01 Jan 2000 00:00:40 GMT"}: 40 * time.Second,
		{http.StatusBadGateway, "86400"}:                                 maxPause,
		{http.StatusRequestTimeout, "-1"}:                                0,
		{http.StatusAccepted, "40"}:                                      0,
	} {
		synctest.Test(t, func(t *testing.T) {
			var pauses Pauses
			_, _ = get(t.Context(), pauses.Transport(server), "busy")

			healthy := pauses.Transport(answer{status: http.StatusOK})
			if took, err := get(t.Context(), healthy, "other"); took != 0 || err != nil {
				t.Errorf("%v: another host's request took %v: %v", server, took, err)
			}
			if took, err := get(t.Context(), healthy, "busy"); took != want || err != nil {
				t.Errorf("%v: the next request took %v, want %v: %v", server, took, want, err)
			}
		})
	}
}

func TestARequestThatCannotOutlastAPauseFailsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()

		transport := new(Pauses).Transport(answer{http.StatusTooManyRequests, "40"})
		_, _ = get(ctx, transport, "busy")

		if took, err := get(ctx, transport, "busy"); took != 0 || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the request took %v: %v", took, err)
		}
	})
}
