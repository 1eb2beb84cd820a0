package client

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/security/jaas"
)

// secretProperties are those whose values may refer to a secret; see [NewConfig].
const secretProperties = `sasl.password sasl.oauthbearer.token sasl.oauthbearer.client.secret sasl.oauthbearer.client.credentials.client.secret
ssl.key.password ssl.keystore.password ssl.truststore.password`

// LoadProperties reads a client's properties from a file in Kafka's format, and resolves its references to config providers. environ
// holds the environment as NAME=value. People pass such files around and do not expect them to run anything, so a secret
// that begins with cmd: is an error.
func LoadProperties(path string, environ []string) (map[string]string, error) {
	values, err := ReadProperties(path)
	if err != nil {
		return nil, err
	}
	if err := ResolveProviders(values, environ); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for name := range strings.FieldsSeq(secretProperties) {
		if strings.HasPrefix(strings.TrimSpace(values[name]), "cmd:") {
			return nil, fmt.Errorf("%s: %s begins with cmd:, but a properties file runs no commands; write file:PATH or env:NAME", path, name)
		}
	}
	for name, value := range values {
		if _, ok := RegistryProperty(name); ok && strings.Contains(":"+strings.TrimSpace(value), ":cmd:") {
			return nil, fmt.Errorf("%s: %s has cmd:, but a properties file runs no commands; write file:PATH or env:NAME", path, name)
		}
	}
	return values, addJAASFile(values, environ)
}

// ReadProperties reads a client's properties from a file as they are written, for another process to resolve.
func ReadProperties(path string) (map[string]string, error) {
	f, err := properties.ReadFile(path)
	if err != nil {
		return nil, err
	}

	values := f.Map()
	if err := dropStrays(f, values); err != nil {
		return nil, fmt.Errorf("%s:%w", path, err)
	}
	return values, nil
}

// dropStrays removes the lines that lost their backslash from values, because messages name unknown properties and these can be parts of
// a secret. It fails if the connection needs such a line. The error begins with the line's number.
func dropStrays(f *properties.File, values map[string]string) error {
	protocol := strings.ToUpper(values["security.protocol"])
	for _, e := range f.Entries {
		if e.Continues == "" {
			continue
		}
		login := strings.Contains(protocol, "SASL") && (e.Key == "username" || e.Key == "password") && values["sasl.password"] == ""
		if login || strings.Contains(protocol, "SSL") && strings.HasPrefix(e.Continues, "ssl.") {
			return fmt.Errorf("%d: %s", e.Line, e.StrayHint())
		}
		delete(values, e.Key)
	}
	return nil
}

// addJAASFile takes the login from the section KafkaClient of the JAAS file in KAFKA_OPTS if the properties need one and have none.
func addJAASFile(values map[string]string, environ []string) error {
	system := func(name string) (string, bool) { return properties.SystemProperty(environ, name) }
	path := jaas.FilePath(system)
	login := cmp.Or(values["sasl.jaas.config"], values["sasl.username"], values["sasl.oauthbearer.token"], values["sasl.kerberos.keytab"])
	if path == "" || login != "" || !strings.HasPrefix(strings.ToUpper(values["security.protocol"]), "SASL_") {
		return nil
	}
	file, err := jaas.ReadFile(path, system)
	if err != nil {
		return fmt.Errorf("the JAAS file that -D%s names cannot be read: %w", jaas.FileProperty, err)
	}
	if modules := file["KafkaClient"]; len(modules) > 0 {
		values["sasl.jaas.config"] = modules[0].String()
	}
	return nil
}

// ResolveProviders replaces the references to config providers in a client's properties, and removes the keys that declare the providers.
func ResolveProviders(values map[string]string, environ []string) error {
	err := properties.Resolve(values, environ)
	maps.DeleteFunc(values, func(name, _ string) bool { return declaresProvider(name) })
	return err
}

// declaresProvider reports whether a property is config.providers or one below it.
func declaresProvider(name string) bool {
	return name == properties.KeyProviders || strings.HasPrefix(name, properties.KeyProviders+".")
}
