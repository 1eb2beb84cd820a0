package materialize

import (
	"encoding/json"
	"sync"
)

// Lookups finds records of a result by their keys, in the process that runs it. The zero value is ready. It is safe for
// concurrent use.
type Lookups struct {
	mu    sync.RWMutex // guards store, and is held while that is read
	store Store
}

// Found is the answer to a lookup.
type Found struct {
	// Values has a value for each key, or nil.
	Values [][]byte
	// Each value is from some offset between From and To. With the topic's records from From on, they give the result at
	// any offset from To on.
	From, To int64
}

// Find reports false unless the result runs here and has a cut.
func (l *Lookups) Find(keys [][]byte) (found Found, ok bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()

	before, ok := l.head()
	if !ok {
		return found, false
	}

	for _, key := range keys {
		found.Values = append(found.Values, l.store.Committed(keyIn(indexSpace, key)))
	}

	after, ok := l.head()
	found.From, found.To = before.Result.Indexed, max(after.Result.After, before.Result.Indexed)
	return found, ok && after.Result.Indexed >= found.From
}

func (l *Lookups) head() (h head, ok bool) {
	if l.store == nil || json.Unmarshal(l.store.Committed([]byte{headSpace}), &h) != nil {
		return h, false
	}

	return h, h.Ready
}

func (l *Lookups) use(s Store) {
	if l == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	l.store = s
}
