package replica

import (
	"sync"
	"sync/atomic"
)

// Waiter lets one caller wait for many partitions. Watches register it with them,
// and it collects which of them moved, so that looking again costs time only for
// those. It can be reused.
type Waiter struct {
	ready chan struct{}
	eager atomic.Bool // NoteWatermark wakes it too; see Set.Hold

	mu    sync.Mutex // guards what follows, and every Watch's marked
	waker Waker
	told  bool // waker was woken since the last Moved
	moved []int32
}

// Waker is told that something has happened. Wake must return at once, as it is
// called with locks held.
type Waker = interface{ Wake() }

// NewWaiter returns a Waiter without any Watch.
func NewWaiter() *Waiter { return &Waiter{ready: make(chan struct{}, 1)} }

// Ready receives a value when something moved since the last receive.
func (w *Waiter) Ready() <-chan struct{} { return w.ready }

// Await makes the Waiter wake k instead of sending a value to Ready, until it is
// called with nil or Reset.
func (w *Waiter) Await(k Waker) {
	w.mu.Lock()
	w.waker, w.told = k, false
	w.mu.Unlock()
}

// Wake makes Ready receive a value, or wakes what Await has set. It never waits.
func (w *Waiter) Wake() {
	w.mu.Lock()
	k := w.waker
	w.mu.Unlock()
	if k != nil {
		k.Wake()
		return
	}
	select {
	case w.ready <- struct{}{}:
	default:
	}
}

// Moved appends to dst the slots of the watches that moved since the last call, and
// forgets them. A slot is listed once for each time its watch was started. watch
// returns a slot's watch, or nil if there is none any more; it is called under a lock.
func (w *Waiter) Moved(dst []int32, watch func(slot int32) *Watch) []int32 {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, slot := range w.moved {
		if h := watch(slot); h != nil {
			h.marked = false
		}
	}
	dst = append(dst, w.moved...)
	w.moved, w.told = w.moved[:0], false
	return dst
}

// Reset forgets what moved, so that it does not wake the next owner. No watch may be active.
func (w *Waiter) Reset() {
	w.mu.Lock()
	w.waker, w.told, w.moved = nil, false, w.moved[:0]
	w.mu.Unlock()
	select {
	case <-w.ready:
	default:
	}
}

// Events tell what wakes a Watch. Leadership changes and deletion wake all of them.
type Events uint8

// The events of a partition.
const (
	OnWatermark Events = 1 << iota // the high watermark, the last stable offset or the log's start moved
	OnEnd                          // something was appended, or followers have to delete records
	OnFlush                        // the flushed end moved
	// NoteWatermark is OnWatermark without the waking: the slot is listed once something else has woken the
	// Waiter. Followers learn the high watermark that way, which costs the leader no response of its own.
	NoteWatermark
)

// Watch registers a Waiter with a partition. Its owner keeps the memory and can start
// it again after Stop.
type Watch struct {
	partition *Partition
	waiter    *Waiter
	slot      int32
	index     int32 // in partition.watches, guarded by partition.watchMu
	events    Events
	marked    bool // whether slot is in waiter.moved, guarded by waiter.mu
}

// Start registers the watch. When one of events happens to p, w wakes and lists slot
// as moved. Look at the partition after Start, since earlier events wake nobody. An
// active watch is stopped first.
func (h *Watch) Start(p *Partition, w *Waiter, slot int32, events Events) {
	h.Stop()
	h.partition, h.waiter, h.slot, h.events, h.marked = p, w, slot, events, false
	p.watchMu.Lock()
	h.index = int32(len(p.watches))
	p.watches = append(p.watches, h)
	p.watched.Store(true)
	gone := p.gone
	p.watchMu.Unlock()
	if gone {
		h.mark(nil)
	}
}

// Active reports whether the watch is registered.
func (h *Watch) Active() bool { return h.partition != nil }

// Partition returns the watched partition, or nil if the watch is not active.
func (h *Watch) Partition() *Partition { return h.partition }

// Stop ends the registration. If the partition moved before, its slot is still listed.
func (h *Watch) Stop() {
	p := h.partition
	if p == nil {
		return
	}
	p.watchMu.Lock()
	last := len(p.watches) - 1
	p.watches[h.index] = p.watches[last]
	p.watches[h.index].index = h.index
	p.watches[last] = nil
	p.watches = p.watches[:last]
	if last == 0 {
		p.watched.Store(false)
		if cap(p.watches) > 4 {
			p.watches = nil // an idle partition keeps no memory for past waiters
		}
	}
	p.watchMu.Unlock()
	h.partition = nil
}

// Wake lists the slot as moved and wakes the waiter, as an event of the partition does. It must not run
// at the same time as Start.
func (h *Watch) Wake() { h.mark(nil) }

// mark lists the slot as moved and wakes the waiter. A Waker is added to later instead
// if that is not nil, and only once until Moved is called.
func (h *Watch) mark(later *[]Waker) {
	w := h.waiter
	w.mu.Lock()
	if !h.marked {
		h.marked = true
		w.moved = append(w.moved, h.slot)
	}
	k, told := w.waker, w.told
	w.told = k != nil
	w.mu.Unlock()
	switch {
	case told:
	case k != nil && later != nil:
		*later = append(*later, k)
	default:
		w.Wake()
	}
}

// note lists the slot as moved, and wakes only a waiter whose fetch is held.
func (h *Watch) note() {
	w := h.waiter
	w.mu.Lock()
	if !h.marked {
		h.marked = true
		w.moved = append(w.moved, h.slot)
	}
	w.mu.Unlock()
	if w.eager.Load() {
		w.Wake()
	}
}

// watchers is the part of a partition that keeps its watches.
type watchers struct {
	watched atomic.Bool // whether there are any, so that an append without waiters locks nothing
	watchMu sync.Mutex  // guards watches and gone; locked before a Waiter's mu
	watches []*Watch
	gone    bool // the partition was deleted or moved away, so nothing will happen to it again
}

// wake wakes every watch that waits for one of events, or adds the wakers to later if that is not nil.
func (p *watchers) wake(events Events, later *[]Waker) {
	if !p.watched.Load() {
		return
	}
	p.watchMu.Lock()
	defer p.watchMu.Unlock()
	for _, h := range p.watches {
		switch {
		case h.events&events != 0:
			h.mark(later)
		case events&OnWatermark != 0 && h.events&NoteWatermark != 0:
			h.note()
		}
	}
}

// wakeAll wakes every watch. gone tells that the partition was deleted or moved away.
func (p *watchers) wakeAll(gone bool) {
	p.watchMu.Lock()
	defer p.watchMu.Unlock()
	p.gone = p.gone || gone
	for _, h := range p.watches {
		h.mark(nil)
	}
}
