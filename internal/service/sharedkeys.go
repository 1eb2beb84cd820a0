package service

import (
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/auth"
)

// NewHTTPOptions returns options without listeners, for the keys below to fill.
func NewHTTPOptions() HTTPOptions {
	return HTTPOptions{SSL: map[string]string{}, Login: map[string]string{}}
}

// ListenersKey returns the key that sets Listeners.
func (o *HTTPOptions) ListenersKey(defaultURL string) Key {
	return Key{
		Name: "listeners", Kind: config.List, Default: defaultURL,
		Doc: "The URLs to listen on, with http or https.",
		Set: SetParsed(&o.Listeners, ParseListeners),
	}
}

// OptionalListenerKeys returns all keys of a service that listens only for /healthz and /metrics, and by default not at all.
func (o *HTTPOptions) OptionalListenerKeys() Keys {
	return Keys{
		{
			Name: "listeners", Kind: config.List,
			Doc: "The URLs of /healthz and /metrics, with http or https. By default there are none.",
			Set: func(_, value string) (err error) {
				if value != "" {
					o.Listeners, err = ParseListeners(value)
				}
				return err
			},
		},
		o.SSLKeys("An ssl setting of the https listeners, such as ssl.keystore.location."),
		o.LoginKeys(),
	}
}

// SSLKeys returns the family that sets SSL.
func (o *HTTPOptions) SSLKeys(doc string) Key {
	return Key{Name: "listeners.https.*", Members: SSLNames, Doc: doc, Set: SetEntry(o.SSL, "listeners.https.")}
}

// SSLNames returns the names of the ssl settings of a listener.
func SSLNames() (names []string) {
	for _, key := range auth.ConfigKeys() {
		if strings.HasPrefix(key.Name, "ssl.") {
			names = append(names, key.Name)
		}
	}
	return names
}

// LoginKeys returns the family that sets Login.
func (o *HTTPOptions) LoginKeys() Key {
	return Key{
		Name: "login.*", Includes: client.KnownProperty, Members: client.PropertyNames, ChecksNames: true,
		Doc: "A client property that replaces the service's own when it authenticates its users, " +
			"such as bootstrap.servers.",
		Set: func(name, value string) error {
			property := strings.TrimPrefix(name, "login.")
			o.Login[property] = value
			return client.CheckProperty(property)
		},
	}
}

// ClientKeys returns the keys of a service's own connection to the cluster. includes says which client properties it
// takes.
func ClientKeys(prefix string, includes func(string) bool, set Setter) Keys {
	return Keys{
		{
			Name: prefix + "bootstrap.servers", Kind: config.List,
			Doc: "The brokers. The default comes from -b or the profile, or is the node's first client listener.",
			Set: set,
		},
		{
			Name: prefix + "*", Includes: includes, Members: client.PropertyNames,
			Doc: "A client property of the service's own connection, such as security.protocol, sasl.* or ssl.*.",
			Set: set,
		},
	}
}

// RegistryAndClientKeys returns the keys with which a service reaches a schema registry and the cluster. They fill the two maps.
// title is what they call a service that acts for its users, and "" for one that always acts for itself.
func RegistryAndClientKeys(title string, registry, cluster map[string]string) Keys {
	// Client properties include the registry's, so the name decides where a value goes.
	set := func(name, value string) error {
		if short, ok := client.RegistryProperty(name); ok {
			registry[short] = value
		} else {
			cluster[name] = value
		}
		return nil
	}

	condition := ""
	if title != "" {
		condition = ", if " + title + " does not authenticate its users"
	}

	keys := Keys{
		{
			Name: registryclient.KeyURL, Kind: config.List,
			Doc: "The URLs of the schema registry. By default, the profile's, or the one in the same process.",
			Set: set,
		},
		{
			Name: "schema.registry.*", Includes: IsRegistryKey, Members: client.PropertyNames,
			Doc: "An ssl setting or credentials for the schema registry.",
			Set: set,
		},
		{
			Name: registryclient.KeyLogin, Kind: config.Password,
			Doc: "NAME:PASSWORD for the registry" + condition + ".",
			Set: set,
		},
		{
			Name: registryclient.KeyToken, Kind: config.Password,
			Doc: "A token for the registry" + condition + ".",
			Set: set,
		},
	}
	return append(keys, ClientKeys("", client.KnownProperty, set)...)
}

// IsRegistryKey reports whether "schema.registry." followed by rest is a property of a schema registry's client.
func IsRegistryKey(rest string) bool {
	_, ok := client.RegistryProperty("schema.registry." + rest)
	return ok
}

// KeysWithoutEffect returns a key for each of the names, which spaces separate. check may be nil.
func KeysWithoutEffect(names, why string, check Setter) (keys Keys) {
	const doc = "Accepted so that an existing file keeps working."
	for name := range strings.FieldsSeq(names) {
		keys = append(keys, Key{Name: name, Doc: doc, NoEffect: why, Set: check})
	}
	return keys
}
