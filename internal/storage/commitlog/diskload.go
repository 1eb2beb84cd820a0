package commitlog

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// Load is what a directory has asked of its disks since it was opened. All fields only grow, so the difference of two
// describes the time between them.
type Load struct {
	// Commits counts the fsyncs that acknowledgements have waited for. CommitBytes is what they have made durable, and
	// CommitTime how long they took together.
	Commits, CommitBytes int64
	CommitTime           time.Duration

	// Appended is the bytes of all appends, and Shared the bytes that the write-ahead log writes a second time.
	Appended, Shared int64

	// Saturated is how long a disk has held producers up: commits waited in its queue, or appends waited for room.
	Saturated time.Duration

	// WALCommitTime and WALSaturated are the parts of CommitTime and Saturated that are due to Dir.WALVolume.
	WALCommitTime, WALSaturated time.Duration
}

// loadMeter counts what a directory asks of its disks, and tells their schedulers of its commits.
type loadMeter struct {
	device   *iosched.Device // of the segments
	binding  *walbinding.Binding
	metrics  *metrics
	flushers int // how many fsyncs run at a time

	// These only grow. They are the fields of Load, with times in ns.
	commits, commitBytes, commitTime, appended, shared atomic.Int64
	walCommitTime, walSaturated                        atomic.Int64

	mu sync.Mutex // guards the rest
	// total is Load.Saturated as of the last call of saturated, and own and separate are what the two devices had reported then.
	total, own, separate time.Duration
}

// Load returns what the directory has asked of its disks. It allocates nothing.
func (d *Dir) Load() Load {
	c := &d.load
	return Load{
		Commits:     c.commits.Load(),
		CommitBytes: c.commitBytes.Load(),
		CommitTime:  time.Duration(c.commitTime.Load()),
		Appended:    c.appended.Load(),
		Shared:      c.shared.Load(),
		Saturated:   c.saturated(),

		WALCommitTime: time.Duration(c.walCommitTime.Load()),
		WALSaturated:  time.Duration(c.walSaturated.Load()),
	}
}

// saturated returns Load.Saturated. Two devices are often saturated at the same time, so of each time between two calls, it
// counts the worse one.
func (c *loadMeter) saturated() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	own, separate := c.device.Stats().Saturated, c.separate
	if device := c.binding.Device(); device != c.device {
		separate = device.Stats().Saturated
	}

	if separate-c.separate > own-c.own {
		c.walSaturated.Add(int64(separate - c.separate))
	}
	c.total += max(own-c.own, separate-c.separate)
	c.own, c.separate = own, separate
	return c.total
}

// committed notes an fsync on one of the directory's devices that an acknowledgement has waited for.
func (c *loadMeter) committed(device *iosched.Device, bytes int64, took time.Duration) {
	device.Committed(bytes, took)
	c.count(bytes, took)
	if device != c.device {
		c.walCommitTime.Add(int64(took))
	}
}

// synced notes an fsync of a segment with so many dirty bytes that an acknowledgement has waited for. Without any, it ends the
// commit that has written them out, beside the other flushers.
func (c *loadMeter) synced(dirty int64, took time.Duration) {
	if dirty > 0 {
		c.committed(c.device, dirty, took)
	} else {
		c.commitTime.Add(int64(took) / int64(c.flushers))
	}
}

// walCommitted implements wal.Options.Written.
func (c *loadMeter) walCommitted(n int, took time.Duration) {
	c.metrics.shared.Add(float64(n))
	c.metrics.flushed(took)
	c.shared.Add(int64(n))

	device := c.binding.Device()
	c.committed(device, int64(n), took)
	if device != c.device {
		c.device.Appended(int64(n))
	}
}

// count is committed for a commit that says nothing about its device, because it has waited for the scheduler.
func (c *loadMeter) count(bytes int64, took time.Duration) {
	c.commits.Add(1)
	c.commitBytes.Add(bytes)
	c.commitTime.Add(int64(took))
}

// classNames are the values of the label "class".
var classNames = [...]string{
	iosched.Overdue: "overdue", iosched.Prepare: "prepare", iosched.Sync: "sync",
	iosched.CatchUp: "catch_up", iosched.Consume: "consume", iosched.Bulk: "bulk",
}

// deviceMetrics returns the metrics that come from the scheduler of the directory's device.
func deviceMetrics(d *Dir) []prometheus.Collector {
	opts := func(name, help string, class iosched.Class) prometheus.Opts {
		labels := prometheus.Labels{"directory": d.path}
		if class != iosched.Foreground {
			labels["class"] = classNames[class]
		}
		return prometheus.Opts{Namespace: "klamm", Subsystem: "log", Name: name, Help: help, ConstLabels: labels}
	}
	counter := func(o prometheus.Opts, value func() float64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts(o), value)
	}

	saturated := opts("disk_saturated_seconds_total", "Time in which the disk has held producers up.", iosched.Foreground)
	window := opts("background_window_bytes", "Bytes of background I/O that the disk may have in flight.", iosched.Foreground)
	all := []prometheus.Collector{
		counter(saturated, func() float64 { return d.load.saturated().Seconds() }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts(window), func() float64 { return float64(d.device.Stats().Window) }),
	}

	for class := iosched.Overdue; class <= iosched.Bulk; class++ {
		bytes := opts("background_bytes_total", "Bytes of background I/O that the disk was given.", class)
		waited := opts("background_wait_seconds_total", "Time that background I/O has waited for its turn.", class)
		all = append(all,
			counter(bytes, func() float64 { return float64(d.device.Stats().Bytes[class]) }),
			counter(waited, func() float64 { return d.device.Stats().Waited[class].Seconds() }))
	}
	return all
}
