package tier

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// partition is a tiered replica on this broker. Its methods are called by the engine's tick, unless they say otherwise.
type partition struct {
	engine  *Engine
	replica *replica.Partition
	log     *slog.Logger

	leader atomic.Pointer[leader] // nil unless this broker leads
	// overdue says that local retention would delete records that are not uploaded.
	overdue atomic.Bool
	reads   failure
}

func newPartition(e *Engine, r *replica.Partition) *partition {
	return &partition{engine: e, replica: r, log: e.log.With("topic", r.Topic(), "partition", r.Index())}
}

// evict deletes the segments that are uploaded and beyond local retention; on a crowded disk, all that are uploaded.
func (p *partition) evict(now time.Time, crowded bool) {
	log, tier := p.replica.Log(), p.replica.Tier()
	if tier == nil || log.Failed() != nil {
		return
	}

	o := log.Options()
	if crowded {
		o.LocalRetentionBytes = 0
	}
	expired, err := log.Expired(log.Now(), o.LocalRetentionMs, o.LocalRetentionBytes)
	p.overdue.Store(expired > tier.End)

	b := log.Bounds()
	to := max(log.SegmentStart(min(expired, tier.End)), min(tier.Start, b.HighWatermark))
	if err == nil && to > b.Start {
		err = log.AdvanceStart(to)
	}
	if err != nil && log.Failed() == nil {
		p.log.Warn("uploaded segments could not be deleted from the disk", "event", "tier_eviction_failed", "error", err)
	}
}

// lead starts and ends the partition's leader with the leader epochs, and lets it work if anything is due.
func (p *partition) lead(now time.Time) {
	epoch, leads := p.leadership()

	l := p.leader.Load()
	if l != nil && (!leads || l.epoch != epoch) {
		p.resign()
		l = nil
	}
	if !leads {
		return
	}

	if l == nil {
		l = newLeader(p, epoch, now)
		p.leader.Store(l)
	}
	l.poll(now)
}

// leadership returns the epoch in which the controller has made this broker the leader. Any goroutine may call it.
func (p *partition) leadership() (epoch int32, leads bool) {
	if epoch, leads = p.replica.Leading(); leads {
		return epoch, true
	}
	return p.replica.Unsettled()
}

func (p *partition) resign() {
	if l := p.leader.Swap(nil); l != nil {
		l.cancel()
	}
}

// failure is the latest error of something that is tried again and again. It is safe for concurrent use.
type failure struct {
	mu          sync.Mutex
	err         error
	since, last time.Time
}

// note records an error, and reports whether it is the first in a row.
func (f *failure) note(now time.Time, err error) (first bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	first = f.err == nil
	if first {
		f.since = now
	}
	f.err, f.last = err, now
	return first
}

// clear forgets the error if over says so, and reports whether it did.
func (f *failure) clear(over func(err error, last time.Time) bool) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.err == nil || !over(f.err, f.last) {
		return false
	}
	f.err = nil
	return true
}

// succeeded forgets the error, and reports whether there was one.
func (f *failure) succeeded() bool {
	return f.clear(func(error, time.Time) bool { return true })
}

func (f *failure) status() *tiering.Failure {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.err == nil {
		return nil
	}
	return &tiering.Failure{Since: f.since, Error: f.err.Error()}
}
