package registry

import (
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

// Keys explains the keys that ParseOptions reads.
func Keys() []service.Key {
	const (
		levels     = "NONE, or BACKWARD, FORWARD or FULL with or without _TRANSITIVE"
		clientAuth = "NONE, REQUESTED, REQUIRED, true or false"
		plugins    = "resource.extension.class schema.registry.resource.extension.class rest.servlet.initializor.classes"
	)

	own := []service.Key{
		service.ListenersKey(DefaultURL),
		service.LoginKeys(),
		{Name: "kafkastore.topic", Default: "_schemas", Doc: "The topic with the schemas. It is also the transactional id."},
		{
			Name: "kafkastore.topic.replication.factor", Kind: config.Short, Default: "3", Allowed: "1 or more",
			Doc: "The replicas of that topic if it has to be created. A cluster with fewer brokers gets one on each.",
		},
		{Name: "kafkastore.connection.url", Allowed: "nothing", Doc: "Refused, because the registry does not use ZooKeeper."},
		{
			Name: "schema.compatibility.level", Default: string(catalog.Backward), Allowed: levels,
			Doc: "The compatibility level that applies where no config sets one.",
		},
		{Name: "avro.compatibility.level", Allowed: levels, Doc: "An older name of schema.compatibility.level."},
		{Name: "mode.mutability", Kind: config.Boolean, Default: "true", Doc: "Whether requests may change modes."},
		{
			Name: "authentication.method", Default: "NONE",
			Doc: "With any value other than NONE, the registry refuses to start unless the brokers can check logins.",
		},
		{
			Name: "ssl.client.authentication", Default: "NONE", Allowed: clientAuth,
			Doc: "Whether https listeners ask clients for a certificate.",
		},
		{Name: "ssl.client.auth", Allowed: clientAuth, Doc: "An older name of ssl.client.authentication."},
		{
			Name:     "ssl.*",
			Includes: func(rest string) bool { return KnownKey("ssl." + rest) },
			Doc:      "One of Kafka's ssl keys, for the certificate of the https listeners.",
		},
	}
	return slices.Concat(
		own,
		service.ClientKeys("kafkastore.", client.KnownProperty),
		service.KeysWithoutEffect("authentication.realm authentication.roles", "users log in with the cluster's logins"),
		service.KeysWithoutEffect(plugins, "plugins in Java are not loaded, and one that may check logins is refused"),
		service.KeysWithoutEffect(withoutEffect, "this registry needs no leader, cache or encryption, and has its own timeouts"),
	)
}
