package replica

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// TopicStats counts what clients did with this broker's partitions of one topic
// since it started. The counters only grow. They are named after Kafka's
// BrokerTopicMetrics.
type TopicStats struct {
	// ProduceRequests counts the partitions named in Produce requests, and
	// FailedProduceRequests those that got an error.
	ProduceRequests, FailedProduceRequests atomic.Int64
	// MessagesIn and BytesIn count records, and bytes of batches, appended to the log.
	MessagesIn, BytesIn atomic.Int64
	// BytesRejected counts the bytes of batches that were too large.
	BytesRejected atomic.Int64
	// ProduceConversions counts the appended records that were compressed again or converted from an old format.
	ProduceConversions atomic.Int64
	// FetchRequests counts reads of partitions for Fetch requests, and
	// FailedFetchRequests those that failed.
	FetchRequests, FailedFetchRequests atomic.Int64
	// BytesOut counts the bytes of batches sent to consumers.
	BytesOut atomic.Int64

	// Duplicates counts the records that were dropped for their ids, and EarlyEvictions the ids that were forgotten within
	// the window. Kafka has neither.
	Duplicates, EarlyEvictions atomic.Int64
}

// TopicTotals holds the values of TopicStats at one moment.
type TopicTotals struct {
	ProduceRequests, FailedProduceRequests int64
	MessagesIn, BytesIn, BytesRejected     int64
	FetchRequests, FailedFetchRequests     int64
	BytesOut, ProduceConversions           int64
}

// Totals returns the current values.
func (t *TopicStats) Totals() TopicTotals {
	return TopicTotals{
		ProduceRequests: t.ProduceRequests.Load(), FailedProduceRequests: t.FailedProduceRequests.Load(),
		MessagesIn: t.MessagesIn.Load(), BytesIn: t.BytesIn.Load(), BytesRejected: t.BytesRejected.Load(),
		FetchRequests: t.FetchRequests.Load(), FailedFetchRequests: t.FailedFetchRequests.Load(),
		BytesOut: t.BytesOut.Load(), ProduceConversions: t.ProduceConversions.Load(),
	}
}

func (t *TopicTotals) add(o TopicTotals) {
	t.ProduceRequests += o.ProduceRequests
	t.FailedProduceRequests += o.FailedProduceRequests
	t.MessagesIn += o.MessagesIn
	t.BytesIn += o.BytesIn
	t.BytesRejected += o.BytesRejected
	t.FetchRequests += o.FetchRequests
	t.FailedFetchRequests += o.FailedFetchRequests
	t.BytesOut += o.BytesOut
	t.ProduceConversions += o.ProduceConversions
}

// Topics calls visit with the totals of each topic that this broker has a partition
// of, in no particular order. visit must not wait or call the Set.
func (s *Set) Topics(visit func(name string, id wire.UUID, totals TopicTotals)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, t := range s.byID {
		visit(t.name, t.id, t.stats.Totals())
	}
}

// Totals returns the totals of all topics, including those deleted since the broker started.
func (s *Set) Totals() TopicTotals {
	s.mu.RLock()
	defer s.mu.RUnlock()
	sum := s.retired
	for _, t := range s.byID {
		sum.add(t.stats.Totals())
	}
	return sum
}

// Len returns the number of this broker's partitions.
func (s *Set) Len() (n int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, t := range s.byID {
		for _, p := range t.partitions {
			if p != nil {
				n++
			}
		}
	}
	return n
}

// collector exposes the Set's metrics under the names that dashboards for Apache Kafka query.
// All gauges come from one pass over the partitions.
type collector struct {
	s *Set

	partitions, leaders, under, underMin, atMin, offline, shrinks, expands *prometheus.Desc
}

