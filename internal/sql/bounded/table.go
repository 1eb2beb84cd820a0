package bounded

import (
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// keyTable is the keys that an operator handles in one pass over its rows. Once it is full, the rows of all other keys
// go to disk, where each partition gets a pass of its own. So all rows of a key are in one pass, in their order.
type keyTable struct {
	keyMap   // has the number of each key
	space    *spill.Space
	memory   spill.Holder
	overflow *spill.Partitions // nil until the table is full
	key      []byte            // the current one
}

func newKeyTable(space *spill.Space) keyTable {
	return keyTable{space: space, memory: space.NewHolder()}
}

// seek makes some values the current key, and returns its number or -1.
func (t *keyTable) seek(values types.Row) int {
	t.key = appendKey(t.key[:0], values)
	if number := t.lookUp(t.key); number != nil {
		return int(*number)
	}
	return -1
}

// isClosed reports whether the table takes no more keys.
func (t *keyTable) isClosed() bool {
	if t.overflow == nil && t.memory.IsFull() {
		t.overflow = t.space.NewPartitions()
	}
	return t.overflow != nil
}

// insert gives the current key the next number, and charges for it and for some more bytes.
func (t *keyTable) insert(bytes int) (int, error) {
	number := t.count
	t.keyMap.insert(t.key, uint32(number))

	return number, t.memory.Add(keyBytes(t.key) + bytes)
}

// postpone leaves a row with the current key to a later pass.
func (t *keyTable) postpone(row types.Row) error { return t.overflow.Add(t.key, row) }

// finish frees the keys, and calls pass for each part of the postponed rows.
func (t *keyTable) finish(pass func(source) error) error {
	t.keyMap = keyMap{}
	t.memory.Release()

	return t.overflow.Consume(func(run *spill.Run) error { return pass(run.Each) })
}

func (t *keyTable) close() {
	t.memory.Release()
	t.overflow.Close()
}
