package console

import (
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/protocol/config"
	"github.com/klamm/klamm/internal/service"
)

// Keys explains the keys that ParseOptions reads.
func Keys() []service.Key {
	isRegistryKey := func(rest string) bool {
		_, ok := client.RegistryProperty("schema.registry." + rest)
		return ok
	}

	own := []service.Key{
		service.ListenersKey(DefaultURL),
		service.LoginKeys(),
		{Name: "listeners.https.*", Doc: "One of Kafka's ssl keys, for the certificate of the https listeners."},
		{
			Name: KeyReadOnly, Kind: config.Boolean, Default: "false",
			Doc: "Whether the console refuses every change. Previews, searches, exports and SQL queries still work.",
		},
		{Name: KeyName, Doc: "The name in the top bar and in confirmations. By default, the profile or the first broker."},
		{Name: KeyColour, Allowed: "red, yellow, green or blue", Doc: "The color of the strip above the page. By default, the profile's."},
		{Name: KeyConnectURL, Doc: "The URL of a Connect worker. By default, the one in the same process."},
		{Name: KeySQLURL, Doc: "The URL of a SQL server. By default, the one in the same process."},
		{
			Name: registryclient.KeyURL, Kind: config.List,
			Doc: "The URLs of the schema registry. By default, the profile's, or the one in the same process.",
		},
		{Name: "schema.registry.*", Includes: isRegistryKey, Doc: "An ssl key or a login for the schema registry."},
		{Name: registryclient.KeyLogin, Kind: config.Password, Doc: "NAME:PASSWORD for the registry, if the console has no logins."},
		{Name: registryclient.KeyToken, Kind: config.Password, Doc: "A token for the registry, if the console has no logins."},
	}
	return append(own, service.ClientKeys("", client.KnownProperty)...)
}
