package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/server"
	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/node/membership"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
)

// network is what a node needs before it has a cluster: the server, which answers other nodes, and the connections to them.
type network struct {
	server    *server.Server
	peers     *peer.Client // to controllers
	brokers   *peer.Client // the same, unless the configuration has a ControllerLink
	probes    *peer.Client // of the failure detector, so that they do not wait behind larger requests
	discovery *membership.Discovery

	certificates map[string]*auth.TLS // by the name of the listener
	logins       []*sasl.Listener
	credentials  *credentials
}

// newNetwork reads the certificates and creates the server and the clients. It opens no socket.
func newNetwork(e environment) (*network, error) {
	n := &network{credentials: &credentials{tokenSecret: e.cfg.Value("delegation.token.secret.key")}}
	if err := n.loadCertificates(e); err != nil {
		return nil, err
	}
	serve, err := n.serverConfig(e)
	if err != nil {
		return nil, err
	}
	dial := peer.Options{Dial: e.host.Dial, ClientID: fmt.Sprintf("klamm-node-%d", e.cfg.NodeID), TLS: n.dialTLS(e.cfg), Logger: e.log}
	if e.cfg.Account.User != "" {
		dial.Login = e.cfg.Account.Login()
	}
	n.brokers = peer.New(dial)
	n.peers = n.brokers
	if e.cfg.ControllerLink != nil {
		if dial, err = controllerDial(e, dial); err != nil {
			return nil, err
		}
		n.peers = peer.New(dial)
	}
	n.probes = peer.New(dial)
	n.discovery = membership.NewDiscovery(e.cfg, e.identity, e.cluster, n.peers, e.log)
	greeter := api.NewGreeter(e.cfg.TrustedNodes(), e.loggers.Logger("api"), n.discovery.Meet)
	n.server = server.New(serve, greeter, e.loggers.Logger("server"), e.reg)
	return n, nil
}

// loadCertificates reads the certificates of all listeners with TLS, and of this node as a client of other nodes. It returns an error
// if other nodes would refuse this one.
func (n *network) loadCertificates(e environment) error {
	n.certificates = map[string]*auth.TLS{}
	for _, l := range e.cfg.Listeners {
		if !l.TLS() {
			continue
		}
		c, err := auth.NewTLS(e.cfg.SSLValues(l), true, e.loggers.Logger("server"))
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		}
		n.certificates[l.Name] = c
		if len(e.cfg.Voters) == 0 || !e.cfg.ForNodes(l) || l.SASL() || slices.Contains(e.cfg.OpenListeners, l.Name) {
			continue
		}
		if who, err := c.Self(); err != nil {
			return fmt.Errorf("listener %s: %w", l.Name, err)
		} else if !slices.Contains(e.cfg.SuperUsers, who) {
			return fmt.Errorf("listener %s: the certificate of this node belongs to %s, which is not in super.users, so other nodes would refuse it; add %s to super.users on all nodes", l.Name, who, who)
		}
	}
	return nil
}

// dialTLS returns the configuration of TLS for connections to other nodes, or nil for plain text.
func (n *network) dialTLS(cfg *nodeconfig.Config) func() *tls.Config {
	for _, l := range cfg.Listeners {
		if c := n.certificates[l.Name]; c != nil && cfg.ForNodes(l) && (cfg.ControllerLink == nil || !l.Controller) {
			return c.Client
		}
	}
	return nil
}

// controllerDial returns dial with the TLS and the login of the configuration's ControllerLink.
func controllerDial(e environment, dial peer.Options) (peer.Options, error) {
	link := e.cfg.ControllerLink

	dial.Login = nil
	if link.Account.User != "" {
		dial.Login = link.Account.Login()
	}

	dial.TLS = nil
	if link.TLS() {
		c, err := auth.NewTLS(e.cfg.SSLValues(link.Listener), e.cfg.Controller, e.loggers.Logger("server"))
		if err != nil {
			return dial, fmt.Errorf("listener %s: %w", link.Name, err)
		}
		dial.TLS = c.Client
	}
	return dial, nil
}

// serverConfig returns the configuration of the server, and creates the logins of its SASL listeners.
func (n *network) serverConfig(e environment) (server.Config, error) {
	c, err := server.ConfigFrom(e.cfg.Value)
	if err != nil {
		return c, err
	}
	c.Growing = true
	c.Listen, c.Descriptors, c.DrainTimeout, c.Clock = e.host.Listen, e.host.Descriptors, e.cfg.DrainTimeout, e.host.Now
	users, seen := n.credentials, new(sasl.Seen)
	for _, l := range e.cfg.Listeners {
		s := server.Listener{Name: l.Name, Internal: !e.cfg.ForClients(l)}
		if tls := n.certificates[l.Name]; tls != nil {
			s.Security = tls
		}
		if o, ok := e.cfg.Logins[l.Name]; ok {
			o.Credential, o.Token, o.Known, o.Secret, o.Kerberos.Seen = users.Credential, users.Token, users.Known, users.Secret, seen
			o.WatchUser = users.WatchUser
			if s.Login, err = sasl.New(o, e.loggers.Logger("server")); err != nil {
				return c, fmt.Errorf("listener %s: %w", l.Name, err)
			}
			n.logins = append(n.logins, s.Login)
		}
		for _, host := range l.Hosts {
			s.Addrs = append(s.Addrs, net.JoinHostPort(host, strconv.Itoa(l.Port)))
		}
		c.Listeners = append(c.Listeners, s)
	}
	return c, nil
}

// runLogins keeps what the listeners need for logins up to date until ctx ends.
func (n *network) runLogins(ctx context.Context) error {
	var all sync.WaitGroup
	for _, l := range n.logins {
		all.Go(func() { l.Run(ctx) })
	}
	<-ctx.Done()
	all.Wait()
	return nil
}

// clientEndpoint returns the address that a client on conn is told for a broker: the one that the broker advertises for
// the client's listener. If this broker has none configured, it is the address that the client already uses.
func clientEndpoint(cfg *nodeconfig.Config, b *metadata.Broker, conn *rpc.Conn) (host string, port int32, ok bool) {
	if b.ID == cfg.NodeID {
		if _, fixed := cfg.Advertised[conn.Listener]; !fixed {
			if a, isTCP := conn.Local.(*net.TCPAddr); isTCP {
				return a.IP.String(), int32(a.Port), true
			}
		}
	}
	e, ok := b.Endpoint(conn.Listener)
	return e.Host, int32(e.Port), ok
}

// early is the table of a node that is starting: it has what other nodes need. Requests of clients wait until the node is ready.
type early struct{ rpc.Table }

// Lookup implements rpc.Table.
func (e early) Lookup(listener string, key int16) *rpc.API {
	if a, _ := wire.APIOf(key); a.Listeners&wire.ListenerController == 0 {
		return nil
	}
	return e.Table.Lookup(listener, key)
}
