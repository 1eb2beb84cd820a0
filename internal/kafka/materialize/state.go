package materialize

import "time"

// State is a program's part of the store, and its result. Values are not empty. Its methods panic if the host fails.
type State struct {
	ledger *ledger
	result *result
	key    []byte
}

// Get returns the value of a key, or nil. It is valid until the key is set.
func (s *State) Get(key []byte) []byte {
	return s.ledger.Get(s.fullKey(key))
}

// Set replaces the value that a key has had so far. nil means none.
func (s *State) Set(key, before, after []byte) {
	key = s.fullKey(key)
	s.ledger.remember(key, before)
	s.ledger.replace(key, before, after)
	s.ledger.relieve()
}

// Scan passes the keys from one up to before another, until each returns false. each may set any key, except those that are
// yet to come.
func (s *State) Scan(from, to []byte, each func(key, value []byte) bool) {
	s.ledger.scan(keyIn(programSpace, from), keyIn(programSpace, to), func(key, value []byte) bool {
		return each(key[1:], value)
	})
}

// SetResult changes a record of the result, for the next cut. A nil value deletes it.
func (s *State) SetResult(key, value []byte) { s.result.set(key, value) }

// Partitions returns the size of an input.
func (s *State) Partitions(topic string) int32 { return s.ledger.Partitions(topic) }

// Time returns the time of the next cut, as far as that is known. It never goes back.
func (s *State) Time() time.Time { return time.UnixMilli(s.ledger.Clock) }

func (s *State) fullKey(key []byte) []byte {
	s.key = append(append(s.key[:0], programSpace), key...)
	return s.key
}
