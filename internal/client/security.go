package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	logins "github.com/klamm/klamm/internal/security/sasl"
)

// notPEM returns the error for a Java keystore.
func notPEM(property, path string) error {
	return fmt.Errorf("%s: %s is not a PEM file; convert it with keytool -importkeystore -deststoretype PKCS12, then openssl pkcs12 -in STORE.p12 -out STORE.pem", property, path)
}

// roots returns the trusted certificate authorities, or nil for the system's.
func (c *Config) roots() (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	read := func(property, path string) error {
		b, err := os.ReadFile(path)
		if err != nil {
			return fmt.Errorf("%s: %w", property, err)
		}
		if !pool.AppendCertsFromPEM(b) {
			return notPEM(property, path)
		}
		return nil
	}
	any := false
	for _, property := range []string{"ssl.ca.location", "ssl.truststore.location"} {
		path := c.values[property]
		if path == "" || path == "probe" {
			continue
		}
		any = true
		st, err := os.Stat(path)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", property, err)
		}
		files := []string{path}
		if st.IsDir() {
			if files, err = filepath.Glob(filepath.Join(path, "*.pem")); err != nil || len(files) == 0 {
				return nil, fmt.Errorf("%s: %s has no *.pem files", property, path)
			}
		}
		for _, f := range files {
			if err := read(property, f); err != nil {
				return nil, err
			}
		}
	}
	for _, property := range []string{"ssl.ca.pem", "ssl.truststore.certificates"} {
		if v := c.values[property]; v != "" {
			any = true
			if !pool.AppendCertsFromPEM([]byte(v)) {
				return nil, fmt.Errorf("%s: the value has no PEM certificate", property)
			}
		}
	}
	if !any {
		return nil, nil
	}
	return pool, nil
}

// certificate returns the client's certificate, or nil if it has none.
func (c *Config) certificate() (*tls.Certificate, error) {
	chain, key := []byte(c.values["ssl.certificate.pem"]), []byte(c.values["ssl.key.pem"])
	if v := c.values["ssl.keystore.certificate.chain"]; v != "" {
		chain, key = []byte(v), []byte(c.values["ssl.keystore.key"])
	}
	for _, f := range []struct {
		property string
		into     *[]byte
	}{{"ssl.certificate.location", &chain}, {"ssl.key.location", &key}} {
		if path := c.values[f.property]; path != "" {
			b, err := os.ReadFile(path)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", f.property, err)
			}
			*f.into = b
		}
	}
	if path := c.values["ssl.keystore.location"]; path != "" {
		b, err := os.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("ssl.keystore.location: %w", err)
		}
		if block, _ := pem.Decode(b); block == nil {
			return nil, notPEM("ssl.keystore.location", path)
		}
		chain, key = b, b
	}
	switch {
	case len(chain) == 0 && len(key) == 0:
		return nil, nil
	case len(chain) == 0 || len(key) == 0:
		return nil, errors.New("a client certificate needs both ssl.certificate.location and ssl.key.location")
	}
	if block, _ := pem.Decode(key); block != nil && strings.Contains(block.Type, "ENCRYPTED") {
		return nil, errors.New("encrypted keys are not supported; decrypt the key with openssl pkey -in KEY -out OPEN.pem, and keep the file private")
	}
	cert, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, fmt.Errorf("client certificate and key: %w", err)
	}
	return &cert, nil
}

// trustAnyName makes conf check who signed the broker's certificate, and not its host name.
func trustAnyName(conf *tls.Config) {
	if conf.InsecureSkipVerify {
		return
	}
	conf.InsecureSkipVerify = true
	conf.VerifyConnection = func(s tls.ConnectionState) error {
		o := x509.VerifyOptions{Roots: conf.RootCAs, Intermediates: x509.NewCertPool()}
		for _, c := range s.PeerCertificates[1:] {
			o.Intermediates.AddCert(c)
		}
		_, err := s.PeerCertificates[0].Verify(o)
		return err
	}
}

// kerberos logs in to brokers with Kerberos tickets. It is a sasl.Mechanism.
type kerberos struct{ tickets *logins.Tickets }

// kerberos returns the GSSAPI mechanism. It uses the ticket from kinit, or a keytab. The properties have the names that the Java client and
// librdkafka give them.
func (c *Config) kerberos() sasl.Mechanism {
	o := logins.Ticketing{Principal: c.values["sasl.kerberos.principal"], Keytab: c.values["sasl.kerberos.keytab"], Service: c.values["sasl.kerberos.service.name"]}
	for option, field := range map[string]*string{"principal": &o.Principal, "keyTab": &o.Keytab, "ticketCache": &o.Cache, "serviceName": &o.Service} {
		if v, ok := jaasValue(c.values["sasl.jaas.config"], option); ok {
			*field = v
		}
	}
	o.Keytab = strings.TrimPrefix(o.Keytab, "FILE:")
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
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	if c != nil {
		own, err := c.tls()
		if conf = own; err != nil {
			w.err = err
		}
	}
	// Without a proxy, because the pages are private.
	w.plain = &http.Transport{DialContext: (&net.Dialer{Timeout: 3 * time.Second}).DialContext, DisableKeepAlives: true, TLSClientConfig: conf}
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // or the login could go somewhere else
	return &http.Client{Transport: w, CheckRedirect: stay}
}

// web adds the login to requests.
type web struct {
	plain *http.Transport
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
	case "OAUTHBEARER":
		if token, err := w.conn.secret(w.conn.values["sasl.oauthbearer.token"]); err == nil && token != "" {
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
