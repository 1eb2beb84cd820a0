package client

import (
	"errors"
	"slices"
)

// ErrNoProtocol is the error of NewConfig for credentials that no broker would get. Kafka's clients ignore them, and connect
// without a login and without encryption.
var ErrNoProtocol = errors.New("sasl.* is set without security.protocol, so brokers would get no login and no encryption; " +
	"add security.protocol=SASL_SSL or SASL_PLAINTEXT, or PLAINTEXT if only other servers need the login")

// hasCredentials reports whether the properties say who logs in.
func (c *Config) hasCredentials() bool {
	return slices.ContainsFunc([]string{
		"sasl.username", "sasl.password", "sasl.jaas.config", "sasl.kerberos.principal", "sasl.kerberos.keytab",
		"sasl.oauthbearer.token", "sasl.oauthbearer.token.endpoint.url",
	}, func(key string) bool { return c.values[key] != "" })
}
