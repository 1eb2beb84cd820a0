package streams

import (
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

const (
	// latestSessionsBytes limits the memory of a latestSessions, and latestSessionOverhead is about what a key takes besides its bytes.
	latestSessionsBytes   = 1 << 20
	latestSessionOverhead = 64
)

// latestSessions remembers the last session of recent keys, which saves a scan for each record that is in order.
type latestSessions struct {
	ids   map[string]*windowID
	bytes int
}

func (l *latestSessions) set(key []byte, id windowID) {
	if known := l.ids[string(key)]; known != nil {
		*known = id
		return
	}
	if l.ids == nil || l.bytes > latestSessionsBytes {
		*l = latestSessions{ids: map[string]*windowID{}}
	}
	l.ids[string(key)] = new(id)
	l.bytes += len(key) + latestSessionOverhead
}

func (a *windowAggregator[K, V, A]) addToSession(key []byte, r record[K, V]) (added bool) {
	sessions, isLatest := a.sessionsNear(key, r.time)
	id := windowID{r.time, r.time}
	var aggregate A
	for i, s := range sessions {
		aggregate = a.merge(r.key, a.store.values.decode(s.value), aggregate, i == 0)
		id = windowID{max(id.time, s.id.time), min(id.suffix, s.id.suffix)}
	}
	if !a.isOpen(id.time) {
		return false
	}
	// User code and serdes run before anything is deleted, so that a skipped record loses no session.
	result := a.fold(r, aggregate, len(sessions) == 0)
	a.store.values.encodeUnless(!result.found, result.value)
	if isLatest {
		a.latest.set(key, id)
	}
	var old []byte
	for _, s := range sessions {
		if id.time == id.suffix {
			old = s.value
		} else {
			a.set(key, r.key, s.id, timestamped[A]{time: r.time}, s.value)
		}
	}
	a.set(key, r.key, id, result, old)
	return true
}

// sessionsNear returns the sessions within the gap of a time, from the earliest on, and whether the key has no later one. The
// sessions of a key are more than the gap apart, so none matters before one that starts at or before the time.
func (a *windowAggregator[K, V, A]) sessionsNear(key []byte, time int64) (sessions []*windowEntry, isLatest bool) {
	gap := a.windows.size
	if id := a.latest.ids[string(key)]; id != nil && id.suffix <= time {
		if id.time < max(time-gap, a.store.retainedFrom()) {
			return nil, true
		}
		// The session is missing if its result was null, or if a later operator failed while it replaced others.
		if e, ok := a.store.Get(a.store.localKey(key, *id)); ok {
			return []*windowEntry{windowEntry{*id, e.Value, e.Timestamp}.clone()}, true
		}
	}
	// A session leaves a deleted entry behind at each of its former ends, so the search jumps from its end to its start.
	isLatest = true
	for last := int64(task.EndOfTime); last >= time; {
		before := int64(-1)
		for e := range a.store.scan(key, time-gap, last, true) {
			if before = e.id.suffix - 1; e.id.suffix <= time+gap {
				sessions = append(sessions, e.clone())
			} else {
				isLatest = false
			}
			break
		}
		last = before
	}
	slices.Reverse(sessions)
	return sessions, isLatest
}
