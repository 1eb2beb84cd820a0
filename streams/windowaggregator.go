package streams

import (
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// windowAggregator is a task's instance of a windowed aggregation.
type windowAggregator struct {
	aggregator
	task    *task.Task
	windows Windows
	keys    windowedKeys
	merge   adder
	store   *openWindows
	cache   aggregateCache // nil without the option Cached
	held    *heldWindows   // in its place for sliding windows
	clock   *task.Clock
	sendOld bool
	next    func(change)
	late    func(record)

	windowedKey, result slot

	due int64 // no open window has a lower id.time, so until then closing needs no scan
}

// startCache applies the option Cached, unless that could change a result.
func (a *windowAggregator) startCache(node *task.Node, windowBytes int, newCache cacheMaker) {
	w, topology := &a.windows, a.task.Env.Topology
	switch {
	case w.final:
		if w.kind == hoppingWindows && w.retention == 0 && !topology.SharesStore(node) {
			a.cache = newCache(a, windowBytes)
			a.task.OnFlush(node, a.cache.flush)
		}
	case !topology.MayMergeUpdates(node):
	case w.kind == slidingWindows:
		a.held = &heldWindows{base: a, byKey: map[string]*heldWindow{}}
		a.task.AddCache(node, a.held.flush)
	default:
		a.cache = newCache(a, windowBytes)
		a.task.AddCache(node, a.cache.flush)
	}
}

func (a *windowAggregator) process(r record) {
	if a.windows.processingTime {
		r.time = max(a.task.Env.Now(), a.clock.Now)
	}
	if before := a.clock.Observe(r.time); before < a.clock.Now {
		a.advance(before)
	}
	key, added := a.store.keys.encode(r.key), false
	switch {
	case a.windows.kind == hoppingWindows:
		added = a.addToHopping(key, &r)
	case a.windows.kind == sessionWindows:
		added = a.cache != nil && a.cache.addToCachedSession(key, r) || a.addToSession(key, r)
	case !a.isOpen(r.time):
	case r.time < a.windows.size:
		added = a.addToEarlySliding(key, r)
	default:
		added = a.addToSliding(key, r)
	}
	if !added {
		a.late(r)
	}
	if a.held != nil {
		a.held.limit()
	}
}

// advance emits the final results of the windows that have closed since an earlier time.
func (a *windowAggregator) advance(before int64) {
	if open := a.windows.openFrom(a.clock.Now); a.windows.final && open > a.due {
		a.task.Touch()
		emit := a.emitClosed
		if a.cache != nil {
			emit = a.cache.closeCached
		}
		a.task.Detached(func() { emit(max(a.windows.openFrom(before), a.due), open) })
	}
	a.store.expire()
}

func (a *windowAggregator) emitClosed(first, open int64) {
	due := int64(task.EndOfTime)
	for key, e := range a.store.scanByTime(first) {
		if e.id.time >= open {
			due = e.id.time
			break
		}
		if a.windows.kind == sessionWindows {
			e.timestamp = e.id.time
		}
		k := a.keys.wrap(&a.windowedKey, &a.windows, a.store.keys.decode(key), e.id)
		a.next(change{key: k, value: a.store.values.decode(e.value), time: e.timestamp, noOld: true})
	}
	if !a.clock.Ending {
		a.due = due
	}
}

// oldest returns a time before which no open window has a result.
func (a *windowAggregator) oldest() int64 { return max(a.due, a.windows.openFrom(a.clock.Now)) }

func (a *windowAggregator) isOpen(time int64) bool {
	return time >= a.windows.openFrom(a.clock.Now)
}

// fold returns an aggregate with a record added. As in Java, a reduction that begins with a null value is null.
func (a *windowAggregator) fold(r record, aggregate ref) timestamped {
	if aggregate == nil && a.staysNull(r) {
		return timestamped{time: r.time}
	}
	return timestamped{a.add(&a.result, r.key, r.value, aggregate), r.time, true}
}

func (a *windowAggregator) staysNull(r record) bool { return r.noValue && a.kind == "reduce" }

// set stores the result of a window, and emits the change. old is the encoded result that it replaces, or nil.
func (a *windowAggregator) set(key []byte, k ref, id windowID, result timestamped, old []byte) {
	c := change{value: result.value, time: result.time, noValue: !result.found, noOld: old == nil || !a.sendOld}
	if c.noOld {
		old = nil
	} else if a.held != nil {
		old = slices.Clone(old) // the write may reuse its bytes
	} else {
		c.old = a.store.values.decodeTo(&a.store.old, old)
	}

	value := a.store.values.encodeUnless(c.noValue, c.value)
	a.store.write(key, id, value, result.time)
	if a.held != nil {
		a.held.hold(key, id, value, old, result.time)
		return
	}
	if a.windows.final {
		a.due = min(a.due, id.time)
		return
	}
	if c.key = a.keys.wrap(&a.windowedKey, &a.windows, k, id); a.windows.kind == sessionWindows {
		c.time = id.time
	}
	a.next(c)
}

// update adds a record to the window with a start, if it is open. base has the records that the window contains so far, or is nil.
func (a *windowAggregator) update(key []byte, r record, start int64, base *windowEntry) (added bool) {
	if !a.isOpen(start) {
		return false
	}
	var aggregate ref
	var old []byte
	if base != nil {
		aggregate, r.time = a.store.values.decode(base.value), max(r.time, base.timestamp)
		if base.id.time == start {
			old = base.value
		}
	}
	a.set(key, r.key, windowID{time: start}, a.fold(r, aggregate), old)
	return true
}

func (a *windowAggregator) addToHopping(key []byte, r *record) (added bool) {
	w := &a.windows
	start := w.firstHopping(r.time, w.openFrom(a.clock.Now))
	if a.cache != nil && start <= r.time {
		a.cache.addToCachedHopping(key, *r, start)
		return true
	}
	for ; start <= r.time; start = w.nextHopping(start) {
		id := windowID{time: start}
		if e, ok := a.store.Get(a.store.localKey(key, id)); ok {
			added = a.update(key, *r, start, &windowEntry{id, e.Value, e.Timestamp})
		} else {
			added = a.update(key, *r, start, nil)
		}
	}
	return added
}

// addToSliding updates the windows that contain a record, from the latest on. Then it creates those that are missing: the one
// after the previous record, the one that ends with this record, and the one after this record.
func (a *windowAggregator) addToSliding(key []byte, r record) (added bool) {
	ownStart := r.time - a.windows.size
	var latest, earlier *windowEntry // the last window with the record in it, and the last one that ends before it
	var starts []int64
	previous := int64(task.NoTime) // the time of the previous record
	for e := range a.store.scan(key, ownStart-a.windows.size, r.time+1, true) {
		if starts = append(starts, e.id.time); e.id.time > r.time {
			continue
		}
		if e.id.time < ownStart {
			earlier, previous = e.clone(), e.timestamp
			break
		}
		if e.id.time > ownStart && latest == nil {
			latest = e.clone()
		}
		added = a.update(key, r, e.id.time, &e) || added
		if e.id.time == ownStart {
			if e.timestamp >= r.time {
				return added // an earlier record with the same time has created the windows
			}
			previous = e.timestamp
		}
	}
	if previous != task.NoTime && previous+1 >= ownStart && !slices.Contains(starts, previous+1) {
		added = a.update(key, r, previous+1, nil) || added
	}
	if !slices.Contains(starts, ownStart) {
		if previous < ownStart {
			earlier = nil
		}
		added = a.update(key, r, ownStart, earlier) || added
	}
	a.addFollowing(key, r, latest, starts)
	return added
}

// addToEarlySliding is addToSliding for a record whose window would start before 1970. Such records share the window at 0.
func (a *windowAggregator) addToEarlySliding(key []byte, r record) (added bool) {
	var shared, latest *windowEntry
	var starts []int64
	for e := range a.store.scan(key, 0, r.time+1, false) {
		if starts = append(starts, e.id.time); e.id.time > r.time {
			break
		}
		if latest = e.clone(); e.id.time == 0 {
			shared = latest
		} else {
			added = a.update(key, r, e.id.time, &e) || added
		}
	}
	a.addFollowing(key, r, latest, starts)
	if shared != nil && shared.timestamp < r.time && !slices.Contains(starts, shared.timestamp+1) {
		added = a.update(key, r, shared.timestamp+1, nil) || added
	}
	return a.update(key, r, 0, shared) || added
}

// addFollowing creates the window that starts after a record, if the last window with the record in it has later ones.
func (a *windowAggregator) addFollowing(key []byte, r record, latest *windowEntry, starts []int64) {
	if latest != nil && latest.timestamp > r.time && !slices.Contains(starts, r.time+1) {
		value := timestamped{a.store.values.decode(latest.value), latest.timestamp, true}
		a.set(key, r.key, windowID{time: r.time + 1}, value, nil)
	}
}
