// Package restproxy produces and consumes records over HTTP. It has the routes of Confluent's REST Proxy v2 and of v3's produce,
// server-sent events, WebSockets, and acknowledgements for share groups. Each request reaches the brokers with its caller's
// login.
//
// A feed reads partitions for consumer instances and for streams alike. It moves a position only after the record was written to
// the client. In a consumer group, the member only receives the assignment and commits, so a client that does not poll holds up
// no rebalance.
package restproxy

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
)

// The limits of one server. Those for a user apply only if there are logins.
const (
	// maxBodyBytes limits a request, a record in a stream of v3, and a message on a WebSocket.
	maxBodyBytes = 8 << 20

	maxInstances        = 1000
	maxInstancesPerUser = 100
	// maxStreams leaves half of a listener's requests for others.
	maxStreams        = 512
	maxStreamsPerUser = 100

	// clientBytes is the approximate memory of a Kafka client that holds no records.
	clientBytes = 256 << 10
)

// Service is a REST proxy for one cluster.
type Service struct {
	o      Options
	env    service.Env
	logins *access.Logins // nil if anybody may use it
	config *client.Config // nil if there are logins
	http   *service.HTTP
	routes func() http.Handler

	sessions  *sessions
	instances *instances
	streams   *quota
	metrics   metrics

	// running ends when the service stops. The HTTP server does not end the requests that have become WebSockets.
	running context.Context
	stop    context.CancelFunc
}

// New opens the listeners of a REST proxy. It connects to the cluster on the first request.
func New(o Options, env service.Env) (*Service, error) {
	env.Client = withProducerDefaults(env.Client)
	logins, err := o.HTTP.Logins(env)
	if err != nil {
		return nil, err
	}
	if logins != nil && client.HasRegistryLogin(o.Registry) {
		return nil, errors.New("all users would share the login for the schema registry; remove it, and each user's own is sent")
	}

	s := &Service{
		o:         o,
		env:       env,
		logins:    logins,
		sessions:  newSessions(env.Memory),
		instances: newInstances(o.InstanceTimeout, env.Logger),
		streams:   newQuota("streams", maxStreams, maxStreamsPerUser),
	}
	s.routes = sync.OnceValue(s.newRoutes)
	if logins == nil {
		if s.config, err = client.NewConfig(env.Client, env.Secret); err != nil {
			return nil, err
		}
	}

	if s.http, err = service.Listen("the REST proxy", o.HTTP, env, logins, s); err != nil {
		return nil, err
	}
	s.running, s.stop = context.WithCancel(context.Background())
	s.metrics = newMetrics(env.Metrics, s.instances.quota, s.streams)
	return s, nil
}

// URL returns the URL at which this machine reaches the proxy.
func (s *Service) URL() string { return s.http.URL() }

// RequiresLogin reports whether users have to log in.
func (s *Service) RequiresLogin() bool { return s.logins != nil }

// Load returns nil, because a proxy stores nothing.
func (s *Service) Load(context.Context) error { return nil }

// Health returns why the proxy cannot reach the cluster, or nil.
func (s *Service) Health(ctx context.Context) *service.Problem {
	return s.env.Reach(ctx, s.logins, s.config)
}

// Run serves until ctx ends. Then its consumer instances leave their groups.
func (s *Service) Run(ctx context.Context) {
	context.AfterFunc(ctx, s.stop)
	s.http.Run(ctx)

	s.instances.close()
	s.sessions.close()
}

// ServeHTTP serves the API.
func (s *Service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")

	if s.admitOrigin(w, r) {
		s.routes().ServeHTTP(w, r)
	}
}

// withProducerDefaults returns client properties that neither delay nor compress records, unless they ask for it.
func withProducerDefaults(configured map[string]string) map[string]string {
	properties := map[string]string{}
	if configured["compression.codec"] == "" {
		properties["compression.type"] = "none"
	}
	if configured["queue.buffering.max.ms"] == "" {
		properties["linger.ms"] = "0"
	}

	maps.Copy(properties, configured)
	return properties
}
