package run

import (
	"os"
	"runtime"
	"runtime/debug"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/process/heapfloor"
	"github.com/klamm/klamm/internal/storage/disk"
)

// limitMemory has the collector work harder before this process takes more than three quarters of the memory
// that it may use; the rest is for the files that the system caches. GOMEMLIMIT in the environment wins.
func limitMemory() {
	heapfloor.Release()

	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if total, _, err := disk.Memory(); err == nil {
		debug.SetMemoryLimit(total - total/4)
	}
}

// postponeFirstCollection doubles the size of the heap at which the collector first runs, to 8 MiB. A start allocates about half
// of that and keeps most of it, so a collection would delay it, and take more memory for its own use than it frees. Later
// collections are paced as usual. GOGC in the environment wins.
func postponeFirstCollection() {
	heapfloor.Release()
	if os.Getenv("GOGC") != "" {
		return
	}

	const raised = 200
	usual := debug.SetGCPercent(raised)
	if usual == raised {
		return // an earlier call is going to restore it
	}

	// Tiny objects without pointers share their memory, and may never be freed.
	garbage := new(*byte)
	runtime.AddCleanup(garbage, func(percent int) { debug.SetGCPercent(percent) }, usual)
}

// newBudget returns the memory budget of the services in this process, and registers its metrics. Call limitMemory first.
func newBudget(metrics prometheus.Registerer) *budget.Pool {
	pool := budget.ForProcess()

	metrics.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "klamm_service_memory_limit_bytes",
			Help: "The memory that requests to the services may take together.",
		}, func() float64 { return float64(pool.Limit()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "klamm_service_memory_used_bytes",
			Help: "The memory that is charged to requests, sessions and queries of the services.",
		}, func() float64 { return float64(pool.Used()) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "klamm_service_memory_refusals_total",
			Help: "How often the services have refused work for lack of memory.",
		}, func() float64 { return float64(pool.Refusals()) }),
	)

	return pool
}

// raiseHeapFloor makes the collector run less often while the heap is small, until release is called. A Connect worker keeps a few
// MiB and allocates hundreds in a second, so collections would take a large part of its time.
func raiseHeapFloor() (release func()) {
	ballast := heapfloor.Ballast()
	return func() { runtime.KeepAlive(ballast) }
}

// newRegistry returns a registry for a node's metrics that has the metrics of the process.
func newRegistry() *prometheus.Registry {
	reg := prometheus.NewRegistry()
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return reg
}
