package registry

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

// DefaultURL is where a registry listens by default.
const DefaultURL = "http://localhost:8081"

// Options configure a Registry.
type Options struct {
	HTTP service.HTTPOptions
	// Client holds the client properties from the registry's configuration. The caller merges them into service.Env.Client.
	Client map[string]string
	// Topic holds the state.
	Topic string
	// ReplicationFactor is for a new topic.
	ReplicationFactor int16
	// Level is the compatibility level that applies where no config sets one.
	Level catalog.Level
	// FixedModes refuses changes of modes.
	FixedModes bool
	// Warnings are about keys that were ignored.
	Warnings []string
}

// withoutEffect are keys of Confluent's registry about its leader election, timeouts, logs and encryption, which this one does not need.
const withoutEffect = `debug host.name inter.instance.protocol inter.instance.listener.name schema.registry.inter.instance.protocol
schema.registry.group.id kafkastore.group.id kafkastore.timeout.ms kafkastore.init.timeout.ms kafkastore.write.max.retries
leader.eligibility master.eligibility leader.connect.timeout.ms leader.read.timeout.ms schema.cache.size schema.cache.expiry.secs
metadata.encoder.secret metadata.encoder.old.secret`

// ParseOptions reads properties with the names of Confluent's schema-registry.properties. Errors put prefix before a key.
func ParseOptions(properties map[string]string, prefix string) (Options, error) {
	o := Options{Client: map[string]string{}, Topic: "_schemas", ReplicationFactor: 3, Level: catalog.Backward}
	o.HTTP.SSL, o.HTTP.Login = map[string]string{}, map[string]string{}
	o.HTTP.Listeners, _ = service.ParseListeners(DefaultURL)
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		switch err := o.set(key, strings.TrimSpace(properties[key])); {
		case errors.Is(err, errUnknownKey):
			o.Warnings = append(o.Warnings, fmt.Sprintf("%s%s is unknown and ignored", prefix, key))
		case errors.Is(err, errIgnoredPlugins):
			o.Warnings = append(o.Warnings, fmt.Sprintf("%s%s is %v", prefix, key, err))
		case err != nil:
			errs = append(errs, fmt.Errorf("%s%s: %w", prefix, key, err))
		}
	}
	if o.HTTP.RequireLogin {
		o.Warnings = append(o.Warnings, prefix+"authentication.method: users log in with the cluster's logins, and its ACLs replace roles")
	}
	return o, errors.Join(errs...)
}

// KnownKey reports whether ParseOptions knows a key.
func KnownKey(key string) bool {
	o, _ := ParseOptions(nil, "")
	return !errors.Is(o.set(key, ""), errUnknownKey)
}

var (
	errUnknownKey     = errors.New("unknown key")
	errIgnoredPlugins = errors.New("ignored, because this registry has no encryption, data contract rules or exporters")
)

func (o *Options) set(key, value string) (err error) {
	switch key {
	case "listeners":
		o.HTTP.Listeners, err = service.ParseListeners(value)
	case "kafkastore.topic":
		if o.Topic = value; value == "" {
			return errors.New("the name is empty; write _schemas")
		}
	case "kafkastore.topic.replication.factor":
		n, err := strconv.ParseInt(value, 10, 16)
		if err != nil || n < 1 {
			return fmt.Errorf("%q is not a number of replicas; write 3", value)
		}
		o.ReplicationFactor = int16(n)
	case "kafkastore.bootstrap.servers":
		o.setBrokers(value)
	case "kafkastore.connection.url":
		return errors.New("the registry does not use ZooKeeper; name the brokers in kafkastore.bootstrap.servers instead")
	case "schema.compatibility.level", "avro.compatibility.level":
		o.Level, err = catalog.ParseLevel(value)
	case "mode.mutability":
		mutable, err := strconv.ParseBool(value)
		if err != nil {
			return fmt.Errorf("%q is not true or false", value)
		}
		o.FixedModes = !mutable
	case "authentication.method":
		o.HTTP.RequireLogin = !strings.EqualFold(value, "NONE")
	case "authentication.realm", "authentication.roles": // the warning about authentication.method covers them
	case "ssl.client.authentication", "ssl.client.auth":
		return o.setClientAuth(value)
	case "resource.extension.class", "schema.registry.resource.extension.class", "rest.servlet.initializor.classes":
		return checkPlugins(value)
	default:
		return o.setPrefixed(key, value)
	}
	return err
}

// optionalPlugins add features whose requests this registry refuses by name. Confluent's sample file has the first.
const optionalPlugins = `io.confluent.dekregistry.DekRegistryResourceExtension
io.confluent.kafka.schemaregistry.rulehandler.RuleSetResourceExtension io.confluent.schema.exporter.SchemaExporterResourceExtension`

// checkPlugins refuses other plugins, because one of them may be what keeps strangers out.
func checkPlugins(classes string) error {
	for class := range strings.SplitSeq(classes, ",") {
		if class = strings.TrimSpace(class); class != "" && !slices.Contains(strings.Fields(optionalPlugins), class) {
			return fmt.Errorf("plugins in Java are not supported; remove %s, and use the cluster's logins and ACLs for security", class)
		}
	}
	if classes != "" {
		return errIgnoredPlugins
	}
	return nil
}

func (o *Options) setPrefixed(key, value string) error {
	switch prefix, rest, _ := strings.Cut(key, "."); {
	case slices.Contains(strings.Fields(withoutEffect), key):
	case prefix == "kafkastore" && client.KnownProperty(rest):
		o.Client[rest] = value
	case prefix == "login":
		o.HTTP.Login[rest] = value
		return client.CheckProperty(rest)
	case prefix == "ssl" && slices.ContainsFunc(auth.ConfigKeys(), func(k config.Key) bool { return k.Name == key }):
		o.HTTP.SSL[key] = value
	default:
		return errUnknownKey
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

func (o *Options) setClientAuth(value string) error {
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
