package streams

import (
	"hash/maphash"

	"github.com/klamm/klamm/streams/internal/task"
)

// recentKeys is how many keys each of the two generations of recentLookups has. They take about a megabyte when both are full.
const recentKeys = 14_000

var lookupSeed = maphash.MakeSeed()

// recentLookups tell whether an update of a table would have changed a record that is joined already. They are exact for the keys
// that were looked up last, and allow for any key before that and before the task's start.
type recentLookups struct {
	young, old map[uint64]keyLookup // by the hash of the key
	// forgotten is the highest time of the lookups that the maps lack.
	forgotten int64
}

// keyLookup sums up the lookups of a key.
type keyLookup struct {
	time int64 // the highest
	// wantsFirst says that a record from before the whole table has found nothing, and would have met the key's first value.
	wantsFirst bool
}

// note adds a lookup of an encoded key.
func (r *recentLookups) note(key []byte, time int64, wantsFirst bool) {
	if r.young == nil {
		r.young = map[uint64]keyLookup{}
	}
	if len(r.young) == recentKeys {
		r.age()
	}

	hash := maphash.Bytes(lookupSeed, key)
	before := r.young[hash]
	r.young[hash] = keyLookup{max(before.time, time), before.wantsFirst || wantsFirst}
}

func (r *recentLookups) age() {
	for _, lookup := range r.old {
		r.forgotten = max(r.forgotten, lookup.time)
	}

	if r.old == nil {
		r.old = make(map[uint64]keyLookup, recentKeys)
	}
	clear(r.old)
	r.young, r.old = r.old, r.young
}

// areChangedBy reports whether an update of an encoded key may have changed a lookup, and returns the time of that.
func (r *recentLookups) areChangedBy(key []byte, time int64) (joinedAt int64, changed bool) {
	joinedAt = task.NoTime
	hash := maphash.Bytes(lookupSeed, key)
	for _, generation := range [2]map[uint64]keyLookup{r.young, r.old} {
		lookup, known := generation[hash]
		if known && (time <= lookup.time || lookup.wantsFirst) {
			joinedAt = max(joinedAt, lookup.time)
			generation[hash] = keyLookup{time: lookup.time}
		}
	}

	if joinedAt == task.NoTime && time <= r.forgotten {
		joinedAt = r.forgotten
	}
	return joinedAt, joinedAt != task.NoTime
}
