package rpc

import (
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// Reply is the reply to one call. The server puts the frame's size and the response
// header into Buf, and the handler appends the body. The server then fills in the
// size, including Ranges, and sends everything with one write if there are no files.
type Reply struct {
	// Buf is the frame so far. Handlers only append to it.
	Buf []byte
	// Ranges are bytes from elsewhere to insert into Buf, ordered by At.
	Ranges []Range
	// Silent means that nothing is sent for this call (Produce with acks=0).
	Silent bool
	// Close means that the connection is closed after earlier replies have been
	// sent. Reason is logged.
	Close  bool
	Reason string
	// Follower means that the call was a Fetch of another node, which has metrics of its own.
	Follower bool
	// Throttle is how long the connection is muted after the reply is sent (KIP-219).
	Throttle time.Duration
	// Room limits how many bytes the reply keeps in memory until the client has received them, not counting
	// files; 0 means no limit. Only handlers of an API that is marked Fits have to respect it.
	Room   int
	parked Parked
}

// Range is bytes that are inserted into a reply after the first At bytes of Buf:
// either Bytes, or Len bytes of File at Offset.
type Range struct {
	At     int
	Bytes  []byte
	File   disk.File
	Offset int64
	Len    int
	// Hold is released when the bytes have been sent or the connection has ended. It may be nil.
	Hold Releaser
}

// Releaser releases the memory of a range. Release is called exactly once.
type Releaser interface{ Release() }

// Size returns the size of the reply in bytes, including all ranges.
func (r *Reply) Size() int {
	n := len(r.Buf)
	for i := range r.Ranges {
		n += r.Ranges[i].Size()
	}
	return n
}

// Size returns the size of the range in bytes.
func (g *Range) Size() int {
	if g.Bytes != nil {
		return len(g.Bytes)
	}
	return g.Len
}

// Parked is a reply that waits for something, such as the high watermark, more
// records or other members of a group. The connection completes its replies in
// order, so the methods never run concurrently. The wait ends when Finish returns
// true or Drop is called, never both.
type Parked interface {
	// Await is called once, when the reply has become the connection's oldest, and before Finish. From then
	// on until the wait ends, w is to be woken whenever Finish should be called again. Waking it in vain, or
	// after the end, does no harm.
	Await(w Waker)
	// Deadline returns when Finish must complete the reply; the zero time means never.
	Deadline() time.Time
	// Finish completes the reply and returns true, or returns false to keep
	// waiting. From Deadline on it always completes the reply. It may be called at any time.
	Finish(r *Reply, now time.Time) bool
	// Drop ends the wait without a reply, because the connection has ended.
	Drop()
}

// Waker is told that something has happened. Wake returns at once, and may be called by any goroutine, whatever
// locks it holds.
type Waker = interface{ Wake() }

// Ending is a Parked that waits because the client asked to wait. A server that stops does not wait for it.
type Ending interface {
	Parked
	// End is called instead of Finish when the server stops, at most once. It completes the reply as if the
	// wait were over and returns true, or returns false if the reply waits for something that it cannot skip.
	// Finish is called again after that.
	End(r *Reply) bool
}

// Holding is a Parked that keeps memory while it waits.
type Holding interface {
	// Held returns the maximum number of bytes it keeps. It is called once, when the reply is parked.
	Held() int
}

// Waiting is an optional interface of Parked, for the log of slow requests.
type Waiting interface {
	// WaitsFor returns what the reply waits for, in words that follow "waited for", such as "the disk". It is
	// called when the wait begins, by the goroutine that calls Finish, and must not allocate.
	WaitsFor() string
}

// Park parks the reply until p completes it.
func (r *Reply) Park(p Parked) { r.parked = p }

// Parked returns what completes the reply, or nil if it is complete.
func (r *Reply) Parked() Parked { return r.parked }

// Reset empties the reply for reuse. It keeps the memory of Buf and Ranges.
func (r *Reply) Reset() {
	clear(r.Ranges)
	*r = Reply{Buf: r.Buf[:0], Ranges: r.Ranges[:0]}
}

// Release releases the memory of all ranges.
func (r *Reply) Release() {
	for i := range r.Ranges {
		if h := r.Ranges[i].Hold; h != nil {
			r.Ranges[i].Hold = nil
			h.Release()
		}
	}
}
