package spec

import (
	"errors"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service"
)

// withoutEffect are keys of Java's worker that this one does not need. It passes them on to Java's.
const withoutEffect = `connect.protocol worker.sync.timeout.ms worker.unsync.backoff.ms
rest.advertised.listener inter.worker.key.generation.algorithm inter.worker.key.size inter.worker.key.ttl.ms
inter.worker.signature.algorithm inter.worker.verification.algorithms offset.flush.timeout.ms`

// WorkerKeys returns the keys that ParseWorker reads.
func WorkerKeys() service.Keys { return workerKeys(map[string]string{}) }

// workerKeys returns all keys of a worker. The properties of its own connection go to connection.
func workerKeys(connection map[string]string) (keys service.Keys) {
	for _, group := range keyGroups() {
		for _, k := range group.keys {
			keys = append(keys, declare(k, group.since))
		}
	}

	for _, kind := range clientKinds {
		keys = append(keys, service.Key{
			Name: kind + ".*", Includes: client.KnownProperty, Members: client.PropertyNames,
			Doc: "A client property for the " + kind + " clients of all connectors.",
			Set: checkClientProperty,
		})
	}

	const why = "Klamm's own connectors do not need them"
	return slices.Concat(
		keys,
		service.ClientKeys("", client.KnownProperty, service.SetEntry(connection, "")),
		service.KeysWithoutEffect(withoutEffect, why, nil),
	)
}

// declare describes a key of workerDefinition. It needs no setter, because the definition checks it, applies its
// default and stores it in Worker.Config.
func declare(k connect.Key, since string) service.Key {
	kinds := map[connect.KeyType]config.Kind{
		connect.KeyInt:     config.Int,
		connect.KeyBoolean: config.Boolean,
		connect.KeyList:    config.List,
	}

	key := service.Key{
		Name:            k.Name,
		Kind:            kinds[k.Type],
		Default:         k.Default,
		ImplicitDefault: true,
		Allowed:         strings.Join(k.Values, ", "),
		Doc:             k.Doc,
		Since:           since,
	}
	if k.Unsupported != "" {
		key.Allowed = "nothing"
	}

	switch {
	case k.Name == "listeners.https.*":
		key.Members = service.SSLNames
		key.IsAlias = func(name string) bool { return slices.Contains(service.SSLNames(), name) }
	case k.Name == "login.*":
		key.Members = client.PropertyNames
	case strings.HasSuffix(k.Name, ".converter.*"):
		key.Members = converterKeyNames
	}
	return key
}

// converterKeyNames returns the keys of all built-in converters.
func converterKeyNames() (names []string) {
	for _, plugin := range convert.Plugins() {
		for _, k := range plugin.Keys {
			if !strings.HasSuffix(k.Name, "*") {
				names = append(names, k.Name)
			}
		}
	}
	return names
}

// checkClientProperty checks a property such as producer.linger.ms, which connectors read from Worker.Config.
func checkClientProperty(name, value string) error {
	_, property, _ := strings.Cut(name, ".")
	_, err := client.NewConfig(map[string]string{property: value}, nil)
	if err == nil || isSecurity(property) {
		return nil
	}
	return errors.New(strings.TrimPrefix(err.Error(), property+": "))
}

// keyGroup is some keys of a worker that one release has added.
type keyGroup struct {
	since string // empty if the keys are as old as the worker
	keys  []connect.Key
}

func keyGroups() []keyGroup {
	return []keyGroup{
		{keys: listenerKeys()},
		{keys: connectorDefaultKeys()},
		{keys: registryKeys(), since: "0.8"},
		{keys: tableKeys(), since: "0.8"},
		{keys: policyKeys()},
		{keys: limitKeys(), since: "0.5"},
		{keys: groupKeys()},
		{keys: storageKeys()},
		{keys: javaKeys(), since: "0.6"},
	}
}

// workerDefinition has the keys of a worker, except client properties. They follow the rules of a connector's keys.
func workerDefinition() (definition connect.Definition) {
	for _, group := range keyGroups() {
		definition.Keys = append(definition.Keys, group.keys...)
	}
	return definition
}

func listenerKeys() []connect.Key {
	return []connect.Key{
		{Name: "listeners", Default: DefaultURL, Doc: "The URLs of the REST API, or nothing for none."},
		{
			Name: "listeners.https.*",
			Doc:  "One of Kafka's ssl settings, for the certificate of the https listeners. By default, ssl.*.",
		},
		{Name: "login.*", Doc: "A client property that replaces the worker's own when it authenticates its users."},
		{Name: "rest.advertised.host.name", Doc: "The host that names the worker in statuses. By default, the first listener's."},
		{Name: "rest.advertised.port", Type: connect.KeyInt, Doc: "The port in that name. By default, the first listener's."},
		{
			Name: "rest.extension.classes", Type: connect.KeyList, Validate: onlyBasicAuth,
			Doc: "Only BasicAuthSecurityRestExtension. " +
				"With it, the worker refuses to start unless the brokers can authenticate its users.",
		},
		{
			Name: "admin.listeners", Unsupported: "the routes below /admin are on the usual listeners; remove the key",
			Doc: "Refused, because the routes below /admin are on the usual listeners.",
		},
	}
}

