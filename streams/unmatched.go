package streams

import (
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
	oldest    [2]int64 // no record of a side is older, so scans skip the deleted entries before it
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
	*u.checkFrom, u.oldest[side] = min(*u.checkFrom, time), min(u.oldest[side], time)
}

// remove deletes the records of a side with a key and a time, because a record with the time now has matched them.
func (u *unmatchedRecords) remove(side byte, key []byte, time, now int64) {
	key = unmatchedKey(side, key, time)
	if _, ok := u.store.Get(key); ok {
		u.store.Delete(key, now)
	}
}

// first returns a time before which there is no record.
func (u *unmatchedRecords) first() int64 { return min(u.oldest[leftSide], u.oldest[rightSide]) }

// refresh makes first exact.
func (u *unmatchedRecords) refresh() {
	if u.first() >= task.EndOfTime {
		return
	}

	first := int64(task.EndOfTime)
	for e := range u.store.Scan(appendInt64(nil, u.first()), nil) {
		first, _ = u.parse(e.Key)
		break
	}
	u.oldest = [2]int64{max(u.oldest[0], first), max(u.oldest[1], first)}
}

func (u *unmatchedRecords) items(list []byte) (items fields, n int) {
	items = fields{data: list}
	items.bad = items.byte() != variableSizeList
	n = items.int32()
	items.check(u.store.Spec.Name)
	return items, n
}

// emitSide emits and deletes the records of a side that are older than openFrom. Watermarks use it.
func (u *unmatchedRecords) emitSide(side byte, openFrom, now int64) {
	first := u.oldest[side]
	u.oldest[side] = task.EndOfTime
	for e := range u.store.Scan(appendInt64(nil, first), nil) {
		time, entrySide := u.parse(e.Key)
		if time >= openFrom {
			u.oldest[side] = time
			return
		}
		if entrySide == side {
			u.emitEntry(e, now)
		}
	}
}

// emitClosed emits and deletes the records of each side that are older than its openFrom, in the order of their time. It schedules
// the next scan as Java does, because that decides the order of results: by the record after the first open ones of both sides, or
// else by the last record.
func (u *unmatchedRecords) emitClosed(openFrom [2]int64, now int64) {
	var open [2]bool
	first := u.first()
	*u.checkFrom, u.oldest = task.EndOfTime, [2]int64{task.EndOfTime, task.EndOfTime}
	for e := range u.store.Scan(appendInt64(nil, first), nil) {
		time, side := u.parse(e.Key)
		*u.checkFrom = min(time, max(now, 0)) // a clock that is held back has records that are far later
		if open[leftSide] && open[rightSide] {
			return
		}
		if time < openFrom[side] {
			u.emitEntry(e, now)
			continue
		}
		open[side], u.oldest[side] = true, min(u.oldest[side], time)
		if _, n := u.items(e.Value); n > 1 && open[leftSide] && open[rightSide] {
			return
		}
	}
}

func (u *unmatchedRecords) parse(key []byte) (time int64, side byte) {
	f := fields{bad: len(key) < 9 || key[8] > leftSide}
	f.check(u.store.Spec.Name)
	return readInt64(key), key[8]
}

func (u *unmatchedRecords) emitEntry(e state.Entry, now int64) {
	time, side := u.parse(e.Key)
	items, n := u.items(e.Value)
	for range n {
		item := fields{data: items.sized()}
		item.byte()
		item.check(u.store.Spec.Name)
		u.emit(side, e.Key[9:], item.data, time)
	}
	u.store.Delete(e.Key, max(now, time))
}
