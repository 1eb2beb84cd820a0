package client

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/auth"
)

// registryPrefix comes before the ssl keys of a registry, and may come before its other keys.
const registryPrefix = "schema.registry."

// RegistryProperty reports whether a client property is about the schema registry, and returns its name without the prefix that
// Confluent's clients allow.
func RegistryProperty(name string) (short string, ok bool) {
	short, prefixed := strings.CutPrefix(name, registryPrefix)
	if slices.Contains(registryLoginKeys(), short) {
		return short, true
	}
	if name == registryclient.KeyURL {
		return name, true
	}
	return short, prefixed && strings.HasPrefix(short, "ssl.") && KnownProperty(short)
}

func registryLoginKeys() []string {
	return []string{
		registryclient.KeyLogin, registryclient.KeyToken, "basic.auth.credentials.source", "bearer.auth.credentials.source",
	}
}

// HasRegistryLogin reports whether properties with the names of RegistryProperty hold a password or a token.
func HasRegistryLogin(properties map[string]string) bool {
	return properties[registryclient.KeyLogin] != "" || properties[registryclient.KeyToken] != "" ||
		strings.Contains(properties[registryclient.KeyURL], "@")
}

// Registry returns the options for a registry. properties has its URL, login and ssl keys by the names of RegistryProperty; their
// secrets may be references. If sameCluster is set, the cluster's login and certificates replace those that the registry lacks.
// That login never goes over plain HTTP beyond loopback. Any other registry may still have a certificate from the cluster's
// authority.
func (c *Config) Registry(properties map[string]string, sameCluster bool) (o registryclient.Options, err error) {
	own := &Config{values: properties, resolve: c.resolve}
	o.URLs, o.Timeout = config.SplitList(properties[registryclient.KeyURL]), c.Timeout
	if o.Token, err = own.secretProperty(registryclient.KeyToken); err != nil {
		return o, err
	}
	if o.User, o.Password, err = own.registryLogin(); err != nil {
		return o, err
	}

	source := own
	isTLS := func(name string) bool { return strings.HasPrefix(name, "ssl.") }
	switch {
	case slices.ContainsFunc(slices.Collect(maps.Keys(properties)), isTLS):
	case sameCluster:
		source = c
	default:
		source = c.authoritiesOnly()
	}

	certificates, _, err := source.loadCertificates()
	if err != nil {
		return o, err
	}
	o.TLS = certificates.fresh()

	model := registryclient.NewTransport()
	if c.network != nil {
		model.Proxy, model.DialContext = nil, c.network
	}
	direct := auth.NewTransport(model, certificates.fresh)
	o.Transport = direct
	if sameCluster && o.User == "" && o.Token == "" && !strings.Contains(properties[registryclient.KeyURL], "@") {
		o.Transport = noRedirectLogin{&web{plain: direct, conn: c}}
	}
	return o, nil
}

// registryLogin returns the name and password in basic.auth.user.info. The whole value or the password may be a reference.
func (c *Config) registryLogin() (user, password string, err error) {
	written := c.values[registryclient.KeyLogin]
	info, err := c.secretProperty(registryclient.KeyLogin)
	if err != nil || written == "" {
		return "", "", err
	}
	user, password, ok := strings.Cut(info, ":")
	if !ok {
		return "", "", errors.New(registryclient.KeyLogin + ": write NAME:PASSWORD")
	}
	if info == written {
		if password, err = c.secret(password); err != nil {
			return "", "", fmt.Errorf("%s: %w", registryclient.KeyLogin, err)
		}
	}
	return user, password, nil
}

// noRedirectLogin keeps the cluster's login from the servers that a registry redirects to.
type noRedirectLogin struct{ *web }

// RoundTrip implements http.RoundTripper.
func (t noRedirectLogin) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Response != nil {
		return t.plain.RoundTrip(r)
	}
	return t.web.RoundTrip(r)
}

// WithoutPasswords returns a list of URLs without the logins in them.
func WithoutPasswords(urls string) string {
	if !strings.Contains(urls, "@") {
		return urls
	}
	var clean []string
	for text := range strings.SplitSeq(urls, ",") {
		if u, err := url.Parse(strings.TrimSpace(text)); err == nil && u.Host != "" &&
			!strings.Contains(u.Path+u.RawQuery+u.Fragment, "@") {
			u.User = nil
			clean = append(clean, u.String())
		} else {
			return "(hidden)"
		}
	}
	return strings.Join(clean, ",")
}
