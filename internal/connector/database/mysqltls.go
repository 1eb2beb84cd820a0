package database

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	driver "github.com/go-sql-driver/mysql"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/foundation/text"
)

// maxRootsBytes limits the file in serverSslCert. All public certificate authorities together have 250 kB.
const maxRootsBytes = 16 << 20

// tlsMode is a TLS mode of MySQL's and MariaDB's Java drivers. Each is stricter than the one before.
type tlsMode int

const (
	unsetMode tlsMode = iota
	disabled
	preferred
	required
	verifyCA
	verifyIdentity
)

// mysqlTLS is what the parameters say about TLS.
type mysqlTLS struct {
	mode     tlsMode
	isChosen bool     // the user has named the mode
	trustAll bool     // the user has turned the check of certificates off
	roots    string   // the path of a PEM file, or ""
	versions []uint16 // empty for all

	trustStore, keyStore store
}

// CheckMySQL returns errors for the parameters that cannot take effect in MySQL's driver. It consumes s. If mariaDB is
// set, the parameters mean what they do in MariaDB's Java driver.
func (s *Security) CheckMySQL(mariaDB bool) (usesTLS bool, err error) {
	t, err := s.mysqlTLS(mariaDB)
	return t.mode != disabled, err
}

// SecureMySQL makes config follow the parameters, with the certificates in base. It consumes s.
func (s *Security) SecureMySQL(env connect.Env, config *driver.Config, base *tls.Config, mariaDB bool) error {
	t, err := s.mysqlTLS(mariaDB)
	if err != nil || t.mode == disabled {
		return err
	}

	config.TLS = base
	base.ServerName, _, _ = net.SplitHostPort(config.Addr)
	if len(t.versions) > 0 {
		base.MinVersion = max(base.MinVersion, slices.Min(t.versions))
		base.MaxVersion = min(cmp.Or(base.MaxVersion, tls.VersionTLS13), slices.Max(t.versions))
	}
	if t.roots != "" {
		if base.RootCAs, err = readRoots(env, t.roots); err != nil {
			return fmt.Errorf("serverSslCert: %w", err)
		}
	}
	if t.trustStore.path != "" {
		if base.RootCAs, err = t.trustStore.roots(env); err != nil {
			return err
		}
	}
	if t.keyStore.path != "" {
		if base.Certificates, err = t.keyStore.keyPairs(env); err != nil {
			return err
		}
	}

	// A user who names the certificates to trust expects them to be checked.
	if base.RootCAs != nil && !t.trustAll {
		t.mode = max(t.mode, verifyCA)
	}

	if base.RootCAs == nil && !t.trustAll && !t.isChosen && !isLoopback(config.Addr) {
		t.mode = verifyIdentity
	}

	switch t.mode {
	case preferred, required:
		base.InsecureSkipVerify = true
		config.AllowFallbackToPlaintext = t.mode == preferred
	case verifyCA:
		verifyChainOnly(base)
	}
	return nil
}

