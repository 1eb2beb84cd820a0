package nodeconfig

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// AdminName is the name under which the admin listener has settings of its own, such as listener.name.admin.ssl.keystore.location.
const AdminName = "ADMIN"

// KeyOpenPages is the key with the pages for which nobody has to log in.
const KeyOpenPages = "klamm.admin.open.pages"

// pageList refuses a list of pages with an element that is no path.
func pageList(value string) error {
	for _, page := range config.SplitList(value) {
		if !strings.HasPrefix(page, "/") {
			return fmt.Errorf("%q does not begin with a slash; write a page such as /metrics", page)
		}
	}
	return nil
}

// admin sets the address and the protocol of the admin listener, and restricts one on which other machines need no login.
func (r *reader) admin(cfg *Config) {
	const key = "admin.listener"
	value := r.value(key)
	cfg.AdminListener, cfg.AdminProtocol = value, plaintext
	if protocol, addr, ok := strings.Cut(value, "://"); ok {
		cfg.AdminListener, cfg.AdminProtocol = addr, strings.ToUpper(protocol)
	}
	if value == "" {
		return
	}
	host, port, err := net.SplitHostPort(cfg.AdminListener)
	_, local := bindHosts(host)
	certificate := r.listenerValue(AdminName, "ssl.client.auth") != "none"
	const remedy = "write SASL_SSL://%s to have clients log in, 127.0.0.1:%s, or start with --insecure-listen if you trust everyone on the network"
	switch {
	case !slices.Contains(protocolNames(), cfg.AdminProtocol):
		r.fail(key, fmt.Sprintf("%q is not a security protocol", cfg.AdminProtocol), "write SASL_SSL://HOST:PORT, SSL://HOST:PORT, or HOST:PORT for plain HTTP")
	case err != nil:
		r.fail(key, "this is not an address", "write HOST:PORT, with an IPv6 address in brackets")
	case local && host != "" || r.source.InsecureListen || cfg.AdminProtocol == saslSecure || cfg.AdminProtocol == secure && certificate:
	case cfg.AdminProtocol == saslPlaintext:
		r.fail(key, "other machines would send passwords without encryption", fmt.Sprintf(remedy, cfg.AdminListener, port))
	default:
		cfg.AdminRestricted = true
		r.warn("%s=%s accepts other machines without logging in, so it serves only metrics and probes; for its other pages, %s",
			key, value, fmt.Sprintf(remedy, cfg.AdminListener, port))
	}

	hasOwnLogin := Listener{Protocol: cfg.AdminProtocol}.SASL() || cfg.AdminProtocol == secure && certificate
	if !cfg.AdminRestricted && !hasOwnLogin {
		r.followCluster(cfg)
	}
}

// followCluster makes the admin listener ask for a login, unless anybody may do everything on one of the node's other listeners.
func (r *reader) followCluster(cfg *Config) {
	listeners := cfg.Listeners
	if cfg.Broker {
		listeners = slices.DeleteFunc(slices.Clone(listeners), func(l Listener) bool { return !cfg.ForClients(l) })
	}
	if !slices.ContainsFunc(listeners, r.authenticates) {
		return
	}

	cfg.AdminAdmitsAnonymous = slices.ContainsFunc(listeners, func(l Listener) bool { return !r.authenticates(l) })
	cfg.AdminFollowsCluster = !cfg.AdminAdmitsAnonymous || r.value(keyAuthorizer) != ""
}
