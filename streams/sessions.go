package streams

import (
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

func (a *windowAggregator) addToSession(key []byte, r record) (added bool) {
	sessions, isLatest := a.sessionsNear(key, r.time)
	id := windowID{r.time, r.time}
	var aggregate ref
	for _, s := range sessions {
		aggregate = a.merge(&a.result, r.key, a.store.values.decode(s.value), aggregate)
		id = windowID{max(id.time, s.id.time), min(id.suffix, s.id.suffix)}
	}
	if !a.isOpen(id.time) {
		return false
	}
	// User code and serdes run before anything is deleted, so that a skipped record loses no session.
	result := a.fold(r, aggregate)
	a.store.values.encodeUnless(!result.found, result.value)
	if isLatest {
		a.noteLatestSession(key, id)
	}
	if len(sessions) != 1 || sessions[0].id != id {
		a.store.assumeAbsent(key, id) // the next record will probably replace it before the commit
	}
	var old []byte
	for _, s := range sessions {
		if id.time == id.suffix {
			old = s.value
		} else {
			a.set(key, r.key, s.id, timestamped{time: r.time}, s.value)
		}
	}
	a.set(key, r.key, id, result, old)
	return true
}

// noteLatestSession remembers the last session of a key, which saves a scan for each record that is in order.
func (a *windowAggregator) noteLatestSession(key []byte, id windowID) {
	var hint [sessionIDSize]byte
	a.store.SetHint(key, id.append(hint[:0], sessionIDSize))
}

// sessionsNear returns the sessions within the gap of a time, from the earliest on, and whether the key has no later one. The
// sessions of a key are more than the gap apart, so none matters before one that starts at or before the time.
func (a *windowAggregator) sessionsNear(key []byte, time int64) (sessions []*windowEntry, isLatest bool) {
	gap := a.windows.size
	if hint := a.store.Hint(key); hint != nil && parseWindowID(hint).suffix <= time {
		id := parseWindowID(hint)
		if id.time < max(time-gap, a.store.retainedFrom()) {
			return nil, true
		}
		// The session is missing if its result was null, or if a later operator failed while it replaced others.
		if e, ok := a.store.Get(a.store.localKey(key, id)); ok {
			return []*windowEntry{windowEntry{id, e.Value, e.Timestamp}.clone()}, true
		}
	}
	// A session leaves a deleted entry behind at each of its former ends, so the search jumps from its end to its start.
	for last := int64(task.EndOfTime); last >= time; {
		before := int64(-1)
		for e := range a.store.scan(key, time-gap, last, true) {
			if e.id.suffix > time+gap {
				return a.earlierSessionsNear(key, time), false
			}

			sessions = append(sessions, e.clone())
			before = e.id.suffix - 1
			break
		}
		last = before
	}
	slices.Reverse(sessions)
	return sessions, true
}

// earlierSessionsNear is sessionsNear for a time before the key's last session. It searches forward, because behind a repartition
// topic any number of sessions may follow.
func (a *windowAggregator) earlierSessionsNear(key []byte, time int64) (sessions []*windowEntry) {
	gap := a.windows.size
	for e := range a.store.scan(key, time-gap, task.EndOfTime, false) {
		if e.id.suffix > time+gap {
			break
		}
		sessions = append(sessions, e.clone())
	}

	return sessions
}
