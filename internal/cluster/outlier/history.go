package outlier

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/slowdisk"
)

const (
	// A summary covers the latest window, and goes further back until it has minSamples, but not beyond maxAge.
	window     = 16 * time.Second
	minSamples = 5
	maxAge     = time.Minute

	// A disk has proven a rate if it was quick at it for provingTime, which is longer than caches and most burst allowances
	// last. The proof holds for proofLifetime.
	provingTime   = time.Minute
	proofLifetime = time.Hour
)

// history has the recent samples of one disk.
type history struct {
	epoch   int64    // of its broker
	samples []sample // the oldest first

	quickBytes int64 // appended in quickSpan, in which no sample was slow
	quickSpan  time.Duration
	proven     float64 // bytes in a second
	provenAt   time.Time
}

type sample struct {
	slowdisk.Sample
	at time.Time
}

// ofDisk returns the part of the latency that a lack of the processor cannot explain.
func (s *sample) ofDisk() time.Duration {
	return time.Duration(float64(s.Latency) / max(s.Starvation, 1))
}

// summary describes a disk over some time.
type summary struct {
	// Three quarters of the samples, and the latest, have a latency of low or more. Three quarters have high or less. A disk's
	// low is compared with its peers' high, so a hiccup of either changes nothing.
	low, high time.Duration
	median    time.Duration // as measured, for people

	bytes, commits float64 // in a second
	saturated      bool
}

func (h *history) add(s slowdisk.Sample, now time.Time) {
	h.samples = slices.DeleteFunc(h.samples, func(old sample) bool { return now.Sub(old.at) > maxAge })
	h.samples = append(h.samples, sample{s, now})

	if now.Sub(h.provenAt) > proofLifetime {
		h.proven = 0
	}
	if s.Latency < minLatency {
		h.quickBytes += s.Bytes
		h.quickSpan += s.Span
		if h.quickSpan < provingTime {
			return
		}
		if rate := float64(h.quickBytes) / h.quickSpan.Seconds(); rate >= h.proven {
			h.proven, h.provenAt = rate, now
		}
	}
	h.quickBytes, h.quickSpan = 0, 0
}

func (h *history) latest() *sample { return &h.samples[len(h.samples)-1] }

// summarize returns false if the samples are too few or too old to tell.
func (h *history) summarize(now time.Time) (sum summary, ok bool) {
	if now.Sub(h.latest().at) > window {
		return sum, false
	}

	var measured, ofDisk []time.Duration
	var span, saturated time.Duration
	for _, s := range slices.Backward(h.samples) {
		measured, ofDisk = append(measured, s.Latency), append(ofDisk, s.ofDisk())
		span += s.Span
		saturated += s.Saturated
		sum.bytes += float64(s.Bytes)
		sum.commits += float64(s.Commits)

		ok = len(measured) >= minSamples && now.Sub(s.at) >= window
		if ok {
			break
		}
	}

	slices.Sort(measured)
	slices.Sort(ofDisk)
	quarter := len(measured) / 4
	sum.low = min(ofDisk[quarter], h.latest().ofDisk())
	sum.high = measured[len(measured)-1-quarter]
	sum.median = measured[len(measured)/2]
	sum.bytes /= span.Seconds()
	sum.commits /= span.Seconds()
	sum.saturated = saturated > span/2
	return sum, ok
}
