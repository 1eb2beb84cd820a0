package sql

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/settings"
)

// streamsPrefix may come before a setting or a client property.
const streamsPrefix = "ksql.streams."

// noEffect is the warning about a key that is ignored, or its beginning.
const noEffect service.Warning = "has no effect"

// Keys returns the keys that ParseOptions reads.
func Keys() service.Keys { return newOptions().keys() }

func (o *Options) keys() service.Keys {
	const why = "the cluster authenticates users; a value that asks for authentication makes it required"

	return slices.Concat(
		o.serverKeys(),
		o.topicKeys(),
		o.compatibilityKeys(),
		o.memoryKeys(),
		client.Map(settings.Keys(), o.settingKey),
		service.ClientKeys("", isConnectionProperty, service.SetEntry(o.Client, "")),
		service.KeysWithoutEffect("ksql.security.extension.class ksql.authentication.plugin.class", why, o.setPlugin),
		service.KeysWithoutEffect("ssl.client.authentication ssl.client.auth", why, o.setClientAuth),
	)
}

func (o *Options) serverKeys() service.Keys {
	return service.Keys{
		o.HTTP.ListenersKey(DefaultURL),
		{
			Name: "ksql.advertised.listener", Allowed: "a URL such as https://sql-1.example.com:8088",
			Doc: "Where other SQL servers reach this one, to read the materialized views that it runs. " +
				"By default the first listener, with the machine's address, or for https its name, " +
				"if that listens on all interfaces.",
			Set: service.SetParsed(&o.AdvertisedURL, parseAdvertisedURL),
		},
		o.HTTP.LoginKeys(),
		o.HTTP.SSLKeys("One of Kafka's ssl settings, for the certificate of the https listeners. By default, ssl.*."),
		{
			Name: keyPostgresListener, Default: defaultPostgresListener,
			Allowed: "HOST:PORT, or nothing to turn it off",
			Doc: "The address of the Postgres protocol. " +
				"If it is not set and the port is in use, a free one is taken.",
			Set: service.SetParsed(&o.Postgres, parsePostgresListener),
		},
		{
			Name: "ksql.service.id", Default: engine.DefaultServiceID,
			Allowed: "up to 60 letters, digits, dots, dashes and underscores, without query_",
			Doc:     "Servers with the same id share their streams, tables and queries.",
			Set:     service.SetParsed(&o.Engine.ServiceID, parseServiceID),
		},
		{
			Name: KeyRegistryURL, Kind: config.List,
			Doc: "The schema registry for AVRO, JSON_SR and PROTOBUF. By default, the one in the same process.",
			Set: o.setRegistryProperty,
		},
		{
			Name: "ksql.schema.registry.*", Includes: service.IsRegistryKey, Members: client.PropertyNames,
			Doc: "An ssl setting or credentials for the schema registry.",
			Set: o.setRegistryProperty,
		},
		{
			Name: KeyConnectURL,
			Doc:  "The Connect worker for CREATE CONNECTOR and the like. By default, the one in the same process.",
			Set:  service.SetParsed(&o.ConnectURL, parseConnectURL),
		},
		{
			Name: KeyStateDir,
			Doc: "The local state of persistent queries. Each server needs its own. " +
				"By default, klamm-sql/PORT in the user's cache.",
			Set: service.SetText(&o.StateDir),
		},
	}
}

