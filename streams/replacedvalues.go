package streams

import (
	"math"
	"slices"

	"github.com/klamm/klamm/streams/internal/state"
)

// replacedLayout orders the replaced values by their key and the time of their replacement, and has an index by that time alone.
// An entry's timestamp is the time of the value itself.
var replacedLayout = windowLayout{idSize: 8, segment: math.MaxInt64, indexed: true}

// replacedValues are the values that a table has replaced, and that a stream may still need. Those of a key do not overlap in
// time.
type replacedValues struct {
	store *openStore
	// last is the time of the latest replacement. The values that were replaced up to expired may be gone.
	last, expired *int64
	due           int64 // no replacement in the store is older
}

// add keeps the value of an encoded key that is replaced at a time.
func (r *replacedValues) add(key []byte, old state.Entry, time int64) {
	id := windowID{time: time}
	r.store.Put(replacedLayout.appendKey(nil, key, id), old.Value, old.Timestamp)
	r.store.Put(replacedLayout.appendIndexKey(nil, key, id), nil, time)

	r.due = min(r.due, time)
	*r.last = max(*r.last, time)
}

func (r *replacedValues) remove(key []byte, time int64) {
	id := windowID{time: time}
	r.store.Delete(replacedLayout.appendKey(nil, key, id), time)
	r.store.Delete(replacedLayout.appendIndexKey(nil, key, id), time)
}

// after returns the first value of an encoded key that was replaced after a time.
func (r *replacedValues) after(key []byte, time int64) (state.Entry, bool) {
	if time >= *r.last {
		return state.Entry{}, false
	}

	from := replacedLayout.appendKey(nil, key, windowID{time: time + 1})
	to := replacedLayout.appendKey(nil, key, windowID{time: *r.last + 1})
	return firstEntry(r.store, from, to)
}

// truncate ends the values of an encoded key at a time, for an update that is older than those before it.
func (r *replacedValues) truncate(key []byte, time int64) {
	for e, found := r.after(key, time); found; e, found = r.after(key, time) {
		r.remove(key, readInt64(e.Key[len(e.Key)-replacedLayout.idSize:]))
		if e.Timestamp < time {
			r.add(key, e, time)
		}
	}
}

// expire deletes the values that were replaced up to a time, and reports whether there were any.
func (r *replacedValues) expire(horizon int64) (deleted bool) {
	if horizon < r.due {
		return false
	}

	from := replacedLayout.appendIndexKey(nil, nil, windowID{time: r.due})
	idAt := len(from) - replacedLayout.idSize
	r.due = math.MaxInt64
	for e := range r.store.Scan(from, nil) {
		time := readInt64(e.Key[idAt:])
		if time > horizon {
			r.due = time
			break
		}

		r.remove(slices.Clone(e.Key[len(from):]), time)
		*r.expired = max(*r.expired, time)
		deleted = true
	}
	return deleted
}
