package state

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
	"sync"
)

// minRadixSort is the number of keys from which counting is faster than comparing.
const minRadixSort = 256

// sortKey stands for an entry while it is sorted. Most comparisons need only head, and no other memory.
type sortKey struct {
	head  uint64 // the first eight bytes after the prefix that all keys share
	index int
}

// sorter orders keys, and reuses its memory. The zero value is ready for use.
type sorter struct{ order, spare []sortKey }

// sort returns the order of n keys. If a key is repeated, only the last one is left. The result is valid until the next
// call.
func (s *sorter) sort(n int, key func(int) []byte) []sortKey {
	if n == 0 {
		return nil
	}

	shared := key(0)
	for i := 1; i < n && len(shared) > 0; i++ {
		for k := key(i); !bytes.HasPrefix(k, shared); {
			shared = shared[:len(shared)-1]
		}
	}

	s.order = slices.Grow(s.order[:0], n)
	for i := range n {
		s.order = append(s.order, sortKey{headOf(key(i)[len(shared):]), i})
	}

	compare := func(a, b sortKey) int {
		switch {
		case a.head < b.head:
			return -1
		case a.head > b.head:
			return 1
		}
		if c := bytes.Compare(key(a.index), key(b.index)); c != 0 {
			return c
		}
		return b.index - a.index
	}
	if n < minRadixSort {
		slices.SortFunc(s.order, compare)
	} else {
		s.sortByHead()
		s.sortTies(compare)
	}

	return slices.CompactFunc(s.order, func(a, b sortKey) bool {
		return a.head == b.head && bytes.Equal(key(a.index), key(b.index))
	})
}

// SortByHead sorts items by the first eight bytes of their keys, and with compare where those are equal. For many items, it
// is several times as fast as slices.SortFunc.
func SortByHead[T any](items []T, head func(T) uint64, compare func(a, b T) int) {
	byHead := func(a, b T) int {
		if x, y := head(a), head(b); x != y {
			return cmp.Compare(x, y)
		}
		return compare(a, b)
	}
	if len(items) < minRadixSort {
		slices.SortFunc(items, byHead)
		return
	}

	s := sorters.Get().(*sorter)
	defer sorters.Put(s)

	s.order = slices.Grow(s.order[:0], len(items))
	for i, item := range items {
		s.order = append(s.order, sortKey{head(item), i})
	}
	s.sortByHead()
	s.sortTies(func(a, b sortKey) int { return compare(items[a.index], items[b.index]) })
	permute(items, s.order)
}

var sorters = sync.Pool{New: func() any { return new(sorter) }}

// permute brings items into an order, and destroys that.
func permute[T any](items []T, order []sortKey) {
	for start := range order {
		first, to := items[start], start
		for order[to].index != start {
			from := order[to].index
			items[to] = items[from]
			order[to].index = to
			to = from
		}

		items[to] = first
		order[to].index = to
	}
}

// sortByHead is a radix sort, from the lowest byte on.
func (s *sorter) sortByHead() {
	s.spare = slices.Grow(s.spare[:0], len(s.order))[:len(s.order)]
	for shift := 0; shift < 64; shift += 8 {
		var places [256]int
		for _, k := range s.order {
			places[byte(k.head>>shift)]++
		}
		if places[byte(s.order[0].head>>shift)] == len(s.order) {
			continue
		}

		start := 0
		for digit, count := range places {
			places[digit] = start
			start += count
		}

		for _, k := range s.order {
			digit := byte(k.head >> shift)
			s.spare[places[digit]] = k
			places[digit]++
		}
		s.order, s.spare = s.spare, s.order
	}
}

// sortTies sorts each group of keys with the same head.
func (s *sorter) sortTies(compare func(a, b sortKey) int) {
	for rest := s.order; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].head == rest[0].head {
			n++
		}

		if n > 1 {
			slices.SortFunc(rest[:n], compare)
		}
		rest = rest[n:]
	}
}

// headOf returns the first eight bytes of a key, filled up with zeros.
func headOf(key []byte) uint64 {
	if len(key) >= 8 {
		return binary.BigEndian.Uint64(key)
	}

	var head [8]byte
	copy(head[:], key)
	return binary.BigEndian.Uint64(head[:])
}
