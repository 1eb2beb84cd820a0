package admin

import (
	"net"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/process/version"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/auth"
)

// nodeCollector has the metrics of the node as a whole: its state, log directories and process, and those of the
// cluster if the node is the active controller.
type nodeCollector struct {
	*Components
	cfg              *nodeconfig.Config
	readiness        *readiness
	adminCertificate *auth.TLS // nil unless clients of the admin listener authenticate over TLS
	groups           *groupTable
	uncleanElections *atomic.Int64

	mu   sync.Mutex // guards idle
	idle idleShare
}

// The families of nodeCollector.
var (
	seriesHere      = gaugeFamily("klamm_partition_series_on_metrics", "1 if /metrics has series by topic and partition, 0 if only /metrics/detail has them.")
	groupSeriesHere = gaugeFamily("klamm_group_series_on_metrics", "1 if /metrics has series by consumer group, 0 if only /metrics/detail has them.")
	buildInfo       = gaugeFamily("klamm_build_info", "Always 1. The labels have the version.")
	exporterInfo    = gaugeFamily("kafka_exporter_build_info", "Always 1. Dashboards for kafka_exporter need its labels.")
	brokerState     = gaugeFamily("kafka_server_kafkaserver_brokerstate", "State of the broker, with Kafka's numbers: 1 is starting, 3 is running.")
	clusterID       = gaugeFamily("klamm_cluster_info", "Always 1. The labels have the ids of the cluster and the node.")

	certificateEnd = gaugeFamily("klamm_certificate_expiration_timestamp_seconds", "Until when the certificate of a listener is valid, in seconds since 1970. Only listeners with TLS have this.")

	brokers    = gaugeFamily("kafka_brokers", "Brokers of the cluster that are not fenced. Only the active controller has this.")
	brokerInfo = gaugeFamily("kafka_broker_info", "1 for each broker of the cluster. Only the active controller has this.")
	imbalance  = gaugeFamily("kafka_controller_kafkacontroller_preferredreplicaimbalancecount", "Partitions whose leader is not their preferred replica. Only the active controller has this.")
	unclean    = counterFamily("kafka_controller_controllerstats_uncleanleaderelections_total", "Elections of leaders that were not in sync, while this node was the active controller.")

	dirFailed   = gaugeFamily("klamm_log_directory_failed", "1 if the log directory has failed and its partitions are offline.")
	dirTotal    = gaugeFamily("klamm_log_directory_total_bytes", "Size of the log directory's file system in bytes.")
	dirFree     = gaugeFamily("klamm_log_directory_free_bytes", "Free bytes on the log directory's file system.")
	dirDeleted  = gaugeFamily("klamm_log_directory_deleted_bytes", "Bytes of deleted topics that can be restored.")
	offlineDirs = gaugeFamily("kafka_log_logmanager_offlinelogdirectorycount", "Log directories that have failed.")

	diskWritten = gaugeFamily("kafka_server_kafkaserver_linux_disk_write_bytes", "Bytes written to disks for this process. Linux only.")
	diskRead    = gaugeFamily("kafka_server_kafkaserver_linux_disk_read_bytes", "Bytes read from disks for this process. Linux only.")
	networkIdle = gaugeFamily("kafka_network_socketserver_networkprocessoravgidle_percent", "Fraction of CPU time that the process has not used since the last scrape, from 0 to 1. Klamm has no network threads to measure. Linux only.")
	handlerIdle = gaugeFamily("kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent", "The same as kafka_network_socketserver_networkprocessoravgidle_percent. Linux only.")

	memoryUsed = gaugeFamily("jvm_memory_bytes_used", "Memory of the Go runtime in bytes: heap for objects, nonheap for everything else.")
	gcCount    = counterFamily("jvm_gc_collection_seconds_count", "Garbage collections of the Go runtime.")
	gcSum      = counterFamily("jvm_gc_collection_seconds_sum", "Seconds that garbage collections have paused the process.")
	threads    = gaugeFamily("jvm_threads_current", "Operating system threads that the Go runtime has created.")
)

