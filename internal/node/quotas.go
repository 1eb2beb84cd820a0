package node

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/api"
	"github.com/klamm/klamm/internal/broker/server"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/quota"
)

// lookupTimeout is how long the addresses of a host with a quota may take to look up.
const lookupTimeout = 2 * time.Second

// quotas applies the quotas in the metadata to the requests and connections of clients. Hosts can have quotas by name. Nothing
// waits while their addresses are looked up: until then, the addresses found last count.
type quotas struct {
	log    *slog.Logger
	lookup func(ctx context.Context, host string) ([]string, error)
	apply  func(*quota.Quotas)
	ask    chan struct{} // has an element if there are names to look up

	mu        sync.Mutex
	image     *metadata.Image
	addresses map[string][]string // by host, for each name that has a quota
}

func newQuotas(log *slog.Logger, apply func(*quota.Quotas)) *quotas {
	return &quotas{log: log, lookup: net.DefaultResolver.LookupHost, apply: apply, ask: make(chan struct{}, 1)}
}

// Observe implements feed.Observer.
func (q *quotas) Observe(delta *metadata.Delta, image *metadata.Image) {
	if !delta.Quotas {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.image = image
	if q.update(); len(q.addresses) > 0 {
		select {
		case q.ask <- struct{}{}:
		default:
		}
	}
}

// update applies the quotas with the addresses that are known. mu is held.
func (q *quotas) update() {
	named := map[string][]string{}
	q.apply(quota.From(q.image, func(host string) []string {
		named[host] = q.addresses[host]
		return named[host]
	}))
	q.addresses = named
}

// run looks up addresses until ctx ends.
func (q *quotas) run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-q.ask:
		}
		q.mu.Lock()
		hosts := q.addresses
		q.mu.Unlock()
		found := map[string][]string{}
		for host := range hosts {
			wait, cancel := context.WithTimeout(ctx, lookupTimeout)
			addresses, err := q.lookup(wait, host)
			cancel()
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				q.log.Warn("the address of a host with a quota cannot be looked up; the quota counts for the addresses found last, if any. Set it for the address instead", "event", "quota_host_unknown", "host", host, "error", err)
				continue
			}
			found[host] = addresses
		}
		q.mu.Lock()
		for host, addresses := range found {
			if _, named := q.addresses[host]; named {
				q.addresses[host] = addresses
			}
		}
		q.update()
		q.mu.Unlock()
	}
}

// clientLimiter applies quotas to the requests and connections of clients.
type clientLimiter struct {
	window   quota.Window
	server   *server.Server
	handlers *api.Broker // nil until the handlers exist
}

func newClientLimiter(cfg *nodeconfig.Config, s *server.Server) *clientLimiter {
	samples, seconds := cfg.Int(api.KeyQuotaSamples), cfg.Int(api.KeyQuotaSampleSize)
	return &clientLimiter{window: quota.Window{Samples: int(samples), Size: time.Duration(seconds) * time.Second}, server: s}
}

func (l *clientLimiter) apply(all *quota.Quotas) {
	if l.handlers == nil {
		return
	}
	l.handlers.Limit(all, l.window)
	l.server.LimitRates(all[quota.Connections], l.window)
}
