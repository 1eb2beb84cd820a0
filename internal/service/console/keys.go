package console

import (
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service"
)

// Keys explains the keys that ParseOptions reads.
func Keys() []service.Key {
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
		{Name: keyPathPrefix, Since: "0.5", Doc: "The path under which a proxy serves the console, such as /kafka."},
		{
			Name: keyClusters + "*",
			Doc: "The id of a further cluster, a dot, and any key except listeners and path.prefix. " +
				"Each needs bootstrap.servers.",
		},
		{
			Name: keyHistoryInterval, Kind: config.Int, Default: "30000", Since: "0.5",
			Doc: "The time between the samples for the charts. The console keeps the last 720. With 0, it takes none.",
		},
		{Name: keyDescriptors, Since: "0.5", Doc: "A file with a Protobuf FileDescriptorSet, for records without a schema id."},
		{Name: KeyConnectURL, Doc: "The URL of a Connect worker. By default, the one in the same process."},
		{Name: KeySQLURL, Doc: "The URL of a SQL server. By default, the one in the same process."},
		{
			Name: registryclient.KeyURL, Kind: config.List,
			Doc: "The URLs of the schema registry. By default, the profile's, or the one in the same process.",
		},
	}
	return slices.Concat(own, service.RegistryLoginKeys("the console"), service.ClientKeys("", client.KnownProperty))
}
