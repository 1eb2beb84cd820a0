package streams

import (
	"slices"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// variableSizeList is the first byte of a list in the format of Java's ListSerde. The number of items and the sized items follow.
const variableSizeList = 1

// unmatchedRecords holds the records of a left or outer join that have no match yet, in Java's format. A key is the time, the side
// and the record's key. A value is a list, and each item is the side and a record's value.
type unmatchedRecords struct {
	store *state.Store
	emit  func(side byte, key, value []byte, time int64)
	// checkFrom is the time of the record whose window has to close before the next scan, or NoTime if that is unknown.
	checkFrom *int64
	oldest    int64 // no record is older, so scans skip the deleted entries before it
}

func unmatchedKey(side byte, key []byte, time int64) []byte {
	return append(append(appendInt64(make([]byte, 0, 9+len(key)), time), side), key...)
}

func (u *unmatchedRecords) add(side byte, key, value []byte, time int64) {
	key = unmatchedKey(side, key, time)
	var items fields
	n := 0
	if e, ok := u.store.Get(key); ok {
		items, n = u.items(e.Value)
	}
	list := append(appendInt32([]byte{variableSizeList}, n+1), items.data...)
	u.store.Put(key, append(append(appendInt32(list, 1+len(value)), side), value...), time)
	if *u.checkFrom == task.NoTime {
		*u.checkFrom = time
	}
	*u.checkFrom, u.oldest = min(*u.checkFrom, time), min(u.oldest, time)
}

// remove deletes the records of a side with a key and a time, because a record with the time now has matched them.
func (u *unmatchedRecords) remove(side byte, key []byte, time, now int64) {
	key = unmatchedKey(side, key, time)
	if _, ok := u.store.Get(key); ok {
		u.store.Delete(key, now)
	}
}

func (u *unmatchedRecords) items(list []byte) (items fields, n int) {
	items = fields{data: list}
	items.bad = items.byte() != variableSizeList
	n = items.int32()
	items.check(u.store.Spec.Name)
	return items, n
}

// emitClosed emits and deletes the records of each side that are older than its openFrom.
//
// With stream time it schedules the next scan as Java does, because that decides the order of results: by the record after the first
// open one of both sides, or else by the last record. Otherwise the next scan is due when the oldest window can close.
func (u *unmatchedRecords) emitClosed(openFrom [2]int64, clock *task.Clock) {
	var open [2]bool
	first := u.oldest
	*u.checkFrom, u.oldest = task.EndOfTime, task.EndOfTime
	for e := range u.store.Scan(appendInt64(nil, first), nil) {
		f := fields{data: slices.Clone(e.Key)}
		encodedTime, side := f.bytes(8), f.byte()
		f.bad = f.bad || side > leftSide
		f.check(u.store.Spec.Name)
		time := readInt64(encodedTime)
		items, n := u.items(e.Value)
		if *u.checkFrom = time; open[leftSide] && open[rightSide] {
			break
		}
		if time >= openFrom[side] && !clock.Ending {
			open[side], u.oldest = true, min(u.oldest, time)
			if open[leftSide] && open[rightSide] && n > 1 || !clock.IsStreamTime() && time >= max(openFrom[0], openFrom[1]) {
				break
			}
			continue
		}
		for range n {
			item := fields{data: items.sized()}
			item.byte()
			item.check(u.store.Spec.Name)
			u.emit(side, f.data, item.data, time)
		}
		if clock.Ending {
			u.store.Delete(e.Key, time)
		} else {
			u.store.Delete(e.Key, clock.Now)
		}
	}
	if !clock.IsStreamTime() {
		*u.checkFrom = u.oldest
	}
}
