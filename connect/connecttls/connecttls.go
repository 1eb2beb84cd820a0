// Package connecttls gives a connector Kafka's ssl.* keys, which read stores in the formats JKS, PKCS12 and PEM.
package connecttls

import (
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/security/keystore"
)

// Names says what a connector calls the keys.
type Names struct {
	// Prefix comes before Kafka's names, such as "https." for https.ssl.truststore.location.
	Prefix string
	// Renamed has the whole names of keys that do not follow that pattern, by Kafka's names.
	Renamed map[string]string
}

func kafkaKeys() []connect.Key {
	const detected = "Has no effect, because the format is detected."
	return []connect.Key{
		{Name: "ssl.truststore.location", Doc: "The file with the certificates to trust. By default, the system's are trusted."},
		{Name: "ssl.truststore.password", Type: connect.KeyPassword, Doc: "The password of the trust store."},
		{Name: "ssl.truststore.certificates", Doc: "The certificates to trust, as PEM text."},
		{Name: "ssl.truststore.type", Doc: detected},
		{Name: "ssl.keystore.location", Doc: "The file with the client's private key and certificate."},
		{Name: "ssl.keystore.password", Type: connect.KeyPassword, Doc: "The password of the key store."},
		{Name: "ssl.keystore.key", Type: connect.KeyPassword, Doc: "The client's private key, as PEM text."},
		{Name: "ssl.keystore.certificate.chain", Doc: "The client's certificates, as PEM text."},
		{Name: "ssl.keystore.type", Doc: detected},
		{Name: "ssl.key.password", Type: connect.KeyPassword, Doc: "The password of the private key."},
		{Name: "ssl.enabled.protocols", Type: connect.KeyList, Validate: checkProtocols, Doc: "TLSv1.2, TLSv1.3 or both."},
		{Name: "ssl.protocol", Doc: "Has no effect."},
		{Name: "ssl.cipher.suites", Type: connect.KeyList, Doc: "The cipher suites of TLSv1.2."},
		{Name: "ssl.endpoint.identification.algorithm", Default: "https", Doc: "Empty skips the check of the server's host name."},
	}
}

// checkProtocols refuses a list that would have no effect.
func checkProtocols(list string) error {
	for name := range strings.FieldsSeq(strings.ReplaceAll(list, ",", " ")) {
		if name == "TLSv1.2" || name == "TLSv1.3" {
			return nil
		}
	}
	return errors.New("expected TLSv1.2, TLSv1.3 or both")
}

// Keys returns the keys to add to the connector's definition.
func (n Names) Keys() []connect.Key {
	keys := kafkaKeys()
	for i := range keys {
		keys[i].Name, keys[i].Importance = n.name(keys[i].Name), connect.Low
	}
	return keys
}

// Config returns a client's configuration. It reads only files that env allows.
func (n Names) Config(env connect.Env) (*tls.Config, error) {
	get := keystore.Settings(func(key string) string { return env.Config.String(n.name(key)) })
	if path := get("ssl.truststore.location"); path != "" {
		if err := CheckTrustStore(env, path); err != nil {
			return nil, fmt.Errorf("%s: %w", n.name("ssl.truststore.location"), err)
		}
	}
	if path := get("ssl.keystore.location"); path != "" {
		if err := env.CheckPath(path); err != nil {
			return nil, fmt.Errorf("%s: %w", n.name("ssl.keystore.location"), err)
		}
	}

	conf, _, err := get.Base()
	if err == nil {
		conf.RootCAs, err = get.Roots()
	}
	if err == nil {
		conf.Certificates, err = get.KeyPairs()
	}
	if err != nil {
		return nil, n.rename(err)
	}
	if get("ssl.endpoint.identification.algorithm") == "" {
		keystore.SkipHostCheck(conf)
	}
	return conf, nil
}

// CheckTrustStore returns an error unless the worker lets connectors read the certificates to trust from a file.
func CheckTrustStore(env connect.Env, path string) error {
	if env.CheckTrustStore == nil {
		return env.CheckPath(path)
	}
	return env.CheckTrustStore(path)
}

// Unused returns a [*connect.KeyError] if a store is configured. Call it if the connection has no TLS, so that nobody believes it
// has. remedy says how to turn TLS on.
func (n Names) Unused(config connect.Config, remedy string) error {
	for _, key := range []string{"ssl.truststore.location", "ssl.truststore.certificates", "ssl.keystore.location", "ssl.keystore.key"} {
		if config.String(n.name(key)) != "" {
			return &connect.KeyError{Key: n.name(key), Reason: "the connection would not use TLS; " + remedy}
		}
	}
	return nil
}

func (n Names) name(key string) string {
	if name, ok := n.Renamed[key]; ok {
		return name
	}
	return n.Prefix + key
}

// rename puts the connector's names into an error that has Kafka's.
func (n Names) rename(err error) error {
	var pairs []string
	for _, key := range kafkaKeys() {
		pairs = append(pairs, key.Name, n.name(key.Name))
	}
	return errors.New(strings.NewReplacer(pairs...).Replace(err.Error()))
}
