package nodeconfig

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// loopback returns the addresses that an empty host and localhost stand for.
func loopback() []string { return []string{"127.0.0.1", "::1"} }

// parsedListener is one element of listeners or advertised.listeners.
type parsedListener struct {
	name, host string
	port       int
}

// parseListener reads NAME://host:port; the host may be empty, or an IPv6 address in brackets.
func parseListener(text string) (parsedListener, error) {
	name, addr, ok := strings.Cut(text, "://")
	if !ok || name == "" {
		return parsedListener{}, fmt.Errorf("%q is not a listener; write NAME://host:port, such as PLAINTEXT://127.0.0.1:9092", text)
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return parsedListener{}, fmt.Errorf("%q has no port; write NAME://host:port, with an IPv6 address in brackets", text)
	}
	n, err := strconv.Atoi(port)
	if err != nil || n < 0 || n > 65535 {
		return parsedListener{}, fmt.Errorf("port %q in %q is not a number from 0 to 65535", port, text)
	}
	return parsedListener{strings.ToUpper(name), host, n}, nil
}

// bindHosts returns the addresses that a listener's host stands for. local is set if all of them are loopback addresses.
func bindHosts(host string) (hosts []string, local bool) {
	if host == "" || strings.EqualFold(host, "localhost") {
		return loopback(), true
	}
	ip := net.ParseIP(host)
	return []string{host}, ip != nil && ip.IsLoopback()
}

// protocols parses the value of listener.security.protocol.map.
func protocols(value string) (map[string]string, error) {
	m := map[string]string{}
	for _, e := range config.SplitList(value) {
		name, protocol, ok := strings.Cut(e, ":")
		name, protocol = strings.ToUpper(strings.TrimSpace(name)), strings.ToUpper(strings.TrimSpace(protocol))
		if !ok || name == "" {
			return nil, fmt.Errorf("%q is not a pair of a listener and its protocol; write NAME:PROTOCOL, such as CONTROLLER:PLAINTEXT", e)
		}
		if !slices.Contains(protocolNames(), protocol) {
			return nil, fmt.Errorf("%q is not a security protocol; use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", protocol)
		}
		if _, twice := m[name]; twice {
			return nil, fmt.Errorf("listener %s is in the map twice", name)
		}
		m[name] = protocol
	}
	return m, nil
}

// listeners sets the listeners of cfg, their advertised addresses and the listener between brokers.
func (r *reader) listeners(cfg *Config) {
	controllers := map[string]bool{}
	for _, n := range config.SplitList(r.value("controller.listener.names")) {
		controllers[strings.ToUpper(n)] = true
	}
	mapped, err := protocols(r.value("listener.security.protocol.map"))
	if err != nil {
		r.fail("listener.security.protocol.map", err.Error(), "")
		mapped = map[string]string{}
	}
	names := map[string]bool{}
	for _, text := range config.SplitList(r.value("listeners")) {
		l, err := parseListener(text)
		switch {
		case err != nil:
			r.fail("listeners", err.Error(), "")
			continue
		case names[l.name]:
			r.fail("listeners", fmt.Sprintf("two listeners are called %s", l.name), "give each its own name, and map the names to protocols in listener.security.protocol.map")
			continue
		}
		names[l.name] = true
		protocol := mapped[l.name]
		forNodes := controllers[l.name] || l.name == strings.ToUpper(r.value("inter.broker.listener.name"))
		if protocol == "" && forNodes && !r.isSet("listener.security.protocol.map") {
			protocol = "PLAINTEXT"
		}
		hosts, local := bindHosts(l.host)
		switch {
		case protocol == "":
			r.fail("listeners", fmt.Sprintf("listener %s has no security protocol", l.name), fmt.Sprintf("add %s:PLAINTEXT to listener.security.protocol.map", l.name))
		case local || r.source.InsecureListen || protocol == saslSecure || protocol == secure && r.listenerValue(l.name, "ssl.client.auth") == "required":
		case protocol == saslPlaintext:
			r.fail("listeners", fmt.Sprintf("listener %s accepts other machines at %s without encryption, so anyone on the way can read passwords and records", l.name, l.host),
				fmt.Sprintf("map it to SASL_SSL, write %s://127.0.0.1:%d, or start with --insecure-listen if you trust everyone on the network", l.name, l.port))
		default:
			r.fail("listeners", fmt.Sprintf("listener %s accepts other machines at %s without authentication, so anyone who can connect can read, change and delete everything", l.name, l.host),
				fmt.Sprintf("map it to SASL_SSL, or to SSL with ssl.client.auth=required, write %s://127.0.0.1:%d, or start with --insecure-listen if you trust everyone on the network", l.name, l.port))
		}
		if l.host == "" {
			r.bareHosts = append(r.bareHosts, l.name)
		}
		for _, other := range cfg.Listeners {
			if l.port != 0 && l.port == other.Port && overlap(hosts, other.Hosts) {
				r.fail("listeners", fmt.Sprintf("listeners %s and %s have the same address", other.Name, l.name), "give each its own port")
			}
		}
		cfg.Listeners = append(cfg.Listeners, Listener{Name: l.name, Protocol: protocol, Hosts: hosts, Port: l.port, Controller: controllers[l.name]})
	}
	for name := range controllers {
		if !names[name] && cfg.Controller { // a broker names the controllers' listener, which other nodes have
			r.fail("controller.listener.names", fmt.Sprintf("listener %s is not in listeners", name), fmt.Sprintf("add %s://127.0.0.1:9093 there", name))
		}
	}
	if len(r.bareHosts) > 0 {
		r.warn("listeners without a host (%s) only accept clients on this machine; for other machines, add an address and start with --insecure-listen",
			strings.Join(r.bareHosts, ", "))
	}
	r.advertised(cfg, names, controllers)
	r.interBroker(cfg, controllers)
}