func (o *Options) topicKeys() service.Keys {
	setReplicas := setNumber(&o.ReplicationFactor, 1, math.MaxInt16)

	return service.Keys{
		{
			Name: "ksql.internal.topic.replicas", Kind: config.Short, Allowed: "1 or more",
			Doc: "The replicas of the server's topics. " +
				"By default, up to 3 for the command topic, and the brokers' default for others.",
			Set: setReplicas,
		},
		{
			Name: "ksql.streams.replication.factor", Kind: config.Short, Allowed: "1 or more",
			Doc: "Another name of ksql.internal.topic.replicas.",
			Set: setReplicas,
		},
		{
			Name: "ksql.logging.processing.topic.name",
			Doc:  "The topic of the processing log. By default, the service id followed by ksql_processing_log.",
			Set:  service.SetText(&o.ProcessingLog),
		},
		{
			Name: "ksql.logging.processing.stream.auto.create", Kind: config.Boolean, Default: "true", Since: "0.5",
			Doc: "Whether the server declares a stream for the processing log.",
			Set: func(_, value string) error {
				o.HidesProcessingLog = strings.EqualFold(value, "false")
				if !o.HidesProcessingLog && !strings.EqualFold(value, "true") {
					return noEffect + "; it must be true or false"
				}
				return nil
			},
		},
		{
			Name: "ksql.logging.processing.stream.name", Default: engine.DefaultProcessingLogStream, Since: "0.5",
			Doc: "The name of that stream.",
			Set: func(_, value string) error {
				o.Engine.ProcessingLog.Stream = strings.ToUpper(value)
				return nil
			},
		},
	}
}

// compatibilityKeys are the keys that only a file written for ksqlDB needs.
func (o *Options) compatibilityKeys() service.Keys {
	return service.Keys{
		{
			Name: "authentication.method", Default: "NONE",
			Doc: "With any value other than NONE, " +
				"the server refuses to start unless the brokers can authenticate its users.",
			Set: func(_, value string) error {
				o.HTTP.RequireLogin = o.HTTP.RequireLogin || !strings.EqualFold(value, "NONE")
				return nil
			},
		},
		{
			Name: "ksql.queries.file", Allowed: "nothing",
			Doc: "Refused, because the server runs no file. Run it once with klamm sql.",
			Set: service.Refuse("the server runs no file; remove the key, and run the file once with klamm sql"),
		},
		{
			Name:     streamsPrefix + "*",
			Includes: func(rest string) bool { return isSetting(rest) || isConnectionProperty(rest) },
			Members:  func() []string { return append(settingNames(), client.PropertyNames()...) },
			Doc:      "A setting or a client property, with the prefix that ksqlDB allows.",
			Set: func(name, value string) error {
				property := strings.TrimPrefix(name, streamsPrefix)
				if !isConnectionProperty(property) {
					return o.setSetting(name, value)
				}

				o.Client[property] = value
				return nil
			},
		},
	}
}

func (o *Options) memoryKeys() service.Keys {
	const maxMemoryBytes = 1 << 50
	enough := fmt.Sprintf("%d or more", minMemoryBytes)
	usual := strconv.Itoa(engine.DefaultQueryMemoryBytes)

	return service.Keys{
		{
			Name: "klamm.query.memory.bytes", Kind: config.Long, Default: usual, Allowed: enough,
			Doc: "The memory for the rows that one pull query holds. Sorts, groups and joins use the disk for more.",
			Set: setNumber(&o.Engine.QueryMemoryBytes, minMemoryBytes, maxMemoryBytes),
		},
		{
			Name: "klamm.total.memory.bytes", Kind: config.Long, Allowed: enough,
			Doc: "The memory for all pull and push queries together. By default, four times klamm.query.memory.bytes.",
			Set: setNumber(&o.Engine.TotalMemoryBytes, minMemoryBytes, maxMemoryBytes),
		},
		{
			Name: "klamm.spill.bytes", Kind: config.Long, Default: strconv.FormatInt(engine.DefaultSpillBytes, 10),
			Allowed: "0 or more", Since: "0.5",
			Doc: "The disk space for the rows of all pull queries that exceed their memory. With 0, such queries fail.",
			Set: func(_, value string) error {
				bytes, err := parseNumber(value, 0, 1<<60)
				o.Engine.SpillBytes = cmp.Or(bytes, -1) // to the engine, 0 means the default
				return err
			},
		},
		{
			Name: "klamm.spill.dir", Since: "0.5",
			Doc: "The directory for the files within klamm.spill.bytes. By default, ksql.streams.state.dir.",
			Set: service.SetText(&o.Engine.SpillDir),
		},
		{
			Name: "klamm.table.cache.bytes", Kind: config.Long, Default: usual, Allowed: "0 or more",
			Doc: "The copies of tables that answer lookups by key, up to a quarter of the memory budget. " +
				"The brokers search the tables that do not fit.",
			Set: setNumber(&o.Engine.TableCacheBytes, 0, maxMemoryBytes),
		},
		{
			Name: "klamm.persistent.memory.bytes", Kind: config.Long, Allowed: enough,
			Doc: "The memory of each thread of a persistent query. " +
				"By default, a 64th of the memory budget, from 8 to 64 MiB.",
			Set: setNumber(&o.PersistentMemoryBytes, minMemoryBytes, maxMemoryBytes),
		},
		{
			Name: "ksql.query.persistent.active.limit", Kind: config.Int, Allowed: "1 or more", Since: "0.5",
			Doc: "The most threads of persistent queries in the service. " +
				"By default, one for each 8 MiB of the memory budget.",
			Set: setNumber(&o.Engine.MaxPersistentQueries, 1, math.MaxInt32),
		},
	}
}

