package commitlog

import (
	"context"
	"errors"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/storage/disk"
)

// CleanerOptions configure a Cleaner. CleanerOptionsFrom reads them from a broker's configuration.
type CleanerOptions struct {
	// Threads is how many logs are cleaned at a time; 0 means none (log.cleaner.threads, log.cleaner.enable).
	Threads int
	// DedupeBytes is the memory for the keys of all logs that are being cleaned, and LoadFactor how much of it may be
	// used (log.cleaner.dedupe.buffer.size, log.cleaner.io.buffer.load.factor).
	DedupeBytes int64
	LoadFactor  float64
	// BufferBytes is the memory for reading and writing (log.cleaner.io.buffer.size).
	BufferBytes int64
	// BytesPerSecond limits reading and writing together (log.cleaner.io.max.bytes.per.second).
	BytesPerSecond float64
	// Backoff is the time between two searches for logs to clean (log.cleaner.backoff.ms).
	Backoff time.Duration
}

// Cleaner compacts the logs of some directories whose cleanup.policy contains compact. Each of its threads looks for the
// log with the greatest part of dirty records, and cleans it.
//
// A log that cannot be cleaned, for example because of damaged records, is reported, and left alone until the next start.
type Cleaner struct {
	dirs    []*Dir
	options atomic.Pointer[CleanerOptions]
	changed chan struct{} // has a token when the options have changed
	pace    pace
	metrics *cleanerMetrics
	most    int64 // limits DedupeBytes on small machines

	mu   sync.Mutex
	logs map[*Log]cleanerState // without those that are idle
	ran  time.Time             // the last search for a log to clean
}

// cleanerState is what a Cleaner does with a log. Nobody waits for it to change: if a log is truncated or deleted while it is
// being cleaned, the cleaning notices, and its result is thrown away.
type cleanerState int8

const (
	idle      cleanerState = iota
	busy                   // a thread cleans it
	postponed              // it cannot be cleaned now, and must not keep others from being cleaned
	abandoned              // it could not be cleaned
)

// cleanerMemory is what one thread may use.
type cleanerMemory struct {
	keys int64 // bytes
	load float64
	step int // bytes to read or write at a time
}

// NewCleaner returns a cleaner for the logs of dirs. r may be nil.
func NewCleaner(dirs []*Dir, o CleanerOptions, r prometheus.Registerer) (*Cleaner, error) {
	c := &Cleaner{dirs: dirs, changed: make(chan struct{}, 1), logs: map[*Log]cleanerState{}, ran: time.Now(), most: math.MaxInt64}
	if total, _, err := disk.Memory(); err == nil {
		c.most = total / 8 // Kafka's default of 128 MiB would be all that some containers have
	}
	c.metrics = newCleanerMetrics(c)
	c.SetOptions(o)
	return c, c.metrics.register(r)
}

// Options returns the current options.
func (c *Cleaner) Options() CleanerOptions { return *c.options.Load() }

// SetOptions changes the options. Cleanings that run are started again.
func (c *Cleaner) SetOptions(o CleanerOptions) {
	if old := c.options.Swap(&o); old != nil && *old != o {
		select {
		case c.changed <- struct{}{}:
		default:
		}
	}
}

// Run cleans until ctx ends. It must end before the directories are closed.
func (c *Cleaner) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		o := *c.options.Load()
		c.pace.set(o.BytesPerSecond)
		inner, cancel := context.WithCancel(ctx)
		var threads sync.WaitGroup
		for range o.Threads {
			threads.Go(func() { c.work(inner, o) })
		}
		select {
		case <-ctx.Done():
		case <-c.changed:
		}
		cancel()
		threads.Wait()
	}
	return nil
}

// work is one thread.
func (c *Cleaner) work(ctx context.Context, o CleanerOptions) {
	for ctx.Err() == nil {
		if c.cleanOne(ctx, o) {
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(cadence.Until(cadence.Round(max(o.Backoff, time.Millisecond)))):
		}
	}
}

