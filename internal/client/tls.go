package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/security/keystore"
)

// systemTrustStore is librdkafka's name for the system's certificates, in place of a path.
const systemTrustStore = "probe"

// FirstToExpire connects to a broker, and returns the certificate in its chain that expires first. It returns nil if the client does
// not use TLS.
func (c *Config) FirstToExpire(ctx context.Context, addr string) (*x509.Certificate, error) {
	if !c.encrypted() {
		return nil, nil
	}
	conf, err := c.tls()
	if err != nil {
		return nil, err
	}
	conn, err := (&tls.Dialer{Config: conf}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	state := conn.(*tls.Conn).ConnectionState()
	chain := state.PeerCertificates[:1] // a broker may send certificates that nobody needs
	if len(state.VerifiedChains) > 0 {
		chain = state.VerifiedChains[0]
	}
	return slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }), nil
}

// Authorities returns the certificates that the client trusts, as PEM, or nil if it trusts the system's.
func (c *Config) Authorities() (text []byte, err error) {
	values := maps.Clone(c.values)
	if values["ssl.truststore.password"], err = c.secretProperty("ssl.truststore.password"); err != nil {
		return nil, err
	}

	certificates, err := authorities(func(key string) string { return values[key] })
	for _, certificate := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})...)
	}
	return text, err
}

// encrypted reports whether the connections to brokers use TLS.
func (c *Config) encrypted() bool {
	return strings.HasSuffix(strings.ToUpper(c.values["security.protocol"]), "SSL")
}

// tls returns the TLS configuration: trusted authorities and the client's certificate.
func (c *Config) tls() (*tls.Config, error) {
	conf, _, err := c.tlsWithWarnings()
	return conf, err
}

// tlsWithWarnings is tls, and also says which settings it skips.
func (c *Config) tlsWithWarnings() (conf *tls.Config, warnings []string, err error) {
	values := maps.Clone(c.values)
	for _, name := range []string{"ssl.key.password", "ssl.keystore.password", "ssl.truststore.password"} {
		if values[name], err = c.secretProperty(name); err != nil {
			return nil, nil, err
		}
	}
	if suites := values["ssl.cipher.suites"]; suites != "" && !hasStandardSuites(suites) {
		warnings = append(warnings, "ssl.cipher.suites is ignored, because it has OpenSSL's names; write the standard ones, which begin with TLS_")
		delete(values, "ssl.cipher.suites")
	}
	settings := keystore.Settings(func(key string) string { return values[key] })
	conf, skipped, err := settings.Base()
	if err != nil {
		return nil, nil, err
	}
	if conf.RootCAs, err = c.roots(settings); err != nil {
		return nil, nil, err
	}
	if conf.Certificates, err = keyPairs(settings); err != nil {
		return nil, nil, err
	}
	verify, err := truth(cmp.Or(values["enable.ssl.certificate.verification"], "true"))
	if err != nil {
		return nil, nil, fmt.Errorf("enable.ssl.certificate.verification: %w", err)
	}
	conf.InsecureSkipVerify = !verify
	switch algorithm, set := values["ssl.endpoint.identification.algorithm"]; {
	case !set || strings.EqualFold(algorithm, "https"):
	case algorithm != "" && algorithm != "none":
		return nil, nil, fmt.Errorf("ssl.endpoint.identification.algorithm: %q is not https or none", algorithm)
	case verify:
		keystore.SkipHostCheck(conf)
	}
	return conf, append(warnings, skipped...), nil
}

// roots returns the authorities as a pool, or nil for the system's.
func (c *Config) roots(get keystore.Settings) (*x509.CertPool, error) {
	certificates, err := authorities(get)
	if certificates == nil {
		return nil, err
	}

	pool := x509.NewCertPool()
	if c.trustsSystem {
		if pool, err = x509.SystemCertPool(); err != nil {
			return nil, fmt.Errorf("read the system's authorities: %w", err)
		}
	}

	for _, certificate := range certificates {
		pool.AddCert(certificate)
	}
	return pool, nil
}

// authoritiesOnly returns a configuration that trusts the client's authorities and the system's, and has no certificate.
func (c *Config) authoritiesOnly() *Config {
	values := maps.Clone(c.values)
	maps.DeleteFunc(values, func(key, _ string) bool {
		return !strings.HasPrefix(key, "ssl.ca.") && !strings.HasPrefix(key, "ssl.truststore.")
	})

	return &Config{values: values, resolve: c.resolve, trustsSystem: true}
}

// authorities returns the certificates that Java's and librdkafka's properties name, or nil if they name no source of any.
func authorities(get keystore.Settings) ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	add := func(source string, data []byte) error {
		certificates, err := keystore.Certificates(data, get("ssl.truststore.password"))
		if errors.Is(err, keystore.ErrPassword) {
			return fmt.Errorf("%s cannot be read; check ssl.truststore.password: %w", source, err)
		} else if err != nil {
			return fmt.Errorf("%s: %w", source, err)
		}
		if all == nil {
			all = []*x509.Certificate{} // an empty store trusts nobody
		}
		all = append(all, certificates...)
		return nil
	}
	for _, name := range []string{"ssl.ca.pem", "ssl.truststore.certificates"} {
		if value := get(name); value != "" {
			if err := add(name, []byte(value)); err != nil {
				return nil, err
			}
		}
	}
	for _, name := range []string{"ssl.ca.location", "ssl.truststore.location"} {
		path := get(name)
		if path == "" || path == systemTrustStore {
			continue
		}
		files, isDir := pemFiles(path)
		if !isDir {
			files = []string{path}
		} else if len(files) == 0 {
			return nil, fmt.Errorf("%s: %s has no *.pem files", name, path)
		}
		for _, file := range files {
			data, err := keystore.ReadFile(file)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
			if err := add(name+"="+file, data); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// keyPairs returns the client's certificates by Java's properties, or else by librdkafka's. It returns nil if there are none.
func keyPairs(get keystore.Settings) ([]tls.Certificate, error) {
	if pairs, err := get.KeyPairs(); pairs != nil || err != nil {
		return pairs, err
	}
	var parts []string
	for _, prefix := range []string{"ssl.certificate.", "ssl.key."} {
		if path := get(prefix + "location"); path != "" {
			data, err := keystore.ReadFile(path)
			if err != nil {
				return nil, fmt.Errorf("%slocation: %w", prefix, err)
			}
			parts = append(parts, string(data))
		} else if value := get(prefix + "pem"); value != "" {
			parts = append(parts, value)
		}
	}
	switch len(parts) {
	case 0:
		return nil, nil
	case 1:
		return nil, errors.New("a client certificate needs both ssl.certificate.location and ssl.key.location")
	}
	pairs, err := keystore.KeyPairs([]byte(strings.Join(parts, "\n")), "", get("ssl.key.password"))
	if err != nil {
		return nil, fmt.Errorf("ssl.certificate.location, ssl.key.location and ssl.key.password: %w", err)
	}
	return pairs, nil
}
