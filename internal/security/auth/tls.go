package auth

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/keystore"
)

// reloadAfter is how often the files of certificates are looked at, at most.
const reloadAfter = time.Second

// TLS has the certificate of a listener and the authorities that it trusts, for servers and clients. Files are read again when
// they change, so certificates can be renewed while the node runs.
type TLS struct {
	get     func(key string) string
	log     *slog.Logger
	mapping Mapping

	mu      sync.Mutex // guards what follows
	looked  time.Time
	warned  time.Time        // when the log last said that the certificate ends soon
	seen    map[string]Stamp // of the files
	current *material
}

// Stamp is the size of a file and the time of its last change. It differs once the file has changed.
type Stamp struct {
	size int64
	time time.Time
}

// material is what the keys and their files say.
type material struct {
	chain          *tls.Certificate // nil if there is none
	server, client *tls.Config
}

// NewTLS reads the certificates that the ssl keys name. get returns the value of a key, or "" if it is not set. A server needs
// a certificate. The error names the key, the reason and a remedy.
func NewTLS(get func(key string) string, server bool, log *slog.Logger) (*TLS, error) {
	t := &TLS{get: get, log: log}
	var err error
	if t.mapping, err = ParseMapping(get("ssl.principal.mapping.rules")); err != nil {
		return nil, fmt.Errorf("ssl.principal.mapping.rules: %w", err)
	}
	if t.current, t.seen, err = t.load(); err != nil {
		return nil, err
	}
	t.looked = time.Now()
	t.warn(t.looked)
	if server && t.current.chain == nil {
		return nil, errors.New("ssl.keystore.location is not set; name a PEM file with the private key and the certificate of this node")
	}
	return t, nil
}

// Server returns the configuration of a listener.
func (t *TLS) Server() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return t.fresh().server, nil }}
}

// Client returns the configuration for a connection to another node. ServerName must be set.
func (t *TLS) Client() *tls.Config { return t.fresh().client }

// Principal returns who has authenticated on a connection, which is Anonymous without a certificate.
func (t *TLS) Principal(s tls.ConnectionState) (Principal, error) {
	if len(s.PeerCertificates) == 0 {
		return Anonymous, nil
	}
	subject, err := DistinguishedName(s.PeerCertificates[0].RawSubject)
	if err != nil {
		return Principal{}, err
	}
	return t.mapping.Principal(subject)
}

// Self returns who this node is for others, by its own certificate.
func (t *TLS) Self() (Principal, error) {
	chain := t.fresh().chain
	if chain == nil {
		return Anonymous, nil
	}
	subject, err := DistinguishedName(chain.Leaf.RawSubject)
	if err != nil {
		return Principal{}, err
	}
	return t.mapping.Principal(subject)
}

// Ends returns until when the certificate of this node is valid. It is zero if there is none.
func (t *TLS) Ends() (end time.Time) {
	if chain := t.fresh().chain; chain != nil {
		end = chain.Leaf.NotAfter
	}
	return end
}

// fresh returns what the files say now. If they cannot be read, the last certificates stay in use.
func (t *TLS) fresh() *material {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	if now.Sub(t.looked) < reloadAfter {
		return t.current
	}
	t.looked = now
	t.warn(now)
	changed := false
	for name, was := range t.seen {
		if is, err := StampOf(name); err == nil && is != was {
			changed = true
		}
	}
	if !changed {
		return t.current
	}
	m, seen, err := t.load()
	if err != nil {
		t.log.Warn("the changed certificates cannot be used; the old ones stay in use", "event", "certificates_unusable", "error", err)
		return t.current
	}
	t.current, t.seen = m, seen
	t.log.Info("certificates were read again", "event", "certificates_reloaded")
	return m
}

// warn logs once a day that the certificate ends soon.
func (t *TLS) warn(now time.Time) {
	const soon, pause = 30 * 24 * time.Hour, 24 * time.Hour
	if t.current.chain == nil || now.Add(soon).Before(t.current.chain.Leaf.NotAfter) || now.Sub(t.warned) < pause {
		return
	}
	t.warned = now
	text := "the certificate of this node ends soon; replace its file, which is read again by itself"
	if now.After(t.current.chain.Leaf.NotAfter) {
		text = "the certificate of this node has ended, so clients and other nodes refuse it; replace its file, which is read again by itself"
	}
	t.log.Warn(text, "event", "certificate_ends", "until", t.current.chain.Leaf.NotAfter)
}

// StampOf returns the stamp of a file.
func StampOf(name string) (Stamp, error) {
	i, err := os.Stat(name)
	if err != nil {
		return Stamp{}, err
	}
	return Stamp{i.Size(), i.ModTime()}, nil
}