// Describe implements prometheus.Collector. It describes nothing, because some systems lack some of the metrics.
func (c *nodeCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *nodeCollector) Collect(to chan<- prometheus.Metric) {
	emit(to, seriesHere, truth(c.Replicas.Len() <= seriesOnMetrics))
	emit(to, groupSeriesHere, truth(c.groups.few()))
	emit(to, buildInfo, 1, pair("goversion", runtime.Version()), pair("version", version.Current))
	emit(to, exporterInfo, 1, pair("goversion", runtime.Version()), pair("version", version.Current))
	emit(to, clusterID, 1, pair("cluster_id", c.ClusterID), pair("node_id", strconv.Itoa(int(c.cfg.NodeID))))
	state := 1.0
	if c.readiness.phase() == Serving {
		state = 3
	}
	emit(to, brokerState, state)
	for name, t := range c.Certificates {
		emit(to, certificateEnd, float64(t.Ends().Unix()), pair("listener", name))
	}
	if c.adminCertificate != nil {
		emit(to, certificateEnd, float64(c.adminCertificate.Ends().Unix()), pair("listener", nodeconfig.AdminName))
	}
	c.directories(to)
	emit(to, unclean, float64(c.uncleanElections.Load()))
	if c.Quorum.Leading() {
		cluster(to, c.Feed.Image(), c.cfg.Listeners)
	}
	c.process(to)
}

// directories emits the metrics of log directories.
func (c *nodeCollector) directories(to chan<- prometheus.Metric) {
	failed := 0
	for _, d := range c.AllDirs {
		at := pair("directory", label(d.Path()))
		if d.Err() != nil {
			failed++
		}
		emit(to, dirFailed, truth(d.Err() != nil), at)
		if total, free := d.Usage(); total >= 0 {
			emit(to, dirTotal, float64(total), at)
			emit(to, dirFree, float64(free), at)
		}
		var deleted int64
		for _, bytes := range d.Kept() {
			deleted += bytes
		}
		emit(to, dirDeleted, float64(deleted), at)
	}
	emit(to, offlineDirs, float64(failed))
}

// cluster emits what the active controller knows about all brokers.
func cluster(to chan<- prometheus.Metric, image *metadata.Image, listeners []nodeconfig.Listener) {
	emit(to, brokers, float64(image.NumActive()))
	for _, b := range image.Brokers() {
		emit(to, brokerInfo, 1, pair("address", clientAddress(b, listeners)), pair("id", strconv.Itoa(int(b.ID))))
	}
	away := 0
	for t := range image.Topics() {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; len(p.Replicas) > 0 && p.Leader != p.Replicas[0] {
				away++
			}
		}
	}
	emit(to, imbalance, float64(away))
}

// clientAddress returns the address (host:port) of a broker's first listener for clients.
func clientAddress(b *metadata.Broker, listeners []nodeconfig.Listener) string {
	for _, l := range listeners {
		if e, ok := b.Endpoint(l.Name); ok && !l.Controller {
			return label(net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
		}
	}
	return ""
}

// process emits the resource usage of the process. Some names are those of a Java process, as dashboards expect them.
func (c *nodeCollector) process(to chan<- prometheus.Metric) {
	use := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(use)
	heap := use[0].Value.Uint64()
	emit(to, memoryUsed, float64(heap), pair("area", "heap"))
	emit(to, memoryUsed, float64(use[1].Value.Uint64()-use[2].Value.Uint64()-heap), pair("area", "nonheap"))
	var gc debug.GCStats
	debug.ReadGCStats(&gc)
	name := func() *dto.LabelPair { return pair("gc", "go") }
	emit(to, gcCount, float64(gc.NumGC), name())
	emit(to, gcSum, gc.PauseTotal.Seconds(), name())
	created, _ := runtime.ThreadCreateProfile(nil)
	emit(to, threads, float64(created))
	if read, written, ok := diskBytes(); ok {
		emit(to, diskRead, float64(read))
		emit(to, diskWritten, float64(written))
	}
	c.mu.Lock()
	idle, ok := c.idle.now(time.Now())
	c.mu.Unlock()
	if ok {
		emit(to, networkIdle, idle)
		emit(to, handlerIdle, idle)
	}
}

// idleEvery is the minimum time over which the idle share of the processors is measured.
const idleEvery = 5 * time.Second

// idleShare measures which fraction of the processors the process does not use.
type idleShare struct {
	at    time.Time // time of the last measurement, or of the start
	used  time.Duration
	share float64 // result of the last measurement, or -1 before the first
}

// now returns the share, from 0 to 1, since the last measurement or the start. Within idleEvery it returns the last
// result again. ok is false if the system does not say.
func (i *idleShare) now(now time.Time) (share float64, ok bool) {
	used, ok := processorTime()
	if !ok {
		return 0, false
	}
	if took := now.Sub(i.at); took >= idleEvery || i.share < 0 {
		room := max(took, time.Millisecond).Seconds() * float64(runtime.GOMAXPROCS(0))
		i.share = min(1, max(0, 1-(used-i.used).Seconds()/room))
		i.at, i.used = now, used
	}
	return i.share, true
}
