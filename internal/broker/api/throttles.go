package api

import (
	"cmp"
	"math"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/quota"
	"github.com/klamm/klamm/internal/security/team"
)

// throttles applies the quotas of clients to their requests. Each response says how long the client should wait, and the server does
// not read the connection for as long (KIP-219). Other nodes have no quotas. Nil throttles nobody.
type throttles struct {
	produced, fetched, spent meter
}

// meter measures what clients use of one kind of quota.
type meter struct {
	nodes   auth.Nodes
	limited atomic.Bool // somebody has a quota

	teams     *team.Meters // nil if teams have no such limit
	direction team.Direction

	mu    sync.Mutex // guards usage
	usage quota.Usage
}

// account is what a client's use is charged to: its quota on this broker, and its team's share. Either may be nil.
type account struct {
	quota *quota.Account
	team  *team.Bucket
}

func newThrottles(nodes auth.Nodes, teams *team.Meters) *throttles {
	t := new(throttles)
	t.produced.nodes, t.fetched.nodes, t.spent.nodes = nodes, nodes, nodes
	t.produced.teams, t.produced.direction = teams, team.Produce
	t.fetched.teams, t.fetched.direction = teams, team.Consume
	return t
}

// limit replaces the quotas.
func (t *throttles) limit(q *quota.Quotas, w quota.Window) {
	t.produced.set(q[quota.Produced], w)
	t.fetched.set(q[quota.Fetched], w)
	t.spent.set(q[quota.RequestTime], w)
}

func (m *meter) set(l quota.Limits, w quota.Window) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.usage.Set(l, w)
	m.limited.Store(m.usage.Limited())
}

