// Package registryconfig reads the properties with which Confluent's clients reach a schema registry. It is apart from
// registryclient, so that programs that use the serdes do not link the readers of key stores.
package registryconfig

import (
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/auth"
)

// Options translates schema.registry.url, basic.auth.user.info, bearer.auth.token and Kafka's ssl keys. get returns the value
// of a key, or "" if it is not set.
func Options(get func(key string) string, log *slog.Logger) (registryclient.Options, error) {
	o := registryclient.Options{
		URLs:  config.SplitList(get(registryclient.KeyURL)),
		Token: get(registryclient.KeyToken),
	}

	if login := get(registryclient.KeyLogin); login != "" {
		var ok bool
		if o.User, o.Password, ok = strings.Cut(login, ":"); !ok {
			return o, errors.New(registryclient.KeyLogin + ": write NAME:PASSWORD")
		}
	}

	if !slices.ContainsFunc(o.URLs, UsesTLS) {
		return o, nil
	}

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
	o.Transport = auth.NewTransport(registryclient.NewTransport(), certificates.Client)
	return o, nil
}

// UsesTLS reports whether a URL begins with https.
func UsesTLS(url string) bool { return strings.HasPrefix(strings.ToLower(url), "https:") }
