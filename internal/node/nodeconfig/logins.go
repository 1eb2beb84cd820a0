package nodeconfig

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/config"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
)

// ofListener reports whether a key can have another value for a single listener (listener.name.NAME.KEY).
func ofListener(key string) bool {
	return strings.HasPrefix(key, "ssl.") || slices.ContainsFunc(sasl.ConfigKeys(), func(k config.Key) bool { return k.Name == key })
}

// saslValues returns the values of the keys for SASL on a listener.
func (r *reader) saslValues(listener string) sasl.Values {
	return func(mechanism, key string) string {
		own := "listener.name." + strings.ToLower(listener) + "."
		if mechanism != "" {
			if special := own + strings.ToLower(mechanism) + "." + key; r.isSet(special) {
				return r.value(special)
			}
			if key == "sasl.jaas.config" {
				return ""
			}
		}
		return r.listenerValue(listener, key)
	}
}

// logins sets who may log in at each listener with SASL, and this node's own account at the others.
func (r *reader) logins(cfg *Config) {
	cfg.Logins = map[string]sasl.Options{}
	fail := func(listener string, err error) {
		r.errs = append(r.errs, fmt.Errorf("%s: listener %s: %w", r.source.File, listener, err))
	}
	from := ""
	for _, l := range cfg.Listeners {
		if !l.SASL() {
			continue
		}
		o, err := sasl.OptionsFrom(r.saslValues(l.Name))
		if err != nil {
			fail(l.Name, err)
			continue
		}
		cfg.Logins[l.Name] = o
		if _, told := cfg.Advertised[l.Name]; !told && !l.Controller && l.Port > 0 && o.Kerberos.Host() != "" {
			cfg.Advertised[l.Name] = Endpoint{o.Kerberos.Host(), l.Port} // the name that clients have tickets for
		}
		if !cfg.ForNodes(l) {
			continue
		}
		a, err := sasl.Dialer(r.saslValues(l.Name), l.Controller)
		switch {
		case err != nil && len(cfg.Voters) == 0: // it has nobody to log in at
		case err != nil:
			fail(l.Name, err)
		case from != "" && a != cfg.Account:
			fail(l.Name, fmt.Errorf("this node has another user, password or mechanism here than on listener %s; give it the same for both", from))
		default:
			cfg.Account, from = a, l.Name
		}
	}
	for name, o := range cfg.Logins {
		o.Own = cfg.Account
		cfg.Logins[name] = o
	}
	self := auth.Principal{Type: "User", Name: cfg.Account.User}
	if supers, err := auth.ParsePrincipals(r.value("super.users")); err == nil && len(cfg.Voters) > 0 && self.Name != "" && !slices.Contains(supers, self) {
		r.fail("super.users", fmt.Sprintf("this node logs in at the others as %s, which is not listed, so they would refuse it", self), fmt.Sprintf("add %s on all nodes", self))
	}
}
