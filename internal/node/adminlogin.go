package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/protocol/config"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/security/scram"
)

// adminName is the name under which the admin listener has settings of its own, such as listener.name.admin.ssl.keystore.location.
const adminName = "ADMIN"

// keyOpenPages is the key with the pages for which nobody has to log in.
const keyOpenPages = "klamm.admin.open.pages"

// pageList refuses a list of pages with an element that is no path.
func pageList(value string) error {
	for _, page := range config.SplitList(value) {
		if !strings.HasPrefix(page, "/") {
			return fmt.Errorf("%q does not begin with a slash; write a page such as /metrics", page)
		}
	}
	return nil
}

// admin sets the address and the protocol of the admin listener, and refuses one on which other machines need no login.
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
	certificate := r.listenerValue(adminName, "ssl.client.auth") != "none"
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
		r.fail(key, "other machines could read logs, metrics and the list of clients without logging in", fmt.Sprintf(remedy, cfg.AdminListener, port))
	}
}

// door decides who may see the pages of an admin listener on which clients log in. A nil one lets everybody in.
type door struct {
	n            *Node
	certificates *auth.TLS        // nil without TLS
	certified    bool             // whether clients need a certificate, in addition to a login if there are any
	logins       []*sasl.Listener // who know names, passwords and tokens; empty if clients need a certificate
	open         []string         // pages for everybody
	attempts     turns            // to check a password
}

// secureAdmin returns how connections to the admin listener are secured, nil for plain HTTP, and who may see its pages.
func (n *Node) secureAdmin() (*tls.Config, *door, error) {
	l := Listener{Name: adminName, Protocol: n.cfg.AdminProtocol}
	d := &door{n: n, open: config.SplitList(n.value(keyOpenPages)), attempts: newTurns(1)}
	var conf *tls.Config
	get := n.sslValue(l)
	if l.tls() {
		d.certified = get("ssl.client.auth") == "required"
		var err error
		d.certificates, err = auth.NewTLS(func(key string) string {
			if value := get(key); key != "ssl.client.auth" || value != "required" {
				return value
			}
			return "requested" // or nobody without a certificate could see the open pages
		}, true, n.loggers.of("server"))
		if err != nil {
			return nil, nil, err
		}
		conf = d.certificates.Server()
	}
	if l.sasl() {
		d.logins = n.logins
		if len(d.logins) == 0 {
			login, err := sasl.New(sasl.Options{Mechanisms: []string{scram.SHA512.String(), scram.SHA256.String()}, Credential: n.credential, Known: n.knowsUsers, Secret: n.secret, FailureDelay: time.Second / 10}, n.loggers.of("server"))
			if err != nil {
				return nil, nil, err
			}
			d.logins = append(d.logins, login)
		}
	} else if !l.tls() || get("ssl.client.auth") == "none" {
		d = nil
	}
	return conf, d, nil
}

// errNobody is the error of a request without a name or token, and errUncertified of one without a certificate.
var (
	errNobody      = errors.New("log in with the name and password of a user")
	errUncertified = errors.New("this page needs a client certificate")
)

// identify returns who makes a request.
func (d *door) identify(r *http.Request) (who auth.Principal, err error) {
	switch certified := r.TLS != nil && len(r.TLS.PeerCertificates) > 0; {
	case !certified && (d.certified || len(d.logins) == 0):
		return who, errUncertified
	case certified && len(d.logins) == 0: // otherwise the login says who it is, as on Kafka's listeners
		return d.certificates.Principal(*r.TLS)
	}
	kind, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	name, password, basic := r.BasicAuth()
	if bearer := strings.EqualFold(kind, "bearer"); !basic && !bearer {
		return who, errNobody
	}
	if !d.attempts.take(r.Context()) {
		return who, fmt.Errorf("too many clients are logging in; %w", sasl.ErrLater)
	}
	began := time.Now()
	for _, l := range d.logins {
		var i *sasl.Identity
		if basic {
			i, err = l.Password(name, password, began)
		} else {
			i, err = l.Bearer(strings.TrimSpace(token), began)
		}
		if err == nil {
			who = i.Principal
			break
		}
	}
	d.attempts.give(began)
	if err != nil {
		d.logins[0].HoldBack(r.Context())
	}
	return who, err
}

// admit reports whether a request may see its page. Otherwise it has answered the request.
func (d *door) admit(w http.ResponseWriter, r *http.Request) bool {
	if d == nil || slices.Contains(d.open, r.URL.Path) {
		return true
	}
	remote := remoteOf(r)
	who, err := d.identify(r)
	switch {
	case errors.Is(err, sasl.ErrLater):
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return false
	case err != nil:
		text := err
		if !errors.Is(err, errNobody) && !errors.Is(err, errUncertified) {
			d.n.loggers.of("server").Warn("a client could not log in", "event", "login_failed", "listener", adminName, "remote", remote.IP.String(), "reason", err.Error())
			text = errNobody // without the reason
		}
		if len(d.logins) > 0 {
			w.Header().Set("WWW-Authenticate", `Basic realm="klamm", charset="UTF-8"`)
		}
		http.Error(w, text.Error(), http.StatusUnauthorized)
		return false
	}
	op := auth.Describe
	if strings.HasPrefix(r.URL.Path, "/debug/") {
		op = auth.Alter
	}
	if d.allowed(who, remote, op) {
		return true
	}
	if !d.n.built.Load() {
		http.Error(w, "the node is starting, and only knows the permissions of super.users", http.StatusServiceUnavailable)
		return false
	}
	d.n.loggers.of("audit").Warn("refused a request", "event", "audit_refused", "principal", who.String(), "remote", remote.IP.String(), "api", r.URL.Path, "operation", op.String(), "resource", auth.Cluster.String(), "name", auth.ClusterName)
	http.Error(w, fmt.Sprintf("%s may not see this page; allow it with klamm acl grant %s %s cluster", who, who.Name, op), http.StatusForbidden)
	return false
}

// allowed reports whether somebody may do op to the cluster.
func (d *door) allowed(who auth.Principal, from *net.TCPAddr, op auth.Operation) bool {
	if !d.n.built.Load() {
		return slices.Contains(d.n.cfg.SuperUsers, who)
	}
	return d.n.authorizer.Allowed(who, from, op, auth.Cluster, auth.ClusterName)
}

// knows reports whether a request for an open page comes from somebody who may see the others too.
func (d *door) knows(r *http.Request) bool {
	if d == nil {
		return true
	}
	who, err := d.identify(r)
	return err == nil && d.allowed(who, remoteOf(r), auth.Describe)
}

// remoteOf returns where a request comes from.
func remoteOf(r *http.Request) *net.TCPAddr {
	addr, _ := netip.ParseAddrPort(r.RemoteAddr)
	return net.TCPAddrFromAddrPort(addr)
}
