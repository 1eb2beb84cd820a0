package admin

import (
	"bufio"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// The admin listener serves metrics on two pages:
//
//	/metrics         everything in the node's registry, which is a few hundred series, and the series of partitions and
//	                 groups as long as there are few of them (seriesOnMetrics)
//	/metrics/detail  everything in the detail registry, and the series of partitions and groups
//
// Packages with metrics get a prometheus.Registerer from the node. Series for each client go into the detail
// registry instead. Costly values are computed by a Collector when a page
// is requested, not while clients wait. Label values that clients choose must go through label, because one that is
// not UTF-8 breaks the whole page. docs/reference/metrics.md lists all names, and a test compares it with a running node.
//
// A table produces the series of partitions and groups, family by family. For /metrics, a collector passes them to
// the client library. On /metrics/detail there can be hundreds of thousands, so they are written directly: the
// library would keep them all in memory, at 400 bytes each, and sort them.

// seriesOnMetrics is the maximum number of partitions, and of committed offsets, with series on /metrics. If there
// are more, all series of that kind are only on /metrics/detail.
const seriesOnMetrics = 2000

// label returns a string from a client as a valid label value.
func label(s string) string { return strings.ToValidUTF8(s, "�") }

// table produces series whose number depends on what clients do.
type table interface {
	// few reports whether there are few enough series for /metrics.
	few() bool
	// series adds all series to s, one family after the other.
	series(s sink)
}

// sink receives series.
type sink interface {
	// add adds a series to the family f.
	add(f *family, l *labels, value float64)
}

// family describes series that only differ in their labels.
type family struct {
	name, help string
	desc       *prometheus.Desc
	counter    bool
}

// gaugeFamily returns a family of gauges.
func gaugeFamily(name, help string) *family {
	return &family{name: name, help: help, desc: prometheus.NewDesc(name, help, nil, nil)}
}

// counterFamily returns a family of counters.
func counterFamily(name, help string) *family {
	f := gaugeFamily(name, help)
	f.counter = true
	return f
}

// labels are the labels of a series. Empty ones and noPartition are omitted.
type labels struct {
	group, topic string
	queue        string
	partition    int32
	pairs        []*dto.LabelPair // created when needed
}

const noPartition int32 = -1

// list returns the labels for the client library, sorted by name.
func (l *labels) list() []*dto.LabelPair {
	if l.pairs != nil {
		return l.pairs
	}
	if l.group != "" {
		l.pairs = append(l.pairs, pair("consumergroup", l.group))
	}
	if l.partition != noPartition {
		l.pairs = append(l.pairs, pair("partition", strconv.Itoa(int(l.partition))))
	}
	if l.queue != "" {
		l.pairs = append(l.pairs, pair("queue", l.queue))
	}
	if l.topic != "" {
		l.pairs = append(l.pairs, pair("topic", l.topic))
	}
	return l.pairs
}

// pair is a label. Lists of pairs must be sorted by name.
func pair(name, value string) *dto.LabelPair { return &dto.LabelPair{Name: &name, Value: &value} }

// fewSeries is a collector that puts the series of a table on /metrics.
type fewSeries struct{ t table }

// Describe implements prometheus.Collector. It describes nothing, because some names are used both with and without
// a topic, which the client library only allows for such collectors.
func (fewSeries) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c fewSeries) Collect(to chan<- prometheus.Metric) {
	if c.t.few() {
		c.t.series(samples(to))
	}
}

// samples passes series to the client library.
type samples chan<- prometheus.Metric

func (to samples) add(f *family, l *labels, value float64) {
	to <- &sample{family: f, labels: l.list(), value: value}
}

// emit sends a sample.
func emit(to chan<- prometheus.Metric, f *family, value float64, labels ...*dto.LabelPair) {
	to <- &sample{family: f, value: value, labels: labels}
}

// sample is a series of a family. It needs less memory than a constant metric of the client library, because all
// series of a partition share their labels.
type sample struct {
	family *family
	labels []*dto.LabelPair // sorted by name
	value  float64
}

// Desc implements prometheus.Metric.
func (s *sample) Desc() *prometheus.Desc { return s.family.desc }

// Write implements prometheus.Metric.
func (s *sample) Write(m *dto.Metric) error {
	m.Label = s.labels
	if s.family.counter {
		m.Counter = &dto.Counter{Value: &s.value}
	} else {
		m.Gauge = &dto.Gauge{Value: &s.value}
	}
	return nil
}

// text writes series in the text format of Prometheus.
type text struct {
	w    *bufio.Writer
	last *family
	buf  []byte
}

