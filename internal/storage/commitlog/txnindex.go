package commitlog

import (
	"iter"
	"slices"
	"sort"
)

// txnIndex is what readers need to know about a log's transactions: where the unstable records begin, and which transactions
// were aborted. It follows the producers' state, which only appends may read. The store's st guards it.
type txnIndex struct {
	firstOpen int64        // the first offset of the oldest open transaction, or -1
	ended     []endedTxn   // whose markers are not below the high watermark yet, in the order of their markers
	aborted   []abortedTxn // whose markers are in the log, in their order; only appended to, or replaced
}

// endedTxn is a transaction that was committed or aborted.
type endedTxn struct{ start, marker int64 }

// abortedTxn is an aborted transaction.
type abortedTxn struct {
	producer, start, marker int64
	stable                  int64 // no transaction that ended later began before this offset
}

// firstUnstable returns the first offset of a transaction that has not ended below the high watermark, or -1.
func (x *txnIndex) firstUnstable() int64 {
	least := x.firstOpen
	for _, t := range x.ended {
		if least < 0 || t.start < least {
			least = t.start
		}
	}
	return least
}

// abortedIn implements Log.Aborted.
func (x *txnIndex) abortedIn(from, to int64) (list []AbortedTxn) {
	for t := range x.overlapping(from, to) {
		list = append(list, AbortedTxn{t.producer, t.start})
	}
	return list
}

// overlapping yields the aborted transactions that begin before offset to, and end at offset from or later.
func (x *txnIndex) overlapping(from, to int64) iter.Seq[abortedTxn] {
	return func(yield func(abortedTxn) bool) {
		i := sort.Search(len(x.aborted), func(i int) bool { return x.aborted[i].marker >= from })
		for _, t := range x.aborted[i:] {
			if t.start < to && !yield(t) || t.stable >= to {
				return
			}
		}
	}
}

// abortedByProducer returns a copy of the aborted transactions, by producer id.
func (x *txnIndex) abortedByProducer() map[int64][]abortedTxn {
	all := map[int64][]abortedTxn{}
	for _, t := range x.aborted {
		all[t.producer] = append(all[t.producer], t)
	}
	return all
}

// update takes over the transactions that have ended in prod since the last call, and notes the oldest open one.
func (x *txnIndex) update(prod *producers) {
	if len(prod.ended) > 0 {
		x.ended = append(x.ended, prod.ended...)
		prod.ended = prod.ended[:0]
		x.aborted = append(x.aborted, prod.aborted...)
		prod.aborted = prod.aborted[:0]
	}
	if prod.open > 0 || x.firstOpen >= 0 {
		x.firstOpen = prod.firstOpen()
	}
}

// advance makes the transactions stable whose markers are below the high watermark.
func (x *txnIndex) advance(hw int64) {
	for len(x.ended) > 0 && x.ended[0].marker < hw {
		x.ended = x.ended[1:]
		if len(x.ended) == 0 {
			x.ended = nil
		}
	}
}

// truncate forgets the markers from offset end on. prod is the producers' state at end.
func (x *txnIndex) truncate(end int64, prod *producers) {
	x.ended = slices.DeleteFunc(x.ended, func(t endedTxn) bool { return t.marker >= end })
	x.aborted = slices.DeleteFunc(slices.Clone(x.aborted), func(t abortedTxn) bool { return t.marker >= end })
	x.firstOpen = prod.firstOpen()
}

// forgetBefore forgets the aborted transactions that ended before the log's start.
func (x *txnIndex) forgetBefore(start int64) {
	i := sort.Search(len(x.aborted), func(i int) bool { return x.aborted[i].marker >= start })
	if i > 0 {
		x.aborted = append([]abortedTxn(nil), x.aborted[i:]...)
	}
}

// forgetMarkers forgets the aborted transactions whose markers the cleaner has removed. markers are sorted offsets.
func (x *txnIndex) forgetMarkers(markers []int64) {
	if len(markers) == 0 {
		return
	}
	x.aborted = slices.DeleteFunc(slices.Clone(x.aborted), func(t abortedTxn) bool {
		_, found := slices.BinarySearch(markers, t.marker)
		return found
	})
}
