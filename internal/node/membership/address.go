package membership

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// lookupTimeout is how long it may take to look up the name of another node.
const lookupTimeout = 2 * time.Second

// elsewhere is an address outside this machine that nobody has (RFC 5737). To connect to it by UDP sends nothing, but tells which
// local address leads there.
const elsewhere = "192.0.2.1:9"

// Addresses works out where other nodes and clients reach this node.
type Addresses struct {
	Config   *nodeconfig.Config
	Identity *Identity
	Cluster  *Cluster
	// Dial connects like net.Dialer.DialContext. It is used to look up routes.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Listening returns the address that a listener is open on, or nil.
	Listening func(listener string) net.Addr
}

// Quorum returns this node's endpoints as a controller, and the addresses (host:port) of the other controllers as far as
// they are known before the quorum opens.
func (a *Addresses) Quorum(ctx context.Context) (endpoints []metadata.Endpoint, servers []string) {
	own := ""
	if a.Config.Controller {
		if e := a.controllerEndpoint(ctx); e.Port > 0 { // else the system chooses a port, and nobody can know it
			endpoints, own = []metadata.Endpoint{e}, hostPort(e)
		}
	}
	for _, v := range a.Config.Voters {
		if addr := v.HostPort(); addr != own {
			servers = append(servers, addr)
		}
	}
	for _, v := range a.Identity.InitialVoters { // the node that was asked may be no controller, or not listen for them there
		if addr, ok := endpointOf(v.Endpoints, []string{a.Config.NodeListener()}); ok && addr != own && !slices.Contains(servers, addr) {
			servers = append(servers, addr)
		}
	}
	return endpoints, servers
}

// localAddress returns this machine's address towards addr (host:port), or nil if it is not known. The address is a loopback
// address if addr is on this machine.
func (a *Addresses) localAddress(ctx context.Context, addr string) net.IP {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	c, err := a.Dial(ctx, "udp", addr)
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
func (a *Addresses) outward(ctx context.Context) (found net.IP) {
	others := a.others()
	if len(others) == 0 {
		return a.localAddress(ctx, elsewhere)
	}
	for _, addr := range others {
		if ip := a.localAddress(ctx, addr); ip != nil && (found == nil || found.IsLoopback()) {
			found = ip
		}
	}
	return found
}

// others returns the addresses of other nodes. They come from the configuration file or, if it names none, from the list of
// voters, which may have joined since the file was written.
func (a *Addresses) others() (addrs []string) {
	for _, v := range a.Config.Voters {
		addrs = append(addrs, v.HostPort())
	}
	if len(addrs) > 0 || a.Cluster.quorum == nil {
		return addrs
	}
	for _, v := range a.Cluster.quorum.Voters() {
		if addr, ok := endpointOf(v.Endpoints, []string{a.Config.NodeListener()}); ok && v.ID != a.Config.NodeID {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// endpoints returns the address of each listener for clients, as other nodes tell it to their clients: the advertised one, or else
// the one that the node listens on, or the address towards the other nodes if it listens on all. The error is about a listener
// that other nodes cannot reach.
func (a *Addresses) endpoints(ctx context.Context) (list []wire.BrokerRegistrationRequestListener, err error) {
	outward := sync.OnceValue(func() net.IP { return a.outward(ctx) })
	for _, l := range a.Config.Listeners {
		if l.Controller {
			continue
		}
		e, set := a.Config.Advertised[l.Name]
		if !set {
			e = a.bound(l)
			switch ip := net.ParseIP(e.Host); {
			case nodeconfig.Unspecified(e.Host):
				e.Host = "127.0.0.1"
				if ip := outward(); ip != nil {
					e.Host = ip.String()
				}
			case !a.Identity.Alone && ip != nil && ip.IsLoopback():
				if ip := outward(); ip != nil && !ip.IsLoopback() {
					return nil, fmt.Errorf("listener %s only accepts connections from this machine, but there are nodes on other machines; write listeners=%s://%s:%d, and start with --insecure-listen if you trust everyone on that network",
						l.Name, l.Name, ip, e.Port)
				}
			}
		}
		list = append(list, wire.BrokerRegistrationRequestListener{Name: l.Name, Host: e.Host, Port: uint16(e.Port), SecurityProtocol: l.ProtocolID()})
	}
	return list, nil
}

// bound returns the address that a listener is open on.
func (a *Addresses) bound(l nodeconfig.Listener) nodeconfig.Endpoint {
	if tcp, ok := a.Listening(l.Name).(*net.TCPAddr); ok {
		return nodeconfig.Endpoint{Host: tcp.IP.String(), Port: tcp.Port}
	}
	return nodeconfig.Endpoint{Host: l.Hosts[0], Port: l.Port}
}

// controllerEndpoint returns where the other controllers reach this one: at the advertised address, or else the one in
// controller.quorum.voters or controller.quorum.bootstrap.servers, or else the one that it listens on.
func (a *Addresses) controllerEndpoint(ctx context.Context) metadata.Endpoint {
	name := a.Config.NodeListener()
	at := func(host string, port int) metadata.Endpoint {
		return metadata.Endpoint{Listener: name, Host: host, Port: uint16(port)}
	}
	if e, ok := a.Config.Advertised[name]; ok {
		return at(e.Host, e.Port)
	}
	l := a.Config.Listeners[slices.IndexFunc(a.Config.Listeners, func(l nodeconfig.Listener) bool { return l.Name == name })]
	e := a.bound(l)
	for _, v := range a.Config.Voters {
		if v.ID == a.Config.NodeID {
			return at(v.Host, v.Port)
		}
		if ip := a.localAddress(ctx, v.HostPort()); v.Port == e.Port && ip != nil && ip.IsLoopback() {
			return at(v.Host, v.Port)
		}
	}
	if nodeconfig.Unspecified(e.Host) {
		e.Host = "127.0.0.1"
		if ip := a.outward(ctx); ip != nil {
			e.Host = ip.String()
		}
	}
	return at(e.Host, e.Port)
}
