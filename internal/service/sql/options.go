package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/settings"
)

// DefaultURL is where a server listens by default.
const DefaultURL = "http://localhost:8088"

// The keys for which a node has defaults of its own.
const (
	KeyRegistryURL = "ksql.schema.registry.url"
	KeyConnectURL  = "ksql.connect.url"
	KeyStateDir    = "ksql.streams.state.dir"
)

// minMemoryBytes is the smallest budget with which a query runs.
const minMemoryBytes = 8 << 20

// Options configure a Service.
type Options struct {
	HTTP     service.HTTPOptions
	Postgres PostgresOptions
	// Client holds the client properties from the server's configuration. The caller merges them into service.Env.Client.
	Client map[string]string
	// Registry holds the URL, the login and the ssl keys of the schema registry, as client.Config.Registry takes them.
	Registry map[string]string
	// ConnectURL is the URL of a Connect worker, or "".
	ConnectURL string
	// Engine has the service id, the settings and the limits.
	Engine engine.Options
	// StateDir holds the local state of persistent queries; "" means a directory in the user's cache. InMemory does without one.
	StateDir string
	InMemory bool
	// PersistentMemoryBytes is the budget of each thread of a persistent query; 0 means the default of package streams.
	PersistentMemoryBytes int64
	// ReplicationFactor is for the command topic, the processing log and internal topics; 0 means a default for each.
	ReplicationFactor int16
	// ProcessingLog is the topic of the processing log.
	ProcessingLog string
	// HidesProcessingLog says that the server declares no stream for it.
	HidesProcessingLog bool
	// AwaitTopic returns nil once a topic exists. With it, the service stays unconnected until somebody uses SQL. It may be nil.
	AwaitTopic func(ctx context.Context, name string) error
	// Warnings are about keys that were ignored.
	Warnings []string
}

// ParseOptions reads properties with the names of ksqlDB's server file. Errors put prefix before a key.
func ParseOptions(properties map[string]string, prefix string) (Options, error) {
	o := Options{Client: map[string]string{}, Registry: map[string]string{}}
	o.Engine = engine.Options{ServiceID: engine.DefaultServiceID, TableCacheBytes: engine.DefaultQueryMemoryBytes, Settings: settings.Settings{}}
	o.Engine.ProcessingLog.Stream = engine.DefaultProcessingLogStream
	o.HTTP = service.HTTPOptions{HTTP2: true, SSL: map[string]string{}, Login: map[string]string{}}
	o.HTTP.Listeners, _ = service.ParseListeners(DefaultURL)
	o.Postgres = PostgresOptions{Addr: defaultPostgresListener, AnyPort: true} // several servers may share a machine
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		if err := o.set(key, strings.TrimSpace(properties[key])); errors.Is(err, errNoEffect) {
			o.Warnings = append(o.Warnings, fmt.Sprintf("%s%s %v", prefix, key, err))
		} else if err != nil {
			errs = append(errs, fmt.Errorf("%s%s: %w", prefix, key, err))
		}
	}
	if len(o.HTTP.SSL) == 0 { // as in ksqlDB, the listeners and the client share the ssl keys
		for key, value := range properties {
			if strings.HasPrefix(key, "ssl.") {
				o.HTTP.SSL[key] = strings.TrimSpace(value)
			}
		}
	}
	if o.Postgres.AnyPort && len(o.HTTP.Listeners) > 0 && o.HTTP.Listeners[0].Port() == "0" { // this server wants no fixed port
		o.Postgres.Addr = "127.0.0.1:0"
	}
	if o.ProcessingLog == "" {
		o.ProcessingLog = o.Engine.ServiceID + "ksql_processing_log"
	}
	return o, errors.Join(errs...)
}

// fitInto derives the limits that depend on the memory budget, which may be nil.
func (o *Options) fitInto(memory *budget.Pool) {
	const (
		tableCacheShare = 4
		catalogShare    = 8
		threadShare     = 64
		maxThreadBytes  = 64 << 20
	)

	if memory == nil {
		return
	}

	e := &o.Engine
	e.Memory = memory
	e.TableCacheBytes = min(e.TableCacheBytes, memory.Limit()/tableCacheShare)
	e.MaxCatalogBytes = memory.Limit() / catalogShare
	e.MaxPersistentQueries = cmp.Or(e.MaxPersistentQueries, int(max(memory.Limit()/minMemoryBytes, 1)))

	threadBytes := min(max(memory.Limit()/threadShare, minMemoryBytes), maxThreadBytes)
	o.PersistentMemoryBytes = cmp.Or(o.PersistentMemoryBytes, threadBytes)
}

var errNoEffect = errors.New("has no effect")