func connectorDefaultKeys() []connect.Key {
	const jsonConverter = "org.apache.kafka.connect.json.JsonConverter"
	return []connect.Key{
		{Name: "key.converter", Default: jsonConverter, Required: true, Doc: "The format of keys, for connectors that name none."},
		{Name: "value.converter", Default: jsonConverter, Required: true, Doc: "The format of values, for connectors that name none."},
		{
			Name: "header.converter", Default: "org.apache.kafka.connect.storage.SimpleHeaderConverter", Required: true,
			Doc: "The format of headers, for connectors that name none.",
		},
		{Name: "key.converter.*", Doc: "A setting of the worker's key.converter."},
		{Name: "value.converter.*", Doc: "A setting of the worker's value.converter."},
		{Name: "header.converter.*", Doc: "A setting of the worker's header.converter."},
		{
			Name: "exactly.once.source.support", Default: "enabled", Values: []string{"enabled", "preparing", "disabled"},
			Doc: "Whether sources commit their offsets in transactions. Unless it is enabled, they are at least once.",
		},
		millis("offset.flush.interval.ms", "1000", 0, "How often sinks commit their offsets."),
		millis("task.shutdown.graceful.timeout.ms", "5000", 0, "How long a task that stops may take for its last commit."),
	}
}

func registryKeys() []connect.Key {
	return []connect.Key{{
		Name: registryclient.KeyURL, Type: connect.KeyList,
		Doc: "The URLs of the schema registry that converters use unless they name another, with the worker's login and " +
			"certificates. By default, the profile's, or the one in the same process.",
	}}
}

func policyKeys() []connect.Key {
	return []connect.Key{
		{Name: "config.providers*", Doc: "Kafka's file, directory and environment providers, for references in connectors."},
		{
			Name: "connector.client.config.override.policy", Default: "All", Values: []string{"All", "Allowlist", "Principal", "None"},
			Doc: "Which client properties a connector may override.",
		},
		{
			Name: "connector.client.config.override.allowlist", Type: connect.KeyList,
			Doc: "The client properties that the policy Allowlist allows.",
		},
		{
			Name: "topic.creation.enable", Type: connect.KeyBoolean, Default: "true",
			Doc: "Whether sources create their topics by their topic.creation settings.",
		},
		{
			Name: "topic.tracking.enable", Type: connect.KeyBoolean, Default: "true",
			Doc: "Whether the worker records which topics each connector uses.",
		},
		{
			Name: "topic.tracking.allow.reset", Type: connect.KeyBoolean, Default: "true",
			Doc: "Whether a request may clear a connector's list of topics.",
		},
		{
			Name: "allowed.paths", Type: connect.KeyList,
			Doc: "The directories whose files connectors may use. By default none, and the current directory in klamm dev.",
		},
	}
}

func limitKeys() []connect.Key {
	return []connect.Key{
		{
			Name: keyAllowedListeners, Type: connect.KeyList, Validate: checkAddresses,
			Doc: "The addresses beyond loopback on which connectors may listen, such as 0.0.0.0:514. By default none.",
		},
		{
			Name: KeyMaxTasks, Type: connect.KeyInt, Validate: connect.AtLeast(1),
			Doc: "The most tasks that this worker runs. By default, the memory budget decides.",
		},
		{
			Name: KeyMaxConnectorTasks, Type: connect.KeyInt, Default: "100", Validate: taskCount,
			Doc: "The most tasks of one connector, up to 10,000. Use the same value on all workers.",
		},
	}
}

func groupKeys() []connect.Key {
	return []connect.Key{
		{Name: "group.id", Default: "connect-cluster", Required: true, Doc: "Workers with the same id share their connectors."},
		millis("scheduled.rebalance.max.delay.ms", "300000", 0, "How long tasks wait for their worker to return."),
		millis("session.timeout.ms", "10000", 1, "How long a worker or a sink task may be silent before it leaves its group."),
		millis("heartbeat.interval.ms", "1000", 1, "How often a worker or a sink task sends a heartbeat to its group."),
		millis("rebalance.timeout.ms", "60000", 1, "How long a worker may take to join a rebalance."),
	}
}

func storageKeys() []connect.Key {
	keys := []connect.Key{
		{
			Name: "offset.storage.file.filename",
			Doc:  "A file in which a standalone worker keeps offsets, instead of a topic. Sources are then at least once.",
		},
		{
			Name: "offset.storage.partitions", Type: connect.KeyInt, Default: "25", Validate: countOrDefault,
			Doc: "The partitions of a new offset.storage.topic, or -1 for the broker's default.",
		},
		{
			Name: "status.storage.partitions", Type: connect.KeyInt, Default: "5", Validate: countOrDefault,
			Doc: "The partitions of a new status.storage.topic, or -1 for the broker's default.",
		},
	}

	for _, topic := range []struct{ prefix, name, holds string }{
		{"config.storage.", "connect-configs", "the configurations of connectors"},
		{"offset.storage.", "connect-offsets", "the offsets of sources"},
		{"status.storage.", "connect-status", "the statuses of connectors and tasks"},
	} {
		keys = append(keys,
			connect.Key{
				Name: topic.prefix + "topic", Default: topic.name, Required: true, Validate: CheckTopic,
				Doc: "The topic with " + topic.holds + ".",
			},
			connect.Key{
				Name: topic.prefix + "replication.factor", Type: connect.KeyInt, Default: "3", Validate: countOrDefault,
				Doc: "The replicas of a new " + topic.prefix + "topic, up to the number of brokers, or -1 for the broker's default.",
			},
			connect.Key{Name: topic.prefix + "*", Doc: "A topic setting for a new " + topic.prefix + "topic."},
		)
	}
	return keys
}

func millis(name, value string, least int64, doc string) connect.Key {
	return connect.Key{Name: name, Type: connect.KeyInt, Default: value, Validate: connect.AtLeast(least), Doc: doc}
}
