package commitlog

import (
	"math"
	"slices"
	"sort"

	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// txnIndex is what readers need to know about a log's transactions: where the unstable records begin, and which transactions
// were aborted. It follows the producers' state, which only appends may read. The store's st guards it.
type txnIndex struct {
	firstOpen int64              // the first offset of the oldest open transaction, or -1
	ended     []producer.Ended   // whose markers are not below the high watermark yet, in the order of their markers
	aborted   []producer.Aborted // whose markers are in the log from StoredTo on, in their order; only appended to, or replaced

	// StoredTo is the offset before which the segments' summaries have the aborted transactions, or 0. It is never inside the
	// active segment. longest is the greatest distance between the first offset and the marker of those.
	storedTo, longest int64
}

// firstUnstable returns the first offset of a transaction that has not ended below the high watermark, or -1.
func (x *txnIndex) firstUnstable() int64 {
	least := x.firstOpen
	for _, t := range x.ended {
		if least < 0 || t.Start < least {
			least = t.Start
		}
	}
	return least
}

// visitOverlapping calls visit for the transactions of a sorted list that begin before offset to, and end at offset from or
// later. It reports false if no transaction after the list can be among these.
func visitOverlapping(list []producer.Aborted, from, to int64, visit func(producer.Aborted)) bool {
	for _, t := range producer.EndingIn(list, from, math.MaxInt64) {
		if t.Start < to {
			visit(t)
		}
		if t.Stable >= to {
			return false
		}
	}
	return true
}

// coalesced returns a copy of ended transactions in which the oldest of very many have become one. That holds the last stable
// offset back a little longer. Only a log that was read without knowing its high watermark has so many.
func coalesced(ended []producer.Ended) []producer.Ended {
	const most = 256
	if len(ended) <= most {
		return slices.Clone(ended)
	}

	kept := slices.Clone(ended[len(ended)-most:])
	for _, t := range ended[:len(ended)-most] {
		kept[0].Start = min(kept[0].Start, t.Start)
	}
	return kept
}

// moveToSummaries forgets the aborted transactions whose markers are before offset to, because summaries have them.
func (x *txnIndex) moveToSummaries(to int64) {
	x.longest = max(x.longest, producer.LongestOf(producer.EndingIn(x.aborted, 0, to)))
	x.aborted = append([]producer.Aborted(nil), producer.EndingIn(x.aborted, to, math.MaxInt64)...)
	x.storedTo = to
}

// update takes over the transactions that have ended in prod since the last call, and notes the oldest open one.
func (x *txnIndex) update(prod *producer.Table) {
	if ended, aborted := prod.TakeEnded(); len(ended) > 0 {
		x.ended = append(x.ended, ended...)
		x.aborted = append(x.aborted, aborted...)
	}
	x.firstOpen = prod.FirstOpen()
}

// advance makes the transactions stable whose markers are below the high watermark.
func (x *txnIndex) advance(hw int64) {
	for len(x.ended) > 0 && x.ended[0].Marker < hw {
		x.ended = x.ended[1:]
		if len(x.ended) == 0 {
			x.ended = nil
		}
	}
}

// truncate forgets the markers from offset end on. prod is the producers' state at end.
func (x *txnIndex) truncate(end int64, prod *producer.Table) {
	x.aborted = producer.EndingIn(x.aborted, 0, end)
	x.firstOpen = prod.FirstOpen()

	// A transaction that loses its marker is open again, or gone. An entry that is neither was coalesced, and stands for some
	// whose markers stay.
	cut := sort.Search(len(x.ended), func(i int) bool { return x.ended[i].Marker >= end })
	start := end
	for _, t := range x.ended[cut:] {
		start = min(start, t.Start)
	}

	x.ended = x.ended[:cut]
	if start < end && (x.firstOpen < 0 || start < x.firstOpen) {
		x.ended = append(x.ended, producer.Ended{Start: start, Marker: end - 1})
	}
}

// forgetBefore forgets the aborted transactions that ended before the log's start.
func (x *txnIndex) forgetBefore(start int64) {
	if x.storedTo <= start {
		x.storedTo, x.longest = 0, 0
	}

	i := sort.Search(len(x.aborted), func(i int) bool { return x.aborted[i].Marker >= start })
	if i > 0 {
		x.aborted = append([]producer.Aborted(nil), x.aborted[i:]...)
	}
}

// withoutMarkers returns the aborted transactions whose markers a cleaner has not removed. gone are sorted offsets.
func withoutMarkers(list []producer.Aborted, gone []int64) []producer.Aborted {
	if len(gone) == 0 {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), func(t producer.Aborted) bool {
		_, found := slices.BinarySearch(gone, t.Marker)
		return found
	})
}
