package nodeconfig

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/jaas"
	"github.com/klamm/klamm/internal/security/keystore"
	"github.com/klamm/klamm/internal/security/sasl"
)

const listenerPrefix = "listener.name."

// isSecurityKey reports whether the name of a key, which may be unknown, suggests that it decides who may connect or do what.
func isSecurityKey(key string) bool {
	return slices.ContainsFunc([]string{
		"ssl.", "sasl.", "security.", "authorizer.", "super.users", "allow.everyone.", "principal.builder.", "delegation.token.",
		"connections.max.reauth.", "connection.failed.authentication.", ".policy.class.",
	}, func(part string) bool { return strings.Contains(key, part) })
}

// ignoredSecurityKeys warns of each security key that is set but does not do what its author expects. It refuses one that leaves
// a listener without its login.
func (r *reader) ignoredSecurityKeys(cfg *Config) {
	listeners := slices.Clone(cfg.Listeners)
	if cfg.ControllerLink != nil && !cfg.Controller {
		listeners = append(listeners, cfg.ControllerLink.Listener)
	}
	if cfg.AdminListener != "" {
		listeners = append(listeners, Listener{Name: AdminName, Protocol: cfg.AdminProtocol})
	}
	r.ignoredTLSSettings(listeners)
	for _, p := range r.sorted() {
		k, known := r.keys.LookupListener(p.key)
		if !known || !isSecurityKey(k.Name) {
			continue // check has warned of unknown keys
		}
		why := ""
		switch {
		case k.NoEffect != "":
			if value := r.value(p.key); value != k.Default && !builtIn(k, value) {
				why = k.NoEffect
			}
		case p.key != k.Name:
			why = r.whyNotForListener(cfg, listeners, p.key, k.Name)
		default:
			why = r.whyNotForAll(listeners, p.key)
		}
		if why != "" && r.leavesOpen(cfg, p.key, k.Name) {
			r.errs = append(r.errs, fmt.Errorf("%s%s has no effect, so clients would not have to log in; "+
				"give their listener the protocol SASL_SSL in listeners or listener.security.protocol.map, or remove the key",
				r.place(p), p.key))
		} else if why != "" {
			r.warn("%s%s is ignored: %s", r.place(p), p.key, why)
		}
		if why == "" && k.Name == sasl.KeyJAAS {
			r.ignoredOptions(p)
		}
	}
}

// builtIn reports whether value is one of Kafka's classes whose work Klamm does itself.
func builtIn(k *config.Key, value string) bool {
	return k.Kind == config.Class && strings.HasPrefix(value, "org.apache.kafka.") && !strings.Contains(value, "Unsecured")
}

// ignoredTLSSettings warns of versions and cipher suites that the listeners skip.
func (r *reader) ignoredTLSSettings(listeners []Listener) {
	for _, l := range listeners {
		if !l.TLS() {
			continue
		}
		_, warnings, err := keystore.Settings(func(key string) string { return r.listenerValue(l.Name, key) }).Base()
		if err != nil {
			r.errs = append(r.errs, fmt.Errorf("%s: listener %s: %w", r.source.File, l.Name, err))
		}
		for _, w := range warnings {
			r.warn("listener %s: %s", l.Name, w)
		}
	}
}

// whyNotForAll returns why a key without a prefix has no effect on any listener, or "".
func (r *reader) whyNotForAll(listeners []Listener, key string) string {
	switch {
	case key == sasl.KeyJAAS:
		return "it needs a listener and a mechanism, as in " + listenerPrefix + "LISTENER.plain." + key
	case key == "ssl.client.auth" && r.value(key) != "none":
		for _, l := range listeners {
			if own := listenerKey(l.Name, key); l.Protocol == saslSecure && !r.isSet(own) &&
				!slices.ContainsFunc(listeners, func(l Listener) bool { return l.Protocol == secure }) {
				return fmt.Sprintf("as in Kafka, it does not apply to SASL_SSL listeners; write %s=%s", own, r.value(key))
			}
		}
		fallthrough
	case key == "ssl.keystore.location" || key == "ssl.keystore.key":
		if !slices.ContainsFunc(listeners, Listener.TLS) {
			return "no listener uses TLS; map one to SSL or SASL_SSL"
		}
	case key == sasl.KeyMechanisms && !slices.ContainsFunc(listeners, Listener.SASL):
		return "no listener uses SASL; map one to SASL_SSL"
	case (key == sasl.KeyJWKS || key == sasl.KeyGroups) &&
		!slices.ContainsFunc(listeners, func(l Listener) bool { return r.uses(l, "oauthbearer") }):
		return "no listener has the mechanism OAUTHBEARER; add it to " + sasl.KeyMechanisms
	}
	return ""
}

