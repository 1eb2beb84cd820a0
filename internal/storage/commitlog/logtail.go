package commitlog

// logTail is one log's part of the TailCache. It exists while somebody reads at the log's end.
type logTail struct {
	store  *segmentStore
	cached *tail // nil while nobody does; guarded by the store's st
}

// tail is what the cache has of one log. Each chunk continues the one before. The log's mu guards cur,
// the chunk being written, and pos.
type tail struct {
	chunks []*chunk
	unread int64
	cur    *chunk
	pos    int
}

// dropChunk removes a chunk, and older ones, from the log's tail.
func (lt *logTail) dropChunk(ch *chunk) {
	for {
		lt.store.st.Lock()
		if ch.dead {
			lt.store.st.Unlock()
			return
		}
		if lt.cached == nil || len(lt.cached.chunks) == 0 { // it is still being written
			ch.dead = true
			lt.store.st.Unlock()
			ch.release()
			return
		}
		old := lt.cached.chunks[0]
		old.dead = true
		lt.cached.chunks[0] = nil
		lt.cached.chunks = lt.cached.chunks[1:]
		lt.store.st.Unlock()
		old.release()
	}
}

// drop drops the log's tail. mu is held.
func (lt *logTail) drop(keep bool) {
	lt.store.st.Lock()
	t := lt.cached
	if t == nil {
		lt.store.st.Unlock()
		return
	}
	drop := t.chunks
	t.chunks = nil
	for _, c := range drop {
		c.dead = true
	}
	if !keep {
		lt.cached = nil
	}
	lt.store.st.Unlock()
	if t.cur != nil {
		t.cur.release()
		t.cur = nil
	}
	for _, c := range drop {
		c.release()
	}
}

// forgetBefore drops what the tail has of records before offset to, which a cleaner may have removed.
func (lt *logTail) forgetBefore(to int64) {
	for {
		lt.store.st.Lock()
		var old *chunk
		if lt.cached != nil && len(lt.cached.chunks) > 0 && lt.cached.chunks[0].base < to {
			old = lt.cached.chunks[0]
		}
		lt.store.st.Unlock()
		if old == nil {
			return
		}
		lt.dropChunk(old)
	}
}

// append copies what was written to the tail, if somebody reads there. mu is held.
func (lt *logTail) append(pieces [][]byte, n int, from, next int64) {
	lt.store.st.Lock()
	t := lt.cached
	if t == nil {
		lt.store.st.Unlock()
		return
	}
	t.unread += int64(n)
	idle := t.unread > tailIdle
	dead := t.cur != nil && t.cur.dead
	lt.store.st.Unlock()
	if idle {
		lt.drop(false)
		return
	}
	fresh := false
	if t.cur == nil || dead || n > len(t.cur.mem.Bytes())-t.pos {
		if t.cur != nil {
			t.cur.release()
		}
		t.pos = 0
		t.cur = lt.store.d.cache.get(lt, n)
		if t.cur == nil {
			lt.drop(true) // this append is missing, so older ones are no use
			return
		}
		t.cur.base = from
		fresh = true
	}
	for _, p := range pieces {
		t.pos += copy(t.cur.mem.Bytes()[t.pos:], p)
	}
	lt.store.st.Lock()
	t.cur.n, t.cur.end = t.pos, next
	if fresh && !t.cur.dead {
		t.chunks = append(t.chunks, t.cur)
	}
	lt.store.st.Unlock()
}

// find returns the chunk that contains offset, or nil. The store's st is held.
func (t *tail) find(offset int64) *chunk {
	for i := len(t.chunks) - 1; i >= 0; i-- {
		if c := t.chunks[i]; c.base <= offset {
			if offset < c.end {
				return c
			}
			return nil
		}
	}
	return nil
}
