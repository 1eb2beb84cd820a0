package nodeconfig

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/jaas"
	"github.com/klamm/klamm/internal/security/sasl"
)

// ofListener reports whether a key can have another value for a single listener (listener.name.NAME.KEY).
func ofListener(key string) bool {
	return strings.HasPrefix(key, "ssl.") || slices.ContainsFunc(sasl.ConfigKeys(), func(k config.Key) bool { return k.Name == key })
}

// listenerKey returns the name of a key for a single listener.
func listenerKey(listener, key string) string {
	return listenerPrefix + strings.ToLower(listener) + "." + key
}

// jaasFile gives the mechanisms that have no sasl.jaas.config their modules from the JAAS file in KAFKA_OPTS, as Kafka does. It returns
// why it cannot read that file.
func (r *reader) jaasFile(cfg *Config) error {
	system := func(name string) (string, bool) { return properties.SystemProperty(r.source.Environment, name) }
	path := jaas.FilePath(system)
	if path == "" || !slices.ContainsFunc(cfg.Listeners, Listener.SASL) {
		return nil
	}
	file, err := jaas.ReadFile(path, system)
	if err != nil {
		return fmt.Errorf("the JAAS file that -D%s names cannot be read: %w", jaas.FileProperty, err)
	}
	for _, l := range cfg.Listeners {
		for _, mechanism := range sasl.Mechanisms(r.saslValues(l.Name)) {
			key := listenerKey(l.Name, strings.ToLower(mechanism)+"."+sasl.KeyJAAS)
			if m, ok := file.Server(l.Name, mechanism); ok && l.SASL() && !r.isSet(key) {
				r.values[key], r.variables[key] = property{key: key, value: m.String()}, "KAFKA_OPTS"
			}
		}
	}
	return nil
}

// saslValues returns the values of the keys for SASL on a listener.
func (r *reader) saslValues(listener string) sasl.Values {
	return func(mechanism, key string) string {
		own := "listener.name." + strings.ToLower(listener) + "."
		if mechanism != "" {
			if special := own + strings.ToLower(mechanism) + "." + key; r.isSet(special) {
				return r.value(special)
			}
			if key == sasl.KeyJAAS {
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
	if err := r.jaasFile(cfg); err != nil {
		// The keys may have all that the listeners need.
		r.warn("%s", err)
		defer func(before int) {
			if len(r.errs) > before {
				r.errs = append(r.errs, err)
			}
		}(len(r.errs))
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
		case r.source.KafkaTrust && l.Controller && cfg.Broker: // controllerLink keeps this account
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
}

// trustAccount makes sure that an account of this node counts as a node.
func (r *reader) trustAccount(cfg *Config, account sasl.Account) {
	self := auth.Principal{Type: "User", Name: account.User}
	switch {
	case self.Name == "" || slices.Contains(cfg.SuperUsers, self):
	case r.trustsClients(cfg):
		cfg.NodeUsers = append(cfg.NodeUsers, self)
	case len(cfg.Voters) > 0:
		r.fail("super.users", fmt.Sprintf("this node logs in at the others as %s, which is not listed, so they would refuse it", self), fmt.Sprintf("add %s on all nodes", self))
	}
}
