package server

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/klamm/klamm/internal/broker/rpc"
)

// phase is a part of a request's time. The phases follow one another, and add up to all of it.
type phase int

const (
	inQueue   phase = iota // waiting for earlier requests of its connection
	inHandler              // in its handler
	inWait                 // parked, to wait for records, other replicas, the disk or group members
	inOrder                // complete, and waiting for earlier replies of its connection
	inSend                 // being written to the socket
	inAll                  // all of it
	phases
)

// phaseNames are the names of the phases in klamm_request_seconds, and in the names of Kafka's metrics.
var phaseNames = [phases]struct{ ours, kafkas string }{
	{"queue", "requestqueue"}, {"local", "local"}, {"wait", "remote"}, {"order", "responsequeue"}, {"send", "responsesend"}, {"total", "total"},
}

// quantiles are those of Kafka's metrics, with the labels that the rules for the JMX exporter give them.
var quantiles = []struct {
	share float64
	label string
}{{0.5, "0.50"}, {0.75, "0.75"}, {0.95, "0.95"}, {0.98, "0.98"}, {0.99, "0.99"}, {0.999, "0.999"}}

// fetchName is the API whose calls are counted by their sender.
const fetchName = "Fetch"

// windowTurn is how often the window of the quantiles moves forward. They cover one to two such periods.
const windowTurn = 150 * time.Second

// timing has the times at which a request passed from phase to phase, by the server's clock.
type timing struct {
	api               *servedAPI
	who               *identity
	waits             string // what it waited for, if that is known
	version           int16
	follower          bool // see rpc.Reply.Follower
	arrived, began    int64
	handled, answered int64
	allowed           int64 // until when the client lets it wait; 0 if there is no such time
}

// identity describes the sender of requests. It does not change, and refers to no request's memory.
type identity struct {
	client   string // the client's id
	software rpc.ClientSoftware
}

// outgoing is a reply with the timing of its request.
type outgoing struct {
	*rpc.Reply
	t    timing
	kept int // bytes that count in the budget while it is queued
}

// requestStats are the metrics of one API. Fetch has two: one for consumers and one for followers.
type requestStats struct {
	name     string
	follower bool
	versions []atomic.Uint64 // calls, by version; the last one counts versions that are not served
	phases   atomic.Pointer[[phases]latency]
}

// times returns the latencies, which are allocated when the API is first called.
func (s *requestStats) times() *[phases]latency {
	if p := s.phases.Load(); p != nil {
		return p
	}
	s.phases.CompareAndSwap(nil, new([phases]latency))
	return s.phases.Load()
}

// called counts n calls.
func (s *requestStats) called(version int16, n int) {
	if i := int(version); i >= 0 && i < len(s.versions)-1 {
		s.versions[i].Add(uint64(n))
	} else {
		s.versions[len(s.versions)-1].Add(uint64(n))
	}
}

// requests are the metrics of all APIs. It is a prometheus.Collector that uses our own names, and Kafka's as
// Strimzi's rules for the JMX exporter write them.
type requests struct {
	octave octave

	mu   sync.Mutex // guards what follows, and the windows
	list []*requestStats
	next time.Time // when the window turns

	calls, seconds *prometheus.Desc
	count, gauge   [phases]*prometheus.Desc
}

func newRequests() *requests {
	r := &requests{octave: bounds()}
	r.calls = prometheus.NewDesc("kafka_network_requestmetrics_requests_total", "Requests handled, by API and version.", []string{"request", "version"}, nil)
	r.seconds = prometheus.NewDesc("klamm_request_seconds", "Request time in seconds, by API and phase: queue (waiting for earlier requests on the connection), local (in the handler), wait (for new records, other replicas, the disk or group members), order (waiting for earlier responses on the connection), send (writing to the socket), and total.", []string{"api", "phase"}, nil)
	for p, n := range phaseNames {
		r.gauge[p] = prometheus.NewDesc("kafka_network_requestmetrics_"+n.kafkas+"timems", "Time in milliseconds that requests spent in phase "+n.ours+", by API, as quantiles over the last minutes.", []string{"request", "quantile"}, nil)
		r.count[p] = prometheus.NewDesc("kafka_network_requestmetrics_"+n.kafkas+"timems_count", "Requests measured in phase "+n.ours+", by API.", []string{"request"}, nil)
	}
	return r
}

// stats returns where the calls of an API are counted.
func (r *requests) stats(api *rpc.API, follower bool) *requestStats {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range r.list {
		if s.name == api.Name && s.follower == follower {
			return s
		}
	}
	s := &requestStats{name: api.Name, follower: follower, versions: make([]atomic.Uint64, int(api.Max)+2)}
	r.list = append(r.list, s)
	return s
}

// turn moves the windows forward when it is time.
func (r *requests) turn(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.next.IsZero() {
		r.next = now.Add(windowTurn)
	}
	if now.Before(r.next) {
		return
	}
	r.next = now.Add(windowTurn)
	for _, s := range r.list {
		if p := s.phases.Load(); p != nil {
			for i := range p {
				p[i].turn()
			}
		}
	}
}

// record counts replies that were written between began and ended. Those with the same times are counted together.
func (r *requests) record(sent []outgoing, began, ended int64) {
	for i := 0; i < len(sent); {
		t := &sent[i].t
		n := 1
		for i+n < len(sent) && sent[i+n].t.stats() == t.stats() && sent[i+n].t.handled == t.handled && sent[i+n].t.answered == t.answered && sent[i+n].t.arrived == t.arrived {
			n++
		}
		p := t.stats().times()
		for ph, d := range t.phases(began, ended) {
			// Phases without a duration are counted only in inAll.
			if d > 0 || phase(ph) == inAll {
				p[ph].add(&r.octave, d, uint64(n))
			}
		}
		i += n
	}
}

