// Package admin reports on a node: it serves the pages of the admin listener, and collects the metrics that are computed
// for each scrape.
package admin

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/lag"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/server"
	"github.com/klamm/klamm/internal/broker/telemetry"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/process/httpserver"
	"github.com/klamm/klamm/internal/process/logging"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// ErrListener is wrapped by errors of nodes that cannot start because of their admin listener.
var ErrListener = errors.New("the admin listener could not start")

// Options are what an Admin needs before the node has a cluster.
type Options struct {
	Config *nodeconfig.Config
	// Listen opens the socket, like net.Listen.
	Listen  func(network, addr string) (net.Listener, error)
	Loggers *logging.Loggers
	// Registerer holds the series of /metrics. If there is an admin listener, it must also be a prometheus.Gatherer.
	Registerer prometheus.Registerer
	// Logins are those of the node's SASL listeners. If there are none, clients log in with a password in Credentials.
	Logins      []*sasl.Listener
	Credentials Credentials
	// Joining returns what a node without a cluster is waiting for, or nil.
	Joining func() *string
	// Warnings returns problems that /readyz lists, although they leave the node ready.
	Warnings func() []string
	// Started is when the node was created.
	Started time.Time
}

// Components are the parts of a node that pages and metrics report on.
type Components struct {
	ClusterID  string
	Feed       *feed.Feed
	Quorum     *quorum.Quorum
	Replicas   *replica.Set
	Groups     *coordinator.Groups
	Delivery   *delivery.Set
	Lag        *lag.Surveyor
	Telemetry  *telemetry.Manager
	Server     *server.Server
	Authorizer auth.Authorizer
	// LogDirs are the directories in log.dirs. AllDirs also has the directory of the metadata log.
	LogDirs, AllDirs []*commitlog.Dir
	// Certificates are those of the TLS listeners, by listener name.
	Certificates map[string]*auth.TLS
	// Registering returns why the broker could not register yet, or nil.
	Registering func() *string
}

// Admin reports on a node. It registers the node's metrics even if there is no admin listener.
type Admin struct {
	o           Options
	server      *httpserver.Server // nil without an admin listener
	certificate *auth.TLS          // nil unless clients authenticate over TLS
	readiness   *readiness

	components       atomic.Pointer[Components] // nil until Attach
	detail, clients  http.Handler               // set before components
	uncleanElections atomic.Int64               // while this node was the active controller
}

// Open opens the admin listener, if the node has one. Call it early, so that it can report on a node that is still starting.
func Open(o Options) (*Admin, error) {
	a := &Admin{o: o}
	a.readiness = &readiness{cfg: o.Config, components: &a.components, joining: o.Joining, warnings: o.Warnings}
	if o.Config.AdminListener != "" {
		if err := a.listen(); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// Attach registers the node's metrics and enables the pages that need its components.
func (a *Admin) Attach(c Components) {
	partitions := &partitionTable{replicas: c.Replicas, feed: c.Feed, quorum: c.Quorum}
	groups := &groupTable{offsets: c.Groups.ConsumerOffsets, survey: c.Lag.Groups}
	queues := &queueTable{names: c.Delivery.Queues, survey: c.Lag.Queues}
	node := &nodeCollector{
		Components: &c, cfg: a.o.Config, readiness: a.readiness, adminCertificate: a.certificate,
		groups: groups, uncleanElections: &a.uncleanElections, idle: idleShare{at: a.o.Started, share: -1},
	}
	a.o.Registerer.MustRegister(node, fewSeries{partitions}, fewSeries{groups}, fewSeries{queues}, &clientsCollector{c.Server})
	detail := prometheus.NewRegistry()
	detail.MustRegister(c.Telemetry.Pushed())
	a.detail, a.clients = detailPage(detail, partitions, groups, queues), clientsPage{a.o.Config.NodeID, &c}
	a.components.Store(&c)
}

// Observe counts unclean elections. Only the active controller does, so that a sum over all nodes has each of them once.
func (a *Admin) Observe(delta *metadata.Delta, _ *metadata.Image) {
	c := a.components.Load()
	if c == nil || !c.Quorum.Leading() {
		return
	}

	for _, t := range delta.Changed {
		for _, i := range t.Partitions {
			if int(i) < len(t.Before.Partitions) && t.After.Partitions[i].UncleanEpoch > t.Before.Partitions[i].UncleanEpoch {
				a.uncleanElections.Add(1)
			}
		}
	}
}

// SetPhase sets the phase that /readyz and the metrics report.
func (a *Admin) SetPhase(p Phase) { a.readiness.current.Store(int32(p)) }

// Run serves the admin listener until ctx ends. It returns at once if there is none.
func (a *Admin) Run(ctx context.Context) error {
	if a.server == nil {
		return nil
	}
	return a.server.Run(ctx)
}

// Addr returns the address (host:port) of the admin listener, or "" if there is none.
func (a *Admin) Addr() string {
	if a.server == nil {
		return ""
	}
	return a.server.Addr().String()
}

// URL returns the URL of the admin listener, or "" if there is none.
func (a *Admin) URL() string {
	switch {
	case a.server == nil:
		return ""
	case nodeconfig.Listener{Protocol: a.o.Config.AdminProtocol}.TLS():
		return "https://" + a.Addr()
	}
	return "http://" + a.Addr()
}

func (a *Admin) listen() error {
	cfg, log := a.o.Config, a.o.Loggers.Logger("node")
	gatherer, ok := a.o.Registerer.(prometheus.Gatherer)
	if !ok {
		return errors.New("admin.listener needs a metrics registry that is also a prometheus.Gatherer")
	}
	certificate, guard, err := a.secure()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrListener, err)
	}
	o := httpserver.Options{Name: "the node", Addr: cfg.AdminListener, Listen: a.o.Listen, Guard: guard, Logger: log}
	if certificate != nil {
		o.TLS = certificate.Server()
	}
	s, err := httpserver.Listen(o)
	switch {
	case err != nil && cfg.AdminOptional:
		log.Warn("starting without the admin listener; choose another address in admin.listener",
			"event", "admin_listener_missing", "address", cfg.AdminListener, "error", err)
		return nil
	case err != nil:
		return fmt.Errorf("%w on %s: %w; choose another address in admin.listener, or leave it empty for none",
			ErrListener, cfg.AdminListener, err)
	}
	a.server = s
	if !cfg.AdminFollowsCluster { // otherwise probes need no login, even for their reasons
		a.readiness.guard = guard
	}
	if guard != nil {
		a.certificate = certificate
	}
	s.Handle("GET /readyz", a.readiness)
	// If a metric fails, the others are still served.
	s.Handle("GET /metrics", promhttp.HandlerFor(gatherer, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}))
	s.Handle("GET /metrics/detail", a.onceAttached(&a.detail))
	s.Handle("GET /clients", a.onceAttached(&a.clients))
	s.Handle("GET /debug/logs", a.o.Loggers.Recent())
	return nil
}

// onceAttached serves a page that Attach creates.
func (a *Admin) onceAttached(page *http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.components.Load() == nil {
			http.Error(w, "the node is starting", http.StatusServiceUnavailable)
			return
		}
		(*page).ServeHTTP(w, r)
	})
}