// register registers the Set's metrics with r.
func (s *Set) register(r prometheus.Registerer) {
	manager := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("kafka_server_replicamanager_"+name, help, nil, nil)
	}
	r.MustRegister(newWindowCollector(s.windows))
	r.MustRegister(&collector{
		s:          s,
		partitions: manager("partitioncount", "Partitions with a replica on this broker."),
		leaders:    manager("leadercount", "Partitions that this broker leads."),
		under: manager("underreplicatedpartitions",
			"Partitions that this broker leads with replicas that are not in sync."),
		underMin: manager("underminisrpartitioncount",
			"Partitions that this broker leads with fewer than min.insync.replicas in-sync replicas."),
		atMin: manager("atminisrpartitioncount",
			"Partitions that this broker leads with exactly min.insync.replicas in-sync replicas."),
		offline: manager("offlinereplicacount", "Partitions whose log has failed or could not be opened."),
		shrinks: manager("isrshrinks_total", "Times that the ISR of a partition led by this broker shrank."),
		expands: manager("isrexpands_total", "Times that the ISR of a partition led by this broker grew."),
	})
}

// TopicCounter is one of Kafka's BrokerTopicMetrics.
type TopicCounter struct {
	// Name and Help are the same with and without a topic, as Prometheus requires.
	Name, Help string
	// Of returns its value.
	Of func(*TopicTotals) int64
}

// TopicCounters returns all of them. The Set exposes their sums for the whole broker, and internal/node those by topic.
func TopicCounters() []TopicCounter {
	counter := func(name, help string, of func(*TopicTotals) int64) TopicCounter {
		return TopicCounter{Name: "kafka_server_brokertopicmetrics_" + name + "_total", Help: help, Of: of}
	}

	return []TopicCounter{
		counter("messagesin", "Records appended by producers.",
			func(t *TopicTotals) int64 { return t.MessagesIn }),
		counter("bytesin", "Bytes of record batches appended by producers.",
			func(t *TopicTotals) int64 { return t.BytesIn }),
		counter("bytesout", "Bytes of record batches sent to consumers.",
			func(t *TopicTotals) int64 { return t.BytesOut }),
		counter("bytesrejected", "Bytes of record batches refused for their size.",
			func(t *TopicTotals) int64 { return t.BytesRejected }),
		counter("totalproducerequests", "Partitions named in Produce requests.",
			func(t *TopicTotals) int64 { return t.ProduceRequests }),
		counter("failedproducerequests", "Partitions named in Produce requests that got an error.",
			func(t *TopicTotals) int64 { return t.FailedProduceRequests }),
		counter("totalfetchrequests", "Reads of partitions for Fetch requests.",
			func(t *TopicTotals) int64 { return t.FetchRequests }),
		counter("failedfetchrequests", "Reads of partitions for Fetch requests that failed.",
			func(t *TopicTotals) int64 { return t.FailedFetchRequests }),
		counter("producemessageconversions", "Records that the broker compressed again or converted from an old format.",
			func(t *TopicTotals) int64 { return t.ProduceConversions }),
	}
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, to) }

// Collect implements prometheus.Collector.
func (c *collector) Collect(to chan<- prometheus.Metric) {
	var partitions, leaders, under, underMin, atMin int
	for _, p := range c.s.unsorted() {
		partitions++
		r, leads := p.Replication()
		if !leads {
			continue
		}
		leaders++
		if r.UnderReplicated() {
			under++
		}
		switch {
		case r.ISR < r.MinISR:
			underMin++
		case r.ISR == r.MinISR:
			atMin++
		}
	}
	gauge := func(d *prometheus.Desc, n int) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(n))
	}
	gauge(c.partitions, partitions)
	gauge(c.leaders, leaders)
	gauge(c.under, under)
	gauge(c.underMin, underMin)
	gauge(c.atMin, atMin)
	gauge(c.offline, c.s.Offline())
	counter := func(d *prometheus.Desc, n int64) {
		to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n))
	}
	counter(c.shrinks, c.s.shrinks.Load())
	counter(c.expands, c.s.expands.Load())

	totals := c.s.Totals()
	for _, m := range TopicCounters() {
		counter(prometheus.NewDesc(m.Name, m.Help, nil, nil), m.Of(&totals))
	}
}

// Offline returns how many of this broker's partitions cannot be used.
func (s *Set) Offline() (n int) {
	for _, p := range s.unsorted() {
		if p.Log().Failed() != nil {
			n++
		}
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, t := range s.byID {
		for _, off := range t.offline {
			if off {
				n++
			}
		}
	}
	return n
}
