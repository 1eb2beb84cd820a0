package commitlog

import "sync"

// openSegments limits how many sealed segments of a directory have their files open.
type openSegments struct {
	limit int

	mu sync.Mutex // guards list, and is never held together with a store's st
	// list has every sealed segment whose file is open, oldest first. It also has some that were closed or replaced since. It is
	// longer than limit only while segments wait for an fsync.
	list []openSegment
}

type openSegment struct {
	store *segmentStore
	s     *segment
}

// add notes that a sealed segment's file is open.
func (o *openSegments) add(store *segmentStore, s *segment) {
	o.push(openSegment{store, s})
	o.closeOldest()
}

// closeExcess closes the segments that had to stay open beyond the limit, because they were not synced yet.
func (o *openSegments) closeExcess() {
	o.mu.Lock()
	n := len(o.list)
	o.mu.Unlock()

	for n > 0 && o.closeOldest() {
		n--
	}
}

// closeOldest reports whether too many segments are open, and if so tries to close the one that has been open longest.
func (o *openSegments) closeOldest() bool {
	o.mu.Lock()
	if len(o.list) <= o.limit {
		o.mu.Unlock()
		return false
	}
	oldest := o.list[0]
	o.list = o.list[1:]
	o.mu.Unlock()

	if !oldest.store.closeSealed(oldest.s) {
		o.push(oldest)
	}
	return true
}

func (o *openSegments) push(s openSegment) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.list = append(o.list, s)
}