func (t *text) add(f *family, l *labels, value float64) {
	b := t.buf[:0]
	if f != t.last {
		t.last = f
		kind := " gauge\n"
		if f.counter {
			kind = " counter\n"
		}
		b = append(b, "# HELP "...)
		b = append(b, f.name...)
		b = append(b, ' ')
		b = append(b, f.help...)
		b = append(b, "\n# TYPE "...)
		b = append(b, f.name...)
		b = append(b, kind...)
	}
	b = append(b, f.name...)
	b = append(b, '{')
	from := len(b)
	if l.group != "" {
		b = appendLabel(b, from, "consumergroup", l.group)
	}
	if l.partition != noPartition {
		b = append(appendName(b, from, "partition"), '"')
		b = append(strconv.AppendInt(b, int64(l.partition), 10), '"')
	}
	if l.queue != "" {
		b = appendLabel(b, from, "queue", l.queue)
	}
	if l.topic != "" {
		b = appendLabel(b, from, "topic", l.topic)
	}
	b = append(b, "} "...)
	if whole := int64(value); float64(whole) == value {
		b = strconv.AppendInt(b, whole, 10)
	} else {
		b = strconv.AppendFloat(b, value, 'g', -1, 64)
	}
	t.buf = append(b, '\n')
	_, _ = t.w.Write(t.buf) // the writer keeps the error, and Flush returns it
}

// appendName appends the name of a label. from is where the labels begin.
func appendName(b []byte, from int, name string) []byte {
	if len(b) > from {
		b = append(b, ',')
	}
	return append(append(b, name...), '=')
}

// appendLabel appends a label with its quoted value.
func appendLabel(b []byte, from int, name, value string) []byte {
	b = append(appendName(b, from, name), '"')
	for i := range len(value) {
		switch c := value[i]; c {
		case '\\', '"':
			b = append(b, '\\', c)
		case '\n':
			b = append(b, '\\', 'n')
		default:
			b = append(b, c)
		}
	}
	return append(b, '"')
}

// detailPage returns the handler of /metrics/detail, which always uses the text format.
func detailPage(detail prometheus.Gatherer, tables ...table) http.Handler {
	gathered := promhttp.HandlerFor(detail, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, DisableCompression: true})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var to io.Writer = w
		if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
			z, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // only fails for invalid levels
			defer z.Close()
			w.Header().Set("Content-Encoding", "gzip")
			to = z
		}
		plain := r.Clone(r.Context())
		plain.Header = http.Header{"Accept": {"text/plain;version=0.0.4"}}
		gathered.ServeHTTP(through{w, to}, plain)
		t := &text{w: bufio.NewWriterSize(to, 64<<10)}
		for _, m := range tables {
			if !m.few() {
				m.series(t)
			}
		}
		_ = t.w.Flush() // an error means that the client has gone
	})
}

// through is a response whose body goes through another writer.
type through struct {
	http.ResponseWriter
	to io.Writer
}

// Write implements io.Writer.
func (t through) Write(b []byte) (int, error) { return t.to.Write(b) }

// truth returns 1 for true and 0 for false.
func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// partitionTable has the series of topics and partitions. Each broker reports what its replicas hold, the leader
// reports the state of a partition, and the active controller that of a topic. So a sum over all brokers of a
// cluster counts everything once.
type partitionTable struct {
	replicas *replica.Set
	feed     *feed.Feed
	quorum   *quorum.Quorum
}

// partitionRow has the values of a partition.
type partitionRow struct {
	labels   labels
	held     bool // this broker has a replica, and figures describe its log
	figures  commitlog.Figures
	led      bool // this broker is the leader, and replicas are known
	replicas replica.Replication
	start    int64               // first offset, which may be in the store
	stable   int64               // last stable offset
	told     *metadata.Partition // set if this broker reports the state of the partition
}

// partitionFamily is a family with a value for each partition.
type partitionFamily struct {
	*family
	of func(r *partitionRow) float64
}

