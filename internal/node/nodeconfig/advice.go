package nodeconfig

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/cluster/bootstrap"
)

// Advice returns what is probably a mistake in the configuration of a node that belongs to a cluster, although the node starts with
// it. It is empty for a node that begins alone.
func (c *Config) Advice() (list []string) {
	if len(c.Voters) == 0 {
		return nil
	}
	say := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	key := "controller.quorum.bootstrap.servers"
	if c.Voters[0].ID >= 0 {
		key = "controller.quorum.voters"
	}
	if n := len(c.Voters); n%2 == 0 {
		say("%s names %d nodes, which survive no more failures than %d would; name %d", key, n, n-1, n+1)
	}
	if c.Controller && c.stranger() {
		say("%s does not name this node, so it only joins a cluster that exists already; name the same nodes in all files, this one too if it is among the first", key)
	}
	far := slices.ContainsFunc(c.Voters, func(a bootstrap.Address) bool { _, local := bindHosts(a.Host); return !local })
	for _, l := range c.Listeners {
		_, told := c.Advertised[l.Name]
		switch {
		case l.local() && far && !told:
			say("listener %s only accepts connections from this machine, but %s names others; write %s://ADDRESS:%d in listeners", l.Name, key, l.Name, l.Port)
		case slices.ContainsFunc(l.Hosts, Unspecified) && !told && !l.Controller:
			say("listener %s is open on all addresses, so clients are told the one that leads to the other nodes; set advertised.listeners if they need another one", l.Name)
		}
	}
	if insync, replicas := c.replicas(); insync > 1 && insync >= replicas {
		say("with min.insync.replicas=%d, new topics with %d replicas refuse acks=all as soon as one node is down; write min.insync.replicas=%d", insync, replicas, max(1, replicas-1))
	}
	return list
}

// stranger reports whether the addresses of the controllers certainly do not include this node's.
func (c *Config) stranger() bool {
	at := slices.IndexFunc(c.Listeners, func(l Listener) bool { return l.Name == c.NodeListener() })
	if at < 0 {
		return false
	}
	own := c.Listeners[at]
	e, told := c.Advertised[own.Name]
	if !told {
		e = Endpoint{own.Hosts[0], own.Port}
	}
	return !slices.ContainsFunc(c.Voters, func(a bootstrap.Address) bool {
		if a.ID >= 0 {
			return a.ID == c.NodeID
		}
		// A name can stand for any address.
		named := net.ParseIP(a.Host) == nil || net.ParseIP(e.Host) == nil || Unspecified(e.Host)
		return a.Port == e.Port && (named || strings.EqualFold(a.Host, e.Host))
	})
}

// replicas returns how many replicas new topics have, and how many of them must be in sync, 0 if the file does not say so.
func (c *Config) replicas() (insync, replicas int) {
	const most = 3 // without a value, topics get three replicas if there are so many brokers
	insync, _ = strconv.Atoi(c.Static["min.insync.replicas"])
	if replicas, _ = strconv.Atoi(c.Static["default.replication.factor"]); replicas == 0 {
		replicas = most
	}
	return insync, replicas
}