// settingKey declares a setting as the server's default for statements.
func (o *Options) settingKey(s settings.Key) service.Key {
	key := service.Key{
		Name:            s.Name,
		Default:         s.Default,
		ImplicitDefault: true,
		Allowed:         strings.Join(s.Values, ", "),
		Since:           s.Since,
		IsAlias:         func(name string) bool { return settings.Canonical(name) == s.Name },
		Doc:             s.Doc + " SET overrides it.",
		Set:             o.setSetting,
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

// setSetting takes a setting in any spelling that SET allows, and warns of other names.
func (o *Options) setSetting(name, value string) error {
	if !isSetting(name) {
		return noEffect
	}

	_, err := o.Engine.Settings.Set(name, value)
	return err
}

func (o *Options) setRegistryProperty(name, value string) error {
	short, _ := client.RegistryProperty(strings.TrimPrefix(name, "ksql."))
	o.Registry[short] = value
	return nil
}

func (o *Options) setPlugin(_, class string) error {
	o.HTTP.RequireLogin = o.HTTP.RequireLogin || class != "" // the plugin kept strangers out
	return noEffect + "; users log in with the cluster's logins, and its ACLs decide"
}

func (o *Options) setClientAuth(_, value string) error {
	required := strings.EqualFold(value, "REQUIRED") || strings.EqualFold(value, "true")
	o.HTTP.RequireLogin = o.HTTP.RequireLogin || required
	return noEffect + "; users log in with the cluster's logins"
}

func setNumber[T int | int16 | int64](option *T, lowest, highest int64) service.Setter {
	return func(_, value string) error {
		n, err := parseNumber(value, lowest, highest)
		*option = T(n)
		return err
	}
}

func parseNumber(value string, lowest, highest int64) (int64, error) {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < lowest || n > highest {
		return 0, fmt.Errorf("%q is not a whole number from %d to %d", value, lowest, highest)
	}
	return n, nil
}

func parseServiceID(id string) (string, error) {
	// With query_ in an id, one service could take the internal topics of another for its own.
	if !regexp.MustCompile(`^[\w.-]{1,60}$`).MatchString(id) || strings.Contains(id, "query_") {
		return "", fmt.Errorf("%q cannot be part of a topic's name; "+
			"use up to 60 letters, digits, dots, dashes and underscores, without query_", id)
	}
	return id, nil
}

func parseConnectURL(text string) (string, error) {
	u, err := url.Parse(text)
	if text != "" && (err != nil || u.Host == "" || u.User != nil || !strings.HasPrefix(u.Scheme, "http")) {
		return "", errors.New("expected a URL such as http://localhost:8083, without a login; each user's own is sent")
	}
	return text, nil
}

func isSetting(name string) bool {
	return slices.Contains(settingNames(), settings.Canonical(name))
}

func settingNames() []string {
	return client.Map(settings.Keys(), func(k settings.Key) string { return k.Name })
}

// isConnectionProperty reports whether the server takes a client property for its own connection.
func isConnectionProperty(name string) bool {
	secures := name == "security.protocol" || strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.")
	return (secures || name == "bootstrap.servers") && client.KnownProperty(name)
}
