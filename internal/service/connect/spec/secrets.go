package spec

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/secrets"
)

// Hidden replaces a secret in what users see.
const Hidden = secrets.Hidden

// Mask hides the secrets of a configuration: keys with the names of secrets, passwords in URLs, the paths of web addresses,
// and the keys in Passwords.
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
	return secrets.NewScrubber(secretsOf(raw, m.Passwords)).Scrub(message)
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

// Mask returns the mask for a stored connector, with the passwords that Klamm's class and Java's plugins define.
func (w *Worker) Mask(c store.Connector) Mask {
	m := Mask{w.secretKeys(c.Config)}
	for _, name := range c.Runtime.Passwords {
		m.Passwords = append(m.Passwords, connect.Key{Name: name})
	}

	return m
}

// SecretsOf returns what must not be shown of a connector that runs in Java. Its references are resolved without the file
// guard, as Java's worker resolves them.
func (w *Worker) SecretsOf(c store.Connector) (hidden []string) {
	providers := w.providers()
	values := make(map[string]string, len(c.Config))
	for key, raw := range c.Config {
		value, provided, _ := secrets.Expand(providers, raw) // Java's worker reports that
		values[key] = value
		hidden = append(hidden, provided...)
	}

	return append(hidden, secretsOf(values, w.Mask(c).Passwords)...)
}

// Scrub removes the connector's secrets, and everything that came from a config provider, from a message.
func (c *Connector) Scrub(message string) string { return c.scrubber.Scrub(message) }

// Logger returns a logger that passes events on to log without the secrets that Scrub removes.
func (c *Connector) Logger(log *slog.Logger) *slog.Logger {
	if log == nil {
		return nil
	}
	return c.scrubber.Logger(log)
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

func secretsOf(raw map[string]string, secretKeys []connect.Key) (found []string) {
	for key, value := range raw {
		found = append(found, secrets.In(key, value)...)
		if defines(secretKeys, key) {
			found = append(found, value)
		}
	}
	return found
}

func redact(key, value string, secretKeys []connect.Key) string {
	if defines(secretKeys, key) {
		return secrets.HideUnlessReference(value)
	}
	return secrets.Redact(key, value)
}
