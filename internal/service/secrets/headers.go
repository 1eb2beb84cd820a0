package secrets

import (
	"regexp"
	"strings"
	"sync"
)

// secretHeader matches a header with credentials in a list of headers. Its group is the value without a scheme.
var secretHeader = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)(?:^|[,|;"\s])[\w-]*(?:authorization|api[-_]?key|token|secret|cookie)"? *: *"?` +
		`(?:(?:basic|bearer) +)?([^,|"\n]+)`)
})

// findHeaderSecrets returns the credentials in a list of HTTP headers, which a plugin may not define as a password.
func findHeaderSecrets(key, value string) (found []span) {
	if !strings.HasSuffix(strings.ToLower(key), "headers") {
		return nil
	}

	for _, at := range secretHeader().FindAllStringSubmatchIndex(value, -1) {
		found = append(found, span{at[2], at[3]})
	}
	return found
}