// load reads all certificates, and notes which files they come from.
func (t *TLS) load() (*material, map[string]Stamp, error) {
	seen := map[string]Stamp{}
	for _, key := range []string{"ssl.keystore.location", "ssl.truststore.location"} {
		if stamp, err := StampOf(t.get(key)); err == nil {
			seen[t.get(key)] = stamp
		}
	}
	settings := keystore.Settings(t.get)
	pairs, err := settings.KeyPairs()
	if err != nil {
		return nil, nil, err
	}
	trusted, err := settings.Roots()
	if err != nil {
		return nil, nil, err
	}
	base, _, err := settings.Base() // reading the configuration has given the warnings
	if err != nil {
		return nil, nil, err
	}
	m := &material{server: base.Clone(), client: base.Clone()}
	if len(pairs) > 0 {
		m.chain = &pairs[0]
		m.server.Certificates, m.client.Certificates = pairs, pairs[:1] // other nodes know this one by a single principal
	}
	m.server.ClientCAs, m.client.RootCAs = trusted, trusted
	switch t.get("ssl.client.auth") {
	case "required":
		m.server.ClientAuth = tls.RequireAndVerifyClientCert
	case "requested":
		m.server.ClientAuth = tls.VerifyClientCertIfGiven
	}
	if t.get("ssl.endpoint.identification.algorithm") == "" {
		keystore.SkipHostCheck(m.client)
	}
	return m, seen, nil
}

// ConfigKeys returns the keys for TLS and authentication that this package obeys.
func ConfigKeys() []config.Key {
	key := func(name string, kind config.Kind, def string, doc string) config.Key {
		return config.Key{Name: name, Scope: config.Broker, Kind: kind, Default: def, Doc: doc}
	}
	null := func(k config.Key) config.Key { k.Null = true; return k }
	check := func(k config.Key, f func(string) error) config.Key { k.Check = f; return k }
	return []config.Key{
		null(key("ssl.keystore.location", config.String, "", "A file with the private key and the certificate chain of this node, in PEM, PKCS12 or JKS format. It is read again when it changes.")),
		key("ssl.keystore.type", config.String, "JKS", "The format of ssl.keystore.location: PEM, PKCS12 or JKS. The file itself tells."),
		null(key("ssl.keystore.key", config.Password, "", "The private key of this node in PEM format, instead of ssl.keystore.location.")),
		null(key("ssl.keystore.certificate.chain", config.Password, "", "The certificate chain of this node in PEM format, if the key is in ssl.keystore.key.")),
		null(key("ssl.truststore.location", config.String, "", "A file with the certificates of the authorities that are trusted, in PEM, PKCS12 or JKS format; without it those of the system are. It is read again when it changes.")),
		key("ssl.truststore.type", config.String, "JKS", "The format of ssl.truststore.location: PEM, PKCS12 or JKS. The file itself tells."),
		null(key("ssl.keystore.password", config.Password, "", "The password of a PKCS12 or JKS file in ssl.keystore.location.")),
		null(key("ssl.key.password", config.Password, "", "The password of an encrypted private key, if it is not ssl.keystore.password.")),
		null(key("ssl.truststore.password", config.Password, "",
			"The password of a PKCS12 or JKS file in ssl.truststore.location. Only encrypted certificates need it.")),
		null(key("ssl.truststore.certificates", config.Password, "", "The certificates of the trusted authorities in PEM format, instead of ssl.truststore.location.")),
		check(key("ssl.client.auth", config.String, "none", "Whether clients need a certificate: required, requested or none."), config.OneOf("required", "requested", "none")),
		key("ssl.enabled.protocols", config.List, "TLSv1.2,TLSv1.3", "The versions of TLS that may be used. Older ones than TLSv1.2 never are."),
		key("ssl.cipher.suites", config.List, "",
			"The cipher suites that may be used with TLSv1.2, by their standard names; empty for all secure ones. Unknown ones are skipped with a warning."),
		key("ssl.endpoint.identification.algorithm", config.String, "https", "Whether a node checks that another node's certificate has its host name: https, or empty for no."),
		check(key("ssl.principal.mapping.rules", config.String, "DEFAULT", "Rules that make the name of a principal from a certificate's subject."), func(v string) error { _, err := ParseMapping(v); return err }),
		check(key("super.users", config.String, "", "Principals that may do everything, separated by semicolons. With TLS, these are also the nodes of the cluster."), func(v string) error { _, err := ParsePrincipals(v); return err }),
	}
}
