package testcluster

import (
	"sync/atomic"
	"time"
	"unsafe"
)

// clock is a node's clock, which may be wrong. Only what it shows is wrong: as on a real machine, the time between two readings
// is right even if the clock was set meanwhile.
//
// The clusters of package sim have no such clocks. In a testing/synctest bubble, a time.Time has no monotonic reading, so that a
// clock that was set forward cannot be told from time that has passed.
type clock struct{ ahead atomic.Int64 } // seconds

func (c *clock) now() time.Time { return stepped(time.Now(), c.ahead.Load()) }

// stepped returns what time.Now would have returned if the machine's clock were ahead. Package time cannot do this, as Add moves
// the monotonic reading too. The first word of a time.Time has the seconds above 30 bits of nanoseconds.
func stepped(t time.Time, seconds int64) time.Time {
	*(*uint64)(unsafe.Pointer(&t)) += uint64(seconds << 30)
	return t
}

// SetClock makes the node's clock wrong by so much, from now on and after restarts.
func (n *Node) SetClock(ahead time.Duration) { n.clock.ahead.Store(int64(ahead / time.Second)) }
