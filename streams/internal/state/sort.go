package state

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// sortKey stands for an entry while it is sorted. Most comparisons need only head, and no other memory.
type sortKey struct {
	head  uint64 // the first eight bytes after the prefix that all keys share
	index int
}

// sortByKey returns the order of entries. Entries with the same key keep their order.
func sortByKey(entries []Entry) []sortKey {
	if len(entries) == 0 {
		return nil
	}
	shared := entries[0].Key
	for _, e := range entries {
		for !bytes.HasPrefix(e.Key, shared) {
			shared = shared[:len(shared)-1]
		}
	}
	order := make([]sortKey, len(entries))
	for i, e := range entries {
		var head [8]byte
		copy(head[:], e.Key[len(shared):])
		order[i] = sortKey{binary.BigEndian.Uint64(head[:]), i}
	}
	slices.SortFunc(order, func(a, b sortKey) int {
		switch {
		case a.head < b.head:
			return -1
		case a.head > b.head:
			return 1
		}
		if c := bytes.Compare(entries[a.index].Key, entries[b.index].Key); c != 0 {
			return c
		}
		return a.index - b.index
	})
	return order
}
