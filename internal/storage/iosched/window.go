package iosched

import "time"

// window is a limit of the bytes in flight, which adapts so that some latency stays near a target. It counts samples
// instead of averaging them, so that one stall of the disk or the processor changes little.
type window struct {
	bytes int64

	samples  int
	idle     int // of them, below half of the target
	slow     int // above the target
	verySlow int // above twice the target
}

// sample notes a latency.
func (w *window) sample(latency, target time.Duration) {
	w.samples++

	switch {
	case latency > 2*target:
		w.verySlow++
		w.slow++
	case latency > target:
		w.slow++
	case latency < target/2:
		w.idle++
	}
}

// adapt ends a period. The window only grows if it was exhausted for the whole period. A volume serves a short burst
// faster than it can go on, and a window that had grown on bursts would stall commits when lasting work comes.
func (w *window) adapt(exhausted bool) {
	bytes := w.bytes
	switch {
	case 2*w.verySlow > w.samples:
		bytes /= 2
	case 2*w.slow > w.samples:
		bytes -= bytes / 5
	case !exhausted || 4*w.slow >= w.samples:
	case 4*w.idle >= 3*w.samples:
		bytes += bytes / 2
	default:
		bytes += bytes / 8
	}

	*w = window{bytes: min(max(bytes, MinStep), maxWindow)}
}

// minimumLife is how long a sample counts for a minimum, at least.
const minimumLife = 10 * time.Second

// minimum is the least of the recent latencies, or 0 without any. Only new samples replace old ones. It takes two in a row
// to lower it, because a call may find that the kernel has done its work already.
type minimum struct {
	current, previous time.Duration
	last              time.Duration // the latest sample
	began             time.Duration // when current did
}

// sample notes a latency.
func (m *minimum) sample(now, latency time.Duration) {
	confirmed := max(latency, m.last, 1)
	m.last = latency

	if m.current == 0 || now-m.began >= minimumLife {
		m.previous, m.current = m.current, confirmed
		m.began = now
	}
	m.current = min(m.current, confirmed)
}

func (m *minimum) value() time.Duration {
	if m.previous == 0 {
		return m.current
	}
	return min(m.current, m.previous)
}
