package machine

import "time"

// Deadline is a point in time at which a machine has something to do. It is embedded in what it belongs to. Moving it
// later, as every heartbeat does, is cheap: the heap only notices at the old time.
type Deadline[T any] struct {
	// Of says what the deadline is for.
	Of T

	due time.Time // when it passes
	at  time.Time // its key in the heap, at most due
	seq uint64    // orders equal times, so that runs are repeatable
	pos int       // index in the heap + 1; 0 if it is not there
}

// IsSet reports whether the deadline is still to come.
func (d *Deadline[T]) IsSet() bool { return d.pos != 0 }

// Due returns when the deadline passes, or passed.
func (d *Deadline[T]) Due() time.Time { return d.due }

// Deadlines is a heap with the earliest deadline first.
type Deadlines[T any] struct {
	heap []*Deadline[T]
	seq  uint64
}

// Len returns how many deadlines are set.
func (h *Deadlines[T]) Len() int { return len(h.heap) }

// Next returns when to look again, or zero if there are no deadlines. It may be too
// early.
func (h *Deadlines[T]) Next() time.Time {
	if len(h.heap) == 0 {
		return time.Time{}
	}
	return h.heap[0].at
}

// Set makes d pass at due, whether it was set before or not.
func (h *Deadlines[T]) Set(d *Deadline[T], due time.Time) {
	d.due = due
	switch {
	case d.pos == 0:
		h.seq++
		d.at, d.seq = due, h.seq
		h.heap = append(h.heap, d)
		d.pos = len(h.heap)
		h.up(d)
	case due.Before(d.at):
		d.at = due
		h.up(d)
	}
}

// Stop removes d. It does nothing if d is not set.
func (h *Deadlines[T]) Stop(d *Deadline[T]) {
	if d.pos == 0 {
		return
	}
	last := h.heap[len(h.heap)-1]
	h.heap[len(h.heap)-1] = nil
	h.heap = h.heap[:len(h.heap)-1]
	if last != d {
		last.pos = d.pos
		h.heap[last.pos-1] = last
		h.up(last)
		h.down(last)
	}
	d.pos = 0
}

// Passed removes and returns a deadline that has passed at now, or returns nil.
func (h *Deadlines[T]) Passed(now time.Time) *Deadline[T] {
	for len(h.heap) > 0 {
		d := h.heap[0]
		if d.at.After(now) {
			return nil
		}
		if d.due.After(now) {
			d.at = d.due
			h.down(d)
			continue
		}
		h.Stop(d)
		return d
	}
	return nil
}

func before[T any](a, b *Deadline[T]) bool {
	if c := a.at.Compare(b.at); c != 0 {
		return c < 0
	}
	return a.seq < b.seq
}

func (h *Deadlines[T]) up(d *Deadline[T]) {
	for d.pos > 1 {
		parent := h.heap[d.pos/2-1]
		if !before(d, parent) {
			return
		}
		h.swap(d, parent)
	}
}

func (h *Deadlines[T]) down(d *Deadline[T]) {
	for {
		i := 2 * d.pos
		if i > len(h.heap) {
			return
		}
		child := h.heap[i-1]
		if i < len(h.heap) && before(h.heap[i], child) {
			child = h.heap[i]
		}
		if !before(child, d) {
			return
		}
		h.swap(d, child)
	}
}

func (h *Deadlines[T]) swap(a, b *Deadline[T]) {
	a.pos, b.pos = b.pos, a.pos
	h.heap[a.pos-1], h.heap[b.pos-1] = a, b
}