// stats returns where the request is counted.
func (t *timing) stats() *requestStats {
	if t.follower {
		return t.api.followers
	}
	return t.api.stats
}

// phases returns how long each phase took, for a reply that was written between began and ended.
func (t *timing) phases(began, ended int64) [phases]int64 {
	return [phases]int64{
		inQueue: t.began - t.arrived, inHandler: t.handled - t.began, inWait: t.answered - t.handled,
		inOrder: began - t.answered, inSend: ended - began, inAll: ended - t.arrived,
	}
}

// timing counts the calls that are about to be handled, all of one API, and starts their timing.
func (c *conn) timing(api *servedAPI) timing {
	calls := c.work.calls
	who := c.identify(clip(calls[len(calls)-1].Header.ClientID))
	for i := 0; i < len(calls); {
		n, v := 1, calls[i].Header.Version
		for i+n < len(calls) && calls[i+n].Header.Version == v {
			n++
		}
		if api.followers == nil { // only the handler of a Fetch knows who sent it
			api.stats.called(v, n)
		}
		if v < api.oldest || len(c.defects) > 0 {
			c.judge(who, api, v)
		}
		i += n
	}
	return timing{api: api, who: who, arrived: c.arrived, began: c.clock}
}

// identify returns the identity of the client with this id and with the software that ApiVersions named.
func (c *conn) identify(client string) *identity {
	who := c.who.Load()
	if who == nil || who.client != client || who.software != c.Client {
		if who == nil || who.software != c.Client {
			c.defects = c.s.clients.of(c.Client)
		}
		who = &identity{strings.Clone(client), c.Client}
		c.who.Store(who)
	}
	return who
}

// clip shortens a client's id to mostOfClientID.
func clip(id string) string { return id[:min(len(id), mostOfClientID)] }

// tick reads the clock after calls were handled.
func (c *conn) tick() int64 {
	c.clock = c.s.clock()
	return c.clock
}

// until returns the timing of one reply, including how long it may wait. It counts a Fetch.
func (t timing) until(r *rpc.Reply) timing {
	if t.api.followers != nil {
		t.follower = r.Follower
		t.stats().called(t.version, 1)
	}
	t.answered = t.handled
	if p := r.Parked(); p != nil && t.api.LongPoll {
		if d := p.Deadline(); !d.IsZero() {
			t.allowed = t.handled + int64(time.Until(d))
		}
	}
	return t
}

// Describe implements prometheus.Collector.
func (r *requests) Describe(ch chan<- *prometheus.Desc) {
	ch <- r.calls
	ch <- r.seconds
	for p := range phases {
		ch <- r.gauge[p]
		ch <- r.count[p]
	}
}

// classicOf returns the powers of two, in seconds, at which the classic buckets of a phase end.
func classicOf(p phase) []int {
	step := 4 // few: the native histogram has the rest
	if p == inAll {
		step = 1
	}
	var list []int
	for e := -14; e <= 6; e += step {
		list = append(list, e)
	}
	return list
}

// Collect implements prometheus.Collector. As in Kafka, Fetch appears three times: as Fetch, as FetchConsumer for
// requests of clients, and as FetchFollower for those of brokers.
func (r *requests) Collect(ch chan<- prometheus.Metric) {
	r.mu.Lock()
	defer r.mu.Unlock()
	named := map[string][]*requestStats{}
	for _, s := range r.list {
		named[s.name] = append(named[s.name], s)
		if s.name == fetchName {
			name := "FetchConsumer"
			if s.follower {
				name = "FetchFollower"
			}
			named[name] = append(named[name], s)
		}
	}
	for name, list := range named {
		r.collectCalls(ch, name, list)
		r.collectTimes(ch, name, list)
	}
}

func (r *requests) collectCalls(ch chan<- prometheus.Metric, name string, list []*requestStats) {
	longest := slices.MaxFunc(list, func(a, b *requestStats) int { return cmp.Compare(len(a.versions), len(b.versions)) })
	calls := make([]uint64, len(longest.versions))
	for _, s := range list {
		for v := range s.versions {
			at := v
			if v == len(s.versions)-1 {
				at = len(calls) - 1
			}
			calls[at] += s.versions[v].Load()
		}
	}
	for v, n := range calls {
		version := strconv.Itoa(v)
		if v == len(calls)-1 {
			version = "other"
		}
		if n > 0 {
			ch <- prometheus.MustNewConstMetric(r.calls, prometheus.CounterValue, float64(n), name, version)
		}
	}
}

func (r *requests) collectTimes(ch chan<- prometheus.Metric, name string, list []*requestStats) {
	var all, recent uint64
	shares := make([]float64, len(quantiles))
	for i, q := range quantiles {
		shares[i] = q.share
	}
	for p := phases - 1; p >= 0; p-- { // inAll first: it counts every request
		got := &reading{}
		for _, s := range list {
			if times := s.phases.Load(); times != nil {
				got.read(&times[p])
			}
		}
		if p == inAll {
			all, recent = got.count(), got.recently()
			if all == 0 {
				return
			}
		}
		occurs := got.count() > 0
		got.nothing(all)
		ch <- prometheus.MustNewConstMetric(r.count[p], prometheus.CounterValue, float64(got.count()), name)
		for i, seconds := range got.quantiles(shares, recent) {
			ch <- prometheus.MustNewConstMetric(r.gauge[p], prometheus.GaugeValue, seconds*1000, name, quantiles[i].label)
		}
		if occurs && name == list[0].name {
			labels := []*dto.LabelPair{{Name: new("api"), Value: new(name)}, {Name: new("phase"), Value: new(phaseNames[p].ours)}}
			ch <- &secondsHistogram{r.seconds, labels, got, classicOf(p)}
		}
	}
}
