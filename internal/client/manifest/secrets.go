package manifest

import (
	"encoding/base64"
	"errors"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/foundation/text"
)

// passwordKey is the key of a user's password in the secret with the user's name, as in Strimzi.
const passwordKey = "password"

var (
	// secretReference is the syntax of Strimzi's provider for Secrets. Its groups are the name and the key.
	secretReference = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`\$\{secrets:(?:[^}:/]*/)?([^}:]+):([^}]+)\}`)
	})
	passwordReference = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\$\{(env:|(file|dir|directory|secrets):[^}:]+:)[^}]+\}$`)
	})
)

// password returns the password that n refers to, or "" if it is hidden. No message repeats n, which may be a password.
func (l *loader) password(n node, user string) string {
	written := n.text()
	if !n.isPresent() || written == Hidden {
		return l.secret(n, user, passwordKey)
	}
	if !passwordReference().MatchString(written) {
		n.fail("a password cannot be in the file; write ${env:VARIABLE}, ${file:PATH:KEY} or ${dir:PATH:FILE}")
		return ""
	}
	if match := secretReference().FindStringSubmatch(written); match != nil {
		return l.requiredSecret(n, match[1], match[2])
	}

	const classes = "org.apache.kafka.common.config.provider."
	declared := map[string]string{
		properties.KeyProviders:                      "env,file,dir,directory",
		properties.KeyProviders + ".env.class":       classes + "EnvVarConfigProvider",
		properties.KeyProviders + ".file.class":      classes + "FileConfigProvider",
		properties.KeyProviders + ".dir.class":       classes + "DirectoryConfigProvider",
		properties.KeyProviders + ".directory.class": classes + "DirectoryConfigProvider",
	}
	providers := properties.NewProviders(func(key string) string { return declared[key] }, l.Environ)

	password, err := providers.Expand(written)
	password = strings.TrimRight(password, "\r\n")
	if n.check(err) && password == "" {
		n.fail("%s is empty", written)
	}
	return password
}

// connectorValue fills in the secrets of a connector's key, and returns them too. Other references are the worker's.
func (l *loader) connectorValue(n node, connector, written string) (value string, secrets []string) {
	if strings.Contains(written, Hidden) {
		if secret := l.secret(n, connector, n.key); secret != "" {
			return secret, []string{secret}
		}
	}

	value = secretReference().ReplaceAllStringFunc(written, func(reference string) string {
		match := secretReference().FindStringSubmatch(reference)
		if l.SecretsDir == "" && l.secrets[match[1]] == nil {
			n.warn("the worker gets %s as it is; unless it has that provider, add --secrets DIR", reference)
			return reference
		}

		secret := l.requiredSecret(n, match[1], match[2])
		secrets = append(secrets, secret)
		return secret
	})
	return value, secrets
}

func (l *loader) requiredSecret(n node, name, key string) string {
	secret := l.secret(n, name, key)
	if secret == "" {
		n.fail("found no secret %s with the key %s; add --secrets DIR with the file DIR/%[1]s/%[2]s", name, key)
	}
	return secret
}

// secret returns a key of a secret from the directory, or else from the documents, or else "".
func (l *loader) secret(n node, name, key string) string {
	if path := l.secretPath(name, key); path != "" {
		content, err := text.ReadFile(path, properties.MaxBytes)
		content = strings.TrimRight(content, "\r\n")
		if !errors.Is(err, fs.ErrNotExist) {
			if n.check(err) && content == "" {
				n.fail("%s is empty", path)
			}
			return content
		}
	}

	documents := l.secrets[name]
	if len(documents) == 0 {
		return ""
	}
	if len(documents) > 1 {
		documents[1].fail("Secret %s is also at %s; declare it once", name, documents[0].place)
	}
	if documents[0].get("sops").isPresent() {
		documents[0].fail("Secret %s is encrypted; decrypt it with sops first", name)
	}

	if plain := documents[0].get("stringData").get(key); plain.isPresent() {
		return plain.text()
	}
	encoded := documents[0].get("data").get(key)
	decoded, err := base64.StdEncoding.DecodeString(encoded.text())
	encoded.check(err)
	return string(decoded)
}

// secretPath returns the file for a key of a secret, or "" if the directory cannot have one.
func (l *loader) secretPath(name, key string) string {
	if l.SecretsDir == "" || !filepath.IsLocal(name) || !filepath.IsLocal(key) {
		return ""
	}
	return filepath.Join(l.SecretsDir, name, key)
}
