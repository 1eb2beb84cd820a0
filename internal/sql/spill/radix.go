package spill

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"runtime"
	"slices"
	"sync"
)

const (
	wordBytes = 8
	// mostDigitBits limits how many bits of their words one pass divides items by, so that its counters stay in the cache.
	mostDigitBits = 11
	// fewItems are sorted by insertion.
	fewItems = 32
	// mostLevels limits the recursion. Only keys that begin with each other's bytes, one more each time, get that far.
	mostLevels = 48
	// A sort of manyItems uses up to mostSorters goroutines. A range of sharedItems is worth handing to another one.
	manyItems   = 1 << 15
	sharedItems = 1 << 8
	mostSorters = 4
)

// item stands for an entry of a sorter while that is sorted.
type item struct {
	// word is eight bytes of the key as a number, with zeros beyond its end.
	word uint64
	ref  ref
}

// itemBytes is the memory for sorting an entry: its item, and a spare one.
const itemBytes = 32

// radixSort sorts the entries of an arena by their keys, from the most significant bits on. It is stable. It reads an entry
// only to get the next word of a key that ties so far.
type radixSort struct {
	arena *arena
	// parts is nil unless several goroutines sort. pending counts the ranges that were sent to it and are not yet sorted.
	parts   chan itemRange
	pending sync.WaitGroup
}

// itemRange is some items whose keys are equal before their words.
type itemRange struct {
	items, spare []item
	depth        int // the position of the words in the keys
	level        int // of the recursion
}

// part returns the items from start to before end, for the next level.
func (r itemRange) part(start, end int) itemRange {
	return itemRange{items: r.items[start:end], spare: r.spare[start:end], depth: r.depth, level: r.level + 1}
}

// sortEntries returns the items of an arena's entries in order.
func sortEntries(a *arena, count int) []item {
	items := make([]item, 0, count)
	for at, entry := range a.all() {
		items = append(items, item{wordAt(keyOf(entry), 0), at})
	}

	s := &radixSort{arena: a}
	whole := itemRange{items: items, spare: make([]item, count)}
	if count < manyItems {
		s.sort(whole)
		return items
	}

	s.parts = make(chan itemRange, 1<<mostDigitBits)
	s.share(whole)

	var sorters sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), mostSorters) {
		sorters.Go(func() {
			for part := range s.parts {
				s.sort(part)
				s.pending.Done()
			}
		})
	}

	s.pending.Wait()
	close(s.parts)
	sorters.Wait()
	return items
}

// share leaves a range to any goroutine, or sorts it if many are waiting already.
func (s *radixSort) share(r itemRange) {
	s.pending.Add(1)
	select {
	case s.parts <- r:
	default:
		s.sort(r)
		s.pending.Done()
	}
}

func (s *radixSort) sort(r itemRange) {
	differing := differingBits(r.items)
	for differing == 0 {
		// No key begins another, so the keys are equal if one of them ends here.
		r.depth += wordBytes
		if len(r.items) < 2 || len(s.key(r.items[0])) <= r.depth {
			return
		}

		s.loadWords(r)
		differing = differingBits(r.items)
	}

	switch {
	case r.level > mostLevels:
		slices.SortStableFunc(r.items, func(a, b item) int { return bytes.Compare(s.key(a), s.key(b)) })
	case len(r.items) <= fewItems:
		s.insert(r)
	default:
		s.distribute(r, differing)
	}
}

func (s *radixSort) key(i item) []byte { return keyOf(s.arena.get(i.ref)) }

func (s *radixSort) loadWords(r itemRange) {
	for items := range slices.Chunk(r.items, touchedAtOnce) {
		touch(s.arena, items)
		for i := range items {
			items[i].word = wordAt(s.key(items[i]), r.depth)
		}
	}
}

// insert sorts a few items.
func (s *radixSort) insert(r itemRange) {
	items := r.items
	for i := 1; i < len(items); i++ {
		moved, j := items[i], i
		for ; j > 0 && items[j-1].word > moved.word; j-- {
			items[j] = items[j-1]
		}
		items[j] = moved
	}

	for start, end := 0, 1; start < len(items); start, end = end, end+1 {
		for end < len(items) && items[end].word == items[start].word {
			end++
		}
		if end-start > 1 {
			s.sort(r.part(start, end))
		}
	}
}

// distribute divides items by the highest bits in which their words differ, and sorts each part.
func (s *radixSort) distribute(r itemRange, differing uint64) {
	digitBits := min(bits.Len(uint(len(r.items))), mostDigitBits)
	shift := uint(max(bits.Len64(differing)-digitBits, 0)) % 64
	mask := uint64(1)<<digitBits - 1

	// places first has the size of each part, then where its next item belongs, and so at last its end.
	var few [256]int // most ranges are small, and need no allocation
	places := slices.Grow(few[:0], int(mask+1))[:mask+1]
	for _, it := range r.items {
		places[it.word>>shift&mask]++
	}

	total := 0
	for digit, size := range places {
		places[digit] = total
		total += size
	}

	for _, it := range r.items {
		place := &places[it.word>>shift&mask]
		r.spare[*place] = it
		*place++
	}
	copy(r.items, r.spare)

	start := 0
	for _, end := range places {
		switch size := end - start; {
		case size >= sharedItems && s.parts != nil:
			s.share(r.part(start, end))
		case size > 1:
			s.sort(r.part(start, end))
		}
		start = end
	}
}

func differingBits(items []item) (differing uint64) {
	for _, it := range items {
		differing |= it.word ^ items[0].word
	}

	return differing
}

// wordAt returns the word of a key that begins at a position.
func wordAt(key []byte, at int) uint64 {
	rest := key[at:]
	if len(rest) >= wordBytes {
		return binary.BigEndian.Uint64(rest)
	}
	if cap(rest) >= wordBytes {
		return binary.BigEndian.Uint64(rest[:wordBytes]) &^ (^uint64(0) >> (8 * len(rest)))
	}

	var padded [wordBytes]byte
	copy(padded[:], rest)
	return binary.BigEndian.Uint64(padded[:])
}

// touchedAtOnce is how many entries are fetched from memory together.
const touchedAtOnce = 64

// touch brings some entries into the cache. Sorted entries are all over the memory, and waiting for each in turn would take
// longer than all other work on it. The result only keeps the compiler from dropping the reads.
//
//go:noinline
func touch(a *arena, items []item) (sum byte) {
	for _, it := range items {
		sum += a.touch(it.ref)
	}

	return sum
}
