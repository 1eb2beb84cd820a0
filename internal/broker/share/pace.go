package share

import (
	"math"
	"time"
)

// pacePeriod is how much work a worker gets ahead.
const pacePeriod = time.Second

// Pace estimates how many jobs a worker finishes in a second. The zero value is a worker that has finished none.
//
// The estimate is a count that fades, not a speed. So it can at most double with each round of jobs, and a worker that was
// idle begins with one job again: neither one quick job nor yesterday's lets a worker take a backlog of slow ones.
type Pace struct {
	// Away is how long the worker may wait at other brokers in each round. Some libraries ask one broker after the other, and
	// wait at each that has no jobs. If that counted as work, the estimate would fade as fast as it grows, and stay at one job.
	Away time.Duration

	jobs float64
	at   time.Time
}

// Add counts jobs that the worker has finished.
func (p *Pace) Add(f Finished) {
	// A worker may answer for a whole batch at once, however long that took.
	took := max(f.At.Sub(f.Acquired)-p.Away, pacePeriod)

	p.jobs = p.count(f.At) + float64(f.Jobs)*pacePeriod.Seconds()/took.Seconds()
	p.at = later(p.at, f.At)
}

// Prefetch returns how many jobs the worker may hold. It is at least 1.
func (p *Pace) Prefetch(now time.Time) int { return max(1, int(math.Round(p.count(now)))) }

func (p *Pace) count(now time.Time) float64 {
	return p.jobs * math.Exp(-max(now.Sub(p.at)-p.Away, 0).Seconds()/pacePeriod.Seconds())
}
