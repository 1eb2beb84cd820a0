package replica

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/broker/replica/idset"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// window has the ids that a leader's log has got within klamm.dedup.window.ms. duplicates.go appends through it, and
// windowloader.go fills it from the log. These rules keep it equal to the log:
//
//   - It lives only while this broker leads without a break, and a leader's log is never truncated. So no id outlives its record.
//   - It gets an id only after the log has the record.
//   - Partition.write refuses a producer's records that were not checked against the current window. So none gets past it, also
//     while the window is turned on or replaced.
//   - DeleteRecords keeps the records whose ids it has. So the next leader finds them all.
type window struct {
	partition *Partition
	all       *windows
	exempt    string // the header of records that are sent again on purpose
	span      int64  // in milliseconds; guarded by the partition's mu
	closed    atomic.Bool
	loaded    atomic.Bool // it has all ids of the log; set under mu
	size      atomic.Int64

	// mu is held from the decision on a batch until its ids are added, so it orders the appends with ids. It is locked before
	// the partition's mu, which is therefore free while batches are compressed again. It guards the fields below.
	mu      sync.Mutex
	ids     idset.Set
	failure error // why the latest attempt to load it has failed
	warned  bool  // about early evictions
}

// updateWindow gives the partition the window that it needs now, if any. Call it after each change of its role or options.
// mu is held.
func (p *Partition) updateWindow() {
	var span int64
	if p.life.State().Accepts() && p.writer.mirror == "" { // a mirror's source has dropped the duplicates
		span = p.Log().Options().DedupWindowMs
	}

	old := p.window.Load()
	if old != nil && span > 0 && span <= old.span {
		old.span = span
		return
	}

	var next *window
	if span > 0 {
		next = &window{partition: p, all: p.windows, exempt: queue.OriginHeader(p.topic), span: span}
		next.loaded.Store(p.Start() >= p.Log().Bounds().End) // a new topic accepts records at once
		p.windows.open(next)
	}

	p.window.Store(next)
	if old != nil {
		p.windows.close(old)
	}
}

// deletable returns the offset before which the partition's window needs no record. isKnown is false while it is loading.
func (p *Partition) deletable() (offset int64, isKnown bool) {
	p.mu.Lock() // or a leader that has just lost its window could seem to need none
	w, leads := p.window.Load(), p.state.Leading()
	p.mu.Unlock()

	if w == nil {
		return math.MaxInt64, leads
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	if !w.loaded.Load() {
		return -1, false
	}

	w.expire(new(p.Log().Options()))
	w.account()
	if oldest, found := w.ids.Oldest(); found {
		return oldest, true
	}
	return math.MaxInt64, true
}

// notLoaded returns the error for producers that have to wait. All clients retry after its code, and know that nothing was
// written. mu is held.
func (w *window) notLoaded() error {
	p := w.partition
	if w.failure != nil {
		return code.Errorf(code.NotEnoughReplicas, "the leader of %s-%d cannot read the ids within %s from its log: %v",
			p.topic, p.index, dedup.KeyWindow, w.failure)
	}
	return code.Errorf(code.NotEnoughReplicas, "the leader of %s-%d is reading the ids within %s from its log; try again",
		p.topic, p.index, dedup.KeyWindow)
}

// expire forgets the ids that have left the window. It goes by the monotonic clock, so a wall clock that jumps changes
// nothing. mu is held.
func (w *window) expire(opts *commitlog.Options) { w.ids.Expire(w.all.now(), opts.DedupWindowMs) }

// evict forgets the oldest ids beyond the limits of the topic and the node, and returns how many were within the window.
// mu is held.
func (w *window) evict(opts *commitlog.Options) (early int) {
	w.account()
	excess := max(w.ids.Len()-opts.DedupMaxIDs, w.all.excess(w.ids.Len()))
	if excess <= 0 {
		return 0
	}

	early = w.ids.Evict(min(excess, w.ids.Len()))
	w.account()
	return early
}

// limit is evict for a window that is in use, where an early eviction can let a duplicate in. mu is held.
func (w *window) limit(opts *commitlog.Options) {
	if opts.DedupWindowMs == 0 { // it is about to be closed
		return
	}

	early := w.evict(opts)
	if early == 0 {
		return
	}

	p := w.partition
	p.stats.EarlyEvictions.Add(int64(early))
	if !w.warned {
		w.warned = true
		w.all.log.Warn("a partition forgets ids within its window, and can accept their duplicates",
			"event", "dedup_evicted_early", "topic", p.topic, "partition", p.index, "ids", w.ids.Len(), "max_ids", opts.DedupMaxIDs,
			"node_max_ids", w.all.capacity)
	}
}

// account tells the node how many ids the window has. mu is held.
func (w *window) account() {
	size := int64(w.ids.Len())
	w.all.size.Add(size - w.size.Swap(size))
}

// sweep releases the memory that an idle or closed window no longer needs.
func (w *window) sweep() {
	w.mu.Lock()
	defer w.mu.Unlock()

	opts := w.partition.Log().Options()
	switch {
	case w.closed.Load():
		w.ids = idset.Set{}
		w.loaded.Store(false) // so that nobody takes it for empty
	case w.loaded.Load():
		w.expire(&opts)
		w.limit(&opts)
	}
	w.account()
}
