package converge

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// Prefixes select objects by the beginnings of their names.
type Prefixes []string

func (p Prefixes) match(name string) bool {
	return slices.ContainsFunc(p, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// matchUser also finds the users of Strimzi's certificates by their names.
func (p Prefixes) matchUser(name string) bool {
	return p.match(name) || p.match(strings.TrimPrefix(name, "CN="))
}

// matchACL selects an entry by its resource or its principal.
func (p Prefixes) matchACL(e acl.Entry) bool {
	_, user, _ := strings.Cut(e.Principal, ":")
	return p.matchUser(user) || e.ResourceType != int8(auth.Cluster) && p.match(e.ResourceName)
}

// continuedBy returns a prefix without a separator at its end that matches a user with a longer name, or "".
func (p Prefixes) continuedBy(user string) string {
	user = strings.TrimPrefix(user, "CN=")
	if slices.Contains(p, user) {
		return ""
	}

	for _, prefix := range p {
		last, _ := utf8.DecodeLastRuneInString(prefix)
		if strings.HasPrefix(user, prefix) && (unicode.IsLetter(last) || unicode.IsDigit(last)) {
			return prefix
		}
	}
	return ""
}
