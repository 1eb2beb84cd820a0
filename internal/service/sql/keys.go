package sql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/settings"
)

// Keys explains the keys that ParseOptions reads.
func Keys() []service.Key {
	const loginKeys = "ksql.security.extension.class ksql.authentication.plugin.class ssl.client.authentication ssl.client.auth"
	return slices.Concat(
		serverKeys(),
		memoryKeys(),
		client.Map(settings.Keys(), settingKey),
		service.ClientKeys("", isConnectionProperty),
		service.KeysWithoutEffect(loginKeys, "users log in with the cluster's logins; a value that asks for logins requires those"),
	)
}

func serverKeys() []service.Key {
	isRegistryKey := func(rest string) bool {
		_, ok := client.RegistryProperty("schema.registry." + rest)
		return ok
	}
	isSetting := func(rest string) bool {
		name := settings.Canonical(rest)
		return slices.ContainsFunc(settings.Keys(), func(k settings.Key) bool { return k.Name == name }) || isConnectionProperty(rest)
	}

	return []service.Key{
		service.ListenersKey(DefaultURL),
		service.LoginKeys(),
		{Name: "listeners.https.*", Doc: "One of Kafka's ssl keys, for the certificate of the https listeners. By default, ssl.*."},
		{
			Name: keyPostgresListener, Default: defaultPostgresListener, Allowed: "HOST:PORT, or nothing to turn it off",
			Doc: "The address of the Postgres protocol. If the key is not set and the port is in use, a free one is taken.",
		},
		{
			Name: "ksql.service.id", Default: engine.DefaultServiceID,
			Allowed: "up to 60 letters, digits, dots, dashes and underscores, without query_",
			Doc:     "Servers with the same id share their streams, tables and queries.",
		},
		{
			Name: KeyRegistryURL, Kind: config.List,
			Doc: "The schema registry for AVRO, JSON_SR and PROTOBUF. By default, the one in the same process.",
		},
		{Name: "ksql.schema.registry.*", Includes: isRegistryKey, Doc: "An ssl key or a login for the schema registry."},
		{Name: KeyConnectURL, Doc: "The Connect worker for CREATE CONNECTOR and the like. By default, the one in the same process."},
		{
			Name: KeyStateDir,
			Doc:  "The local state of persistent queries. Each server needs its own. By default, klamm-sql/PORT in the user's cache.",
		},
		{
			Name: "ksql.internal.topic.replicas", Kind: config.Short, Allowed: "1 or more",
			Doc: "The replicas of the server's topics. By default, up to 3 for the command topic, and the brokers' default for others.",
		},
		{
			Name: "ksql.streams.replication.factor", Kind: config.Short, Allowed: "1 or more",
			Doc: "Another name of ksql.internal.topic.replicas.",
		},
		{
			Name: "ksql.logging.processing.topic.name",
			Doc:  "The topic of the processing log. By default, the service id followed by ksql_processing_log.",
		},
		{
			Name: "ksql.logging.processing.stream.auto.create", Kind: config.Boolean, Default: "true", Since: "0.5",
			Doc: "Whether the server declares a stream for the processing log.",
		},
		{
			Name: "ksql.logging.processing.stream.name", Default: "KSQL_PROCESSING_LOG", Since: "0.5",
			Doc: "The name of that stream.",
		},
		{
			Name: "authentication.method", Default: "NONE",
			Doc: "With any value other than NONE, the server refuses to start unless the brokers can check logins.",
		},
		{Name: "ksql.queries.file", Allowed: "nothing", Doc: "Refused, because the server runs no file. Run it once with klamm sql."},
		{Name: "ksql.streams.*", Includes: isSetting, Doc: "A setting or a client property, with the prefix that ksqlDB allows."},
	}
}

func memoryKeys() []service.Key {
	enough := fmt.Sprintf("%d or more", minMemoryBytes)
	usual := strconv.Itoa(engine.DefaultQueryMemoryBytes)
	return []service.Key{
		{
			Name: "klamm.query.memory.bytes", Kind: config.Long, Default: usual, Allowed: enough,
			Doc: "The memory for the rows that one pull query holds. Sorts, groups and joins use the disk for more.",
		},
		{
			Name: "klamm.total.memory.bytes", Kind: config.Long, Allowed: enough,
			Doc: "The memory for all pull and push queries together. By default, four times klamm.query.memory.bytes.",
		},
		{
			Name: "klamm.spill.bytes", Kind: config.Long, Default: strconv.FormatInt(engine.DefaultSpillBytes, 10), Since: "0.5",
			Allowed: "0 or more",
			Doc:     "The disk space for the rows of all pull queries that exceed their memory. With 0, such queries fail.",
		},
		{Name: "klamm.spill.dir", Since: "0.5", Doc: "The directory for the files within klamm.spill.bytes. By default, " +
			"ksql.streams.state.dir."},
		{
			Name: "klamm.table.cache.bytes", Kind: config.Long, Default: usual, Allowed: "0 or more",
			Doc: "The copies of tables that answer lookups by key, up to a quarter of the memory budget. 0 turns them off.",
		},
		{
			Name: "klamm.persistent.memory.bytes", Kind: config.Long, Allowed: enough,
			Doc: "The memory of each thread of a persistent query. By default, a 64th of the memory budget, from 8 to 64 MiB.",
		},
		{
			Name: "ksql.query.persistent.active.limit", Kind: config.Int, Allowed: "1 or more", Since: "0.5",
			Doc: "The most threads of persistent queries in the service. By default, one for each 8 MiB of the memory budget.",
		},
	}
}

// settingKey explains a setting as the server's default for statements.
func settingKey(s settings.Key) service.Key {
	key := service.Key{
		Name:    s.Name,
		Default: s.Default,
		Allowed: strings.Join(s.Values, ", "),
		Since:   s.Since,
		Doc:     s.Doc + " SET overrides it.",
	}
	if slices.Equal(s.Values, []string{"true", "false"}) {
		key.Kind = config.Boolean
	}
	if s.Highest > 0 {
		key.Kind = config.Long
		key.Allowed = fmt.Sprintf("from %d to %d", s.Lowest, s.Highest)
	}
	return key
}

// isConnectionProperty reports whether the server takes a client property for its own connection.
func isConnectionProperty(name string) bool {
	secures := name == "security.protocol" || strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.")
	return (secures || name == "bootstrap.servers") && client.KnownProperty(name)
}
