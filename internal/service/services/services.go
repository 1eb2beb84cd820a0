// Package services is the table of the services that Klamm has. klamm dev, klamm server and each klamm NAME serve start them from
// it, and klamm config explain reads their keys from it.
//
// To add a service, give it a row in All, and put its name into nodeconfig.ServiceNames. It then has its keys in a node's file,
// /healthz and /metrics, and a place in klamm cluster health. If it has state or jobs, make it a Reporter.
package services

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/connect"
	"github.com/klamm/klamm/internal/service/console"
	"github.com/klamm/klamm/internal/service/mirror"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/service/restproxy"
	"github.com/klamm/klamm/internal/service/scheduler"
	"github.com/klamm/klamm/internal/service/sql"
)

// The names of the services.
const (
	Registry  = "registry"
	Connect   = "connect"
	SQL       = "sql"
	Scheduler = "scheduler"
	Mirror    = "mirror"
	Console   = "console"
	REST      = "rest"
)

// HTTPSPrefix is where most services take the certificate of their listeners.
const HTTPSPrefix = "listeners.https."

// Kind is a row of the table.
type Kind struct {
	// Name is the service's name in klamm.services, in the prefix of its keys, and in logs and metrics.
	Name string
	// Title is what messages call it, and Label what klamm dev prints before its URL.
	Title, Label string
	// Since is the release that added it.
	Since string
	// DefaultURL is where it listens by default, or "".
	DefaultURL string
	// ClientPrefix comes before the client properties of its own connection, and TLSPrefix before the ssl keys of its listeners.
	ClientPrefix, TLSPrefix string
	// UsersOnly says that it connects only with its users' logins, and needs none of its own.
	UsersOnly bool
	// ProcessesRecords says that it allocates much and keeps little.
	ProcessesRecords bool
	// Stateless says that it keeps nothing that a restore of the cluster outdates, so that it need not start again.
	Stateless bool
	// Keys explains its keys.
	Keys func() service.Keys

	// defaults returns the values that a node gives to keys that are not set. It may be nil.
	defaults func(*Node) map[string]string
	parse    func(properties map[string]string, prefix string, p Process) (*Config, error)
}

// All returns the services in the order in which they start. Each may use those before it.
func All() []Kind {
	return []Kind{
		{
			Name:         Registry,
			Title:        "the schema registry",
			Label:        "Schemas",
			Since:        "0.4",
			DefaultURL:   registry.DefaultURL,
			ClientPrefix: "kafkastore.",
			Keys:         registry.Keys,
			parse:        parseRegistry,
		},
		{
			Name:             Connect,
			Title:            "the Connect worker",
			Label:            "Connect",
			Since:            "0.4",
			DefaultURL:       connect.DefaultURL,
			TLSPrefix:        HTTPSPrefix,
			ProcessesRecords: true,
			Keys:             connect.Keys,
			defaults:         connectDefaults,
			parse:            parseConnect,
		},
		{
			Name:             SQL,
			Title:            "the SQL server",
			Label:            "SQL",
			Since:            "0.4",
			DefaultURL:       sql.DefaultURL,
			TLSPrefix:        HTTPSPrefix,
			ProcessesRecords: true,
			Keys:             sql.Keys,
			defaults:         sqlDefaults,
			parse:            parseSQL,
		},
		{
			Name:      Scheduler,
			Title:     "the scheduler",
			Label:     "Scheduler",
			Since:     "0.5",
			TLSPrefix: HTTPSPrefix,
			Keys:      scheduler.Keys,
			parse:     parseScheduler,
		},
		{
			Name:      Mirror,
			Title:     "the mirror service",
			Label:     "Mirror",
			Since:     "0.6",
			TLSPrefix: HTTPSPrefix,
			Keys:      mirror.Keys,
			defaults:  mirrorDefaults,
			parse:     parseMirror,
		},
		{
			Name:       Console,
			Title:      "the console",
			Label:      "Console",
			Since:      "0.4",
			DefaultURL: console.DefaultURL,
			TLSPrefix:  HTTPSPrefix,
			UsersOnly:  true,
			Stateless:  true,
			Keys:       console.Keys,
			defaults:   consoleDefaults,
			parse:      parseConsole,
		},
		// It comes after the older services, so that klamm dev can still give one of them port 8082.
		{
			Name:             REST,
			Title:            "the REST proxy",
			Label:            "REST",
			Since:            "0.5",
			DefaultURL:       restproxy.DefaultURL,
			TLSPrefix:        HTTPSPrefix,
			UsersOnly:        true,
			ProcessesRecords: true,
			Keys:             restproxy.Keys,
			defaults:         restDefaults,
			parse:            parseREST,
		},
	}
}

// Names returns the names of all services.
func Names() (names []string) {
	for _, k := range All() {
		names = append(names, k.Name)
	}
	return names
}

// Named returns the row of a service, which must exist.
func Named(name string) Kind {
	return All()[slices.Index(Names(), name)]
}

// Prefix returns what the service's keys begin with in a node's file.
func (k Kind) Prefix() string { return "klamm." + k.Name + "." }

// Key returns the key with a name, or else the narrowest family that includes it.
func (k Kind) Key(name string) (service.Key, bool) { return k.Keys().Explaining(name) }

// Parse reads the service's properties, whose names have no prefix. It opens nothing.
func (k Kind) Parse(properties map[string]string, p Process) (*Config, error) {
	prefix := ""
	if p.Node != nil {
		prefix = k.Prefix()
	}

	if p.Node != nil && k.defaults != nil {
		configured := properties
		properties = k.defaults(p.Node)
		maps.Copy(properties, configured)
	}

	c, err := k.parse(properties, prefix, p)
	if err != nil {
		return nil, err
	}
	if p.Node != nil && c.Client["bootstrap.servers"] == "" { // otherwise it may serve another cluster
		c.node = reports.NodeInstance(p.Node.ID)
	}

	c.HTTP.InheritSSL(properties)
	if p.Node != nil {
		c.HTTP.InheritSSL(p.Node.Certificate)
	}

	c.Kind = k
	c.HTTP.Insecure = p.Insecure
	c.HTTP.AnyPort = p.Node != nil && p.Node.Dev && k.HasDefaultPort(c.HTTP.Listeners)
	return c, nil
}

// HasDefaultPort reports whether a listener has the port of DefaultURL.
func (k Kind) HasDefaultPort(listeners []*url.URL) bool {
	return slices.ContainsFunc(listeners, func(u *url.URL) bool { return strings.HasSuffix(k.DefaultURL, ":"+u.Port()) })
}

// Service is what each service implements.
type Service interface {
	// URL returns the URL at which this machine reaches it, or "" if it has no listeners.
	URL() string
	// RequiresLogin reports whether users have to log in.
	RequiresLogin() bool
	// Run serves until ctx ends.
	Run(ctx context.Context)
	// Load returns once it can serve requests without delay. It needs Run.
	Load(ctx context.Context) error
	// Health returns why it cannot do its work, or nil. It needs Run, and must not make an unused service create anything.
	Health(ctx context.Context) *service.Problem
}
