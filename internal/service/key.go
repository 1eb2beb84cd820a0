package service

import (
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/config"
)

// Key explains one key of a service.
type Key struct {
	// Name is the key without the prefix that it has in a node's file. A name that ends in "*" stands for a family of keys.
	Name string
	// Kind is the type of its value. Zero means text.
	Kind config.Kind
	// Default is empty if there is none, or if Doc says how it is derived.
	Default string
	// Allowed describes the values, if the type allows more.
	Allowed string
	// Doc is one or more sentences.
	Doc string
	// NoEffect says why a key of the Java product is accepted but changes nothing.
	NoEffect string
	// Since is the release that added the key, such as "0.5". It is empty if the key is as old as its service.
	Since string
	// Includes reports whether a family has a key, given the part that "*" stands for. Nil includes all.
	Includes func(rest string) bool
}

// Matches reports whether name is the key, or belongs to its family.
func (k Key) Matches(name string) bool {
	prefix, family := strings.CutSuffix(k.Name, "*")
	rest, ok := strings.CutPrefix(name, prefix)
	if name == k.Name || !family || !ok {
		return name == k.Name
	}
	return k.Includes == nil || k.Includes(rest)
}

// ListenersKey returns the key for a service's URLs.
func ListenersKey(defaultURL string) Key {
	return Key{Name: "listeners", Kind: config.List, Default: defaultURL, Doc: "The URLs to listen on, with http or https."}
}

// LoginKeys returns the family for HTTPOptions.Login.
func LoginKeys() Key {
	return Key{
		Name:     "login.*",
		Includes: client.KnownProperty,
		Doc:      "A client property that replaces the service's own when it checks its users' logins, such as bootstrap.servers.",
	}
}

// ClientKeys returns the keys of a service's own connection to the cluster. includes says which client properties it takes.
func ClientKeys(prefix string, includes func(string) bool) []Key {
	return []Key{
		{
			Name: prefix + "bootstrap.servers",
			Kind: config.List,
			Doc:  "The brokers. The default comes from -b or the profile, or is the node's first client listener.",
		},
		{
			Name:     prefix + "*",
			Includes: includes,
			Doc:      "A client property of the service's own connection, such as security.protocol, sasl.* or ssl.*.",
		},
	}
}

// RegistryLoginKeys returns the keys with which a service that acts for its users reaches a schema registry, except the URL.
// title is what they call the service.
func RegistryLoginKeys(title string) []Key {
	isRegistryKey := func(rest string) bool {
		_, ok := client.RegistryProperty("schema.registry." + rest)
		return ok
	}

	return []Key{
		{Name: "schema.registry.*", Includes: isRegistryKey, Doc: "An ssl key or a login for the schema registry."},
		{Name: registryclient.KeyLogin, Kind: config.Password,
			Doc: "NAME:PASSWORD for the registry, if " + title + " has no logins."},
		{Name: registryclient.KeyToken, Kind: config.Password, Doc: "A token for the registry, if " + title + " has no logins."},
	}
}

// KeysWithoutEffect returns a key for each of the names, which spaces separate.
func KeysWithoutEffect(names, why string) (keys []Key) {
	for name := range strings.FieldsSeq(names) {
		keys = append(keys, Key{Name: name, Doc: "Accepted so that an existing file keeps working.", NoEffect: why})
	}
	return keys
}