// advertised sets the advertised addresses of cfg.
func (r *reader) advertised(cfg *Config, names, controllers map[string]bool) {
	cfg.Advertised = map[string]Endpoint{}
	for _, text := range config.SplitList(r.value("advertised.listeners")) {
		l, err := parseListener(text)
		switch {
		case err != nil:
			r.fail("advertised.listeners", err.Error(), "")
		case !names[l.name] && !controllers[l.name]:
			r.fail("advertised.listeners", fmt.Sprintf("listener %s is not in listeners", l.name), "use the names in listeners")
		case net.ParseIP(l.host) != nil && net.ParseIP(l.host).IsUnspecified():
			r.fail("advertised.listeners", fmt.Sprintf("clients cannot connect to %s", l.host), "write a name or address of this machine that clients can reach, or remove the key, so that clients are told the address that they already use")
		case l.host == "":
			// Kafka's sample file has this. Each client is told the address that it already uses.
		default:
			cfg.Advertised[l.name] = Endpoint{l.host, l.port}
		}
	}
}

// interBroker sets the listener that brokers use to talk to each other. A controller that is no broker only knows its name.
func (r *reader) interBroker(cfg *Config, controllers map[string]bool) {
	want := strings.ToUpper(r.value("inter.broker.listener.name"))
	if want != "" && r.isSet("security.inter.broker.protocol") {
		r.fail("security.inter.broker.protocol", "inter.broker.listener.name is set as well", "remove one of the two")
		return
	}
	protocol := r.value("security.inter.broker.protocol")
	if !cfg.Broker && len(controllers) > 0 {
		cfg.InterBroker = cmp.Or(want, protocol)
		return
	}
	for _, l := range cfg.Listeners {
		if controllers[l.Name] {
			continue
		}
		if l.Name == want || want == "" && (l.Name == protocol || l.Protocol == protocol) {
			cfg.InterBroker = l.Name
			return
		}
	}
	switch {
	case len(r.errs) > 0:
	case want != "":
		r.fail("inter.broker.listener.name", fmt.Sprintf("%s is not a listener for brokers", want), "use one from listeners that is not in controller.listener.names")
	case slices.ContainsFunc(cfg.Listeners, func(l Listener) bool { return !l.Controller }):
		l := cfg.Listeners[slices.IndexFunc(cfg.Listeners, func(l Listener) bool { return !l.Controller })]
		r.fail("security.inter.broker.protocol", fmt.Sprintf("no listener has the protocol %s", protocol), "write security.inter.broker.protocol="+l.Protocol)
	default:
		r.fail("listeners", fmt.Sprintf("brokers and clients need a listener with the protocol %s", protocol), fmt.Sprintf("add PLAINTEXT://127.0.0.1:%d", DefaultPort))
	}
}

// overlap reports whether two lists of addresses to listen on have one in common.
func overlap(a, b []string) bool {
	for _, x := range a {
		for _, y := range b {
			if x == y || Unspecified(x) || Unspecified(y) {
				return true
			}
		}
	}
	return false
}

// Unspecified reports whether host means all interfaces.
func Unspecified(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}
