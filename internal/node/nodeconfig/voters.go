package nodeconfig

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/cluster/bootstrap"
	"github.com/klamm/klamm/internal/foundation/config"
)

// voters sets where the node finds its cluster.
func (r *reader) voters(cfg *Config) {
	const voters, servers = "controller.quorum.voters", "controller.quorum.bootstrap.servers"
	cfg.AutoJoin = r.value("controller.quorum.auto.join.enable") == "true"
	for _, v := range config.SplitList(r.value(voters)) {
		text, addr, ok := strings.Cut(v, "@")
		id, err := strconv.ParseInt(text, 10, 32)
		if !ok || err != nil || id < 0 {
			r.fail(voters, fmt.Sprintf("%q is not a voter", v), "write id@host:port, such as 1@host1:9093")
			continue
		}
		r.voter(cfg, voters, int32(id), addr)
	}
	if len(cfg.Voters) == 0 {
		for _, addr := range config.SplitList(r.value(servers)) {
			r.voter(cfg, servers, -1, addr)
		}
	}
	named := slices.IndexFunc(cfg.Voters, func(a bootstrap.Address) bool { return a.ID == cfg.NodeID })
	switch {
	case len(cfg.Voters) == 0 && !cfg.Controller:
		r.fail("process.roles", "a broker needs to know where the controllers are", "add controller.quorum.bootstrap.servers=HOST:9093, or write process.roles=broker,controller")
	case named >= 0 && !cfg.Controller:
		r.fail(voters, fmt.Sprintf("node %d is listed, but process.roles does not make it a controller", cfg.NodeID), "write process.roles=broker,controller, or remove it from the list")
	case len(cfg.Voters) == 1 && cfg.Controller && (named == 0 || r.own(cfg, cfg.Voters[0])):
		if _, told := cfg.Advertised[cfg.NodeListener()]; !told && r.source.KafkaTrust && len(cfg.ControllerListeners()) > 0 {
			// Brokers in other containers reach it there.
			cfg.Advertised[cfg.NodeListener()] = Endpoint{cfg.Voters[0].Host, cfg.Voters[0].Port}
		}
		cfg.Voters = nil // it is its own only voter, as in Kafka's sample files
	}
}

// voter adds an address to cfg.Voters.
func (r *reader) voter(cfg *Config, key string, id int32, addr string) {
	host, text, err := net.SplitHostPort(addr)
	port, e := strconv.ParseUint(text, 10, 16)
	switch {
	case err != nil || e != nil || host == "" || port == 0:
		r.fail(key, fmt.Sprintf("%q is not an address", addr), "write host:port, with an IPv6 address in brackets")
	case net.ParseIP(host) != nil && net.ParseIP(host).IsUnspecified():
		r.fail(key, fmt.Sprintf("nodes cannot connect to %s", host), "write a name or address that all nodes can reach")
	case slices.ContainsFunc(cfg.Voters, func(a bootstrap.Address) bool { return id >= 0 && a.ID == id }):
		r.fail(key, fmt.Sprintf("node %d is listed twice", id), "give each node its own id")
	case slices.ContainsFunc(cfg.Voters, func(a bootstrap.Address) bool { return a.Host == host && a.Port == int(port) }):
		r.fail(key, fmt.Sprintf("%s is listed twice", addr), "remove one of the two")
	default:
		cfg.Voters = append(cfg.Voters, bootstrap.Address{ID: id, Host: host, Port: int(port)})
	}
}

// own reports whether an address on this machine's loopback is certainly this node's.
func (r *reader) own(cfg *Config, a bootstrap.Address) bool {
	hosts, local := bindHosts(a.Host)
	return local && slices.ContainsFunc(cfg.Listeners, func(l Listener) bool {
		return l.Port == a.Port && l.Name == cfg.NodeListener() && overlap(hosts, l.Hosts)
	})
}

// NodeListener returns the name of the listener on which other nodes reach this one's controller: the first one for
// controllers, or else the one between brokers.
func (c *Config) NodeListener() string {
	for _, l := range c.Listeners {
		if l.Controller {
			return l.Name
		}
	}
	return c.InterBroker
}
