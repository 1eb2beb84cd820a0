package api

import (
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// leaderView tells the client of one request which leaders and replicas it can use.
type leaderView struct {
	image     *metadata.Image
	call      *rpc.Call
	listening map[int32]bool // the brokers that have the client's listener
	self      int32
	cutOff    bool // this broker hears from nobody, and has probably been replaced as a leader
}

// leaders returns the view of a request.
func (e *endpoints) leaders(image *metadata.Image, c *rpc.Call) *leaderView {
	v := &leaderView{image: image, call: c, listening: map[int32]bool{}, self: e.self, cutOff: e.cutOff(c.Arrived)}
	for _, b := range image.Brokers() {
		_, _, v.listening[b.ID] = e.advertised(b, c.Conn)
	}
	return v
}

// check returns why the client cannot use the leader of a partition, or code.None.
func (v *leaderView) check(p *metadata.Partition) code.Error {
	switch leader := v.image.Broker(p.Leader); {
	case leader == nil || !leader.Active():
		return code.LeaderNotAvailable
	case !v.listening[p.Leader]:
		return code.ListenerNotFound
	case v.cutOff && p.Leader == v.self && len(p.Replicas) > 1:
		if s := stateOf(v.call.Conn); s.cutOffAt.IsZero() {
			s.cutOffAt = v.call.Arrived
		}
		return code.LeaderNotAvailable
	}
	return code.None
}

// offline returns the replicas on brokers that are down or lack the client's listener.
func (v *leaderView) offline(p *metadata.Partition) []int32 {
	var list []int32
	for _, id := range p.Replicas {
		if broker := v.image.Broker(id); broker == nil || !broker.Active() || !v.listening[id] {
			list = append(list, id)
		}
	}
	return list
}

// dismissAfter is how long a broker that is cut off answers a client that looks for a leader. A tool that only describes the
// cluster is done by then.
const dismissAfter = time.Second

// dismiss closes the connection of a client that keeps asking for a leader while this broker is cut off, and reports whether it
// did. Clients prefer a connection that they have, and would never ask another broker.
func (e *endpoints) dismiss(c *rpc.Call, r *rpc.Reply) bool {
	s, _ := c.Conn.Attach.(*connState)
	switch {
	case s == nil || s.cutOffAt.IsZero() || c.Conn.Node.Load():
	case !e.cutOff(c.Arrived):
		s.cutOffAt = time.Time{}
	case c.Arrived.Sub(s.cutOffAt) >= dismissAfter:
		r.Silent = true // the reply holds only a header, which a client would take for a malformed response
		r.Close, r.Reason = true, "this broker is cut off from the cluster, so the client has to ask another one"
		return true
	}
	return false
}
