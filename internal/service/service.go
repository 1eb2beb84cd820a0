package service

import (
	"context"
	"log/slog"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/process/budget"
)

// Env is what a service gets from the process that runs it.
type Env struct {
	// Client holds the client properties of the service's own connection to the cluster.
	Client map[string]string
	// Secret resolves passwords and tokens in Client that refer to something else, such as a file. It may be nil.
	Secret func(string) (string, error)
	// Listen opens a socket like net.Listen.
	Listen func(network, addr string) (net.Listener, error)
	// Dial, if it is not nil, replaces the network between a SQL server, a registry or a scheduler and the cluster.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Logger receives the service's events.
	Logger *slog.Logger
	// Metrics receives the service's metrics.
	Metrics Metrics
	// Memory is the budget that all services of the process share. If it is nil, memory has no limit.
	Memory *budget.Pool
	// Health is what /healthz reports. If it is nil, there is no such page.
	Health *Monitor
	// HasTopic is set if the cluster is the node in this process, and health checks can ask it without a connection.
	HasTopic func(name string) bool
	// AwaitIncarnation is set if the cluster is the node in this process. It returns the cluster's incarnation once that
	// differs from known, or at once if known is nil. It fails only if ctx ends or the node stops.
	AwaitIncarnation func(ctx context.Context, known *incarnation.Info) (incarnation.Info, error)
}

// Metrics are the metrics of a process. A *prometheus.Registry has its methods.
type Metrics interface {
	prometheus.Registerer
	prometheus.Gatherer
}

// Endpoint is an address at which a service listens.
type Endpoint struct {
	// Name is its field in the event ready, and Label what klamm dev prints before it.
	Name, Label string
	// URL is "" if it is turned off.
	URL string
}
