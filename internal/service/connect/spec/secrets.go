package spec

import (
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/connect"
)

// Hidden replaces a secret in what users see.
const Hidden = "[hidden]"

var (
	reference   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\$\{[^}:]+:[^}]*\}`) })
	secretName  = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(secretNames) })
	addressName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(addressNames) })
)

const (
	// secretNames finds secrets among keys that no definition describes, such as the overrides and the keys of Java's connectors.
	// It includes misspellings of "password".
	secretNames = `(?i)(pas+w[or]*[dt]|pwd|\.pass|passphrase|secret|secret\.(access\.)?key|\.token|api\.?key|credentials|` +
		`jaas\.config|user\.info|keystore\.key|\.key\.pem|private\.key|authorization)$`
	// addressNames finds the keys that name servers.
	addressNames = `(?i)(url|uri|host|hostname|server|endpoint)s?$`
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
	return newScrubber(secretsOf(raw, m.Passwords)).scrub(message)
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
func (c *Connector) Scrub(message string) string { return c.scrubber.scrub(message) }

// Logger returns a logger that passes events on to log without the secrets that Scrub removes.
func (c *Connector) Logger(log *slog.Logger) *slog.Logger {
	if log == nil {
		return nil
	}
	return slog.New(scrubbingHandler{log.Handler(), c.scrubber})
}

// secrets returns the worker's own secrets. Connectors inherit its converters and its login, and so may repeat them.
func (w *Worker) secrets() []string {
	return append(secretsOf(w.Config.Prefixed(""), nil), secretsOf(w.Client, nil)...)
}

// secretKeys returns the keys that the connector of a configuration defines as passwords.
func (w *Worker) secretKeys(raw map[string]string) []connect.Key {
	plugin, err := w.Find(strings.TrimSpace(raw["connector.class"]))
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(plugin.Definition().Keys), func(k connect.Key) bool { return k.Type != connect.KeyPassword })
}

func secretsOf(raw map[string]string, secretKeys []connect.Key) (secrets []string) {
	for key, value := range raw {
		secrets = append(secrets, secretsIn(key, value, secretKeys)...)
	}
	return secrets
}

// secretsIn returns the parts of a value that are secret. A URL that is secret as a whole also has its passwords there, because
// drivers repeat only parts of it.
func secretsIn(key, value string, secretKeys []connect.Key) (secrets []string) {
	if defines(secretKeys, key) || secretName().MatchString(key) {
		secrets = append(secrets, value)
	}
	for _, s := range findURLPasswords(value, addressName().MatchString(key)) {
		secrets = append(secrets, urlSpellings(value[s.start:s.end])...)
	}
	return secrets
}

func redact(key, value string, secretKeys []connect.Key) string {
	if defines(secretKeys, key) || secretName().MatchString(key) {
		return hideUnlessReference(value)
	}
	return replaceSpans(value, findURLPasswords(value, addressName().MatchString(key)), hideUnlessReference)
}

func hideUnlessReference(secret string) string {
	if reference().ReplaceAllString(secret, "") == "" {
		return secret
	}
	return Hidden
}
