package nodeconfig

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/auth"
)

// TrustedNodes returns who is a node of the cluster: the principals in super.users, and without TLS whoever connects to a
// listener that only nodes use. On loopback, clients may use it too.
func (c *Config) TrustedNodes() auth.Nodes {
	nodes := auth.Nodes{Super: slices.Concat(c.SuperUsers, c.NodeUsers), Open: c.OpenListeners}
	for _, l := range c.Listeners {
		if l.Protocol == plaintext && c.ForNodes(l) && (l.local() || !c.ForClients(l)) {
			nodes.Listeners = append(nodes.Listeners, l.Name)
		}
	}
	return nodes
}

// ForNodes reports whether nodes use a listener to talk to each other.
func (c *Config) ForNodes(l Listener) bool { return l.Controller || l.Name == c.InterBroker }

// ForClients reports whether clients use a listener: all do that are not for controllers, except the one between brokers if
// there is another one.
func (c *Config) ForClients(l Listener) bool {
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

// TLS reports whether the listener encrypts its connections.
func (l Listener) TLS() bool { return l.Protocol == secure || l.Protocol == saslSecure }

// SASL reports whether clients have to log in with SASL.
func (l Listener) SASL() bool { return l.Protocol == saslPlaintext || l.Protocol == saslSecure }

// listenerValue returns the value of a key for a listener: its own (listener.name.NAME.KEY), or that for all.
func (r *reader) listenerValue(listener, key string) string {
	if own := "listener.name." + strings.ToLower(listener) + "." + key; r.isSet(own) {
		return r.value(own)
	}
	return r.value(key)
}

// authenticates reports whether all clients of a listener have to say who they are.
func (r *reader) authenticates(l Listener) bool {
	return l.SASL() || l.Protocol == secure && r.listenerValue(l.Name, "ssl.client.auth") == "required"
}

// trust sets the principals that are nodes, and refuses listeners on which the nodes of a cluster could not trust each other.
func (r *reader) trust(cfg *Config) {
	var err error
	if cfg.SuperUsers, err = auth.ParsePrincipals(r.value("super.users")); err != nil {
		r.fail("super.users", err.Error(), "")
		return
	}

	r.trustAccount(cfg, cfg.Account)
	if cfg.ControllerLink != nil {
		r.trustAccount(cfg, cfg.ControllerLink.Account)
	}
	r.openListeners(cfg)
	if len(cfg.Voters) == 0 || len(r.errs) > 0 {
		return
	}
	r.controllerProtocol(cfg)
	protocol := ""
	for _, l := range cfg.Listeners {
		if !cfg.ForNodes(l) {
			continue
		}
		switch {
		case protocol != "" && protocol != l.Protocol && cfg.ControllerLink == nil:
			r.fail("listeners", fmt.Sprintf("nodes use %s on listener %s and %s on another one", l.Protocol, l.Name, protocol), "map the listeners that nodes use to the same protocol in listener.security.protocol.map")
		case slices.Contains(cfg.OpenListeners, l.Name):
		case l.Protocol == secure && r.listenerValue(l.Name, "ssl.client.auth") != "required":
			r.fail("listeners", fmt.Sprintf("nodes use listener %s, but it does not ask them for a certificate", l.Name), fmt.Sprintf("write listener.name.%s.ssl.client.auth=required", strings.ToLower(l.Name)))
		case l.Protocol == secure && len(cfg.SuperUsers) == 0:
			r.fail("super.users", "with TLS, these are the nodes of the cluster, and there are none", "write super.users=User:CN=node1;User:CN=node2, with the subjects of the nodes' certificates")
		case l.Protocol == plaintext && !l.local() && cfg.ForClients(l):
			r.fail("listeners", fmt.Sprintf("clients and nodes share listener %s, on which other machines cannot be told apart, so a client could pose as a broker", l.Name),
				fmt.Sprintf("add a listener for nodes, such as REPLICATION://%s, with inter.broker.listener.name=REPLICATION, or use SSL", net.JoinHostPort(l.Hosts[0], strconv.Itoa(l.Port+2))))
		}
		protocol = l.Protocol
	}
}

// controllerProtocol objects to a broker whose controllers have another protocol than its listener between brokers, because a node
// connects to all others in the same way. The broker still starts, and joins if only its own file is wrong about the controllers.
func (r *reader) controllerProtocol(cfg *Config) {
	names := config.SplitList(strings.ToUpper(r.value("controller.listener.names")))
	own := slices.IndexFunc(cfg.Listeners, cfg.ForNodes)
	if cfg.Controller || cfg.ControllerLink != nil || len(names) == 0 || own < 0 {
		return
	}
	mapped, _ := protocols(r.value("listener.security.protocol.map")) // listeners has refused errors
	if theirs, l := mapped[names[0]], cfg.Listeners[own]; theirs != "" && theirs != l.Protocol {
		const key = "listener.security.protocol.map"
		why := fmt.Sprintf("controllers use %s on listener %s and brokers use %s on listener %s, but nodes need one protocol",
			theirs, names[0], l.Protocol, l.Name)
		try := fmt.Sprintf("write %s:%s on all nodes", names[0], l.Protocol)
		if r.source.Strict {
			r.fail(key, why, try)
		} else {
			r.warn("%s: %s, so this broker connects to the controllers with %s; %s", key, why, l.Protocol, try)
		}
	}
}

// ProtocolID returns the number that Kafka's protocol has for the listener's security protocol.
func (l Listener) ProtocolID() int16 { return int16(slices.Index(protocolNames(), l.Protocol)) }
