// Package wall gives a node its wall clock, so that nodes in one process can have clocks that differ and jump.
//
// A node reads its Clock for every time that it stores, sends, or compares with such a time. For a timeout or a delay it
// uses time.Now, whose monotonic reading no change of the clock affects. Unix, UnixMilli and UnixNano drop that reading,
// so they must not be used to measure either.
//
// Do not compare a time from a Clock with one from time.Now; convert the latter with At. In a testing/synctest bubble,
// time.Now has no monotonic reading, so the comparison would be wrong by as much as the simulated clock.
package wall

import "time"

// Clock returns what a machine's clock shows, with a monotonic reading as time.Now has. The nil Clock is the system's.
type Clock func() time.Time

// Now returns the current time.
func (c Clock) Now() time.Time {
	if c == nil {
		return time.Now()
	}
	return c()
}

// At converts a result of time.Now to the same instant by this clock. The nil Clock returns t, and reads no clock.
func (c Clock) At(t time.Time) time.Time {
	if c == nil {
		return t
	}
	return c().Add(-time.Since(t))
}

// Past returns the instant of a stored time with the monotonic reading of now, so that a timeout that counts from it is not
// affected by later changes of the clock. A stored time in the future comes from a clock that was ahead, and counts as now.
func Past(now, stored time.Time) time.Time { return now.Add(-max(0, now.Sub(stored))) }
