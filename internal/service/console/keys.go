package console

import (
	"slices"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service"
)

// Keys returns the keys that ParseOptions reads.
func Keys() service.Keys { return newOptions().keys() }

func (o *Options) keys() service.Keys {
	own := service.Keys{
		o.HTTP.ListenersKey(DefaultURL),
		o.HTTP.LoginKeys(),
		o.HTTP.SSLKeys("One of Kafka's ssl settings, for the certificate of the https listeners."),
		{
			Name: KeyReadOnly, Kind: config.Boolean, Default: "false",
			Doc: "Whether the console refuses every change. Previews, searches, exports and SQL queries still work.",
			Set: service.SetParsed(&o.ReadOnly, service.ParseBool),
		},
		{
			Name: KeyName,
			Doc:  "The name in the top bar and in confirmations. By default, the profile or the first broker.",
			Set:  service.SetText(&o.Name),
		},
		{
			Name: KeyColour, Allowed: "red, yellow, green or blue",
			Doc: "The color of the strip above the page. By default, the profile's.",
			Set: service.SetParsed(&o.Colour, parseColour),
		},
		{
			Name: keyPathPrefix, Since: "0.5",
			Doc: "The path under which a proxy serves the console, such as /kafka.",
			Set: service.SetParsed(&o.PathPrefix, parsePathPrefix),
		},
		{
			Name: keyClusters + "*", Nested: true,
			Doc: "The id of a further cluster, a dot, and any setting except listeners and path.prefix. " +
				"Each needs bootstrap.servers.",
			Set: refuseUndeclared(), // splitClusters has taken all except those nested in a further cluster
		},
		{
			Name: "history.interval.ms", Kind: config.Int, Default: "30000", Since: "0.5",
			Doc: "The time between the samples for the charts. The console keeps the last 720. With 0, it takes none.",
			Set: service.SetParsed(&o.HistoryInterval, parseHistoryInterval),
		},
		{
			Name: keyDescriptors, Since: "0.5",
			Doc: "A file with a Protobuf FileDescriptorSet, for records without a schema id.",
			Set: service.SetText(&o.Descriptors),
		},
		{
			Name: KeyConnectURL,
			Doc:  "The URL of a Connect worker. By default, the one in the same process.",
			Set:  service.SetParsed(&o.ConnectURL, parseServiceURL),
		},
		{
			Name: KeySQLURL,
			Doc:  "The URL of a SQL server. By default, the one in the same process.",
			Set:  service.SetParsed(&o.SQLURL, parseServiceURL),
		},
	}
	return slices.Concat(own, o.OpenID.Keys(), service.RegistryAndClientKeys("the console", o.Registry, o.Client))
}

func refuseUndeclared() service.Setter { return service.RefuseUndeclared("the console", "console") }
