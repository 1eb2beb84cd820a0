package client

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/schemas"
	"github.com/klamm/klamm/internal/protocol/config"
	"github.com/klamm/klamm/internal/security/auth"
)

// RegistryOptions translates the properties with which Confluent's clients reach a schema registry: schema.registry.url,
// basic.auth.user.info, bearer.auth.token, and Kafka's ssl keys. get returns the value of a key, or "" if it is not set.
func RegistryOptions(get func(key string) string, log *slog.Logger) (o schemas.Options, err error) {
	o.URLs, o.Token = config.SplitList(get("schema.registry.url")), get("bearer.auth.token")
	if info := get("basic.auth.user.info"); info != "" {
		var ok bool
		if o.User, o.Password, ok = strings.Cut(info, ":"); !ok {
			return o, errors.New("basic.auth.user.info: write NAME:PASSWORD")
		}
	}
	if slices.ContainsFunc(o.URLs, func(u string) bool { return strings.HasPrefix(strings.ToLower(u), "https:") }) {
		certificates, err := auth.NewTLS(func(key string) string {
			if key == "ssl.endpoint.identification.algorithm" {
				return "https" // always check the host name
			}
			return get(key)
		}, false, log)
		if err != nil {
			return o, err
		}
		o.TLS = certificates.Client()
	}
	return o, nil
}

// The properties that name a schema registry and log in to it.
const (
	KeyRegistryURL   = "schema.registry.url"
	KeyRegistryLogin = "basic.auth.user.info"
	KeyRegistryToken = "bearer.auth.token"
)

// registryPrefix comes before the ssl keys of a registry, and may come before its other keys.
const registryPrefix = "schema.registry."

// RegistryProperty reports whether a client property is about the schema registry, and returns its name without the prefix that
// Confluent's clients allow.
func RegistryProperty(name string) (short string, ok bool) {
	short, prefixed := strings.CutPrefix(name, registryPrefix)
	switch short {
	case KeyRegistryLogin, KeyRegistryToken, "basic.auth.credentials.source", "bearer.auth.credentials.source":
		return short, true
	}
	if name == KeyRegistryURL {
		return name, true
	}
	return short, prefixed && strings.HasPrefix(short, "ssl.") && KnownProperty(short)
}

// Registry returns the options for a registry. properties has its URL, login and ssl keys by the names of RegistryProperty; their
// secrets may be references. If sameCluster is set, the cluster's login and certificates replace those that the registry lacks.
// That login never goes over plain HTTP beyond loopback.
func (c *Config) Registry(properties map[string]string, sameCluster bool) (o schemas.Options, err error) {
	own := &Config{values: properties, resolve: c.resolve}
	o.URLs, o.Timeout = config.SplitList(properties[KeyRegistryURL]), c.Timeout
	if o.Token, err = own.secretProperty(KeyRegistryToken); err != nil {
		return o, err
	}
	if o.User, o.Password, err = own.registryLogin(); err != nil {
		return o, err
	}
	certificates := own
	isTLS := func(name string) bool { return strings.HasPrefix(name, "ssl.") }
	if sameCluster && !slices.ContainsFunc(slices.Collect(maps.Keys(properties)), isTLS) {
		certificates = c
	}
	if o.TLS, err = certificates.tls(); err != nil {
		return o, err
	}
	direct := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: o.TLS, IdleConnTimeout: 30 * time.Second}
	o.Transport = direct
	if sameCluster && o.User == "" && o.Token == "" && !strings.Contains(properties[KeyRegistryURL], "@") {
		o.Transport = noRedirectLogin{&web{plain: direct, conn: c}}
	}
	return o, nil
}

// registryLogin returns the name and password in basic.auth.user.info. The whole value or the password may be a reference.
func (c *Config) registryLogin() (user, password string, err error) {
	written := c.values[KeyRegistryLogin]
	info, err := c.secretProperty(KeyRegistryLogin)
	if err != nil || written == "" {
		return "", "", err
	}
	user, password, ok := strings.Cut(info, ":")
	if !ok {
		return "", "", errors.New(KeyRegistryLogin + ": write NAME:PASSWORD")
	}
	if info == written {
		if password, err = c.secret(password); err != nil {
			return "", "", fmt.Errorf("%s: %w", KeyRegistryLogin, err)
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
