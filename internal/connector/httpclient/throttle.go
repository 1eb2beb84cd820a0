package httpclient

import (
	"context"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// maxRetryAfter limits the pause that a server may ask for.
const maxRetryAfter = 5 * time.Minute

// Throttle holds requests back for as long as a server has asked with Retry-After. Its zero value is ready, and its methods
// may be called concurrently.
type Throttle struct {
	mu        sync.Mutex // guards notBefore
	notBefore time.Time
}

// Wait returns when the next request may be sent, or ctx has ended.
func (t *Throttle) Wait(ctx context.Context) error {
	t.mu.Lock()
	pause := time.Until(t.notBefore)
	t.mu.Unlock()
	if pause <= 0 {
		return nil
	}

	select {
	case <-time.After(pause):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Note takes the pause from the header of a response that reports an outage.
func (t *Throttle) Note(header http.Header) {
	end := time.Now().Add(retryAfter(header.Get("Retry-After")))

	t.mu.Lock()
	defer t.mu.Unlock()
	if end.After(t.notBefore) {
		t.notBefore = end
	}
}

func retryAfter(value string) time.Duration {
	if seconds, err := strconv.ParseInt(value, 10, 32); err == nil {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}
	if at, err := http.ParseTime(value); err == nil {
		return min(time.Until(at), maxRetryAfter)
	}
	return 0
}
