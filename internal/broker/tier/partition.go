package tier

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/metadata"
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
	// disowned says which other cluster has taken over the objects.
	disowned failure

	// confirmed is how far the replica has seen a manifest in the store itself. The metadata proves only that the leader's
	// store has the records, and that may be a directory on the leader's own disk.
	confirmed check
	// verified is how far it has read back the records that it is about to delete.
	verified check
	// scrubbed is how far it has read back those before scrubTo, since its directory's last scrub.
	scrubbed check
	scrubTo  int64
	scrubDue bool
}

func newPartition(e *Engine, r *replica.Partition) *partition {
	return &partition{engine: e, replica: r, log: e.log.With("topic", r.Topic(), "partition", r.Index())}
}

// owned reports whether no other cluster is known to have taken over the partition's objects.
func (p *partition) owned(now time.Time, tier *metadata.Tier) bool {
	err := p.engine.owners.checkKnown(tier)
	if err == nil {
		p.disowned.succeeded()
		return true
	}

	if p.disowned.note(now, err) {
		p.log.Error("the partition's objects have another owner", "event", "tier_other_owner", "error", err)
	}
	return false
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

func (f *failure) latest() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

func (f *failure) status() *tiering.Failure {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.err == nil {
		return nil
	}
	return &tiering.Failure{Since: f.since, Error: f.err.Error()}
}
