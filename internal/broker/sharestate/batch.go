package sharestate

import (
	"bytes"
	"cmp"
	"slices"
	"sort"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// Batch is a range of records with the same state.
type Batch = wire.ReadShareGroupStateResponseStateBatch

// compareStates tells which of two batches is the later word on records that both describe: the greater one. Of two equal
// ones, which can differ in their notes, it is the one that was written later.
func compareStates(a, b Batch) int {
	return cmp.Or(cmp.Compare(a.DeliveryCount, b.DeliveryCount), cmp.Compare(a.DeliveryState, b.DeliveryState))
}

func isLike(a, b Batch) bool { return compareStates(a, b) == 0 && bytes.Equal(noteOf(a), noteOf(b)) }

// merge returns the batches of both lists from start on, ordered and without overlaps. list has to be like that already.
func merge(list, more []Batch, start int64) []Batch {
	all := make([]Batch, 0, len(list)+len(more))
	for _, b := range list {
		if b.LastOffset >= start {
			b.FirstOffset = max(b.FirstOffset, start)
			all = append(all, b)
		}
	}
	for _, b := range more {
		if b.LastOffset >= start {
			b.FirstOffset = max(b.FirstOffset, start)
			all = add(all, ownNote(b))
		}
	}
	return all
}

// add adds b to an ordered list without overlaps. Neighbours with the same state become one batch.
func add(list []Batch, b Batch) []Batch {
	from := sort.Search(len(list), func(i int) bool { return list[i].LastOffset >= b.FirstOffset-1 })
	to := from
	var mixed []Batch
	put := func(first, last int64, like Batch) {
		if first > last {
			return
		}
		if n := len(mixed); n > 0 && isLike(mixed[n-1], like) && mixed[n-1].LastOffset+1 == first {
			mixed[n-1].LastOffset = last
			return
		}
		like.FirstOffset, like.LastOffset = first, last
		mixed = append(mixed, like)
	}
	next := b.FirstOffset // the first offset of b that is not in mixed
	for ; to < len(list) && list[to].FirstOffset-1 <= b.LastOffset; to++ {
		old := list[to]
		put(old.FirstOffset, min(old.LastOffset, b.FirstOffset-1), old)
		gap := min(old.FirstOffset-1, b.LastOffset)
		put(next, gap, b)
		next = max(next, gap+1)
		winner := old
		if compareStates(b, old) >= 0 {
			winner = b
		}
		both := min(old.LastOffset, b.LastOffset)
		put(next, both, winner)
		next = max(next, both+1)
		put(max(old.FirstOffset, b.LastOffset+1), old.LastOffset, old)
	}
	put(next, b.LastOffset, b)
	return slices.Replace(list, from, to, mixed...)
}
