package explain

import (
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client/groups"
)

// watchMemory is how long a Watch trusts what it has seen.
const watchMemory = time.Minute

// Watch checks groups for a caller that asks every few seconds. It never waits for a commit, and compares the offsets with those
// of its earlier calls instead. The zero value is ready to use, and several goroutines may use it.
type Watch struct {
	mu     sync.Mutex // guards the rest
	looked time.Time
	seen   map[string]map[groups.Partition]sighting // by group
}

// sighting is a committed offset of a member with old records.
type sighting struct {
	member string
	offset int64
	since  time.Time // when it was first seen
	rose   bool      // a lower offset was seen before
}

// compare clears the suspects that have been seen to advance lately, and forgets all other groups.
func (w *Watch) compare(suspects map[string]*suspect, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	earlier := w.seen
	if now.Sub(w.looked) > watchMemory {
		earlier = nil
	}
	w.looked, w.seen = now, map[string]map[groups.Partition]sighting{}

	for name, s := range suspects {
		seen := map[groups.Partition]sighting{}
		for _, o := range s.old {
			last := earlier[name][o.Key()]
			if same := last.member == o.MemberID; !same || last.offset != o.Committed {
				last = sighting{o.MemberID, o.Committed, now, same && o.Committed > last.offset}
			}
			seen[o.Key()] = last
		}
		w.seen[name] = seen

		s.clearIf(func(o groups.Offset) bool {
			last := seen[o.Key()]
			return last.rose && now.Sub(last.since) < 2*commitWait
		})
	}
}

// isUndecided reports whether a group has members with old records, and none has been watched for long enough. w may be nil.
func (w *Watch) isUndecided(group string) bool {
	if w == nil {
		return false
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	for _, s := range w.seen[group] {
		if w.looked.Sub(s.since) >= commitWait {
			return false
		}
	}
	return len(w.seen[group]) > 0
}
