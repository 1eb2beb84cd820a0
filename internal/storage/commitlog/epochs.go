package commitlog

import "sort"

// epochStart is the offset where a leader epoch starts.
type epochStart struct {
	epoch int32
	start int64
}

// epochs is the history of leader epochs; both fields increase (KIP-101). The zero value is
// empty.
type epochs []epochStart

// last returns the latest epoch, or -1.
func (e epochs) last() int32 {
	if len(e) == 0 {
		return -1
	}
	return e[len(e)-1].epoch
}

// note records that epoch starts at start. A known epoch changes nothing. It replaces earlier
// epochs that got no records.
func (e epochs) note(epoch int32, start int64) epochs {
	if epoch <= e.last() || epoch < 0 {
		return e
	}
	for len(e) > 0 && e[len(e)-1].start >= start {
		e = e[:len(e)-1]
	}
	return append(e, epochStart{epoch, start})
}

// at returns the epoch of the record at offset, or -1 if it is before the first.
func (e epochs) at(offset int64) int32 {
	i := sort.Search(len(e), func(i int) bool { return e[i].start > offset })
	if i == 0 {
		return -1
	}
	return e[i-1].epoch
}

// endOf answers OffsetForLeaderEpoch (KIP-279): the greatest epoch that is at most epoch, and
// the offset after its last record; -1, -1 if nothing is known about it. end is the end of
// the log.
func (e epochs) endOf(epoch int32, end int64) (int32, int64) {
	if epoch < 0 || len(e) == 0 || epoch > e.last() {
		return -1, -1
	}
	if epoch == e.last() {
		return epoch, end
	}
	i := sort.Search(len(e), func(i int) bool { return e[i].epoch > epoch })
	if i == 0 {
		return epoch, e[0].start
	}
	return e[i-1].epoch, e[i].start
}

// cut forgets epochs that start at or after to. Every truncation needs it, even one at the end
// of the log (KAFKA-10706).
func (e epochs) cut(to int64) epochs {
	for len(e) > 0 && e[len(e)-1].start >= to {
		e = e[:len(e)-1]
	}
	return e
}

// advance forgets epochs that ended before start. The one that contains start now starts
// there.
func (e epochs) advance(start int64) epochs {
	i := sort.Search(len(e), func(i int) bool { return e[i].start > start })
	if i == 0 {
		return e
	}
	kept := append(epochs(nil), e[i-1:]...)
	kept[0].start = max(kept[0].start, start)
	return kept
}

// between returns a copy of the epochs that have offsets from start up to end.
func (e epochs) between(start, end int64) epochs {
	first := sort.Search(len(e), func(i int) bool { return e[i].start > start })
	return append(epochs(nil), e[max(0, first-1):].cut(end)...)
}

// sorted reports whether both fields increase.
func (e epochs) sorted() bool {
	for i := 1; i < len(e); i++ {
		if e[i].epoch <= e[i-1].epoch || e[i].start <= e[i-1].start {
			return false
		}
	}
	return true
}
