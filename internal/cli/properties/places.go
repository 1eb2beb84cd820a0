package properties

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/secure"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/node/nodeconfig"
)

// place is where a node runs.
type place struct {
	id    int32
	host  string
	port  int
	names secure.Names // for its certificate
	// ports has its other listeners' ports, by their usual port.
	ports map[int]int
}

// addr returns where clients and other nodes connect.
func (p place) addr() string { return net.JoinHostPort(p.host, strconv.Itoa(p.port)) }

// local reports whether only this machine reaches the node.
func (p place) local() bool { return client.Loopback(p.host) }

// bound returns the address that the listener with some usual port listens on.
func (p place) bound(usual int) string {
	host := "0.0.0.0"
	if p.local() {
		host = p.host
	}
	return net.JoinHostPort(host, strconv.Itoa(p.ports[usual]))
}

// private is like bound for a listener that only the node's own machine reaches.
func (p place) private(usual int) string {
	host := "127.0.0.1"
	if ip := net.ParseIP(p.host); ip.IsLoopback() && ip.To4() != nil {
		host = p.host
	}
	return net.JoinHostPort(host, strconv.Itoa(p.ports[usual]))
}

// url returns where others reach the https listener with some usual port.
func (p place) url(usual int) string {
	return "https://" + net.JoinHostPort(p.host, strconv.Itoa(p.ports[usual]))
}

// sharesMachine reports whether two nodes cannot have the same port.
func (p place) sharesMachine(other place) bool {
	return p.host == other.host || p.local() && other.local()
}

// assignPorts gives each node a listener for each usual port. That is as far from the usual one as the node's port for clients
// is from Kafka's, or the next one that no listener on the machine has.
func assignPorts(nodes []place, usual []int) {
	const lowest, count = 1024, 65536 - 1024

	for i := range nodes {
		nodes[i].ports = map[int]int{nodeconfig.DefaultPort: nodes[i].port}
	}

	for _, n := range nodes {
		for _, wanted := range usual {
			for step := n.port - nodeconfig.DefaultPort; n.ports[wanted] == 0; step++ {
				port := lowest + (wanted-lowest+step+count)%count
				if !slices.ContainsFunc(nodes, func(other place) bool { return n.sharesMachine(other) && other.has(port) }) {
					n.ports[wanted] = port
				}
			}
		}
	}
}

func (p place) has(port int) bool {
	for _, own := range p.ports {
		if own == port {
			return true
		}
	}
	return false
}

// places parses the values of --host.
func places(c *cobra.Command, hosts []string) (all []place, err error) {
	seen := map[string]bool{}
	for i, text := range hosts {
		names := strings.Split(text, ",")
		p := place{id: int32(i + 1), host: names[0], port: nodeconfig.DefaultPort}
		if host, port, err := net.SplitHostPort(names[0]); err == nil {
			p.host = host
			if p.port, err = strconv.Atoi(port); err != nil || p.port < 1 || p.port > 65535 {
				return nil, app.Usage(c, "--host %s: the port must be a number from 1 to 65535", text)
			}
		}
		names[0] = p.host
		for _, name := range names {
			ip := net.ParseIP(name)
			isMalformed := name == "" || strings.ContainsAny(name, " \t\n/\\=") || strings.Contains(name, ":") && ip == nil
			if isMalformed || ip.IsUnspecified() {
				return nil, app.Usage(c, "--host %s: %q is not the name or address of a machine", text, name)
			}
		}
		if seen[p.addr()] {
			return nil, app.Usage(c, "--host: two nodes have the address %s", p.addr())
		}
		seen[p.addr()] = true
		p.names = secure.Names{Given: names, Here: len(hosts) == 1 || p.local()}
		all = append(all, p)
	}
	return all, nil
}
