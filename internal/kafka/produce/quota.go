package produce

import "time"

const (
	firstWindowBytes = 128 << 10
	minWindowBytes   = 16 << 10
	// slowRequest is the duration from which a window is large enough for the link.
	slowRequest = 2 * time.Second
	// longThrottle is the pause from which a window is too large for the quota.
	longThrottle = time.Second
)

// window limits the bytes that are not yet acknowledged to what the brokers take within seconds.
//
// A quota shows only after ten seconds' worth of it have been written at once. Whatever is buffered then has to wait, while its
// transaction runs out of time. So the window begins small, and grows by only a quarter of what the brokers take without a pause.
type window struct {
	bytes    int
	maxBytes int
	// filled says that a record had to wait since the last flush. Light traffic proves nothing about the quota.
	filled bool
}

func newWindow(maxBytes int) window {
	return window{bytes: min(firstWindowBytes, maxBytes), maxBytes: maxBytes}
}

// adapt takes the result of a request.
func (w *window) adapt(writtenBytes int, took, throttle time.Duration) {
	switch {
	case throttle >= longThrottle:
		w.bytes = min(max(w.bytes/2, minWindowBytes), w.maxBytes)
	case throttle == 0 && took < slowRequest && w.filled:
		w.bytes = min(w.bytes+writtenBytes/4, w.maxBytes)
	}
}

// throttleClock runs while at least one broker has told the writer to pause (KIP-219).
type throttleClock struct {
	until time.Time
	total time.Duration // at that time
}

func (c *throttleClock) add(now time.Time, throttle time.Duration) {
	if more := throttle - c.remaining(now); more > 0 {
		c.total += more
		c.until = now.Add(throttle)
	}
}

func (c *throttleClock) remaining(now time.Time) time.Duration { return max(c.until.Sub(now), 0) }

// Throttled returns for how long quotas have made the writer pause since it was opened. It is safe for concurrent use.
func (w *Writer) Throttled() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()

	return w.throttles.total - w.throttles.remaining(time.Now())
}
