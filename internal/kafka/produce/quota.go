package produce

import "time"

const (
	firstWindowBytes = 128 << 10
	minWindowBytes   = 16 << 10
	// minRecordBytes is the least that a record takes of a full window. Small records would otherwise fill it faster than a
	// commit empties it.
	minRecordBytes = 400
	// minBulkRecordBytes replaces it where there is no commit. It covers a record's ticket.
	minBulkRecordBytes = 32
	// longWait is the age of an acknowledged batch from which a window is large enough for the link.
	longWait = 2 * time.Second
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
	// fullRecordBytes is the least that a record takes of a full window.
	fullRecordBytes int64
	// recordBytes is the least that a record takes. It follows the size, so that the window always holds as many small records.
	recordBytes int
	// filled says that a record had to wait since the last flush. Light traffic proves nothing about the quota.
	filled bool
}

func newWindow(maxBytes int) window {
	w := window{maxBytes: maxBytes, fullRecordBytes: minRecordBytes}
	w.resize(firstWindowBytes)
	return w
}

// open gives the window its full size at once, for Options.Bulk.
func (w *window) open() {
	w.fullRecordBytes = minBulkRecordBytes
	w.resize(w.maxBytes)
}

// adapt takes the result of a request, and the age of its oldest batch.
func (w *window) adapt(writtenBytes int, age, throttle time.Duration) {
	switch {
	case throttle >= longThrottle:
		w.resize(w.bytes / 2)
	case throttle == 0 && age < longWait && w.filled:
		w.resize(w.bytes + writtenBytes/4)
	}
}

func (w *window) resize(bytes int) {
	w.bytes = min(max(bytes, minWindowBytes), w.maxBytes)
	w.recordBytes = int(w.fullRecordBytes * int64(w.bytes) / int64(w.maxBytes))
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