// mysqlTLS reads the parameters of MySQL's and MariaDB's Java drivers. Where they differ, the strictest wins.
func (s *Security) mysqlTLS(mariaDB bool) (t mysqlTLS, err error) {
	modes := map[string]tlsMode{
		"DISABLED": disabled, "PREFERRED": preferred, "REQUIRED": required,
		"VERIFY_CA": verifyCA, "VERIFY_IDENTITY": verifyIdentity,
		"disable": disabled, "trust": required, "verify-full": verifyIdentity,
	}
	choice := s.takeChoice("sslMode", slices.Sorted(maps.Keys(modes))...)
	t.mode = modes[choice.value]
	t.isChosen = t.mode != unsetMode

	useSSL := s.takeFlag("useSSL")
	if useSSL.value == "false" && t.mode == unsetMode {
		choice, t.mode = useSSL, disabled
	}

	need := func(p parameter, mode tlsMode) {
		if t.mode == disabled {
			s.refuse(p, fmt.Sprintf("needs TLS, which %s turns off; set sslMode=VERIFY_IDENTITY instead", choice))
			return
		}
		t.mode = max(t.mode, mode)
	}

	trustAll, skipHost := s.takeFlag("trustServerCertificate"), s.takeFlag("disableSslHostnameVerification")
	verify := s.takeFlag("verifyServerCertificate")
	t.trustAll = trustAll.value == "true" || verify.value == "false" || choice.value == "trust"

	if useSSL.value == "true" {
		need(useSSL, required)
		if mariaDB && modes[choice.value] <= preferred && trustAll.value != "true" {
			need(useSSL, verifyIdentity)
		}
	}
	if p := s.takeFlag("requireSSL"); p.value == "true" {
		need(p, required)
	}
	if verify.value == "true" {
		need(verify, verifyCA)
	}
	if roots := s.take("serverSslCert"); roots.value != "" {
		t.roots = roots.value
		need(roots, required)
	}

	t.trustStore = s.takeStore("trustCertificateKeyStore", "trustStore")
	t.keyStore = s.takeStore("clientCertificateKeyStore", "keyStore")
	t.keyStore.keyPassword = s.take("keyPassword").value
	for _, one := range []store{t.trustStore, t.keyStore} {
		if one.path != "" {
			need(one.location, required)
		}
	}

	s.takeFlag("fallbackToSystemKeyStore") // there is none
	if p := s.takeFlag("fallbackToSystemTrustStore"); p.value == "false" && t.trustStore.path+t.roots == "" {
		s.refuse(p, "needs the certificates to trust; add trustCertificateKeyStoreUrl or serverSslCert")
	}

	// These two only restrict a connection that has TLS.
	if t.mode >= required && trustAll.value == "false" {
		need(trustAll, verifyCA)
	}
	if t.mode >= required && skipHost.value == "false" && !t.trustAll {
		need(skipHost, verifyIdentity)
	}

	// Without TLS, the driver always encrypts the password with whatever key the other side sends.
	if p := s.takeFlag("allowPublicKeyRetrieval"); p.value == "false" {
		need(p, required)
	}

	for _, name := range []string{"tlsVersions", "enabledTLSProtocols", "enabledSslProtocolSuites"} {
		if p := s.take(name); p.value != "" {
			t.versions = s.parseVersions(p)
		}
	}

	t.mode = cmp.Or(t.mode, preferred)
	return t, s.finish("use sslMode, tlsVersions, serverSslCert and the parameters for key stores")
}

// parseVersions returns the supported versions in a list.
func (s *Security) parseVersions(p parameter) (versions []uint16) {
	for name := range strings.SplitSeq(p.value, ",") {
		switch fold(name) {
		case "tlsv12":
			versions = append(versions, tls.VersionTLS12)
		case "tlsv13":
			versions = append(versions, tls.VersionTLS13)
		}
	}

	if len(versions) == 0 {
		s.refuse(p, "must have TLSv1.2 or TLSv1.3")
	}
	return versions
}

func readRoots(env connect.Env, path string) (*x509.CertPool, error) {
	if err := connecttls.CheckTrustStore(env, path); err != nil {
		return nil, err
	}
	data, err := text.ReadFileBytes(path, maxRootsBytes)
	if err != nil {
		return nil, err
	}

	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(data) {
		return nil, fmt.Errorf("%s holds no certificate in PEM format", path)
	}
	return pool, nil
}

// verifyChainOnly makes config check the server's certificate, but not the names in it.
func verifyChainOnly(config *tls.Config) {
	config.InsecureSkipVerify = true
	config.VerifyConnection = func(state tls.ConnectionState) error {
		options := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
		for _, certificate := range state.PeerCertificates[1:] {
			options.Intermediates.AddCert(certificate)
		}
		_, err := state.PeerCertificates[0].Verify(options)
		return err
	}
}
