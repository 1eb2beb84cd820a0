package nodeconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/sasl"
)

const keyAuthorizer = "authorizer.class.name"

// misplacedAuthorizer refuses a node that would let everybody do everything, although a key that it ignores names an authorizer.
func (r *reader) misplacedAuthorizer() {
	if r.value(keyAuthorizer) != "" {
		return
	}

	places := map[string]string{} // by key
	for _, p := range r.sorted() {
		if namesAuthorizer(p.key, p.value) {
			places[p.key] = r.place(p) + p.key
		}
	}
	for _, variable := range r.source.Environment {
		name, value, _ := strings.Cut(variable, "=")
		if key, ok := KeyOfVariable(name); ok && places[key] == "" && namesAuthorizer(key, value) {
			places[key] = name + " in the environment"
		}
	}

	for _, key := range slices.Sorted(maps.Keys(places)) {
		if r.intended(key) == "" { // otherwise it was refused as a slip
			r.errs = append(r.errs, fmt.Errorf("%s has no effect, so every user could do everything; write %s=%s, or remove it",
				places[key], keyAuthorizer, acl.StandardAuthorizer))
		}
	}
}

// namesAuthorizer reports whether another key than the right one seems to choose an authorizer.
func namesAuthorizer(key, value string) bool {
	value = strings.ToLower(strings.TrimSpace(value))
	isClass := strings.HasSuffix(value, "authorizer") || strings.HasSuffix(value, "authoriser")
	isAboutAccess := strings.Contains(strings.ToLower(key), "auth") || strings.Contains(value, "kafka.")

	return key != keyAuthorizer && isClass && isAboutAccess
}

// leavesOpen reports whether a key that has no effect was to make clients log in at a listener that admits everybody. The image
// accepts that, because Compose files and other images set such keys for listeners that they may not have.
func (r *reader) leavesOpen(cfg *Config, key, name string) bool {
	if r.source.KafkaTrust || name != sasl.KeyMechanisms && name != sasl.KeyJAAS {
		return false
	}
	if k, _ := r.keys.LookupListener(key); r.value(key) == k.Default {
		return false
	}

	isMeant := func(l Listener) bool { return strings.HasPrefix(strings.ToLower(key), listenerKey(l.Name, "")) }
	if !slices.ContainsFunc(cfg.Listeners, Listener.SASL) {
		isMeant = cfg.ForClients
	}
	return slices.ContainsFunc(cfg.Listeners, func(l Listener) bool { return isMeant(l) && !r.authenticates(l) })
}
