package spec

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klamm/klamm/connect"
)

// Hidden replaces a secret in what users see.
const Hidden = "[hidden]"

// minScrubbed is the length below which a secret is only removed where it is quoted. Removing it everywhere would garble the text,
// and so reveal it.
const minScrubbed = 4

var (
	reference     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\$\{[^}:]+:[^}]*\}`) })
	secretName    = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(secretNames) })
	passwordInURL = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(passwordsInURLs) })
)

const (
	// secretNames finds secrets among keys that no definition describes, such as the overrides and the keys of Java's connectors.
	// It includes misspellings of "password".
	secretNames = `(?i)(pas+w[or]*[dt]|pwd|\.pass|passphrase|secret|secret\.(access\.)?key|\.token|api\.?key|credentials|` +
		`jaas\.config|user\.info|keystore\.key|\.key\.pem|private\.key|authorization)$`
	passwordsInURLs = `(?i)://[^/:@\s]*:([^/\s]*)@|` +
		`[?&;](?:[\w.-]*(?:password|pwd|token|secret|api[_-]?key|signature)|sig)=([^&;\s]*)`
)

// Mask hides the secrets of a configuration: keys with the names of secrets, passwords in URLs, and the keys in Passwords.
type Mask struct{ Passwords []connect.Key }

// Redact returns a configuration without its secrets. References to config providers stay, since they only say where a secret is.
func (m Mask) Redact(raw map[string]string) map[string]string {
	shown := make(map[string]string, len(raw))
	for key, value := range raw {
		shown[key] = redact(key, value, m.Passwords)
	}
	return shown
}

// Scrub removes the secrets of a configuration from a message.
func (m Mask) Scrub(message string, raw map[string]string) string {
	var secrets []string
	for key, value := range raw {
		secrets = append(secrets, secretsIn(key, value, m.Passwords)...)
	}
	return scrub(message, secrets)
}

// Restore puts the stored secrets back into a configuration that a user has read, edited and sent again. It returns the keys that
// still hold Hidden.
func (m Mask) Restore(sent, stored map[string]string) (unknown []string) {
	shown := m.Redact(stored)
	for key, value := range sent {
		if old, ok := shown[key]; ok && old == value {
			sent[key] = stored[key]
		} else if strings.Contains(value, Hidden) {
			unknown = append(unknown, key)
		}
	}
	slices.Sort(unknown)
	return unknown
}

// Redact is Mask.Redact with the passwords that the configuration's connector defines.
func (w *Worker) Redact(raw map[string]string) map[string]string {
	return Mask{w.secretKeys(raw)}.Redact(raw)
}

// Restore is Mask.Restore with the passwords that the stored connector defines.
func (w *Worker) Restore(sent, stored map[string]string) (unknown []string) {
	return Mask{w.secretKeys(stored)}.Restore(sent, stored)
}

// Scrub removes the connector's secrets, and everything that came from a config provider, from a message.
func (c *Connector) Scrub(message string) string { return scrub(message, c.secrets) }

func scrub(message string, secrets []string) string {
	longestFirst := func(a, b string) int { return cmp.Compare(len(b), len(a)) }
	for _, secret := range slices.SortedFunc(slices.Values(secrets), longestFirst) {
		if secret = strings.TrimSpace(secret); secret != "" {
			message = strings.ReplaceAll(message, strconv.Quote(secret), Hidden)
		}
		if len(secret) >= minScrubbed {
			message = strings.ReplaceAll(message, secret, Hidden)
		}
	}
	return message
}

// secretKeys returns the keys that the connector of a configuration defines as passwords.
func (w *Worker) secretKeys(raw map[string]string) []connect.Key {
	plugin, err := w.Find(strings.TrimSpace(raw["connector.class"]))
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(plugin.Definition().Keys), func(k connect.Key) bool { return k.Type != connect.KeyPassword })
}

// secretsIn returns the parts of a value that are secret.
func secretsIn(key, value string, secretKeys []connect.Key) (secrets []string) {
	if defines(secretKeys, key) || secretName().MatchString(key) {
		return []string{value}
	}
	for _, match := range passwordInURL().FindAllStringSubmatch(value, -1) {
		secrets = append(secrets, match[1]+match[2])
	}
	return secrets
}

func redact(key, value string, secretKeys []connect.Key) string {
	hide := func(secret string) string {
		if reference().ReplaceAllString(secret, "") == "" {
			return secret
		}
		return Hidden
	}
	if defines(secretKeys, key) || secretName().MatchString(key) {
		return hide(value)
	}
	for _, at := range slices.Backward(passwordInURL().FindAllStringSubmatchIndex(value, -1)) {
		start, end := max(at[2], at[4]), max(at[3], at[5])
		value = value[:start] + hide(value[start:end]) + value[end:]
	}
	return value
}
