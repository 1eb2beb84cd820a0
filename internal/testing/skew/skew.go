// Package skew has wall clocks that are wrong, for tests. As on a real machine, only what such a clock shows is wrong: the
// time between two of its readings is right even if it was set in between.
package skew

import (
	"sync/atomic"
	"time"
	"unsafe"
)

// Clock is a clock that can be set. The zero value shows the right time. It is safe for concurrent use, and works both
// inside and outside a testing/synctest bubble.
type Clock struct{ ahead atomic.Int64 }

// Set makes the clock show a time that is so far ahead of the right one, or behind it if ahead is negative.
func (c *Clock) Set(ahead time.Duration) { c.ahead.Store(int64(ahead)) }

// Ahead returns the value of the last Set.
func (c *Clock) Ahead() time.Duration { return time.Duration(c.ahead.Load()) }

// Now returns what time.Now would return on a machine with this clock.
func (c *Clock) Now() time.Time { return Shift(time.Now(), c.Ahead()) }

// layout is the beginning of a time.Time. With the flag hasMonotonic, wall has the seconds since 1885 above 30 bits of
// nanoseconds, and ext has the monotonic reading.
type layout struct {
	wall uint64
	ext  int64
}

const (
	hasMonotonic    = 1 << 63
	nanosecondBits  = 30
	secondsFrom1885 = (85*365 + 20) * 24 * 60 * 60 // until 1970
)

// Shift returns the instant t as a clock shows it that is so far ahead. The result has to be between the years 1885 and
// 2157. Package time cannot do this, because Add moves the monotonic reading too.
//
// Times in a bubble and those from time.Unix have no monotonic reading. They get one that is their own value.
func Shift(t time.Time, ahead time.Duration) time.Time {
	monotonic := t.UnixNano()
	if parts := (*layout)(unsafe.Pointer(&t)); parts.wall&hasMonotonic != 0 {
		monotonic = parts.ext
	}

	shown := t.Add(ahead)
	*(*layout)(unsafe.Pointer(&shown)) = layout{
		wall: hasMonotonic | uint64(shown.Unix()+secondsFrom1885)<<nanosecondBits | uint64(shown.Nanosecond()),
		ext:  monotonic,
	}
	return shown
}
