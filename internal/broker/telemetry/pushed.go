package telemetry

import (
	"cmp"
	"container/list"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// keptFor is how long a client's metrics are kept after its next push was due.
	keptFor = 5 * time.Minute
	// mostClients is the maximum number of clients. The one that pushed least recently is dropped first.
	mostClients = 4096
	// mostSeries is the maximum number of series of all clients, and mostOfOne that of a single client.
	mostSeries = 50_000
	mostOfOne  = 1000
	// mostBytes is the approximate memory limit for all series, and seriesBytes the size of one without its strings.
	mostBytes   = 32 << 20
	seriesBytes = 256
	// prefix is the prefix of exported metrics.
	prefix = "klamm_client_"
)

// Pushed exports the latest values that clients have pushed, as a Prometheus collector. Each value is a series
// klamm_client_NAME with the labels client_id, client_instance_id, principal, library, version and address, and the
// value's own attributes. Increases are added up. A client's series are removed five minutes after its next push was due.
type Pushed struct {
	mu      sync.Mutex // guards the fields below
	clients map[wire.UUID]*list.Element
	recent  *list.List // of *pushes, most recent first
	series  int        // of all clients
	bytes   int        // of all series, approximately
}

// pushes holds the series of one client.
type pushes struct {
	id     wire.UUID
	labels []string // in the order of fixedLabels
	series map[string]*series
	bytes  int // of its series, approximately
	until  time.Time
	last   time.Time
	turn   uint64 // number of its last push
}

// series is one value of a client.
type series struct {
	point
	turn uint64 // number of the last push that included it
}

// cost returns the approximate memory of a series with that key.
func cost(key string) int { return 2*len(key) + seriesBytes }

// newPushed returns an empty Pushed.
func newPushed() *Pushed {
	return &Pushed{clients: map[wire.UUID]*list.Element{}, recent: list.New()}
}

// fixedLabels are the labels of every series.
func fixedLabels() []string {
	return []string{"client_id", "client_instance_id", "principal", "library", "version", "address"}
}

// fixed reports whether a name is one of fixedLabels.
func fixed(name string) bool { return slices.Contains(fixedLabels(), name) }

// key identifies a series of a client.
func (p *point) key() string {
	var b strings.Builder
	b.WriteString(p.name)
	for _, l := range p.labels {
		b.WriteByte(0xff) // never occurs in UTF-8
		b.WriteString(l.name)
		b.WriteByte(0xfe)
		b.WriteString(l.value)
	}
	return b.String()
}

// keep stores a push and returns how many of its points exceeded the limits. It removes gauges that the client no longer
// pushes, and keeps sums.
func (p *Pushed) keep(id wire.UUID, c Client, points []point, interval time.Duration, now time.Time) (skipped int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expire(now)
	e := p.clients[id]
	if e == nil {
		if p.recent.Len() >= mostClients {
			p.forget(p.recent.Back())
		}
		e = p.recent.PushFront(&pushes{id: id, series: map[string]*series{}})
		p.clients[id] = e
	}
	p.recent.MoveToFront(e)
	of := e.Value.(*pushes)
	of.labels = []string{c.ID, id.String(), c.Principal, c.Software, c.Version, c.Address}
	for i, text := range of.labels { // which may alias a request
		of.labels[i] = strings.Clone(strings.ToValidUTF8(clip(text), "\uFFFD"))
	}
	of.turn++
	of.last, of.until = now, now.Add(interval+keptFor)
	for _, n := range points {
		key := n.key()
		s := of.series[key]
		if s == nil {
			full := func() bool { return p.series >= mostSeries || p.bytes+cost(key) > mostBytes }
			for len(of.series) < mostOfOne && full() && p.recent.Len() > 1 {
				p.forget(p.recent.Back())
			}
			if len(of.series) >= mostOfOne || full() {
				skipped++
				continue
			}
			s = &series{}
			of.series[key] = s
			p.count(of, key, 1)
		}
		if n.kind == delta || n.kind == change {
			n.value += s.value
		}
		s.point, s.turn = n, of.turn
	}
	for key, s := range of.series {
		if s.kind == gauge && s.turn != of.turn {
			delete(of.series, key)
			p.count(of, key, -1)
		}
	}
	return skipped
}

// forget removes a client's series.
func (p *Pushed) forget(e *list.Element) {
	of := p.recent.Remove(e).(*pushes)
	delete(p.clients, of.id)
	p.series -= len(of.series)
	p.bytes -= of.bytes
}

// count updates the totals for a series that was added (1) or removed (-1).
func (p *Pushed) count(of *pushes, key string, n int) {
	p.series += n
	p.bytes += n * cost(key)
	of.bytes += n * cost(key)
}

// expire removes the series of clients that no longer push.
func (p *Pushed) expire(now time.Time) {
	var next *list.Element
	for e := p.recent.Back(); e != nil; e = next {
		next = e.Prev()
		if now.After(e.Value.(*pushes).until) {
			p.forget(e)
		}
	}
}

// Last returns the time of an instance's last push and its number of series; false if there are none.
func (p *Pushed) Last(id wire.UUID) (at time.Time, series int, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.clients[id]
	if e == nil {
		return time.Time{}, 0, false
	}
	of := e.Value.(*pushes)
	return of.last, len(of.series), true
}

// Size returns the number of clients and of series.
func (p *Pushed) Size() (clients, series int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.clients), p.series
}

// Describe implements prometheus.Collector. It describes nothing, as clients decide which metrics exist.
func (p *Pushed) Describe(chan<- *prometheus.Desc) {}

// row is a series with its client's labels.
type row struct {
	point
	client []string
}

// Collect implements prometheus.Collector.
func (p *Pushed) Collect(ch chan<- prometheus.Metric) {
	rows := p.rows(time.Now())
	names := fixedLabels()
	for first := 0; first < len(rows); {
		end := first + 1
		for end < len(rows) && rows[end].name == rows[first].name {
			end++
		}
		of := rows[first].typeOf()
		for _, r := range rows[first:end] {
			if r.typeOf() != of {
				of = prometheus.UntypedValue // clients disagree on the type
			}
		}
		for _, r := range rows[first:end] {
			keys, values := slices.Clone(names), slices.Clone(r.client)
			for _, l := range r.labels {
				keys, values = append(keys, l.name), append(values, l.value)
			}
			desc := prometheus.NewDesc(prefix+r.name, "Pushed by clients (KIP-714).", keys, nil)
			if m, err := prometheus.NewConstMetric(desc, of, r.value, values...); err == nil {
				ch <- m
			}
		}
		first = end
	}
}

// typeOf returns the Prometheus type of a kind.
func (r *row) typeOf() prometheus.ValueType {
	if r.kind == gauge || r.kind == change {
		return prometheus.GaugeValue
	}
	return prometheus.CounterValue
}

// rows returns a copy of all series, grouped by name.
func (p *Pushed) rows(now time.Time) []row {
	p.mu.Lock()
	p.expire(now)
	all := make([]row, 0, p.series)
	for _, e := range p.clients {
		of := e.Value.(*pushes)
		for _, s := range of.series {
			all = append(all, row{s.point, of.labels})
		}
	}
	p.mu.Unlock()
	slices.SortStableFunc(all, func(a, b row) int { return cmp.Compare(a.name, b.name) })
	return all
}
