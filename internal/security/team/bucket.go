package team

import (
	"math"
	"sync/atomic"
	"time"
)

const (
	// burst is how much a bucket saves up, as time at its rate.
	burst = time.Second
	// restingWait is the longest wait before the first report on a team that was idle.
	restingWait = 100 * time.Millisecond
	// longestWait bounds a bucket's debt, so that it cannot overflow.
	longestWait = 24 * time.Hour
)

// Bucket throttles one direction of a team on one broker. Charge, Owes and Most take no lock and may run concurrently with
// everything. Calls of the other methods must not overlap.
type Bucket struct {
	meter  *Meter
	rate   atomic.Uint64 // the bits of a float64, in bytes per second; 0 means no limit
	due    atomic.Int64  // when everything that was charged is paid for, on the meter's clock
	bytes  atomic.Int64  // all that was charged
	waited atomic.Int64  // all waits, in nanoseconds

	// These are as of the last call of Measure.
	measured time.Duration
	paid     float64
	waits    int64
}

// Charge counts n bytes, and returns how long the client has to wait.
func (b *Bucket) Charge(n int, now time.Time) time.Duration {
	if n == 0 {
		return 0
	}
	b.bytes.Add(int64(n))
	b.meter.Touch()

	rate := b.Share()
	if rate == 0 {
		return 0
	}

	at, cost := b.meter.clock(now), duration(float64(n)/rate)
	for {
		old := b.due.Load()
		due := min(max(time.Duration(old), at-burst)+cost, at+longestWait)
		if b.due.CompareAndSwap(old, int64(due)) {
			wait := b.wait(due - at)
			if wait > 0 {
				b.waited.Add(int64(wait))
			}
			return wait
		}
	}
}

// Owes returns how long clients have to wait before they may use any more.
func (b *Bucket) Owes(now time.Time) time.Duration {
	return b.wait(time.Duration(b.due.Load()) - b.meter.clock(now))
}

// Most returns how many bytes a client should get at once.
func (b *Bucket) Most() int {
	if rate := b.Share(); rate > 0 {
		return max(1, int(min(rate*burst.Seconds(), math.MaxInt32)))
	}
	return math.MaxInt32
}

// Share returns the rate in bytes per second, or 0 if there is no limit.
func (b *Bucket) Share() float64 { return math.Float64frombits(b.rate.Load()) }

// SetShare changes the rate. Bytes that are not paid for yet are paid at the new one.
func (b *Bucket) SetShare(rate float64, now time.Time) {
	was := math.Float64frombits(b.rate.Swap(math.Float64bits(rate)))
	at := b.meter.clock(now)
	for {
		old := b.due.Load()
		debt := time.Duration(old) - at
		if debt <= 0 {
			return
		}

		due := at
		if rate > 0 {
			due += duration(debt.Seconds() * was / rate)
		}
		if b.due.CompareAndSwap(old, int64(due)) {
			return
		}
	}
}

// Totals returns all bytes that were charged, and all waits together.
func (b *Bucket) Totals() (bytes int64, waited time.Duration) {
	return b.bytes.Load(), time.Duration(b.waited.Load())
}

// Measure returns the demand since its last call. Bytes count when they are paid for. Otherwise the team would pay twice for
// a large request: by its wait here, and by smaller shares from the controller.
func (b *Bucket) Measure(now time.Time) Demand {
	at := b.meter.clock(now)
	elapsed := at - b.measured
	if b.meter.resting.Load() {
		elapsed = 0 // the traffic has only just begun
	}

	debt := max(0, time.Duration(b.due.Load())-at)
	paid := max(b.paid, float64(b.bytes.Load())-debt.Seconds()*b.Share())
	waits := b.waited.Load()
	d := Demand{Rate: (paid - b.paid) / max(elapsed, ReportInterval).Seconds(), Throttled: debt > 0 || waits != b.waits}

	b.measured = at
	b.paid = paid
	b.waits = waits
	return d
}

// wait turns a debt into a wait in whole milliseconds, as responses have it.
func (b *Bucket) wait(debt time.Duration) time.Duration {
	if debt < time.Millisecond {
		return 0
	}
	if b.meter.resting.Load() { // the share is a guess, and the real one is on its way
		debt = min(debt, restingWait)
	}
	return debt.Truncate(time.Millisecond)
}

func duration(seconds float64) time.Duration {
	return time.Duration(min(seconds, longestWait.Seconds()) * float64(time.Second))
}
