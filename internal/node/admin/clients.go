package admin

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/server"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// mostLibraries is the maximum number of library versions that klamm_clients lists.
const mostLibraries = 64

// Clients is the response to GET /clients. Fields may be added to its JSON, but not renamed or removed.
type Clients struct {
	ClusterID string    `json:"cluster_id"`
	NodeID    int32     `json:"node_id"`
	Time      time.Time `json:"time"`
	Clients   []Client  `json:"clients"`
}

// Client is a connection in the response to GET /clients, which docs/reference/admin.md describes. Its lists are sorted and
// never null.
type Client struct {
	Connection         uint64     `json:"connection"`
	Address            string     `json:"address"`
	Listener           string     `json:"listener"`
	Principal          string     `json:"principal"`
	ClientID           string     `json:"client_id"`
	Library            string     `json:"library"`
	Version            string     `json:"version"`
	ConnectedAt        time.Time  `json:"connected_at"`
	LastRequest        string     `json:"last_request"`
	LastRequestVersion int16      `json:"last_request_version"`
	LastRequestAt      *time.Time `json:"last_request_at"`

	Requests          int64   `json:"requests"`
	RequestsPerSecond float64 `json:"requests_per_second"`
	BytesIn           int64   `json:"bytes_in"`
	BytesInPerSecond  float64 `json:"bytes_in_per_second"`
	BytesOut          int64   `json:"bytes_out"`
	BytesOutPerSecond float64 `json:"bytes_out_per_second"`

	RecordsProduced          int64    `json:"records_produced"`
	RecordsProducedPerSecond float64  `json:"records_produced_per_second"`
	BytesProduced            int64    `json:"bytes_produced"`
	BytesProducedPerSecond   float64  `json:"bytes_produced_per_second"`
	TopicsProduced           []string `json:"topics_produced"`

	RecordsFetched          int64    `json:"records_fetched"`
	RecordsFetchedPerSecond float64  `json:"records_fetched_per_second"`
	BytesFetched            int64    `json:"bytes_fetched"`
	BytesFetchedPerSecond   float64  `json:"bytes_fetched_per_second"`
	TopicsFetched           []string `json:"topics_fetched"`

	Groups []string `json:"groups"`
	// Throttled says that a quota has delayed the client in the last seconds.
	Throttled bool `json:"throttled"`

	// These belong to KIP-714. They are empty unless the client has asked which metrics to send.
	ClientInstanceID string     `json:"client_instance_id"`
	MetricsPushedAt  *time.Time `json:"metrics_pushed_at"`
	MetricsSeries    int        `json:"metrics_series"`
}

// clientsPage is the page /clients.
type clientsPage struct {
	nodeID int32
	*Components
}

// ServeHTTP lists all connections, the oldest first.
func (p clientsPage) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	now := time.Now()
	page := Clients{ClusterID: p.ClusterID, NodeID: p.nodeID, Time: now.UTC(), Clients: []Client{}}
	p.Server.Connections(func(c *server.Connection) { page.Clients = append(page.Clients, p.clientLine(c, now)) })
	slices.SortStableFunc(page.Clients, func(a, b Client) int { return cmp.Compare(a.Connection, b.Connection) })
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(page) // an error means that the client has gone
}

// clientLine describes a connection.
func (p clientsPage) clientLine(c *server.Connection, now time.Time) Client {
	t, r := c.Did.Totals(), c.Did.Rates(now, c.Since)
	l := Client{
		Connection: c.ID, Listener: c.Listener, Principal: c.Principal.String(), ClientID: label(c.ClientID),
		Library: c.Software.Name, Version: c.Software.Version, ConnectedAt: c.Since.UTC(),
		Requests: t.Requests, RequestsPerSecond: r.Requests, BytesIn: t.BytesIn, BytesInPerSecond: r.BytesIn, BytesOut: t.BytesOut, BytesOutPerSecond: r.BytesOut,
		RecordsProduced: t.ProducedRecords, RecordsProducedPerSecond: r.ProducedRecords, BytesProduced: t.ProducedBytes, BytesProducedPerSecond: r.ProducedBytes,
		RecordsFetched: t.FetchedRecords, RecordsFetchedPerSecond: r.FetchedRecords, BytesFetched: t.FetchedBytes, BytesFetchedPerSecond: r.FetchedBytes,
	}
	l.Throttled = c.Did.IsThrottled(now)
	if c.Remote != nil {
		l.Address = c.Remote.String()
	}
	produced, fetched, groups := c.Did.Names()
	l.TopicsProduced, l.TopicsFetched, l.Groups = sorted(produced), sorted(fetched), sorted(groups)
	if key, version, at, ok := c.Did.Last(); ok {
		a, _ := wire.APIOf(key)
		at = at.UTC()
		l.LastRequest, l.LastRequestVersion, l.LastRequestAt = a.Name, version, &at
	}
	if id, ok := p.Telemetry.Instance(c.ID); ok {
		l.ClientInstanceID = id.String()
		if at, series, ok := p.Telemetry.Pushed().Last(id); ok {
			at = at.UTC()
			l.MetricsPushedAt, l.MetricsSeries = &at, series
		}
	}
	return l
}

// sorted sorts a list in place. It returns an empty list for nil.
func sorted(list []string) []string {
	if list == nil {
		return []string{}
	}
	slices.Sort(list)
	return list
}

// clientsCollector counts connections by client library.
type clientsCollector struct{ server *server.Server }

var clientsFamily = prometheus.NewDesc("klamm_clients", "Connections by client library and version, as clients report them. Rare ones are counted as other.", []string{"library", "version"}, nil)

// Describe implements prometheus.Collector.
func (c *clientsCollector) Describe(ch chan<- *prometheus.Desc) { ch <- clientsFamily }

// Collect implements prometheus.Collector.
func (c *clientsCollector) Collect(ch chan<- prometheus.Metric) {
	count := map[rpc.ClientSoftware]int{}
	c.server.Connections(func(c *server.Connection) { count[c.Software]++ })
	for _, l := range few(count, mostLibraries) {
		ch <- prometheus.MustNewConstMetric(clientsFamily, prometheus.GaugeValue, float64(l.n), label(l.name.Name), label(l.name.Version))
	}
}

// library is the number of connections of a client library.
type library struct {
	name rpc.ClientSoftware
	n    int
}

// few returns the most used libraries, and combines all others into one.
func few(count map[rpc.ClientSoftware]int, most int) []library {
	list := make([]library, 0, len(count))
	unknown, other := library{name: rpc.ClientSoftware{Name: "unknown", Version: "unknown"}}, library{name: rpc.ClientSoftware{Name: "other", Version: "other"}}
	for name, n := range count {
		switch name { // clients may use these names themselves
		case rpc.ClientSoftware{}, unknown.name:
			unknown.n += n
		case other.name:
			other.n += n
		default:
			list = append(list, library{name, n})
		}
	}
	slices.SortStableFunc(list, func(a, b library) int {
		return cmp.Or(b.n-a.n, strings.Compare(a.name.Name, b.name.Name), strings.Compare(a.name.Version, b.name.Version))
	})
	for len(list) > most {
		other.n += list[len(list)-1].n
		list = list[:len(list)-1]
	}
	for _, l := range []library{unknown, other} {
		if l.n > 0 {
			list = append(list, l)
		}
	}
	return list
}
