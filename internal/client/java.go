package client

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"maps"
	"strings"

	"github.com/klamm/klamm/internal/security/jaas"
	logins "github.com/klamm/klamm/internal/security/sasl"
)

// JavaProperties returns the properties with which Kafka's Java client makes the same connection. They hold the secrets
// themselves. properties and secret are as for NewConfig.
func JavaProperties(properties map[string]string, secret func(string) (string, error)) (map[string]string, error) {
	c, err := NewConfig(properties, secret)
	if err != nil {
		return nil, err
	}

	java := maps.Clone(properties)
	maps.DeleteFunc(java, func(name, _ string) bool {
		_, forRegistry := RegistryProperty(name)
		return forRegistry || strings.HasPrefix(name, "ssl.") || name == "sasl.username" || name == "sasl.password"
	})
	java["bootstrap.servers"] = strings.Join(c.Brokers, ",")
	java["security.protocol"] = strings.ToUpper(cmp.Or(c.values["security.protocol"], "PLAINTEXT"))

	if c.encrypted() {
		if err := c.addJavaTLS(java); err != nil {
			return nil, err
		}
	}
	if strings.HasPrefix(java["security.protocol"], "SASL_") {
		return java, c.addJavaLogin(java)
	}

	return java, nil
}

// addJavaTLS writes all stores as PEM, because Java reads fewer kinds of files than this client.
func (c *Config) addJavaTLS(java map[string]string) error {
	if verify, _ := truth(cmp.Or(c.values["enable.ssl.certificate.verification"], "true")); !verify {
		return errors.New("enable.ssl.certificate.verification: Java always verifies certificates; " +
			"name the brokers' authority in ssl.truststore.location")
	}

	if algorithm, set := c.values["ssl.endpoint.identification.algorithm"]; set && !strings.EqualFold(algorithm, "https") {
		java["ssl.endpoint.identification.algorithm"] = ""
	}
	if protocols := c.values["ssl.enabled.protocols"]; protocols != "" {
		java["ssl.enabled.protocols"] = protocols
	}
	if suites := c.values["ssl.cipher.suites"]; suites != "" && hasStandardSuites(suites) {
		java["ssl.cipher.suites"] = suites
	}

	trusted, err := c.Authorities()
	if err != nil {
		return err
	}
	if trusted != nil {
		java["ssl.truststore.type"] = "PEM"
		java["ssl.truststore.certificates"] = string(trusted)
	}

	conf, err := c.tls()
	if err != nil || len(conf.Certificates) == 0 {
		return err
	}

	return addJavaKeyPair(java, conf.Certificates[0])
}

func addJavaKeyPair(java map[string]string, pair tls.Certificate) error {
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		return err
	}

	var chain []byte
	for _, certificate := range pair.Certificate {
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
	}

	java["ssl.keystore.type"] = "PEM"
	java["ssl.keystore.key"] = string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	java["ssl.keystore.certificate.chain"] = string(chain)
	return nil
}

// addJavaLogin turns librdkafka's properties for a login into sasl.jaas.config.
func (c *Config) addJavaLogin(java map[string]string) (err error) {
	mechanism := strings.ToUpper(cmp.Or(c.values["sasl.mechanism"], logins.GSSAPI))
	options := map[string]string{}

	switch mechanism {
	case mechanismIAM:
		c.addJavaIAM(java)
		return nil
	case logins.GSSAPI:
		c.addJavaKerberos(java, options)
	case logins.OAuthBearer:
		err = c.addJavaOAuth(java, options)
	default:
		options["username"], options["password"], err = c.account()
	}

	maps.DeleteFunc(options, func(_, value string) bool { return value == "" })
	maps.Copy(options, c.module.Options)

	java["sasl.mechanism"] = mechanism
	java["sasl.jaas.config"] = jaas.Required(jaas.Class(mechanism), options).String()
	return err
}

func (c *Config) addJavaKerberos(java, options map[string]string) {
	const keyService = "sasl.kerberos.service.name"
	java[keyService] = cmp.Or(c.module.Options["serviceName"], c.values[keyService], "kafka")

	options["principal"] = c.values["sasl.kerberos.principal"]
	options["keyTab"] = strings.TrimPrefix(c.values["sasl.kerberos.keytab"], kerberosFilePrefix)
	if cmp.Or(options["keyTab"], c.module.Options["keyTab"]) != "" {
		options["useKeyTab"] = "true"
	} else {
		options["useTicketCache"] = "true"
	}
}

func (c *Config) addJavaOAuth(java, options map[string]string) (err error) {
	if c.values[keyToken] != "" {
		return errors.New(keyToken + ": Java takes tokens only from " + keyEndpoint + ", which may be a file: URL")
	}

	const keyHandler = "sasl.login.callback.handler.class"
	java[keyHandler] = cmp.Or(java[keyHandler], "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler")
	maps.DeleteFunc(java, func(name, _ string) bool { return strings.HasPrefix(name, "sasl.oauthbearer.client.") })

	for name, value := range c.oauthExtensions() {
		options["extension_"+name] = value
	}
	options["scope"] = c.values["sasl.oauthbearer.scope"]
	options["clientId"] = c.values["sasl.oauthbearer.client.id"]
	options["clientSecret"], err = c.secretProperty("sasl.oauthbearer.client.secret")
	return err
}