// cleanOne cleans the dirtiest log. It returns false if there is none, or if it has to wait.
func (c *Cleaner) cleanOne(ctx context.Context, o CleanerOptions) bool {
	l, what, active := c.choose()
	sealed := sealAll(active)
	if l == nil {
		return sealed
	}

	n := int64(o.Threads)
	memory := cleanerMemory{min(o.DedupeBytes, c.most) / n, o.LoadFactor, int(min(max(o.BufferBytes/n/2, 16<<10), 1<<30))}
	done, err := l.clean(ctx, what, memory, c.pace.wait)
	state := idle
	switch {
	case err == nil:
		c.metrics.note(done)
		l.logger().Info("cleaned the log",
			"event", "log_cleaned", "from", done.From, "to", done.To, "records_before", done.RecordsBefore,
			"records_after", done.RecordsAfter,
			"read_bytes", done.Read, "written_bytes", done.Written, "took_ms", done.Took.Milliseconds())
	case ctx.Err() != nil, errors.Is(err, errDropped), l.Failed() != nil: // it was truncated or deleted, or is offline
	case errors.Is(err, disk.ErrFull), errors.Is(err, disk.ErrNoDescriptor):
		state = postponed
		l.logger().Warn("the log cannot be cleaned now", "event", "log_not_cleaned", "err", err)
	default:
		state = abandoned
		l.compactor.abandon(err)
		l.logger().Error("the log cannot be cleaned; it keeps growing until its damage is repaired, or else until a restart",
			"event", "log_uncleanable", "err", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.logs[l] = state; state == idle {
		delete(c.logs, l)
	}
	return err == nil || state != idle
}

// activeSegment is the last segment of a log.
type activeSegment struct {
	log     *Log
	segment *segment
}

// sealAll seals segments so that they can be cleaned, and reports whether it has sealed any.
func sealAll(active []activeSegment) (sealed bool) {
	for _, a := range active {
		if l := a.log; !l.d.Full() {
			rolled, _ := l.rollEarly(a.segment, l.Now().UnixMilli(), l.opts.Load().SegmentMs) // the log has dealt with the error
			sealed = sealed || rolled
		}
	}
	return sealed
}

// choose returns the dirtiest log that is due, and marks it as busy. It also returns the active segments that are due.
func (c *Cleaner) choose() (dirtiest *Log, what cleanable, active []activeSegment) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ran = time.Now()
	greatest, delay := 0.0, int64(0)
	for l := range c.compacted() {
		w := l.compactor.cleanable(l.Now().UnixMilli())
		delay = max(delay, w.overdue)
		if c.logs[l] != idle {
			continue
		}

		if w.seal != nil {
			active = append(active, activeSegment{l, w.seal})
		}
		greatest = max(greatest, w.ratio())
		if w.due(l.opts.Load()) && (dirtiest == nil || w.ratio() > what.ratio()) {
			dirtiest, what = l, w
		}
	}
	c.metrics.dirtiest.Store(int64(100 * greatest))
	c.metrics.delay.Store(delay / 1000)
	if dirtiest != nil {
		c.logs[dirtiest] = busy
		return dirtiest, what, active
	}
	maps.DeleteFunc(c.logs, func(_ *Log, s cleanerState) bool { return s == postponed }) // tried again after the next pause
	return nil, what, active
}

// compacted yields the open logs whose cleanup.policy contains compact. mu is held.
func (c *Cleaner) compacted() func(yield func(*Log) bool) {
	for l := range c.logs {
		if l.deleted() {
			delete(c.logs, l)
		}
	}
	return func(yield func(*Log) bool) {
		for _, d := range c.dirs {
			if d.Err() != nil {
				continue
			}
			for l := range d.all() {
				if l.opts.Load().Compact && l.Failed() == nil && !yield(l) {
					return
				}
			}
		}
	}
}

// pace limits how many bytes all threads read and write in a second.
type pace struct {
	mu   sync.Mutex
	rate float64
	free time.Time // when the bytes so far are paid for
}

func (p *pace) set(rate float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rate, p.free = rate, time.Now()
}

// wait waits until n more bytes are allowed, or until ctx ends.
func (p *pace) wait(ctx context.Context, n int64) error {
	p.mu.Lock()
	now := time.Now()
	if p.free.Before(now) {
		p.free = now
	}
	if p.rate > 0 {
		p.free = p.free.Add(time.Duration(min(float64(n)/p.rate*float64(time.Second), float64(time.Hour))))
	}
	d := p.free.Sub(now)
	p.mu.Unlock()
	if d > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
	}
	return ctx.Err()
}