// open returns the account of the caller, and how long it still has to wait for what it used before. The account of a client
// without limits is zero.
func (m *meter) open(c *rpc.Call) (a account, owes time.Duration) {
	limited, ofTeam := m.limited.Load(), m.teams.OfMember(c.Conn.Subject(), m.direction)
	if !limited && ofTeam == nil || exempt(m.nodes, c.Conn) {
		return a, 0
	}

	now := time.Now()
	if ofTeam != nil {
		a.team = &ofTeam.Buckets[m.direction]
		owes = a.team.Owes(now)
	}
	if !limited {
		return a, owes
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if a.quota = m.usage.Of(quota.Client{User: c.Conn.Principal.Name, ID: c.Header.ClientID}, now); a.quota != nil {
		owes = max(owes, m.usage.Owes(a.quota, now))
	}
	return a, owes
}

// exempt reports whether a connection comes from another node, which has no limits.
func exempt(nodes auth.Nodes, c *rpc.Conn) bool {
	return c.Node.Load() || c.Client.Name == wire.NodeSoftware && nodes.Include(c.Listener, c.Principal)
}

// charge adds n to an account, and returns how long the client has to wait.
func (m *meter) charge(a account, n float64) (wait time.Duration) {
	if a.team != nil {
		wait = a.team.Charge(int(n), time.Now())
	}
	if a.quota == nil {
		return wait
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	return max(wait, m.usage.Charge(a.quota, n, time.Now()))
}

// most returns how many bytes a client can get at once without having to wait longer than it did for them.
func (m *meter) most(a account) int {
	most := math.MaxInt
	if a.team != nil {
		most = a.team.Most()
	}
	if a.quota == nil {
		return most
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	return min(most, max(1, int(min(m.usage.Most(a.quota), 1<<30))))
}

// bytes counts what the caller has produced, and returns how long it has to wait.
func (t *throttles) bytes(c *rpc.Call) time.Duration {
	if t == nil {
		return 0
	}
	a, _ := t.produced.open(c)
	return t.produced.charge(a, float64(len(c.Body)))
}

// now returns the time if that of requests is measured.
func (t *throttles) now() (began time.Time) {
	if t != nil && t.spent.limited.Load() {
		began = time.Now()
	}
	return began
}

const (
	// longestWaiting is how much of a handler's time counts if it may wait for the disk or for another node, which costs no processor.
	longestWaiting = time.Millisecond
	// longestPause is how long a client has to wait at most for the time of its requests, as in Kafka with its default configuration.
	longestPause = time.Second
)

// time counts the time of a request that began when now was called, and returns how long the caller has to wait.
func (t *throttles) time(c *rpc.Call, began time.Time, waits bool) time.Duration {
	if began.IsZero() {
		return 0
	}
	a, _ := t.spent.open(c)
	return t.since(a, began, waits)
}

func (t *throttles) since(a account, began time.Time, waits bool) time.Duration {
	if a.quota == nil || began.IsZero() {
		return 0
	}
	took := time.Since(began)
	if waits {
		took = min(took, longestWaiting)
	}
	return min(t.spent.charge(a, 100*took.Seconds()), longestPause)
}

// throttled makes the caller wait after the response, which says so. A controller may have written how long already.
func throttled(r *rpc.Reply, response wire.Message, wait time.Duration) {
	switch a := response.(type) {
	case *wire.CreateTopicsResponse:
		wait = max(wait, milliseconds(a.ThrottleTimeMs))
	case *wire.DeleteTopicsResponse:
		wait = max(wait, milliseconds(a.ThrottleTimeMs))
	case *wire.CreatePartitionsResponse:
		wait = max(wait, milliseconds(a.ThrottleTimeMs))
	}
	if r.Throttle = max(r.Throttle, wait); r.Throttle == 0 || response == nil {
		return
	}
	if f := reflect.ValueOf(response).Elem().FieldByName("ThrottleTimeMs"); f.IsValid() {
		f.SetInt(r.Throttle.Milliseconds())
	}
}

func milliseconds(n int32) time.Duration { return time.Duration(n) * time.Millisecond }

// Limit replaces the quotas of clients. Rates are measured over the window.
func (b *Broker) Limit(q *quota.Quotas, w quota.Window) { b.throttles.limit(q, w) }

// throttleMetrics are what clients use of their quotas, with the names that the JMX exporter's rules give Kafka's metrics.
type throttleMetrics struct {
	t                *throttles
	rate, time, wait *prometheus.Desc
}

func newThrottleMetrics(t *throttles) *throttleMetrics {
	labels := []string{"resource", "user", "client_id"}
	return &throttleMetrics{t,
		prometheus.NewDesc("kafka_server_quota_byte_rate", "Bytes per second of clients that have a quota.", labels, nil),
		prometheus.NewDesc("kafka_server_quota_request_time", "Time of the requests of clients that have a quota for it, in percent of one processor.", labels, nil),
		prometheus.NewDesc("kafka_server_quota_throttle_time", "How long clients had to wait because of a quota, in milliseconds, on average over the requests after which they had to.", labels, nil)}
}

// Describe implements prometheus.Collector.
func (m *throttleMetrics) Describe(ch chan<- *prometheus.Desc) {
	ch <- m.rate
	ch <- m.time
	ch <- m.wait
}

// mostShown is how many clients each metric has: those that use most.
const mostShown = 200

// Collect implements prometheus.Collector.
func (m *throttleMetrics) Collect(ch chan<- prometheus.Metric) {
	for _, of := range []struct {
		meter    *meter
		rate     *prometheus.Desc
		resource string
	}{{&m.t.produced, m.rate, "Produce"}, {&m.t.fetched, m.rate, "Fetch"}, {&m.t.spent, m.time, "Request"}} {
		of.meter.mu.Lock()
		used := of.meter.usage.Used(time.Now())
		of.meter.mu.Unlock()
		slices.SortStableFunc(used, func(a, b quota.Used) int { return cmp.Compare(b.Rate, a.Rate) })
		for _, u := range used[:min(len(used), mostShown)] {
			ch <- prometheus.MustNewConstMetric(of.rate, prometheus.GaugeValue, u.Rate, of.resource, u.User, u.ID)
			ch <- prometheus.MustNewConstMetric(m.wait, prometheus.GaugeValue, float64(u.Throttled.Milliseconds()), of.resource, u.User, u.ID)
		}
	}
}