func (o *Options) set(key, value string) (err error) {
	switch key {
	case "listeners":
		o.HTTP.Listeners, err = service.ParseListeners(value)
	case keyPostgresListener:
		o.Postgres, err = parsePostgresListener(value)
	case "ksql.service.id":
		// With query_ in an id, one service could take the internal topics of another for its own.
		if o.Engine.ServiceID = value; !regexp.MustCompile(`^[\w.-]{1,60}$`).MatchString(value) || strings.Contains(value, "query_") {
			return fmt.Errorf("%q cannot be part of a topic's name; use up to 60 letters, digits, dots, dashes and underscores, without query_", value)
		}
	case KeyConnectURL:
		o.ConnectURL = value
		if u, err := url.Parse(value); value != "" && (err != nil || u.Host == "" || u.User != nil || !strings.HasPrefix(u.Scheme, "http")) {
			return errors.New("expected a URL such as http://localhost:8083, without a login; each user's own is sent")
		}
	case KeyStateDir:
		o.StateDir = value
	case "ksql.internal.topic.replicas", "ksql.streams.replication.factor":
		n, err := number(value, 1, math.MaxInt16)
		o.ReplicationFactor = int16(n)
		return err
	case "ksql.logging.processing.topic.name":
		o.ProcessingLog = value
	case "ksql.logging.processing.stream.name":
		o.Engine.ProcessingLog.Stream = strings.ToUpper(value)
	case "ksql.logging.processing.stream.auto.create":
		o.HidesProcessingLog = strings.EqualFold(value, "false")
		if !o.HidesProcessingLog && !strings.EqualFold(value, "true") {
			return fmt.Errorf("%w; it must be true or false", errNoEffect)
		}
	case "klamm.query.memory.bytes":
		o.Engine.QueryMemoryBytes, err = number(value, minMemoryBytes, 1<<50)
	case "klamm.spill.bytes":
		o.Engine.SpillBytes, err = number(value, 0, 1<<60)
		o.Engine.SpillBytes = cmp.Or(o.Engine.SpillBytes, -1)
	case "klamm.spill.dir":
		o.Engine.SpillDir = value
	case "klamm.table.cache.bytes":
		o.Engine.TableCacheBytes, err = number(value, 0, 1<<50)
	case "klamm.total.memory.bytes":
		o.Engine.TotalMemoryBytes, err = number(value, minMemoryBytes, 1<<50)
	case "klamm.persistent.memory.bytes":
		o.PersistentMemoryBytes, err = number(value, minMemoryBytes, 1<<50)
	case "ksql.query.persistent.active.limit":
		n, err := number(value, 1, math.MaxInt32)
		o.Engine.MaxPersistentQueries = int(n)
		return err
	case "authentication.method":
		o.HTTP.RequireLogin = o.HTTP.RequireLogin || !strings.EqualFold(value, "NONE")
	case "ksql.security.extension.class", "ksql.authentication.plugin.class":
		o.HTTP.RequireLogin = o.HTTP.RequireLogin || value != "" // the plugin kept strangers out
		return fmt.Errorf("%w; users log in with the cluster's logins, and its ACLs decide", errNoEffect)
	case "ssl.client.authentication", "ssl.client.auth":
		o.HTTP.RequireLogin = o.HTTP.RequireLogin || strings.EqualFold(value, "REQUIRED") || strings.EqualFold(value, "true")
		return fmt.Errorf("%w; users log in with the cluster's logins", errNoEffect)
	case "ksql.queries.file":
		return errors.New("the server runs no file; remove the key, and run the file once with klamm sql")
	default:
		return o.setPrefixed(key, value)
	}
	return err
}

func (o *Options) setPrefixed(key, value string) error {
	short := strings.TrimPrefix(key, "ksql.streams.")
	isSetting := slices.ContainsFunc(settings.Keys(), func(k settings.Key) bool { return k.Name == settings.Canonical(key) })
	name, isRegistry := client.RegistryProperty(strings.TrimPrefix(key, "ksql."))
	switch {
	case isSetting:
		_, err := o.Engine.Settings.Set(key, value)
		return err
	case isRegistry && strings.HasPrefix(key, "ksql.schema.registry."):
		o.Registry[name] = value
	case strings.HasPrefix(key, "listeners.https."):
		o.HTTP.SSL[strings.TrimPrefix(key, "listeners.https.")] = value
	case strings.HasPrefix(key, "login."):
		o.HTTP.Login[strings.TrimPrefix(key, "login.")] = value
		return client.CheckProperty(strings.TrimPrefix(key, "login."))
	case isConnectionProperty(short):
		o.Client[short] = value
	default:
		return errNoEffect
	}
	return nil
}

func number(value string, lowest, highest int64) (int64, error) {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil || n < lowest || n > highest {
		return 0, fmt.Errorf("%q is not a whole number from %d to %d", value, lowest, highest)
	}
	return n, nil
}
