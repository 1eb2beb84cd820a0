package httpserver

import (
	"context"
	"time"
)

// throttle limits how many pages are produced at a time. After each page comes a pause that is four times as long as the
// page took, so that repeated requests cost the process little. The channel holds the times when the next pages may begin.
type throttle chan time.Time

func newThrottle(n int) throttle {
	t := make(throttle, n)
	for range n {
		t <- time.Time{}
	}
	return t
}

// acquire waits for a turn, and returns false if none is free in time. The caller must return the turn with release.
func (t throttle) acquire(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	select {
	case next := <-t:
		pause := time.NewTimer(time.Until(next))
		defer pause.Stop()
		select {
		case <-pause.C:
			return true
		case <-ctx.Done():
			t <- next
		}
	case <-ctx.Done():
	}
	return false
}

// release returns a turn that began at that time.
func (t throttle) release(began time.Time) {
	const least, most = 5 * time.Millisecond, time.Second // the minimum covers what a request costs besides its page
	t <- time.Now().Add(min(max(4*time.Since(began), least), most))
}
