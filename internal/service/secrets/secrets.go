// Package secrets protects a service from the configurations that its users store, such as those of connectors and mirrors. Files
// limits the local files that they may name, and Scrubber keeps their secrets out of messages.
package secrets

import (
	"regexp"
	"sync"

	"github.com/klamm/klamm/internal/foundation/properties"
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

// References returns the references to config providers in a value.
func References(value string) []string { return reference().FindAllString(value, -1) }

// Expand replaces the references in a value. It also returns what must not be shown because it came from a provider.
func Expand(providers *properties.Providers, raw string) (value string, secrets []string, err error) {
	value, err = providers.Expand(raw)
	if value == raw {
		return value, nil, err
	}

	secrets = append(secrets, value)
	for _, ref := range References(raw) {
		part, _ := providers.Expand(ref)
		secrets = append(secrets, part)
	}
	return value, secrets, err
}

// In returns the parts of a value that are secret, judging by its key. A URL that is secret as a whole also has its passwords
// there, because drivers repeat only parts of it.
func In(key, value string) (secrets []string) {
	if secretName().MatchString(key) {
		secrets = append(secrets, value)
	}
	for _, s := range findPasswords(key, value) {
		secrets = append(secrets, urlSpellings(value[s.start:s.end])...)
	}
	for _, s := range findWebhookPaths(key, value) {
		secrets = append(secrets, pathSpellings(value, s)...)
	}
	return secrets
}

// Redact returns a value without the secrets that In finds. References stay, since they only say where a secret is.
func Redact(key, value string) string {
	if secretName().MatchString(key) {
		return HideUnlessReference(value)
	}

	parts := merge(append(findPasswords(key, value), findWebhookPaths(key, value)...))
	return replaceSpans(value, parts, HideUnlessReference)
}

// findPasswords returns the passwords and tokens within a value, in order and without overlaps.
func findPasswords(key, value string) []span {
	return merge(append(findURLPasswords(value, addressName().MatchString(key)), findHeaderSecrets(key, value)...))
}

// HideUnlessReference returns Hidden, unless a secret consists of references.
func HideUnlessReference(secret string) string {
	if reference().ReplaceAllString(secret, "") == "" {
		return secret
	}
	return Hidden
}
