package starvation

import "time"

// Timer is a time.Timer that tells a Meter how late it is. It belongs to one goroutine, which must not wait for anything slow,
// such as a disk, while the timer runs.
type Timer struct {
	// C receives a value when the timer fires. Call Fired then.
	C <-chan time.Time

	timer *time.Timer
	meter *Meter
	due   time.Time
}

// NewTimer returns a Timer that fires after d.
func (m *Meter) NewTimer(d time.Duration) *Timer {
	t := time.NewTimer(d)
	return &Timer{C: t.C, timer: t, meter: m, due: time.Now().Add(d)}
}

// Reset makes the timer fire after d.
func (t *Timer) Reset(d time.Duration) {
	t.due = time.Now().Add(d)
	t.timer.Reset(d)
}

// Stop keeps the timer from firing.
func (t *Timer) Stop() { t.timer.Stop() }

// Fired notes how late the timer is, and returns the present time.
func (t *Timer) Fired() time.Time {
	now := time.Now()
	t.meter.Woke(t.due, now)
	return now
}
