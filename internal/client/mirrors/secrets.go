package mirrors

import (
	"regexp"
	"strings"
	"sync"
)

// secretPatterns find the secrets among client properties.
var secretPatterns = sync.OnceValue(func() (p struct{ key, option, login, reference *regexp.Regexp }) {
	p.key = regexp.MustCompile(`(?i)(password|passphrase|secret|token|user\.info|keystore\.key|key\.pem|private\.key)$`)
	p.option = regexp.MustCompile(`(?i)(?:password|secret|secretaccesskey|token)\s*=\s*(?:"([^"]*)"|'([^']*)'|([^\s;]*))`)
	p.login = regexp.MustCompile(`://[^/@:]*:([^/@]*)@`)
	p.reference = regexp.MustCompile(`\$\{[^}:]+:[^}]*\}`)
	return p
})

// checkSecret refuses a secret that is written out. Everybody who may read StateTopic could see it, and so could its backups.
func checkSecret(key, value string) error {
	if !HoldsSecret(key, value) {
		return nil
	}
	return invalidKey(key, "it holds a secret, and a mirror's configuration is stored in a topic",
		"put the secret into a file that the mirror service may read, and write ${file:PATH:KEY} in its place")
}

// HoldsSecret reports whether a property has a secret that is not a reference to a config provider.
func HoldsSecret(key, value string) bool {
	p := secretPatterns()
	rest := p.reference.ReplaceAllString(value, "")

	var secrets []string
	if p.key.MatchString(key) {
		secrets = append(secrets, withoutUser(key, rest))
	}
	for _, pattern := range []*regexp.Regexp{p.option, p.login} {
		for _, match := range pattern.FindAllStringSubmatch(rest, -1) {
			secrets = append(secrets, match[1:]...)
		}
	}

	return strings.TrimSpace(strings.Join(secrets, "")) != ""
}

// withoutUser returns the password of a value that has the form USER:PASSWORD, and any other value as it is.
func withoutUser(key, value string) string {
	if _, password, found := strings.Cut(value, ":"); found && strings.HasSuffix(key, "user.info") {
		return password
	}
	return value
}
