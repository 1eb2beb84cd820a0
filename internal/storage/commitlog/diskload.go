package commitlog

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/storage/disk"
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

// loadCounters are the sources of Load.
type loadCounters struct {
	commits, commitBytes, commitTime, appended, shared atomic.Int64
	walCommitTime, walSaturated                        atomic.Int64

	mu            sync.Mutex
	saturated     time.Duration
	own, separate time.Duration // what the devices had reported when saturated was last updated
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
		Saturated:   d.saturated(),

		WALCommitTime: time.Duration(c.walCommitTime.Load()),
		WALSaturated:  time.Duration(c.walSaturated.Load()),
	}
}

// saturated returns Load.Saturated. Two devices are often saturated at the same time, so of each time between two calls, it
// counts the worse one.
func (d *Dir) saturated() time.Duration {
	c := &d.load
	c.mu.Lock()
	defer c.mu.Unlock()

	own, separate := d.device.Stats().Saturated, c.separate
	if d.WALVolume() != "" {
		separate = d.separateDevice().Stats().Saturated
	}

	if separate-c.separate > own-c.own {
		c.walSaturated.Add(int64(separate - c.separate))
	}
	c.saturated += max(own-c.own, separate-c.separate)
	c.own, c.separate = own, separate
	return c.saturated
}

// committed notes an fsync on one of the directory's devices that an acknowledgement has waited for.
func (d *Dir) committed(device *iosched.Device, bytes int64, took time.Duration) {
	device.Committed(bytes, took)
	d.load.committed(bytes, took)
	if device != d.device {
		d.load.walCommitTime.Add(int64(took))
	}
}

func (c *loadCounters) committed(bytes int64, took time.Duration) {
	c.commits.Add(1)
	c.commitBytes.Add(bytes)
	c.commitTime.Add(int64(took))
}

// synced notes an fsync of a segment with so many dirty bytes that an acknowledgement has waited for. Without any, it ends the
// commit that has written them out, beside the other flushers.
func (d *Dir) synced(dirty int64, took time.Duration) {
	if dirty > 0 {
		d.committed(d.device, dirty, took)
	} else {
		d.load.commitTime.Add(int64(took) / int64(d.opt.Flushers))
	}
}

// findDevices gives the directory its schedulers.
func (d *Dir) findDevices() {
	devices := cmp.Or(d.opt.Devices, new(iosched.Devices))

	d.device = devices.Get(disk.DeviceOf(d.fs, d.path))
	d.separateDevice = sync.OnceValue(func() *iosched.Device { return devices.Get(disk.DeviceOf(d.fs, d.opt.WALDir)) })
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
		counter(saturated, func() float64 { return d.saturated().Seconds() }),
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