// whyNotForListener returns why listener.name.LISTENER[.MECHANISM].name has no effect, or "".
func (r *reader) whyNotForListener(cfg *Config, listeners []Listener, key, name string) string {
	listener, mechanism, _ := strings.Cut(strings.TrimSuffix(strings.TrimPrefix(key, listenerPrefix), "."+name), ".")
	i := slices.IndexFunc(listeners, func(l Listener) bool { return strings.EqualFold(l.Name, listener) })
	switch {
	case key != strings.ToLower(key):
		return "as in Kafka, listeners and mechanisms are in lower case here; write " + strings.ToLower(key)
	case !ofListener(name):
		return "it cannot be set for a single listener; write " + name
	case i < 0 && slices.Contains(config.SplitList(strings.ToLower(r.value("controller.listener.names"))), listener):
		if r.value(key) == r.saslValues(cfg.InterBroker)(mechanism, name) {
			return ""
		}
		return "a broker connects to the controllers with the settings of its listener " + cfg.InterBroker
	case i < 0 && r.variables[key] != "":
		return fmt.Sprintf("this node has no listener %s; in a variable, write __ for an underscore in a listener's name", strings.ToUpper(listener))
	case i < 0:
		return "this node has no listener " + strings.ToUpper(listener)
	}
	l := listeners[i]
	switch ssl := strings.HasPrefix(name, "ssl."); {
	case ssl && !l.TLS(), !ssl && !l.SASL():
		return fmt.Sprintf("listener %s has the protocol %s", l.Name, l.Protocol)
	case !ssl && l.Name == AdminName:
		return "the admin listener accepts the logins of the other listeners"
	case mechanism != "" && !sasl.PerMechanism(name):
		return "it cannot be set for a single mechanism; write " + listenerKey(l.Name, name)
	case mechanism == "" && name == sasl.KeyJAAS:
		return "it needs a mechanism, as in " + listenerKey(l.Name, "plain."+name)
	case mechanism != "" && !r.uses(l, mechanism):
		return fmt.Sprintf("listener %s does not have the mechanism %s", l.Name, strings.ToUpper(mechanism))
	case sasl.IsOAuthKey(name) && cmp.Or(mechanism, "oauthbearer") != "oauthbearer":
		return "it belongs to another mechanism; write " + listenerKey(l.Name, "oauthbearer."+name)
	case strings.HasPrefix(name, "sasl.kerberos.") && cmp.Or(mechanism, "gssapi") != "gssapi":
		return "it belongs to another mechanism; write " + listenerKey(l.Name, "gssapi."+name)
	}
	return ""
}

// uses reports whether clients or this node log in at a listener with a mechanism.
func (r *reader) uses(l Listener, mechanism string) bool {
	same := func(name string) bool { return strings.EqualFold(name, mechanism) }
	return l.SASL() && slices.ContainsFunc(sasl.Mechanisms(r.saslValues(l.Name)), same)
}

// ignoredOptions warns of the options in a login module that make other validators check OAuth tokens.
func (r *reader) ignoredOptions(p property) {
	m, _ := jaas.Parse(p.value) // logins has refused errors
	for _, name := range slices.Sorted(maps.Keys(m.Options)) {
		if strings.HasPrefix(name, "unsecuredValidator") || strings.HasPrefix(name, "oauth.") {
			r.warn("%sthe option %s in %s is ignored: only the keys sasl.oauthbearer.* say which tokens are accepted", r.place(p), name, p.key)
		}
	}
}
