package commitlog

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics are the metrics of one log directory, labelled with its path.
type metrics struct {
	appends, bytes, fsyncs, checkpoints, recovered, repaired, shared, deleted prometheus.Counter
	erased                                                                    prometheus.Counter
	latency                                                                   prometheus.Histogram
	full, damaged                                                             prometheus.Gauge

	heapProducers, idleProducers prometheus.Gauge

	abandoned prometheus.Gauge
	device    []prometheus.Collector

	registerer prometheus.Registerer
	registered []prometheus.Collector
}

func newMetrics(dir string, device ...prometheus.Collector) *metrics {
	labels := prometheus.Labels{"directory": dir}
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Namespace: "klamm", Subsystem: "log", Name: name, Help: help, ConstLabels: labels}
	}
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts(opts(name, help)))
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts(opts(name, help)))
	}
	return &metrics{
		device:      device,
		appends:     counter("appends_total", "Appends that wrote data."),
		bytes:       counter("append_bytes_total", "Bytes appended to logs."),
		fsyncs:      counter("fsyncs_total", "Syncs of logs to disk."),
		checkpoints: counter("checkpoints_total", "Checkpoints written to the journal."),
		recovered:   counter("recovered_bytes_total", "Bytes read to recover logs after a crash."),
		repaired: counter("repaired_bytes_total",
			"Bytes that a crash had kept from segments, and that the write-ahead log still had."),
		shared:  counter("wal_bytes_total", "Bytes written to the write-ahead log."),
		deleted: counter("deleted_segments_total", "Segments deleted by retention or because the log start moved past them."),
		erased:  counter("erased_records_total", "Erased records that were removed from segments."),
		latency: prometheus.NewHistogram(prometheus.HistogramOpts{Namespace: "klamm", Subsystem: "log", Name: "fsync_seconds",
			Help: "Time to sync logs to disk, in seconds.", ConstLabels: labels,
			Buckets: []float64{.0001, .0002, .0005, .001, .002, .005, .01, .02, .05, .1, .2, .5, 1, 2, 5}}),
		full:    gauge("directory_full", "1 while appends are refused because the file system is full."),
		damaged: gauge("damaged_places", "Places in logs that are known to be damaged."),

		heapProducers: gauge("producers", "States of producers that are in memory. A producer has one in each of its partitions."),
		idleProducers: gauge("idle_producers", "States of idle producers that are in files until they expire."),

		abandoned: gauge("wal_abandoned", "1 while the write-ahead log is not in klamm.wal.dirs because that volume has failed."),
	}
}

// register registers the metrics with r, which may be nil.
func (m *metrics) register(r prometheus.Registerer) error {
	if r == nil {
		return nil
	}
	all := []prometheus.Collector{
		m.appends, m.bytes, m.fsyncs, m.checkpoints, m.recovered, m.repaired, m.shared, m.deleted, m.latency, m.full, m.damaged,
		m.erased, m.abandoned, m.heapProducers, m.idleProducers,
	}
	for _, c := range append(all, m.device...) {
		if err := r.Register(c); err != nil {
			m.unregister()
			return err
		}
		m.registered = append(m.registered, c)
		m.registerer = r
	}
	return nil
}

// unregister unregisters them, so that the directory can be opened again.
func (m *metrics) unregister() {
	for _, c := range m.registered {
		m.registerer.Unregister(c)
	}
	m.registered = nil
}

func (m *metrics) flushed(d time.Duration) {
	m.fsyncs.Inc()
	m.latency.Observe(d.Seconds())
}

// Figures are the size and the offsets of a log at one moment.
type Figures struct {
	Bounds
	// Size is the size of all segments in bytes.
	Size int64
	// Segments is the number of segments.
	Segments int
}

// Figures returns the log's figures. It allocates nothing.
func (l *Log) Figures() Figures {
	l.store.st.Lock()
	defer l.store.st.Unlock()
	return Figures{l.bounds(), l.store.segs.size(), len(l.store.segs)}
}
