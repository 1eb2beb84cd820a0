package client

import (
	"errors"
	"log/slog"
	"slices"
	"strings"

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
	if slices.ContainsFunc(o.URLs, func(u string) bool { return strings.HasPrefix(u, "https:") }) {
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
