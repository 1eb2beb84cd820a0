package client

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// CheckEffect returns an error if a known property, set to this value in the configuration, asks for security that the
// connection will not have. NewConfig only warns about such properties, because files written for other programs
// contain them.
func (c *Config) CheckEffect(name, value string) error {
	value = strings.TrimSpace(value)
	protocol := strings.ToUpper(cmp.Or(c.values["security.protocol"], "PLAINTEXT"))
	isOneOf := func(names string) bool { return slices.Contains(strings.Fields(names), name) }

	switch {
	case value == "":
	case weakensIfIgnored(name, value):
		return errors.New("it is not supported, and the connection could be less secure without it; remove it")
	case isOneOf(storeProperties) && !c.encrypted():
		return fmt.Errorf("the connection would not use TLS, because security.protocol is %s; set that to SSL or SASL_SSL",
			protocol)
	case isOneOf(loginProperties) && !strings.HasPrefix(protocol, "SASL_"):
		return fmt.Errorf("the connection would not log in, because security.protocol is %s; set that to SASL_SSL", protocol)
	case name == "ssl.cipher.suites" && !hasStandardSuites(value):
		return errors.New("OpenSSL's names are not supported; write the standard ones, which begin with TLS_")
	case name == "ssl.enabled.protocols" && !strings.Contains(value, "TLSv1.2") && !strings.Contains(value, "TLSv1.3"):
		return errors.New("expected TLSv1.2, TLSv1.3 or both")
	}
	return nil
}

// storeProperties hold certificates, or name files with them.
const storeProperties = `ssl.ca.location ssl.ca.pem ssl.certificate.location ssl.certificate.pem ssl.key.location ssl.key.pem
ssl.truststore.location ssl.truststore.certificates ssl.keystore.location ssl.keystore.key`

// loginProperties identify the user that logs in.
const loginProperties = `sasl.jaas.config sasl.username sasl.kerberos.keytab sasl.oauthbearer.token ` +
	`sasl.oauthbearer.token.endpoint.url`

// weakensIfIgnored reports whether a property has no effect, and a connection may be less secure as a result.
func weakensIfIgnored(name, value string) bool {
	// What Kafka's own classes do is built in, and so is Amazon's login.
	ownWork := strings.HasPrefix(value, "org.apache.kafka.") || strings.HasPrefix(value, iamPackage)
	return value != "" && !ownWork && slices.Contains(strings.Fields(securityWithoutEffect), name)
}

func hasStandardSuites(list string) bool { return strings.Contains(list, "TLS_") }
