package replica

import (
	"context"
	"hash/maphash"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/replica/idset"
	"github.com/klamm/klamm/internal/foundation/cadence"
)

const (
	// sweepInterval is how often the ids of idle partitions expire.
	sweepInterval = 5 * cadence.Idle
	// parallelLoads is how many windows are read from the disks at a time, and how many more from the store.
	parallelLoads = 4
)

// windows is what the windows of a broker share: their clock, hash function and memory, and the goroutines that load them.
type windows struct {
	set      *Set
	log      *slog.Logger
	origin   time.Time
	seeds    [2]maphash.Seed // hashes are never stored, so producers cannot know which ids collide
	capacity int64           // in ids
	size     atomic.Int64    // the ids of all windows
	count    atomic.Int64    // len(active)
	scratch  sync.Pool       // *duplicates

	// A load holds a place in one of these. So a store that hangs does not delay the partitions that do not need it.
	localLoads, remoteLoads chan struct{}

	wake    chan struct{}
	mu      sync.Mutex // guards the fields below; locked after a partition's mu
	active  map[*window]bool
	changed []*window // opened or closed since run has looked
}

func newWindows(s *Set) *windows {
	ws := &windows{
		set:         s,
		log:         s.log,
		origin:      time.Now(),
		seeds:       [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()},
		capacity:    math.MaxInt64,
		localLoads:  make(chan struct{}, parallelLoads),
		remoteLoads: make(chan struct{}, parallelLoads),
		wake:        make(chan struct{}, 1),
		active:      map[*window]bool{},
	}
	if s.cfg.WindowBytes > 0 {
		ws.capacity = s.cfg.WindowBytes / idset.BytesPerID
	}

	ws.scratch.New = func() any { return newDuplicates() }
	return ws
}

// run loads new windows and releases memory, until ctx ends.
func (ws *windows) run(ctx context.Context) {
	var loads sync.WaitGroup
	defer loads.Wait()

	for {
		var sweep <-chan time.Time
		if ws.count.Load() > 0 {
			sweep = time.After(cadence.Until(sweepInterval))
		}

		select {
		case <-ctx.Done():
			return
		case <-sweep:
			for _, w := range ws.list() {
				w.sweep()
			}
		case <-ws.wake:
			for _, w := range ws.takeChanged() {
				if w.closed.Load() {
					w.sweep()
				} else if !w.loaded.Load() {
					loads.Go(func() { w.load(ctx) })
				}
			}
		}
	}
}

// open has a new window loaded.
func (ws *windows) open(w *window) {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	ws.active[w] = true
	ws.noteChange(w)
}

// close has a window's memory released. The caller holds the partition's mu, so it cannot lock the window itself.
func (ws *windows) close(w *window) {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	w.closed.Store(true)
	delete(ws.active, w)
	ws.noteChange(w)
}

// noteChange wakes run. mu is held.
func (ws *windows) noteChange(w *window) {
	ws.count.Store(int64(len(ws.active)))
	ws.changed = append(ws.changed, w)
	cadence.Wake(ws.wake)
}

func (ws *windows) takeChanged() []*window {
	ws.mu.Lock()
	defer ws.mu.Unlock()

	changed := ws.changed
	ws.changed = nil
	return changed
}

func (ws *windows) list() []*window {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	return slices.Collect(maps.Keys(ws.active))
}

// now returns the milliseconds of a clock that never jumps.
func (ws *windows) now() int64 { return time.Since(ws.origin).Milliseconds() }

func (ws *windows) hash(id []byte) idset.Hash {
	return idset.Hash{maphash.Bytes(ws.seeds[0], id), maphash.Bytes(ws.seeds[1], id)}
}

// excess returns how many ids a window of some size has to give up, because the broker has too many. One that has no more than
// an equal share keeps them all, so a busy topic cannot displace the ids of a quiet one.
func (ws *windows) excess(size int) int {
	over := ws.size.Load() - ws.capacity
	if over <= 0 {
		return 0
	}

	share := ws.capacity / max(ws.count.Load(), 1)
	return int(min(over, int64(size)-share))
}

// windowCollector exposes the metrics of deduplication, for the topics that use it.
type windowCollector struct {
	windows                        *windows
	dropped, evicted, ids, loading *prometheus.Desc
}

func newWindowCollector(ws *windows) *windowCollector {
	desc := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"topic"}, nil)
	}

	return &windowCollector{
		windows: ws,
		dropped: desc("klamm_dedup_dropped_records_total", "Records that were dropped because the partition had their id."),
		evicted: desc("klamm_dedup_early_evictions_total", "Ids that were forgotten within the window, for lack of room."),
		ids:     desc("klamm_dedup_ids", "Ids that this broker's leaders remember."),
		loading: desc("klamm_dedup_loading_partitions", "Partitions that refuse records with ids until they have read their window."),
	}
}

// Describe implements prometheus.Collector.
func (c *windowCollector) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{c.dropped, c.evicted, c.ids, c.loading} {
		to <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *windowCollector) Collect(to chan<- prometheus.Metric) {
	type usage struct {
		stats        *TopicStats
		ids, loading int64
	}

	topics := map[string]usage{}
	for _, w := range c.windows.list() {
		u := topics[w.partition.topic]
		u.stats = w.partition.stats
		u.ids += w.size.Load()
		if !w.loaded.Load() {
			u.loading++
		}
		topics[w.partition.topic] = u
	}

	for topic, u := range topics {
		to <- prometheus.MustNewConstMetric(c.dropped, prometheus.CounterValue, float64(u.stats.Duplicates.Load()), topic)
		to <- prometheus.MustNewConstMetric(c.evicted, prometheus.CounterValue, float64(u.stats.EarlyEvictions.Load()), topic)
		to <- prometheus.MustNewConstMetric(c.ids, prometheus.GaugeValue, float64(u.ids), topic)
		to <- prometheus.MustNewConstMetric(c.loading, prometheus.GaugeValue, float64(u.loading), topic)
	}
}
