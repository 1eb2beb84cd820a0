package client

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/klamm/klamm/internal/security/auth"
	logins "github.com/klamm/klamm/internal/security/sasl"
)

// kerberosFilePrefix may come before the path of a keytab or a ticket cache.
const kerberosFilePrefix = "FILE:"

// kerberos logs in to brokers with Kerberos tickets. It is a sasl.Mechanism.
type kerberos struct{ tickets *logins.Tickets }

// kerberos returns the GSSAPI mechanism. It uses the ticket from kinit, or a keytab. The properties have the names that the Java client and
// librdkafka give them.
func (c *Config) kerberos() sasl.Mechanism {
	o := logins.Ticketing{Principal: c.values["sasl.kerberos.principal"], Keytab: c.values["sasl.kerberos.keytab"], Service: c.values["sasl.kerberos.service.name"]}
	for option, field := range map[string]*string{"principal": &o.Principal, "keyTab": &o.Keytab, "ticketCache": &o.Cache, "serviceName": &o.Service} {
		if v, ok := c.module.Options[option]; ok {
			*field = v
		}
	}
	o.Keytab = strings.TrimPrefix(o.Keytab, kerberosFilePrefix)
	o.Service = cmp.Or(o.Service, "kafka")
	return kerberos{logins.NewTickets(o)}
}

// Name implements sasl.Mechanism.
func (kerberos) Name() string { return logins.GSSAPI }

// Authenticate implements sasl.Mechanism.
func (k kerberos) Authenticate(ctx context.Context, addr string) (sasl.Session, []byte, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		host = addr
	}
	g, token, err := k.tickets.Begin(ctx, host)
	return kerberosSession{g}, token, err
}

// kerberosSession is one login. It is a sasl.Session.
type kerberosSession struct{ g *logins.GSSClient }

// Challenge implements sasl.Session.
func (s kerberosSession) Challenge(reply []byte) (bool, []byte, error) {
	token, last, err := s.g.Next(reply)
	return last, token, err
}

// HTTPClient returns a client for the admin listeners of nodes. It logs in as the Kafka client does, with a certificate or with a
// name and a password. If c is nil, it does not log in.
func (c *Config) HTTPClient() *http.Client {
	w := &web{conn: c}

	// Without a proxy, because the pages are private.
	direct := &http.Transport{DialContext: (&net.Dialer{Timeout: 3 * time.Second}).DialContext, DisableKeepAlives: true}
	w.plain = direct
	if c != nil {
		certificates, _, err := c.loadCertificates()
		w.err = err
		if err == nil {
			w.plain = auth.NewTransport(direct, certificates.fresh)
		}
	}

	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // or the login could go somewhere else
	return &http.Client{Transport: w, CheckRedirect: stay}
}

// web adds the login to requests.
type web struct {
	plain http.RoundTripper
	conn  *Config // nil if there is no cluster
	err   error   // why there is no TLS
}

// RoundTrip implements http.RoundTripper.
func (w *web) RoundTrip(r *http.Request) (*http.Response, error) {
	safe := r.URL.Scheme == "https"
	if safe && w.err != nil {
		return nil, w.err
	}
	if w.conn == nil || !safe && !w.open(r.URL.Hostname()) {
		return w.plain.RoundTrip(r)
	}
	switch strings.ToUpper(cmp.Or(w.conn.values["sasl.mechanism"], "none")) {
	case "NONE":
		if w.conn.authorization != nil {
			r = r.Clone(r.Context())
			r.Header.Set("Authorization", w.conn.authorization())
		}
	case "OAUTHBEARER":
		if token, err := w.conn.token(r.Context()); err == nil {
			r = r.Clone(r.Context())
			r.Header.Set("Authorization", "Bearer "+token)
		}
	default:
		if user, password, err := w.conn.account(); err == nil && user != "" {
			r = r.Clone(r.Context())
			r.SetBasicAuth(user, password)
		}
	}
	return w.plain.RoundTrip(r)
}

// open reports whether a password may go to a host without TLS. Even on this machine, another user's program may have taken the port, so
// that is only right for a cluster that has no TLS either.
func (w *web) open(host string) bool {
	return Loopback(host) && strings.EqualFold(w.conn.values["security.protocol"], "SASL_PLAINTEXT")
}

// Loopback reports whether a host, as a name or an address, is this machine's loopback interface.
func Loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
