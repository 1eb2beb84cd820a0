package quota

import (
	"math"
	"time"
)

// Window says over which time rates are measured.
type Window struct {
	Samples int           // how many samples count, including the one that still grows
	Size    time.Duration // the length of a sample
}

// DefaultWindow is Kafka's default: ten seconds, and the current one.
var DefaultWindow = Window{Samples: 11, Size: time.Second}

// span is how long something counts.
func (w Window) span() time.Duration { return time.Duration(w.Samples) * w.Size }

// sample is what happened from one moment on, for at least a Window.Size if it went on for so long.
type sample struct {
	began, last time.Duration
	sum         float64
	waits       time.Duration // of the clients that had to wait
	waited      int           // how many did
}

// rate measures how much there was of something lately. It counts like Kafka's Rate: a sample begins when something happens, and
// as long as there are fewer samples than the window has, the missing ones count as empty. So a burst after a pause is spread over
// the whole window.
type rate struct {
	samples []sample // a ring with one more than the window has, as the oldest one may still count in part
	at      int      // the current one
}

// current returns the sample to add something to.
func (r *rate) current(w Window, now time.Duration) *sample {
	if len(r.samples) == 0 {
		r.samples = make([]sample, 1, w.Samples+1)
		r.samples[0] = sample{began: now, last: now}
		r.at = 0
	}
	s := &r.samples[r.at]
	if now-s.began >= w.Size {
		r.at = (r.at + 1) % (w.Samples + 1)
		if r.at == len(r.samples) {
			r.samples = append(r.samples, sample{})
		}
		s = &r.samples[r.at]
		*s = sample{began: now}
	}
	s.last = now
	return s
}

// total returns what the samples that still count have together, and over which time.
func (r *rate) total(w Window, now time.Duration) (sum sample, over time.Duration) {
	began := now
	for _, s := range r.samples {
		if now-s.last < w.span() {
			sum.sum += s.sum
			sum.waits += s.waits
			sum.waited += s.waited
			began = min(began, s.began)
		}
	}
	over = now - began
	if missing := w.Samples - 1 - int(over/w.Size); missing > 0 {
		over += time.Duration(missing) * w.Size
	}
	return sum, max(over, w.Size)
}

// excess returns how much longer the time should have been for the rate to be within the limit, or 0.
func (r *rate) excess(w Window, limit float64, now time.Duration) time.Duration {
	sum, over := r.total(w, now)
	return rounded(sum.sum/limit - over.Seconds())
}

// longest is the longest time that a client is told to wait. Clients give up much earlier, and ask again.
const longest = 24 * time.Hour

// rounded returns a time in seconds as a Duration of whole milliseconds, as responses have them; 0 if it is negative.
func rounded(seconds float64) time.Duration {
	if seconds <= 0 {
		return 0
	}
	return time.Duration(math.Round(min(seconds, longest.Seconds())*1000)) * time.Millisecond
}
