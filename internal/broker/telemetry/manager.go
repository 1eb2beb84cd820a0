// Package telemetry handles client metrics (KIP-714): it decides which metrics each client pushes, accepts them, and
// exports the latest values. It starts no goroutines; callers pass the time.
package telemetry

import (
	"container/list"
	"crypto/rand"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// mostInstances is the maximum number of client instances. The least recently active one is dropped first.
	mostInstances = 16384
	// leastMemory is the minimum time that an inactive instance is kept. Usually that is three push intervals.
	leastMemory = time.Minute
	// longestText limits what is kept of a client's id or library name, in bytes.
	longestText = 256
	// highestCodec is the highest compression type (zstd).
	highestCodec = 4
)

// Client describes a client. Its strings may alias a request, as the manager copies what it keeps.
type Client struct {
	// Connection identifies the connection; see [Manager.Disconnected].
	Connection uint64
	// ID is the client.id. Software and Version are those sent in ApiVersions, or empty.
	ID, Software, Version string
	// Principal is the connection's principal, such as User:alice.
	Principal string
	// Address and Port are the client's. They are empty for connections without any.
	Address, Port string
}

// Terms are what a client should push, as returned by GetTelemetrySubscriptions.
type Terms struct {
	// Instance is the client's instance id, which is assigned if it had none.
	Instance wire.UUID
	// Subscription identifies these terms. The client includes it in each push.
	Subscription int32
	// Metrics are sorted prefixes of metric names. "*" means all, and an empty list none.
	Metrics []string
	// Interval is the time between two pushes.
	Interval time.Duration
}

// Push holds the fields of a PushTelemetry request, except the metrics.
type Push struct {
	Instance     wire.UUID
	Subscription int32
	// Terminating means that this is the client's last push.
	Terminating bool
	// Compression is the compression type.
	Compression int8
	// Size is the size of the metrics in bytes, as received.
	Size int
}

// Accepted returns the compression types that clients can use, in order of preference: zstd, lz4, gzip, snappy.
func Accepted() []int8 { return []int8{4, 3, 1, 2} }

// Options configure a Manager.
type Options struct {
	// MaxBytes is telemetry.max.bytes, the maximum size of a push, both as received and decompressed.
	MaxBytes int
	// Always offers the APIs to clients even if no subscription exists; see KeyOffer.
	Always     bool
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Manager decides what clients push, and keeps the latest values. It observes the metadata for subscriptions. It is
// safe for concurrent use.
type Manager struct {
	maxBytes int
	always   bool
	log      *slog.Logger
	metrics  *metrics
	pushed   *Pushed

	mu            sync.Mutex // guards the fields below
	subscriptions []Subscription
	version       uint64 // of the subscriptions
	observed      bool
	instances     map[wire.UUID]*list.Element // of *instance
	recent        *list.List                  // of *instance, most recently active first
	made          map[uint64]wire.UUID        // by connection: the last instance that it created
}

// instance is a client instance as defined by KIP-714, with its terms.
type instance struct {
	Terms
	client     Client
	version    uint64 // of the subscriptions that the terms are based on
	heard      time.Time
	got        time.Time // time of the last accepted GetTelemetrySubscriptions
	pushed     time.Time // time of the last accepted PushTelemetry
	terminated bool
	last       code.Error
}

// NewManager returns a manager without subscriptions.
func NewManager(o Options) *Manager {
	m := &Manager{maxBytes: o.MaxBytes, always: o.Always, log: o.Logger, pushed: newPushed(), instances: map[wire.UUID]*list.Element{}, recent: list.New(), made: map[uint64]wire.UUID{}}
	m.metrics = newMetrics(o.Registerer, m)
	return m
}

// MaxBytes returns telemetry.max.bytes.
func (m *Manager) MaxBytes() int { return m.maxBytes }

// Offered reports whether ApiVersions should list the telemetry APIs. Without a subscription they are useless, and
// librdkafka logs an alarming line about a changed instance id whenever it finds them.
func (m *Manager) Offered() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.always || slices.ContainsFunc(m.subscriptions, func(s Subscription) bool { return len(s.Metrics) > 0 })
}

// Pushed returns the latest values that clients have pushed.
func (m *Manager) Pushed() *Pushed { return m.pushed }

