package keystore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
)

// Settings returns the value of one of Kafka's ssl.* keys, or "" if it is not set. The errors of its methods name the key.
type Settings func(key string) string

// KeyPairs returns the keys in ssl.keystore.key or ssl.keystore.location, or nil if neither is set.
func (get Settings) KeyPairs() ([]tls.Certificate, error) {
	data, source, err := get.read("ssl.keystore.location", "ssl.keystore.key", "ssl.keystore.certificate.chain")
	if source == "" || err != nil {
		return nil, err
	}
	pairs, err := KeyPairs(data, get("ssl.keystore.password"), get("ssl.key.password"))
	return pairs, explain(err, source, "ssl.keystore.password")
}

// Roots returns the certificates in ssl.truststore.certificates or ssl.truststore.location, or nil if neither is set.
func (get Settings) Roots() (*x509.CertPool, error) {
	data, source, err := get.read("ssl.truststore.location", "ssl.truststore.certificates")
	if source == "" || err != nil {
		return nil, err
	}
	certificates, err := Certificates(data, get("ssl.truststore.password"))
	if err != nil {
		return nil, explain(err, source, "ssl.truststore.password")
	}
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool, nil
}

// Base returns a configuration with the versions in ssl.enabled.protocols and the suites in ssl.cipher.suites. It skips those that
// are unknown or not secure, with warnings. It is an error if no cipher suite remains.
func (get Settings) Base() (conf *tls.Config, warnings []string, err error) {
	conf = &tls.Config{MinVersion: tls.VersionTLS12}
	versions := get.list("ssl.enabled.protocols")
	switch v12, v13 := slices.Contains(versions, "TLSv1.2"), slices.Contains(versions, "TLSv1.3"); {
	case v12 && !v13:
		conf.MaxVersion = tls.VersionTLS12
	case v13 && !v12:
		conf.MinVersion = tls.VersionTLS13
	case !v12 && len(versions) > 0:
		warnings = append(warnings, "ssl.enabled.protocols names no supported version, so TLSv1.2 and TLSv1.3 are used")
	}
	var skipped []string
	names, secure := get.list("ssl.cipher.suites"), tls.CipherSuites()
	for _, name := range names {
		if i := slices.IndexFunc(secure, func(s *tls.CipherSuite) bool { return s.Name == name }); i >= 0 {
			conf.CipherSuites = append(conf.CipherSuites, secure[i].ID)
		} else {
			skipped = append(skipped, name)
		}
	}
	if len(skipped) > 0 {
		problem := fmt.Sprintf("ssl.cipher.suites: %s is not supported or not secure", strings.Join(skipped, ", "))
		if len(conf.CipherSuites) == 0 {
			return nil, nil, fmt.Errorf("%s; remove the key, or add a suite such as TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", problem)
		}
		warnings = append(warnings, problem+", and is skipped")
	}
	leftOut := func(s *tls.CipherSuite) bool {
		return slices.Contains(s.SupportedVersions, tls.VersionTLS13) && !slices.Contains(names, s.Name)
	}
	if len(names) > 0 && conf.MaxVersion == 0 && slices.ContainsFunc(secure, leftOut) {
		warnings = append(warnings, "ssl.cipher.suites does not restrict TLSv1.3, whose three suites are all secure; "+
			"ssl.enabled.protocols=TLSv1.2 turns it off")
	}
	return conf, warnings, nil
}

// SkipHostCheck makes a client check who signed the server's certificate, and not its host name. Set conf.RootCAs first.
func SkipHostCheck(conf *tls.Config) {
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

// read returns the PEM text in the inline keys, or else the file that location names. source is for messages, and empty if no key is set.
func (get Settings) read(location string, inline ...string) (data []byte, source string, err error) {
	for _, key := range inline {
		if value := strings.TrimSpace(get(key)); value != "" {
			data, source = append(data, value+"\n"...), inline[0]
		}
	}
	path := get(location)
	if source != "" || path == "" {
		return data, source, nil
	}
	source = location + "=" + path
	if data, err = ReadFile(path); errors.Is(err, fs.ErrNotExist) {
		return nil, source, fmt.Errorf("%s: the file does not exist", source)
	} else if err != nil {
		return nil, source, fmt.Errorf("%s: %w", location, err)
	}
	return data, source, nil
}

// list returns the elements of a list.
func (get Settings) list(key string) []string {
	return strings.Fields(strings.ReplaceAll(get(key), ",", " "))
}

// explain adds the source of a store to an error, and the keys to check.
func explain(err error, source, passwordKey string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrPassword):
		return fmt.Errorf("%s cannot be read; check %s: %w", source, passwordKey, err)
	case errors.Is(err, ErrKeyPassword):
		return fmt.Errorf("%s cannot be read; check %s and ssl.key.password: %w", source, passwordKey, err)
	}
	return fmt.Errorf("%s: %w", source, err)
}
