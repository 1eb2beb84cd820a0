package node

import (
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/security/auth"
)

// trusted returns who is a node of the cluster: the principals in super.users, and without TLS whoever connects to a
// listener that only nodes use. On loopback, clients may use it too.
func (c *Config) trusted() auth.Nodes {
	nodes := auth.Nodes{Super: c.SuperUsers}
	for _, l := range c.Listeners {
		if l.Protocol == plaintext && c.forNodes(l) && (l.local() || !c.forClients(l)) {
			nodes.Listeners = append(nodes.Listeners, l.Name)
		}
	}
	return nodes
}

// forNodes reports whether nodes use a listener to talk to each other.
func (c *Config) forNodes(l Listener) bool { return l.Controller || l.Name == c.InterBroker }

// forClients reports whether clients use a listener: all do that are not for controllers, except the one between brokers if
// there is another one.
func (c *Config) forClients(l Listener) bool {
	return !l.Controller && (l.Name != c.InterBroker || !slices.ContainsFunc(c.Listeners, func(other Listener) bool { return !other.Controller && other.Name != l.Name }))
}

// local reports whether only this machine reaches the listener.
func (l Listener) local() bool {
	return !slices.ContainsFunc(l.Hosts, func(host string) bool {
		ip := net.ParseIP(host)
		return ip == nil || !ip.IsLoopback()
	})
}

// The security protocols.
const (
	plaintext     = "PLAINTEXT"
	secure        = "SSL"
	saslPlaintext = "SASL_PLAINTEXT"
	saslSecure    = "SASL_SSL"
)

// protocolNames returns the security protocols in the order of the numbers that Kafka's protocol has for them.
func protocolNames() []string { return []string{plaintext, secure, saslPlaintext, saslSecure} }

// tls reports whether the listener encrypts its connections.
func (l Listener) tls() bool { return l.Protocol == secure || l.Protocol == saslSecure }

// sasl reports whether clients have to log in with SASL.
func (l Listener) sasl() bool { return l.Protocol == saslPlaintext || l.Protocol == saslSecure }

// listenerValue returns the value of a key for a listener: its own (listener.name.NAME.KEY), or that for all.
func (r *reader) listenerValue(listener, key string) string {
	if own := "listener.name." + strings.ToLower(listener) + "." + key; r.isSet(own) {
		return r.value(own)
	}
	return r.value(key)
}

// trust sets the principals that are nodes, and refuses listeners on which the nodes of a cluster could not trust each other.
func (r *reader) trust(cfg *Config) {
	var err error
	if cfg.SuperUsers, err = auth.ParsePrincipals(r.value("super.users")); err != nil {
		r.fail("super.users", err.Error(), "")
	}
	if len(cfg.Voters) == 0 || len(r.errs) > 0 {
		return
	}
	protocol := ""
	for _, l := range cfg.Listeners {
		if !cfg.forNodes(l) {
			continue
		}
		switch {
		case protocol != "" && protocol != l.Protocol:
			r.fail("listeners", fmt.Sprintf("nodes use %s on listener %s and %s on another one", l.Protocol, l.Name, protocol), "map the listeners that nodes use to the same protocol in listener.security.protocol.map")
		case l.Protocol == secure && r.listenerValue(l.Name, "ssl.client.auth") != "required":
			r.fail("listeners", fmt.Sprintf("nodes use listener %s, but it does not ask them for a certificate", l.Name), fmt.Sprintf("write listener.name.%s.ssl.client.auth=required", strings.ToLower(l.Name)))
		case l.Protocol == secure && len(cfg.SuperUsers) == 0:
			r.fail("super.users", "with TLS, these are the nodes of the cluster, and there are none", "write super.users=User:CN=node1;User:CN=node2, with the subjects of the nodes' certificates")
		case l.Protocol == plaintext && !l.local() && cfg.forClients(l):
			r.fail("listeners", fmt.Sprintf("clients and nodes share listener %s, on which other machines cannot be told apart, so a client could pose as a broker", l.Name),
				fmt.Sprintf("add a listener for nodes, such as REPLICATION://%s, with inter.broker.listener.name=REPLICATION, or use SSL", net.JoinHostPort(l.Hosts[0], strconv.Itoa(l.Port+2))))
		}
		protocol = l.Protocol
	}
}

// sslValue returns the value of an ssl key for a listener: its own (listener.name.NAME.KEY), or that for all. Clients that log in with
// SASL need a certificate only if the listener's own value says so (KIP-684).
func (n *Node) sslValue(l Listener) func(key string) string {
	prefix := "listener.name." + strings.ToLower(l.Name) + "."
	return func(key string) string {
		if value, ok := n.cfg.Static[prefix+key]; ok {
			return strings.TrimSpace(value)
		}
		if l.sasl() && key == "ssl.client.auth" {
			return "none"
		}
		return n.value(key)
	}
}

// certify reads the certificates of all listeners with TLS, and of this node as a client of other nodes. It returns an error
// if other nodes would refuse this one.
func (n *Node) certify() error {
	n.certificates = map[string]*auth.TLS{}
	for _, l := range n.cfg.Listeners {
		if !l.tls() {
			continue
		}
		c, err := auth.NewTLS(n.sslValue(l), true, n.loggers.of("server"))
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
		n.certificates[l.Name] = c
		if len(n.cfg.Voters) == 0 || !n.cfg.forNodes(l) || l.sasl() {
			continue
		}
		if who, err := c.Self(); err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		} else if !slices.Contains(n.cfg.SuperUsers, who) {
			return fmt.Errorf("listener %s: the certificate of this node belongs to %s, which is not in super.users, so other nodes would refuse it; add %s to super.users on all nodes", l.Name, who, who)
		}
	}
	return nil
}

// dialTLS returns the configuration of TLS for connections to other nodes, or nil for plain text.
func (n *Node) dialTLS() func() *tls.Config {
	for _, l := range n.cfg.Listeners {
		if c := n.certificates[l.Name]; c != nil && n.cfg.forNodes(l) {
			return c.Client
		}
	}
	return nil
}
