package run

import (
	"os"
	"runtime/debug"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/klamm/klamm/internal/storage/disk"
)

// limitMemory has the collector work harder before this process takes more than three quarters of the memory
// that it may use; the rest is for the files that the system caches. GOMEMLIMIT in the environment wins.
func limitMemory() {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if total, _, err := disk.Memory(); err == nil {
		debug.SetMemoryLimit(total - total/4)
	}
}

// newRegistry returns a registry for a node's metrics that has the metrics of the process.
func newRegistry() *prometheus.Registry {
	reg := prometheus.NewRegistry()
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return reg
}
