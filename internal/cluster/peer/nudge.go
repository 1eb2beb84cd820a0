package peer

import (
	"context"
	"sync"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// Nudge sends a request after the waiting Call's, to make the other node answer. It must be of the same API, and
// be answered at once. The Call discards its response. Each Call takes at most one nudge. If none is waiting, the next one
// takes it.
//
// Unlike the other methods, Nudge may be called while a Call is under way. If it fails, or ctx ends before the request is
// written, the connection is closed.
func (c *Conn) Nudge(ctx context.Context, q wire.Message) error {
	version, now := c.nudges.offer(q)
	if !now {
		return nil
	}

	stop := context.AfterFunc(ctx, func() { c.nc.Close() })
	defer stop()
	if err := c.writeNudge(q, version); err != nil {
		c.nc.Close()
		return failed(q, c.addr, err)
	}
	return nil
}

// nudgeID is the correlation id of every nudge. Only its place in the order of the responses identifies it.
const nudgeID = -1

func (c *Conn) writeNudge(q wire.Message, version int16) error {
	_, err := c.nc.Write(appendRequest(nil, q, version, nudgeID, c.c.o.ClientID))
	return err
}

// nudges decides who writes a nudge. Writes never overlap: a nudge follows the complete request, and the Call returns only after
// the nudge's response.
type nudges struct {
	mu      sync.Mutex   // guards what follows
	waiting bool         // a Call has written its request, and has no response yet
	taken   bool         // that Call has a nudge
	key     int16        // of its request
	version int16        // likewise
	early   wire.Message // came while no Call of its API was waiting; nil for none
}

// offer reports whether the caller has to write a nudge now, and in which version.
func (n *nudges) offer(q wire.Message) (version int16, now bool) {
	n.mu.Lock()
	defer n.mu.Unlock()

	switch {
	case !n.waiting || n.key != q.Key():
		n.early = q
	case !n.taken:
		n.taken = true
		return n.version, true
	}
	return 0, false
}

// begin notes that a request is written. It returns the nudge that the caller has to write too, or nil.
func (n *nudges) begin(key, version int16) (early wire.Message) {
	n.mu.Lock()
	defer n.mu.Unlock()

	if n.early != nil && n.early.Key() == key {
		early, n.early = n.early, nil
	}
	n.waiting = true
	n.taken = early != nil
	n.key, n.version = key, version
	return early
}

// end notes that the response has begun to arrive, and reports whether a nudge's response follows it.
func (n *nudges) end() (taken bool) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.waiting = false
	return n.taken
}
