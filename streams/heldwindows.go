package streams

import (
	"cmp"
	"slices"
)

// heldWindows merges the updates of sliding windows. It holds them encoded, and the store gets each at once, because a record
// builds its windows from a scan of the store.
type heldWindows struct {
	base    *windowAggregator
	bytes   int
	byKey   map[string]*heldWindow // by their keys in the store
	updates []*heldWindow
}

type heldWindow struct {
	key        []byte
	id         windowID
	value, old []byte // old is from before the first held update
	time       int64
	headers    heldHeaders
}

// hold keeps an update of a window in place of the previous one.
func (h *heldWindows) hold(key []byte, id windowID, value, old []byte, time int64) {
	local := h.base.store.localKey(key, id)
	w := h.byKey[string(local)]
	if w == nil {
		w = &heldWindow{key: slices.Clone(key), id: id, old: old}
		h.byKey[string(local)] = w
		h.updates = append(h.updates, w)
		h.bytes += cachedKeyBytes + 2*len(key) + len(old)
	}

	h.bytes += len(value) - len(w.value) + w.headers.set(h.base.task.Headers)
	w.value, w.time = append(w.value[:0], value...), time
}

// limit flushes if the updates take too much memory.
func (h *heldWindows) limit() {
	if h.bytes > h.base.store.CacheShare() {
		h.base.task.Detached(h.flush)
	}
}

// flush emits the updates in the order of their times.
func (h *heldWindows) flush() {
	slices.SortStableFunc(h.updates, func(a, b *heldWindow) int { return cmp.Compare(a.time, b.time) })

	a, headers := h.base, h.base.task.Headers
	for _, w := range h.updates {
		c := change{value: a.store.values.decode(w.value), time: w.time, noOld: w.old == nil}
		c.key = a.keys.wrap(&a.windowedKey, &a.windows, a.store.keys.decode(w.key), w.id)
		if !c.noOld {
			c.old = a.store.values.decodeTo(&a.store.old, w.old)
		}

		a.task.Headers = w.headers.list
		a.next(c)
	}
	a.task.Headers = headers

	clear(h.byKey)
	h.updates, h.bytes = nil, 0
}
