package services

import (
	"cmp"
	"context"
	"net"
	"net/url"
	"os"

	"github.com/klamm/klamm/internal/client/reports"
)

// Reporter is a Service with state or jobs. The others have no login of their own, and nothing to say that /healthz lacks.
type Reporter interface {
	// Report is a service.Describe.
	Report() (report reports.Report, used bool)
}

// publish writes the instance's reports until ctx ends. They continue across a restore of the cluster.
func (i *Instance) publish(ctx context.Context) {
	if _, ok := i.Service().(Reporter); !ok {
		return
	}

	config, err := i.clientConfig()
	if err != nil {
		return // the service could not have been opened
	}

	describe := func() (reports.Report, bool) { return i.Service().(Reporter).Report() }
	i.Health.Publish(ctx, reports.NewWriter(config, i.Kind.Name, i.name()), describe)
}

// name returns what reports call the instance. It stays the same after a restart, so that the new report replaces the old one.
func (i *Instance) name() string {
	if i.config.node != "" {
		return i.config.node
	}

	host, _ := os.Hostname()
	host = cmp.Or(host, "localhost")
	if u, err := url.Parse(i.Service().URL()); err == nil && u.Port() != "" {
		return net.JoinHostPort(host, u.Port())
	}
	return host
}
