package sql

import (
	"cmp"
	"context"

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
	// AdvertisedURL is where other servers reach this one, or "" to derive it from the first listener.
	AdvertisedURL string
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

func newOptions() *Options {
	o := &Options{
		HTTP:     service.NewHTTPOptions(),
		Client:   map[string]string{},
		Registry: map[string]string{},
		Engine:   engine.Options{Settings: settings.Settings{}},
	}
	o.HTTP.HTTP2 = true
	return o
}

// ParseOptions reads properties with the names of ksqlDB's server file. Errors put prefix before a key.
func ParseOptions(properties map[string]string, prefix string) (Options, error) {
	o := newOptions()
	keys := o.keys()
	keys.SetDefaults()
	o.Postgres.AnyPort = true // unless the key is set, because several servers may share a machine

	warnings, err := keys.Parse(properties, prefix, o.setSetting)
	o.Warnings = warnings

	o.HTTP.InheritSSL(properties)                                                             // as in ksqlDB
	if o.Postgres.AnyPort && len(o.HTTP.Listeners) > 0 && o.HTTP.Listeners[0].Port() == "0" { // this server wants no fixed port
		o.Postgres.Addr = "127.0.0.1:0"
	}
	if o.ProcessingLog == "" {
		o.ProcessingLog = o.Engine.ServiceID + "ksql_processing_log"
	}

	return *o, err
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
	// Without any cache, the engine would not ask the brokers for keys either.
	e.TableCacheBytes = max(min(e.TableCacheBytes, memory.Limit()/tableCacheShare), 1)
	e.MaxCatalogBytes = memory.Limit() / catalogShare
	e.MaxPersistentQueries = cmp.Or(e.MaxPersistentQueries, int(max(memory.Limit()/minMemoryBytes, 1)))

	threadBytes := min(max(memory.Limit()/threadShare, minMemoryBytes), maxThreadBytes)
	o.PersistentMemoryBytes = cmp.Or(o.PersistentMemoryBytes, threadBytes)
}