// The families of partitionTable: for partitions that are held, led and told.
var (
	heldFamilies = []partitionFamily{
		{gaugeFamily("kafka_log_log_size", "Bytes of the partition's log on this broker."), func(r *partitionRow) float64 { return float64(r.figures.Size) }},
		{gaugeFamily("kafka_log_log_logstartoffset", "First offset of the partition's log on this broker."), func(r *partitionRow) float64 { return float64(r.figures.Start) }},
		{gaugeFamily("kafka_log_log_logendoffset", "Offset after the last record of the partition's log on this broker."), func(r *partitionRow) float64 { return float64(r.figures.End) }},
		{gaugeFamily("kafka_log_log_numlogsegments", "Segments of the partition's log on this broker."), func(r *partitionRow) float64 { return float64(r.figures.Segments) }},
	}
	ledFamilies = []partitionFamily{
		{gaugeFamily("kafka_cluster_partition_replicascount", "Replicas of a partition that this broker leads."), func(r *partitionRow) float64 { return float64(r.replicas.Replicas) }},
		{gaugeFamily("kafka_cluster_partition_insyncreplicascount", "In-sync replicas of a partition that this broker leads."), func(r *partitionRow) float64 { return float64(r.replicas.ISR) }},
		{gaugeFamily("kafka_cluster_partition_underreplicated", "1 if a partition that this broker leads has replicas that are not in sync."), func(r *partitionRow) float64 { return truth(r.replicas.UnderReplicated()) }},
		{gaugeFamily("kafka_cluster_partition_underminisr", "1 if a partition that this broker leads has fewer than min.insync.replicas in-sync replicas."), func(r *partitionRow) float64 { return truth(r.replicas.ISR < r.replicas.MinISR) }},
		{gaugeFamily("kafka_cluster_partition_atminisr", "1 if a partition that this broker leads has exactly min.insync.replicas in-sync replicas."), func(r *partitionRow) float64 { return truth(r.replicas.ISR == r.replicas.MinISR) }},
		{gaugeFamily("kafka_cluster_partition_laststableoffsetlag", "Records between the last stable offset and the high watermark of a partition that this broker leads."), func(r *partitionRow) float64 { return float64(r.figures.HighWatermark - r.stable) }},
		{gaugeFamily("kafka_topic_partition_current_offset", "High watermark of the partition. Only its leader has this."), func(r *partitionRow) float64 { return float64(r.figures.HighWatermark) }},
		{gaugeFamily("kafka_topic_partition_oldest_offset", "First offset of the partition. Only its leader has this."), func(r *partitionRow) float64 { return float64(r.start) }},
	}
	toldFamilies = []partitionFamily{
		{gaugeFamily("kafka_topic_partition_in_sync_replica", "In-sync replicas of the partition. Only its leader has this."), func(r *partitionRow) float64 { return float64(len(r.told.ISR)) }},
		{gaugeFamily("kafka_topic_partition_leader", "Id of the broker that leads the partition, or -1. Only that broker has this, or the active controller if there is no leader."), func(r *partitionRow) float64 { return float64(r.told.Leader) }},
		{gaugeFamily("kafka_topic_partition_leader_is_preferred", "1 if the partition's preferred replica is its leader."), func(r *partitionRow) float64 {
			return truth(len(r.told.Replicas) > 0 && r.told.Replicas[0] == r.told.Leader)
		}},
		{gaugeFamily("kafka_topic_partition_replicas", "Replicas of the partition. Only its leader has this."), func(r *partitionRow) float64 { return float64(len(r.told.Replicas)) }},
		{gaugeFamily("kafka_topic_partition_under_replicated_partition", "1 if the partition has replicas that are not in sync. Only its leader has this."), func(r *partitionRow) float64 { return truth(r.replicas.UnderReplicated()) }},
	}
	topicPartitions = gaugeFamily("kafka_topic_partitions", "Partitions of the topic. Only the active controller has this.")
	topicFamilies   = newTopicFamilies()
)

// topicFamily is one of Kafka's BrokerTopicMetrics, by topic.
type topicFamily struct {
	*family
	of func(*replica.TopicTotals) int64
}

func newTopicFamilies() (all []topicFamily) {
	for _, c := range replica.TopicCounters() {
		all = append(all, topicFamily{family: counterFamily(c.Name, c.Help), of: c.Of})
	}
	return all
}

// topicTotals are the counters of one topic.
type topicTotals struct {
	labels labels
	replica.TopicTotals
}

func (p *partitionTable) few() bool { return p.replicas.Len() <= seriesOnMetrics }

func (p *partitionTable) series(s sink) {
	var used []topicTotals
	p.replicas.Topics(func(name string, _ wire.UUID, totals replica.TopicTotals) {
		if totals != (replica.TopicTotals{}) { // as in Kafka, a topic appears once a client has used it
			used = append(used, topicTotals{labels{topic: name, partition: noPartition}, totals})
		}
	})
	for _, f := range topicFamilies {
		for i := range used {
			s.add(f.family, &used[i].labels, float64(f.of(&used[i].TopicTotals)))
		}
	}
	image := p.feed.Image()
	if p.quorum.Leading() {
		for t := range image.Topics() {
			s.add(topicPartitions, &labels{topic: t.Name, partition: noPartition}, float64(len(t.Partitions)))
		}
	}
	rows := p.rows(image)
	for _, f := range heldFamilies {
		for i := range rows {
			if r := &rows[i]; r.held {
				s.add(f.family, &r.labels, f.of(r))
			}
		}
	}
	for _, f := range ledFamilies {
		for i := range rows {
			if r := &rows[i]; r.led {
				s.add(f.family, &r.labels, f.of(r))
			}
		}
	}
	for _, f := range toldFamilies {
		for i := range rows {
			if r := &rows[i]; r.told != nil {
				s.add(f.family, &r.labels, f.of(r))
			}
		}
	}
}

// rows returns all partitions of this broker. The active controller adds those without a leader.
func (p *partitionTable) rows(image *metadata.Image) []partitionRow {
	rows := make([]partitionRow, 0, p.replicas.Len())
	controls := p.quorum.Leading()
	for t := range image.Topics() {
		for i := range t.Partitions {
			m := &t.Partitions[i]
			r := partitionRow{labels: labels{topic: t.Name, partition: int32(i)}}
			if at, err := p.replicas.PartitionByID(t.ID, int32(i)); err == nil {
				r.held, r.figures = true, at.Log().Figures()
				r.replicas, r.led = at.Replication()
				r.start = at.Start()
				r.stable = at.LastStable()
			}
			if r.led || controls && m.Leader == metadata.NoLeader {
				r.told = m
			}
			if r.held || r.told != nil {
				rows = append(rows, r)
			}
		}
	}
	return rows
}