// Observe updates the subscriptions from the metadata.
func (m *Manager) Observe(delta *metadata.Delta, image *metadata.Image) {
	ours := func(r metadata.ConfigResource) bool { return r.Type == metadata.ClientMetricsResource }
	m.mu.Lock()
	observed := m.observed
	m.observed = true
	m.mu.Unlock()
	if observed && !slices.ContainsFunc(delta.Configs, ours) {
		return
	}
	var all []Subscription
	for r, values := range image.ConfigResources() {
		if !ours(r) {
			continue
		}
		s, err := parseSubscription(r.Name, values)
		if err != nil {
			m.log.Warn("ignoring an invalid subscription to client metrics", "event", "telemetry_subscription_invalid", "subscription", r.Name, "error", err)
			continue
		}
		all = append(all, s)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.subscriptions = all
	m.version++
}

// Ask handles GetTelemetrySubscriptions. It assigns an instance id to clients without one. It returns
// code.ThrottlingQuotaExceeded if the client has asked or pushed within the push interval, unless its subscriptions
// have changed or its last push was refused because of them.
func (m *Manager) Ask(id wire.UUID, c Client, now time.Time) (Terms, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if id.IsZero() {
		id = m.newID()
	}
	i := m.instance(id, c, now)
	last := i.got
	if i.pushed.After(last) {
		last = i.pushed
	}
	if now.Sub(last) < i.Interval {
		if i.last != code.UnknownSubscriptionId && i.last != code.UnsupportedCompressionType {
			m.metrics.throttled.Inc()
			return Terms{}, code.ThrottlingQuotaExceeded
		}
	} else {
		i.got = now
	}
	i.last = code.None
	return i.Terms, nil
}

// Admit returns an error if a push is not accepted:
//
//	code.InvalidRequest              no instance id, or the instance has already sent its last push
//	code.ThrottlingQuotaExceeded     too early, unless it is the last push
//	code.UnknownSubscriptionId       the instance's subscriptions have changed
//	code.UnsupportedCompressionType  unknown compression type
//	code.TelemetryTooLarge           larger than telemetry.max.bytes
//
// The caller has to call Settle for a push that was admitted.
func (m *Manager) Admit(p Push, c Client, now time.Time) error {
	if p.Instance.IsZero() || reserved(p.Instance) {
		m.metrics.refused(code.InvalidRequest)
		return code.Errorf(code.InvalidRequest, "%s is not a client instance id; GetTelemetrySubscriptions returns one", p.Instance)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	i := m.instance(p.Instance, c, now)
	err := m.check(i, p, now)
	i.terminated = p.Terminating
	if err != nil {
		i.last = code.Of(err)
		m.metrics.refused(i.last)
		if i.last == code.ThrottlingQuotaExceeded {
			m.metrics.throttled.Inc()
		}
	}
	return err
}

// check validates a push, in the same order as Kafka.
func (m *Manager) check(i *instance, p Push, now time.Time) error {
	if i.terminated {
		return code.Errorf(code.InvalidRequest, "client instance %s has already sent its last push", p.Instance)
	}
	// The first push after GetTelemetrySubscriptions may be early, because clients randomize its time.
	if !i.got.After(i.pushed) && now.Sub(i.pushed) < i.Interval {
		if !p.Terminating {
			return code.ThrottlingQuotaExceeded
		}
	} else {
		i.pushed = now
	}
	switch {
	case p.Subscription != i.Subscription:
		return code.UnknownSubscriptionId
	case p.Compression < 0 || p.Compression > highestCodec:
		return code.Errorf(code.UnsupportedCompressionType, "unknown compression type %d; use 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd)", p.Compression)
	case p.Size > m.maxBytes:
		return code.Errorf(code.TelemetryTooLarge, "the push has %d bytes, more than telemetry.max.bytes (%d); push fewer metrics, or increase the limit", p.Size, m.maxBytes)
	}
	return nil
}

// Keep stores the metrics of an admitted push. plain is decompressed MetricsData of OTLP, and can be reused afterwards.
// It returns code.InvalidRecord if plain cannot be decoded.
func (m *Manager) Keep(p Push, c Client, plain []byte, now time.Time) error {
	points, skipped, err := decode(plain)
	m.metrics.skipped.Add(float64(skipped))
	if err != nil {
		return err
	}
	m.mu.Lock()
	interval := defaultInterval
	if e := m.instances[p.Instance]; e != nil {
		interval = e.Value.(*instance).Interval
	}
	m.mu.Unlock()
	if p.Terminating {
		interval = 0
	}
	m.metrics.skipped.Add(float64(m.pushed.keep(p.Instance, c, points, interval, now)))
	return nil
}

// Settle ends an admitted push. err is why its metrics were not stored, or nil.
func (m *Manager) Settle(p Push, err error) {
	if err == nil {
		m.metrics.pushes.Inc()
	} else {
		m.metrics.refused(code.Of(err))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if e := m.instances[p.Instance]; e != nil {
		e.Value.(*instance).last = code.Of(err)
	}
}

// Disconnected removes the instance that a connection created. Its metrics are kept until they expire.
func (m *Manager) Disconnected(connection uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id, ok := m.made[connection]
	if !ok {
		return
	}
	delete(m.made, connection)
	if e := m.instances[id]; e != nil && e.Value.(*instance).client.Connection == connection {
		m.forget(e)
	}
}

// Instance returns the last instance that a connection created; false if there is none.
func (m *Manager) Instance(connection uint64) (wire.UUID, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id, ok := m.made[connection]
	return id, ok
}

// instance returns the instance with that id, which it creates, or recreates if the subscriptions have changed.
func (m *Manager) instance(id wire.UUID, c Client, now time.Time) *instance {
	m.expire(now)
	e := m.instances[id]
	if e != nil {
		i := e.Value.(*instance)
		if i.version == m.version {
			i.heard = now
			m.recent.MoveToFront(e)
			return i
		}
		by := c.Connection
		c = i.client // keep the properties of the first connection
		c.Connection = by
		m.forget(e)
	} else {
		c = Client{Connection: c.Connection, ID: strings.Clone(clip(c.ID)), Software: strings.Clone(clip(c.Software)), Version: strings.Clone(clip(c.Version)),
			Principal: c.Principal, Address: c.Address, Port: c.Port}
	}
	i := &instance{Terms: m.terms(id, c), client: c, version: m.version, heard: now}
	m.instances[id] = m.recent.PushFront(i)
	m.made[c.Connection] = id
	if m.recent.Len() > mostInstances {
		m.forget(m.recent.Back())
	}
	return i
}

// expire removes inactive instances, a few at a time.
func (m *Manager) expire(now time.Time) {
	for range 4 {
		e := m.recent.Back()
		if e == nil {
			return
		}
		i := e.Value.(*instance)
		if now.Sub(i.heard) < max(leastMemory, 3*i.Interval) {
			return
		}
		m.forget(e)
	}
}

// forget removes an instance.
func (m *Manager) forget(e *list.Element) {
	i := m.recent.Remove(e).(*instance)
	delete(m.instances, i.Instance)
	if m.made[i.client.Connection] == i.Instance {
		delete(m.made, i.client.Connection)
	}
}

// terms combines all subscriptions that match a client.
func (m *Manager) terms(id wire.UUID, c Client) Terms {
	t := Terms{Instance: id, Interval: defaultInterval}
	all := false
	for _, s := range m.subscriptions {
		if s.matches(id, c) {
			t.Metrics = append(t.Metrics, s.Metrics...)
			t.Interval = min(t.Interval, s.Interval)
			all = all || slices.Contains(s.Metrics, allMetrics)
		}
	}
	slices.Sort(t.Metrics)
	t.Metrics = slices.Compact(t.Metrics)
	if all {
		t.Metrics = []string{allMetrics}
	}
	t.Subscription = subscriptionID(t)
	return t
}

// subscriptionID returns a hash of the terms and the instance.
func subscriptionID(t Terms) int32 {
	text := fmt.Appendf(nil, "[%s]%d", strings.Join(t.Metrics, ", "), t.Interval.Milliseconds())
	sum := crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli))
	for n := 0; n < len(t.Instance); n += 4 {
		sum ^= uint32(t.Instance[n])<<24 | uint32(t.Instance[n+1])<<16 | uint32(t.Instance[n+2])<<8 | uint32(t.Instance[n+3])
	}
	return int32(sum)
}

// clip truncates a client's text to longestText.
func clip(text string) string { return text[:min(len(text), longestText)] }

// newID returns an unused instance id.
func (m *Manager) newID() wire.UUID {
	for {
		var id wire.UUID
		_, _ = rand.Read(id[:])                              // it never fails
		id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80      // a random UUID, version 4
		if m.instances[id] == nil && id.String()[0] != '-' { // a command line would parse that as a flag
			return id
		}
	}
}

// reserved reports whether an id is the reserved one of the metadata topic.
func reserved(id wire.UUID) bool {
	return id == wire.UUID{15: 1}
}
