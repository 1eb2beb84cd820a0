package run

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"
)

// plannedPorts replaces the network while a configuration is checked. It knows only the addresses of that configuration.
type plannedPorts struct{ taken []netip.AddrPort }

// listen is like net.Listen. Its listener accepts nothing, and needs no Close.
func (p *plannedPorts) listen(_, addr string) (net.Listener, error) {
	host, digits, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("%s has no valid port", addr)
	}

	wanted := netip.AddrPortFrom(plannedAddress(host), uint16(port))
	for _, other := range p.taken {
		if port != 0 && other.Port() == wanted.Port() && overlap(other.Addr(), wanted.Addr()) {
			return nil, fmt.Errorf("another listener of this configuration has the port of %s too; give each its own", addr)
		}
	}

	p.taken = append(p.taken, wanted)
	return idleListener{net.TCPAddrFromAddrPort(wanted)}, nil
}

// plannedAddress returns the address for a host without asking DNS. It is invalid for a name other than localhost.
func plannedAddress(host string) netip.Addr {
	switch host {
	case "":
		return netip.IPv4Unspecified()
	case "localhost":
		return netip.AddrFrom4([4]byte{127, 0, 0, 1})
	}

	address, _ := netip.ParseAddr(host)
	return address
}

// overlap reports whether two listeners with the same port exclude each other. Names count as the same address.
func overlap(a, b netip.Addr) bool { return a == b || a.IsUnspecified() || b.IsUnspecified() }

// idleListener implements net.Listener without a socket.
type idleListener struct{ addr net.Addr }

func (idleListener) Accept() (net.Conn, error) { return nil, net.ErrClosed }
func (idleListener) Close() error              { return nil }
func (l idleListener) Addr() net.Addr          { return l.addr }
