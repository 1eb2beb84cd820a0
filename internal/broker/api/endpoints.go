package api

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// endpoints knows the addresses by which clients reach the brokers.
type endpoints struct {
	feed       Feed
	advertised func(b *metadata.Broker, conn *rpc.Conn) (host string, port int32, ok bool) // see Deps.Endpoint
	self       int32
	cutOff     func(now time.Time) bool // see replica.Set.CutOff
}

// endpoint is a broker's address as a client sees it.
type endpoint struct {
	host string
	port int32
	rack *string
}

// nodeEndpoint is a broker's address in a response that redirects the client to the leader of a partition (KIP-951). The response
// types of all APIs have these fields.
type nodeEndpoint struct {
	NodeId int32
	Host   string
	Port   int32
	Rack   *string
	Tags   *wire.Tags
}

// addEndpoint adds a broker's address to a response, unless the response already has it.
func addEndpoint[T wire.ProduceResponseNodeEndpoint | wire.FetchResponseNodeEndpoint | wire.ShareFetchResponseNodeEndpoint | wire.ShareAcknowledgeResponseNodeEndpoint](list []T, id int32, e endpoint) []T {
	if slices.ContainsFunc(list, func(o T) bool { return nodeEndpoint(o).NodeId == id }) {
		return list
	}
	return append(list, T(nodeEndpoint{NodeId: id, Host: e.host, Port: e.port, Rack: e.rack}))
}

// leaderEndpoint returns a broker's address for clients on conn; ok is false if the broker is down or has no such listener.
func (e *endpoints) leaderEndpoint(id int32, conn *rpc.Conn) (endpoint, bool) {
	broker := e.feed.Image().Broker(id)
	if broker == nil || !broker.Active() {
		return endpoint{}, false
	}
	host, port, ok := e.advertised(broker, conn)
	return endpoint{host, port, broker.Rack}, ok
}

// nextLeader returns the leader and the leader epoch that a client is told when it is sent away, or -1 if this broker thinks that it leads
// the partition itself. It refuses only because it is cut off and may have been replaced, and the client has to ask others.
func nextLeader(p *replica.Partition) (id, epoch int32) {
	if _, leads := p.Leading(); leads {
		return -1, -1
	}
	return p.Leader()
}

// reachable calls visit for every broker that clients on conn can reach, ordered by id; for fenced brokers only if asked.
func (e *endpoints) reachable(image *metadata.Image, conn *rpc.Conn, fenced bool, visit func(broker *metadata.Broker, host string, port int32)) {
	brokers := slices.Clone(image.Brokers())
	slices.SortFunc(brokers, func(x, y *metadata.Broker) int { return int(x.ID - y.ID) })
	for _, broker := range brokers {
		if broker.Fenced && !fenced {
			continue
		}
		if host, port, ok := e.advertised(broker, conn); ok {
			visit(broker, host, port)
		}
	}
}
