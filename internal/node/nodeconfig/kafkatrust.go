package nodeconfig

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/sasl"
)

// Link is how a node connects to a listener of other nodes. The listener has no address.
type Link struct {
	Listener
	// Account has no name if the listener does not use SASL.
	Account sasl.Account
}

// CanProbe reports whether a broker accepts the kind of connection that this node makes to controllers. If not, only
// its heartbeats show that it is alive.
func (c *Config) CanProbe(b *metadata.Broker) bool {
	own := slices.IndexFunc(c.Listeners, c.ForNodes)
	theirs, _ := b.Endpoint(c.InterBroker)
	return c.ControllerLink == nil && (own < 0 || theirs.SecurityProtocol == c.Listeners[own].ProtocolID())
}

// controllerLink gives a broker its own way to the controllers if they have another protocol or account than brokers.
func (r *reader) controllerLink(cfg *Config) {
	names := config.SplitList(strings.ToUpper(r.value("controller.listener.names")))
	own := slices.IndexFunc(cfg.Listeners, func(l Listener) bool { return l.Name == cfg.InterBroker })
	if !r.source.KafkaTrust || !cfg.Broker || len(names) == 0 || own < 0 || len(r.errs) > 0 {
		return
	}

	brokers := cfg.Listeners[own]
	mapped, _ := protocols(r.value("listener.security.protocol.map")) // listeners has refused errors
	link := Link{Listener: Listener{Name: names[0], Protocol: mapped[names[0]], Controller: true}}
	if link.Protocol == "" && cfg.Controller {
		link.Protocol = plaintext
	}
	if !cfg.Controller && (link.Protocol == "" || link.Protocol == brokers.Protocol) {
		return // the controllers probe this broker, so they need one account
	}

	if link.SASL() {
		r.controllerAccount(cfg, &link)
	}
	if link.Protocol == brokers.Protocol && link.Account == cfg.Account {
		return
	}

	cfg.ControllerLink = &link
	if link.Protocol == plaintext && len(cfg.Voters) > 0 {
		r.warn("brokers use %s, but anyone who reaches listener %s can change the cluster without authentication; "+
			"do not publish its port, or map it to %[1]s too", brokers.Protocol, link.Name)
	}
}

// controllerAccount sets the account with which this node logs in at the controllers.
func (r *reader) controllerAccount(cfg *Config, link *Link) {
	err := r.jaasFile(&Config{Listeners: []Listener{link.Listener}})
	account, loginErr := sasl.Dialer(r.saslValues(link.Name), true)
	if loginErr != nil {
		if len(cfg.Voters) > 0 {
			r.errs = append(r.errs, fmt.Errorf("%s: listener %s: %w", r.source.File, link.Name, loginErr), err)
		}
		return
	}

	link.Account = account
	if logins, ok := cfg.Logins[link.Name]; ok {
		logins.Own = account
		cfg.Logins[link.Name] = logins
	}
}

// trustsClients reports whether clients may be taken for nodes. Without an authorizer, they can delete everything anyway.
func (r *reader) trustsClients(cfg *Config) bool {
	joinable := slices.ContainsFunc(cfg.Listeners, func(l Listener) bool { return l.Controller && !l.local() })
	return r.source.KafkaTrust && r.value("authorizer.class.name") == "" && (joinable || len(cfg.Voters) > 0)
}

// openListeners finds the listeners on which nothing tells nodes from clients.
func (r *reader) openListeners(cfg *Config) {
	if !r.trustsClients(cfg) {
		return
	}

	for _, l := range cfg.Listeners {
		namesNodes := r.listenerValue(l.Name, "ssl.client.auth") == "required" && len(cfg.SuperUsers) > 0

		var remedy string
		switch {
		case !cfg.ForNodes(l):
			continue
		case l.Protocol == plaintext && !l.local() && cfg.ForClients(l):
			remedy = "add a listener for nodes, and name it in inter.broker.listener.name"
		case l.Protocol == secure && !namesNodes:
			remedy = "set ssl.client.auth=required, and list the subjects of the nodes in super.users"
		default:
			continue
		}

		cfg.OpenListeners = append(cfg.OpenListeners, l.Name)
		if len(cfg.Voters) > 0 {
			r.warn("any client of listener %s can pose as a node; for production, %s", l.Name, remedy)
		}
	}
}