// cleanerMetrics have the names that Kafka's JMX beans get from Prometheus' exporter.
type cleanerMetrics struct {
	dirtiest, delay, recopied, buffer, took atomic.Int64

	all []prometheus.Collector
}

func newCleanerMetrics(c *Cleaner) *cleanerMetrics {
	m := &cleanerMetrics{}
	add := func(name, help string, labels prometheus.Labels, value func() float64) {
		o := prometheus.GaugeOpts{Namespace: "kafka", Subsystem: "log", Name: name, Help: help, ConstLabels: labels}
		m.all = append(m.all, prometheus.NewGaugeFunc(o, value))
	}
	of := func(v *atomic.Int64) func() float64 { return func() float64 { return float64(v.Load()) } }
	add("logcleanermanager_max_dirty_percent", "Dirty part of the dirtiest compacted log, in percent.", nil, of(&m.dirtiest))
	add("logcleanermanager_time_since_last_run_ms",
		"Time since the log cleaner last looked for logs to clean, in milliseconds.", nil, func() float64 {
			c.mu.Lock()
			defer c.mu.Unlock()
			return float64(time.Since(c.ran).Milliseconds())
		})
	add("logcleaner_cleaner_recopy_percent",
		"Bytes that the last cleaning has kept, in percent of those that it has read.", nil, of(&m.recopied))
	add("logcleaner_max_buffer_utilization_percent",
		"Part of the deduplication buffer that the last cleaning has used, in percent.", nil, of(&m.buffer))
	add("logcleaner_max_clean_time_secs", "Duration of the last cleaning in seconds.", nil, of(&m.took))
	add("logcleaner_max_compaction_delay_secs",
		"How long the log that waits longest is past its max.compaction.lag.ms, in seconds.", nil, of(&m.delay))
	for _, d := range c.dirs {
		labels := prometheus.Labels{"logDirectory": d.path}
		add("logcleanermanager_uncleanable_partitions_count",
			"Partitions that the log cleaner could not clean, and leaves alone until the next start.", labels, func() float64 {
				n, _ := c.uncleanable(d)
				return float64(n)
			})
		add("logcleanermanager_uncleanable_bytes",
			"Dirty bytes of partitions that the log cleaner could not clean.", labels, func() float64 {
				_, bytes := c.uncleanable(d)
				return float64(bytes)
			})
	}
	return m
}

// uncleanable returns how many logs of a directory could not be cleaned, and their dirty bytes.
func (c *Cleaner) uncleanable(d *Dir) (n int, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for l, state := range c.logs {
		if state == abandoned && l.d == d && !l.deleted() {
			w := l.compactor.cleanable(l.Now().UnixMilli())
			n, bytes = n+1, bytes+w.dirty
		}
	}
	return n, bytes
}

func (m *cleanerMetrics) register(r prometheus.Registerer) error {
	if r == nil {
		return nil
	}
	for _, c := range m.all {
		if err := r.Register(c); err != nil {
			return err
		}
	}
	return nil
}

func (m *cleanerMetrics) note(c Cleaned) {
	m.recopied.Store(100 * c.Written / max(c.Read, 1))
	m.buffer.Store(int64(math.Round(100 * c.Buffer)))
	m.took.Store(int64(c.Took.Seconds()))
}
