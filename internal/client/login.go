package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/klamm/klamm/internal/security/jaas"
	logins "github.com/klamm/klamm/internal/security/sasl"
)

// secure translates the properties of TLS and SASL, which depend on each other.
func (c *Config) secure() error {
	protocol := strings.ToUpper(cmp.Or(c.values["security.protocol"], "PLAINTEXT"))
	switch protocol {
	case "PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL":
	default:
		return fmt.Errorf("security.protocol: %q is not PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", c.values["security.protocol"])
	}
	if c.encrypted() {
		certificates, warnings, err := c.loadCertificates()
		if err != nil {
			return err
		}
		c.certificates = certificates
		c.opts = append(c.opts, kgo.Dialer(certificates.dialer(maxDialTime)))
		c.Warnings = append(c.Warnings, warnings...)
	}
	moduleErr := c.parseModule() // the admin listener may need the login although the brokers do not
	if !strings.HasPrefix(protocol, "SASL_") {
		if c.values["security.protocol"] == "" && c.hasCredentials() {
			return ErrNoProtocol
		}
		if c.values["security.protocol"] == "" && c.values["ssl.truststore.location"] != "" {
			c.warn("security.protocol is not set, so brokers get no login and no encryption; add security.protocol=SASL_SSL or SSL")
		}
		return nil
	}
	if moduleErr != nil {
		return moduleErr
	}
	m, err := c.sasl()
	if err != nil {
		return err
	}
	c.opts = append(c.opts, kgo.SASL(m))
	return nil
}

// parseModule reads sasl.jaas.config.
func (c *Config) parseModule() (err error) {
	if c.module, err = parseJAAS(c.values["sasl.jaas.config"]); err != nil {
		return fmt.Errorf("sasl.jaas.config: %w", err)
	}
	return nil
}

// parseJAAS reads a login module. Unlike Java, it needs no semicolon at the end, which a shell often swallows.
func parseJAAS(value string) (jaas.Module, error) {
	module, err := jaas.Parse(value)
	if err == nil {
		return module, nil
	}
	if completed, again := jaas.Parse(value + ";"); again == nil {
		return completed, nil
	}
	return module, err
}

// sasl returns the SASL mechanism with its credentials.
func (c *Config) sasl() (sasl.Mechanism, error) {
	mechanism := strings.ToUpper(c.values["sasl.mechanism"])
	if mechanism == logins.OAuthBearer {
		return c.oauth()
	}
	if mechanism == mechanismIAM {
		return c.iam()
	}
	if mechanism == logins.GSSAPI || mechanism == "" && c.module.Class == jaas.Class(logins.GSSAPI) { // it is Java's default
		return c.kerberos(), nil
	}
	user, password, err := c.account()
	if err != nil {
		return nil, err
	}
	if user == "" || password == "" {
		return nil, errors.New("SASL needs sasl.username and sasl.password, or sasl.jaas.config with both")
	}
	salted := scram.Auth{User: user, Pass: password, IsToken: strings.EqualFold(c.module.Options["tokenauth"], "true")}
	switch mechanism {
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism(), nil
	case "SCRAM-SHA-256":
		return salted.AsSha256Mechanism(), nil
	case "SCRAM-SHA-512":
		return salted.AsSha512Mechanism(), nil
	case "":
		return nil, errors.New("SASL needs sasl.mechanism: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI or AWS_MSK_IAM")
	}
	return nil, fmt.Errorf("sasl.mechanism: %q is not PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI or AWS_MSK_IAM", mechanism)
}

// account returns the name and the password to log in with, or "" if they are not set.
func (c *Config) account() (user, password string, err error) {
	user = cmp.Or(c.module.Options["username"], c.values["sasl.username"])
	if password, ok := c.module.Options["password"]; ok {
		return user, password, nil // as in Java, it is the password itself, and refers to nothing
	}
	password, err = c.secretProperty("sasl.password")
	return user, password, err
}

// secretProperty returns the secret that a property has or refers to. The property must be one of secretProperties.
func (c *Config) secretProperty(name string) (string, error) {
	value, err := c.secret(c.values[name])
	if err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return value, nil
}

// oauth returns the OAUTHBEARER mechanism, which gets a current token for each login.
func (c *Config) oauth() (sasl.Mechanism, error) {
	// A provider is asked only for a login, but mistakes in the properties show now.
	var err error
	if c.asksProvider() {
		_, err = c.tokenRequest(context.Background())
	} else {
		_, err = c.token(context.Background())
	}
	if err != nil {
		return nil, err
	}

	extensions := c.oauthExtensions()
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		token, err := c.token(ctx)
		return oauth.Auth{Token: token, Extensions: extensions}, err
	}), nil
}

// oauthExtensions returns the SASL extensions that librdkafka's property and Java's options name.
func (c *Config) oauthExtensions() map[string]string {
	extensions := map[string]string{}
	for pair := range strings.SplitSeq(c.values["sasl.oauthbearer.extensions"], ",") {
		if name, value, ok := strings.Cut(strings.TrimSpace(pair), "="); ok {
			extensions[name] = value
		}
	}
	for option, value := range c.module.Options {
		if name, ok := strings.CutPrefix(option, "extension_"); ok {
			extensions[name] = value
		}
	}
	return extensions
}

// User returns the name that brokers with the default rules know this client by. It is empty if only they can tell, as with a
// token.
func (c *Config) User() string {
	mechanism := strings.ToUpper(c.values["sasl.mechanism"])
	switch {
	case !strings.HasPrefix(strings.ToUpper(c.values["security.protocol"]), "SASL_"):
		return c.certifiedUser()
	case mechanism == logins.OAuthBearer || mechanism == mechanismIAM || strings.EqualFold(c.module.Options["tokenauth"], "true"):
		return ""
	case mechanism == logins.GSSAPI || mechanism == "":
		principal, _, _ := strings.Cut(cmp.Or(c.module.Options["principal"], c.values["sasl.kerberos.principal"]), "@")
		name, _, _ := strings.Cut(principal, "/")
		return name
	}
	return cmp.Or(c.module.Options["username"], c.values["sasl.username"])
}

// certifiedUser returns the name of a client that does not use SASL.
func (c *Config) certifiedUser() string {
	const anonymous = "ANONYMOUS"
	if !c.encrypted() {
		return anonymous
	}

	conf, err := c.tls()
	switch {
	case err != nil:
		return ""
	case len(conf.Certificates) > 0 && conf.Certificates[0].Leaf != nil:
		return conf.Certificates[0].Leaf.Subject.String()
	case len(conf.Certificates) > 0 || conf.GetClientCertificate != nil:
		return ""
	}
	return anonymous
}
