// Package service has what the servers beside the broker share: their environment, their HTTP listeners, and the rule for when
// they require a login. A service is a client of the cluster, so it works with Apache Kafka too.
package service

import (
	"log/slog"
	"net"

	"github.com/prometheus/client_golang/prometheus"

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
	// Logger receives the service's events.
	Logger *slog.Logger
	// Metrics receives the service's metrics.
	Metrics *prometheus.Registry
	// Memory is the budget that all services of the process share. If it is nil, memory has no limit.
	Memory *budget.Pool
}
