package state

// entryOverhead is about what a cached entry takes besides its key and value.
const entryOverhead = 144

// cached is the current value of a key, or a hint. It is in one list: its store's changes if it is dirty, and otherwise its
// transaction's evictable entries.
type cached struct {
	key        string
	stored     []byte // nil if the key does not exist
	timestamp  int64
	owner      map[string]*cached
	prev, next *cached
	unstagedAt int32 // its index in Store.unstaged plus one, or 0
	dirty      bool
	read       bool // entries that are only written or scanned are not worth keeping
	recent     bool // it was read again since eviction last passed it
	logOnly    bool // only the changelog gets its value, and the store has no such key
	fresh      bool // neither the database nor the batch has the key
}

func (c *cached) size() int { return len(c.key) + cap(c.stored) + entryOverhead }

// newList returns the head of an empty circular list.
func newList() *cached {
	head := &cached{}
	head.prev, head.next = head, head
	return head
}

// moveToEnd takes an entry out of its list, and appends it to the one with a head.
func (c *cached) moveToEnd(head *cached) {
	c.unlink()
	c.prev, c.next = head.prev, head
	c.prev.next, head.prev = c, c
}

func (c *cached) unlink() {
	if c.prev != nil {
		c.prev.next, c.next.prev = c.next, c.prev
		c.prev, c.next = nil, nil
	}
}

// add returns a new entry of a map, which may be evicted.
func (t *Txn) add(owner map[string]*cached, key, stored []byte) *cached {
	t.evict()
	c := &cached{key: string(key), stored: stored, owner: owner}
	owner[c.key] = c
	c.moveToEnd(t.evictable)
	t.cacheBytes += c.size()
	return c
}

func (t *Txn) drop(c *cached) {
	c.unlink()
	delete(c.owner, c.key)
	t.cacheBytes -= c.size()
}

// evict drops the oldest clean entries while the caches are over their limit. One that was read again gets a second chance.
func (t *Txn) evict() {
	for t.cacheBytes > t.cacheLimit && t.evictable.next != t.evictable {
		if c := t.evictable.next; c.recent {
			c.recent = false
			c.moveToEnd(t.evictable)
		} else {
			t.drop(c)
		}
	}
}
