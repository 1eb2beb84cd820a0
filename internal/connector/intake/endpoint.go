package intake

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
)

// Endpoint is an element of the key listeners.
type Endpoint struct {
	// Scheme is in lower case.
	Scheme string
	// Address is where to listen.
	Address netip.AddrPort
	// TLS is nil unless the scheme is tls or https.
	TLS *tls.Config
}

// Definition returns the definition of a source that listens with some of the schemes tcp, udp, tls, http and https.
func Definition(class string, schemes []string, listeners string, keys ...connect.Key) connect.Definition {
	keys = append([]connect.Key{{
		Name: "listeners", Type: connect.KeyList, Default: listeners, Required: true, Importance: connect.High,
		Doc: "The URLs to listen on, with the scheme " + strings.Join(schemes, " or ") + ". " +
			"An address beyond loopback must be in the worker's klamm.connect.allowed.listeners.",
	}}, keys...)

	return connect.Definition{
		Class:          class,
		Keys:           append(keys, tlsKeys()...),
		CheckUndefined: connecttls.RefuseDemands,
		Upgrade:        DefaultToStrings,
		Validate:       func(c connect.Config) error { return validate(c, schemes) },
	}
}

// Endpoints returns the endpoints of a connector with such a definition, or an error if the worker does not allow one.
func Endpoints(env connect.Env) ([]Endpoint, error) {
	var endpoints []Endpoint
	for _, url := range env.Config.List("listeners") {
		e, err := parseEndpoint(url)
		if err == nil {
			err = env.CheckListener(e.Address)
		}
		if err == nil && e.usesTLS() {
			e.TLS, err = serverConfig(env)
		}
		if err != nil {
			return nil, err
		}
		endpoints = append(endpoints, e)
	}
	return endpoints, nil
}

// String returns the endpoint as a URL.
func (e Endpoint) String() string { return e.Scheme + "://" + e.Address.String() }

func (e Endpoint) usesTLS() bool { return e.Scheme == "tls" || e.Scheme == "https" }

// parseEndpoint takes no host names, because the address that is checked must be the one that is used.
func parseEndpoint(url string) (Endpoint, error) {
	scheme, hostPort, _ := strings.Cut(strings.TrimSuffix(strings.ToLower(url), "/"), "://")
	if port, ok := strings.CutPrefix(hostPort, "localhost:"); ok {
		hostPort = "127.0.0.1:" + port
	}

	address, err := netip.ParseAddrPort(hostPort)
	if err != nil {
		return Endpoint{}, fmt.Errorf("%q is not SCHEME://ADDRESS:PORT with localhost or an IP address, such as 0.0.0.0", url)
	}
	return Endpoint{Scheme: scheme, Address: netip.AddrPortFrom(address.Addr().Unmap(), address.Port())}, nil
}

func validate(c connect.Config, schemes []string) error {
	if len(c.List("listeners")) == 0 {
		return &connect.KeyError{Key: "listeners", Reason: "expected a URL"}
	}

	usesTLS := false
	for _, url := range c.List("listeners") {
		e, err := parseEndpoint(url)
		if err != nil {
			return &connect.KeyError{Key: "listeners", Reason: err.Error()}
		}
		if !slices.Contains(schemes, e.Scheme) {
			return &connect.KeyError{Key: "listeners", Reason: url + " needs the scheme " + strings.Join(schemes, " or ")}
		}
		usesTLS = usesTLS || e.usesTLS()
	}

	trusts := c.String("ssl.truststore.location") != "" || c.String("ssl.truststore.certificates") != ""
	if auth := c.String("ssl.client.auth"); auth != "" && trusts != (auth == "required") {
		return &connect.KeyError{Key: "ssl.client.auth", Reason: "clients need a certificate if and only if a trust store is set"}
	}
	if !usesTLS {
		return connecttls.Names{}.Unused(c, "add a listener with TLS")
	}
	return nil
}

// tlsKeys returns Kafka's keys, described for a server.
func tlsKeys() []connect.Key {
	forServer := strings.NewReplacer("client's", "server's", "By default, the system's are trusted.", "Clients then need one.")

	keys := []connect.Key{{
		Name: "ssl.client.auth", Values: []string{"none", "required"}, Importance: connect.Low,
		Doc: "Whether clients need a certificate. By default, they do if a trust store is set.",
	}}
	for _, key := range (connecttls.Names{}).Keys() {
		if key.Name != "ssl.endpoint.identification.algorithm" {
			key.Doc = forServer.Replace(key.Doc)
			keys = append(keys, key)
		}
	}
	return keys
}

func serverConfig(env connect.Env) (*tls.Config, error) {
	stores, err := connecttls.Names{}.Config(env)
	if err != nil {
		return nil, err
	}
	if len(stores.Certificates) == 0 {
		return nil, errors.New("a listener with TLS needs a certificate; set ssl.keystore.location")
	}

	config := &tls.Config{
		Certificates: stores.Certificates,
		MinVersion:   stores.MinVersion,
		MaxVersion:   stores.MaxVersion,
		CipherSuites: stores.CipherSuites,
		ClientCAs:    stores.RootCAs,
	}
	if config.ClientCAs != nil {
		config.ClientAuth = tls.RequireAndVerifyClientCert
	}
	return config, nil
}
