package api

import (
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/rpc"
)

// A partition remembers each producer for a day. So a program that makes a producer for each request costs every replica
// disk space and lookups, and its own requests several round trips.
const (
	// churnLimit is how many new producers in churnWindow get a warning. It is above what the restart of a large service
	// behind one address makes.
	churnLimit  = 10_000
	churnWindow = time.Hour
	// churnSources limits the memory of the counts.
	churnSources = 1024
)

// churnSource is whose producers are counted together. It lacks the client id, because Java's client numbers that for each
// producer.
type churnSource struct{ principal, host string }

// producerChurn counts new producers, and warns of a client that makes very many. It is safe for concurrent use.
type producerChurn struct {
	log     *slog.Logger
	created prometheus.Counter

	mu     sync.Mutex
	since  time.Time // when the window began
	counts map[churnSource]int
}

func newProducerChurn(log *slog.Logger, r prometheus.Registerer) *producerChurn {
	created := prometheus.NewCounter(prometheus.CounterOpts{
		Name: "klamm_producers_created_total",
		Help: "Idempotent and transactional producers that got a new id from this broker.",
	})
	r.MustRegister(created)

	return &producerChurn{log: log, created: created}
}

// note counts a producer that has got a new id in a call.
func (p *producerChurn) note(c *rpc.Call) {
	p.created.Inc()

	source := churnSource{principal: c.Conn.Principal.String(), host: c.Conn.Host()}
	if p.count(source, c.Arrived) != churnLimit {
		return
	}

	p.log.Warn("a client makes very many producers, and partitions remember each until producer.id.expiration.ms; "+
		"let it reuse its producers and transactional ids",
		"event", "producer_churn", "client_id", strings.Clone(c.Header.ClientID), "principal", source.principal,
		"host", strings.TrimPrefix(source.host, "/"), "producers", churnLimit, "within", churnWindow)
}

// count adds a producer at now, and returns how many its source has made in this window, at least.
func (p *producerChurn) count(source churnSource, now time.Time) int {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.counts == nil || now.Sub(p.since) >= churnWindow {
		p.since, p.counts = now, map[churnSource]int{}
	}

	if p.counts[source] > 0 || len(p.counts) < churnSources {
		p.counts[source]++
		return p.counts[source]
	}

	// The table is full, so every source loses one producer (Misra and Gries). That removes the rare sources and keeps the
	// frequent ones. A source that was warned of stays above the limit, so that it is not warned of again.
	for other, n := range p.counts {
		switch {
		case n == 1:
			delete(p.counts, other)
		case n < churnLimit:
			p.counts[other]--
		}
	}
	return 0
}
