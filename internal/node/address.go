package node

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// lookupTimeout is how long it may take to look up the name of another node.
const lookupTimeout = 2 * time.Second

// elsewhere is an address outside this machine that nobody has (RFC 5737). To connect to it by UDP sends nothing, but tells which
// local address leads there.
const elsewhere = "192.0.2.1:9"

// localAddress returns this machine's address towards addr (host:port), or nil if it is not known. The address is a loopback
// address if addr is on this machine.
func (n *Node) localAddress(ctx context.Context, addr string) net.IP {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	c, err := n.host.Dial(ctx, "udp", addr)
	if err != nil {
		return nil
	}
	defer func() { _ = c.Close() }()
	local, _ := c.LocalAddr().(*net.UDPAddr)
	remote, _ := c.RemoteAddr().(*net.UDPAddr)
	switch {
	case local == nil || remote == nil:
		return nil
	case local.IP.Equal(remote.IP):
		return net.IPv4(127, 0, 0, 1)
	}
	return local.IP
}

// outward returns this machine's address towards the other nodes. It is a loopback address if all of them are on this machine, and
// nil if it is not known.
func (n *Node) outward(ctx context.Context) (found net.IP) {
	others := n.others()
	if len(others) == 0 {
		return n.localAddress(ctx, elsewhere)
	}
	for _, addr := range others {
		if ip := n.localAddress(ctx, addr); ip != nil && (found == nil || found.IsLoopback()) {
			found = ip
		}
	}
	return found
}

// others returns the addresses of other nodes. They come from the configuration file or, if it names none, from the list of
// voters, which may have joined since the file was written.
func (n *Node) others() (addrs []string) {
	for _, v := range n.cfg.Voters {
		addrs = append(addrs, v.HostPort())
	}
	if len(addrs) > 0 || n.quorum == nil {
		return addrs
	}
	for _, v := range n.quorum.Voters() {
		if addr, ok := endpointOf(v.Endpoints, []string{n.cfg.nodeListener()}); ok && v.ID != n.cfg.NodeID {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// endpoints returns the address of each listener for clients, as other nodes tell it to their clients: the advertised one, or else
// the one that the node listens on, or the address towards the other nodes if it listens on all. The error is about a listener
// that other nodes cannot reach.
func (n *Node) endpoints(ctx context.Context) (list []wire.BrokerRegistrationRequestListener, err error) {
	outward := sync.OnceValue(func() net.IP { return n.outward(ctx) })
	for _, l := range n.cfg.Listeners {
		if l.Controller {
			continue
		}
		e, set := n.cfg.Advertised[l.Name]
		if !set {
			e = n.bound(l)
			switch ip := net.ParseIP(e.Host); {
			case unspecified(e.Host):
				e.Host = "127.0.0.1"
				if ip := outward(); ip != nil {
					e.Host = ip.String()
				}
			case !n.alone && ip != nil && ip.IsLoopback():
				if ip := outward(); ip != nil && !ip.IsLoopback() {
					return nil, fmt.Errorf("listener %s only accepts connections from this machine, but there are nodes on other machines; write listeners=%s://%s:%d, and start with --insecure-listen if you trust everyone on that network",
						l.Name, l.Name, ip, e.Port)
				}
			}
		}
		list = append(list, wire.BrokerRegistrationRequestListener{Name: l.Name, Host: e.Host, Port: uint16(e.Port), SecurityProtocol: int16(slices.Index(protocolNames(), l.Protocol))})
	}
	return list, nil
}

// bound returns the address that a listener is open on.
func (n *Node) bound(l Listener) Endpoint {
	if a, ok := n.server.Addr(l.Name).(*net.TCPAddr); ok {
		return Endpoint{a.IP.String(), a.Port}
	}
	return Endpoint{l.Hosts[0], l.Port}
}

// controllerEndpoint returns where the other controllers reach this one: at the advertised address, or else the one in
// controller.quorum.voters or controller.quorum.bootstrap.servers, or else the one that it listens on.
func (n *Node) controllerEndpoint(ctx context.Context) metadata.Endpoint {
	name := n.cfg.nodeListener()
	at := func(host string, port int) metadata.Endpoint {
		return metadata.Endpoint{Listener: name, Host: host, Port: uint16(port)}
	}
	if e, ok := n.cfg.Advertised[name]; ok {
		return at(e.Host, e.Port)
	}
	l := n.cfg.Listeners[slices.IndexFunc(n.cfg.Listeners, func(l Listener) bool { return l.Name == name })]
	e := n.bound(l)
	for _, v := range n.cfg.Voters {
		if v.ID == n.cfg.NodeID {
			return at(v.Host, v.Port)
		}
		if ip := n.localAddress(ctx, v.HostPort()); v.Port == e.Port && ip != nil && ip.IsLoopback() {
			return at(v.Host, v.Port)
		}
	}
	if unspecified(e.Host) {
		e.Host = "127.0.0.1"
		if ip := n.outward(ctx); ip != nil {
			e.Host = ip.String()
		}
	}
	return at(e.Host, e.Port)
}
