package registry

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

// clientPrefix comes before the client properties of the registry's own connection.
const clientPrefix = "kafkastore."

// withoutEffect are keys of Confluent's registry about its leader election, timeouts, logs and encryption, which this
// one does not need.
const withoutEffect = `debug host.name inter.instance.protocol inter.instance.listener.name
schema.registry.inter.instance.protocol schema.registry.group.id kafkastore.group.id kafkastore.timeout.ms
kafkastore.init.timeout.ms kafkastore.write.max.retries leader.eligibility master.eligibility leader.connect.timeout.ms
leader.read.timeout.ms schema.cache.size schema.cache.expiry.secs metadata.encoder.secret metadata.encoder.old.secret`

// Keys returns the keys that ParseOptions reads.
func Keys() service.Keys { return newOptions().keys() }

// KnownKey reports whether ParseOptions knows a key.
func KnownKey(name string) bool {
	_, ok := Keys().Reading(name)
	return ok || name == "login"
}

func (o *Options) keys() service.Keys {
	const plugins = "resource.extension.class schema.registry.resource.extension.class rest.servlet.initializor.classes"

	return slices.Concat(
		service.Keys{o.HTTP.ListenersKey(DefaultURL), o.HTTP.LoginKeys()},
		o.storageKeys(),
		o.schemaKeys(),
		o.securityKeys(),
		service.ClientKeys(clientPrefix, client.KnownProperty, o.setClientProperty),

		// The warning about authentication.method covers these two.
		service.KeysWithoutEffect("authentication.realm authentication.roles",
			"the cluster authenticates users", nil),
		service.KeysWithoutEffect(plugins,
			"plugins in Java are not loaded, and one that may authenticate users is refused", checkPlugins),
		service.KeysWithoutEffect(withoutEffect,
			"this registry needs no leader, cache or encryption, and has its own timeouts", nil),
	)
}

func (o *Options) storageKeys() service.Keys {
	return service.Keys{
		{
			Name: "kafkastore.topic", Default: "_schemas",
			Doc: "The topic with the schemas. It is also the transactional id.",
			Set: service.SetParsed(&o.Topic, parseTopic),
		},
		{
			Name: "kafkastore.topic.replication.factor", Kind: config.Short, Default: "3", Allowed: "1 or more",
			Doc: "The replicas of that topic if it has to be created. A cluster with fewer brokers gets one on each.",
			Set: service.SetParsed(&o.ReplicationFactor, parseReplicas),
		},
		{
			Name: "kafkastore.connection.url", Allowed: "nothing",
			Doc: "Refused, because the registry does not use ZooKeeper.",
			Set: service.Refuse("the registry does not use ZooKeeper; " +
				"name the brokers in kafkastore.bootstrap.servers instead"),
		},
	}
}

func (o *Options) schemaKeys() service.Keys {
	const levels = "NONE, or BACKWARD, FORWARD or FULL with or without _TRANSITIVE"

	return service.Keys{
		{
			Name: "schema.compatibility.level", Default: string(catalog.Backward), Allowed: levels,
			Doc: "The compatibility level that applies where no config sets one.",
			Set: service.SetParsed(&o.Level, catalog.ParseLevel),
		},
		{
			Name: "avro.compatibility.level", Allowed: levels,
			Doc: "An older name of schema.compatibility.level.",
			Set: service.SetParsed(&o.Level, catalog.ParseLevel),
		},
		{
			Name: "mode.mutability", Kind: config.Boolean, Default: "true",
			Doc: "Whether requests may change modes.",
			Set: func(_, value string) error {
				mutable, err := service.ParseBool(value)
				o.FixedModes = !mutable
				return err
			},
		},
	}
}

func (o *Options) securityKeys() service.Keys {
	const clientAuth = "NONE, REQUESTED, REQUIRED, true or false"

	return service.Keys{
		{
			Name: "authentication.method", Default: "NONE",
			Doc: "With any value other than NONE, " +
				"the registry refuses to start unless the brokers can authenticate its users.",
			Set: func(_, value string) error {
				o.HTTP.RequireLogin = !strings.EqualFold(value, "NONE")
				return nil
			},
		},
		{
			Name: "ssl.client.authentication", Default: "NONE", ImplicitDefault: true, Allowed: clientAuth,
			Doc: "Whether https listeners ask clients for a certificate.",
			Set: o.setClientAuth,
		},
		{
			Name: "ssl.client.auth", Allowed: clientAuth,
			Doc: "An older name of ssl.client.authentication.",
			Set: o.setClientAuth,
		},
		{
			Name: "ssl.*", Includes: isSSLKey, Members: service.NamesAfter("ssl.", service.SSLNames),
			Doc: "One of Kafka's ssl settings, for the certificate of the https listeners.",
			Set: service.SetEntry(o.HTTP.SSL, ""),
		},
	}
}

func (o *Options) setClientProperty(name, value string) error {
	property := strings.TrimPrefix(name, clientPrefix)
	if property == "bootstrap.servers" {
		o.setBrokers(value)
	} else {
		o.Client[property] = value
	}
	return nil
}

// setBrokers takes addresses that may begin with their security protocol, as in SASL_SSL://broker:9092.
func (o *Options) setBrokers(list string) {
	var addrs []string
	for addr := range strings.SplitSeq(list, ",") {
		if protocol, rest, ok := strings.Cut(strings.TrimSpace(addr), "://"); ok {
			o.Client["security.protocol"], addr = protocol, rest // kafkastore.security.protocol comes later, and wins
		}
		addrs = append(addrs, addr)
	}
	o.Client["bootstrap.servers"] = strings.Join(addrs, ",")
}

func (o *Options) setClientAuth(_, value string) error {
	switch value = strings.ToLower(value); value {
	case "true", "required":
		value = "required"
	case "false", "none":
		value = "none"
	case "requested":
	default:
		return fmt.Errorf("%q is not NONE, REQUESTED or REQUIRED", value)
	}
	o.HTTP.SSL["ssl.client.auth"] = value
	return nil
}

// ignoreUndeclared warns of an unknown key. It refuses the key login, which was probably meant to require one.
func ignoreUndeclared(name, _ string) error {
	if name == "login" {
		return client.CheckProperty("")
	}
	return service.Warning("is unknown and ignored")
}

func parseTopic(name string) (string, error) {
	if name == "" {
		return "", errors.New("the name is empty; write _schemas")
	}
	return name, nil
}

func parseReplicas(text string) (int16, error) {
	n, err := strconv.ParseInt(text, 10, 16)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("%q is not a number of replicas; write 3", text)
	}
	return int16(n), nil
}

func isSSLKey(rest string) bool {
	return slices.ContainsFunc(auth.ConfigKeys(), func(k config.Key) bool { return k.Name == "ssl."+rest })
}

// optionalPlugins add features whose requests this registry refuses by name. Confluent's sample file has the first.
const optionalPlugins = `io.confluent.dekregistry.DekRegistryResourceExtension
io.confluent.kafka.schemaregistry.rulehandler.RuleSetResourceExtension
io.confluent.schema.exporter.SchemaExporterResourceExtension`

// checkPlugins refuses other plugins, because one of them may be what keeps strangers out.
func checkPlugins(_, classes string) error {
	for _, class := range config.SplitList(classes) {
		if class != "" && !slices.Contains(strings.Fields(optionalPlugins), class) {
			return fmt.Errorf("plugins in Java are not supported; remove %s, "+
				"and use the cluster's logins and ACLs for security", class)
		}
	}

	if classes != "" {
		return service.Warning("is ignored, because this registry has no encryption, data contract rules or exporters")
	}
	return nil
}
