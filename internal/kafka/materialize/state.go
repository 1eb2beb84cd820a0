package materialize

import (
	"hash/maphash"
	"time"
)

// State is a program's part of the store, and its result. Values are not empty. Its methods panic if the host fails.
type State struct {
	ledger *ledger
	result *result
	// written has all keys during a first build, in which most lookups find nothing. Otherwise it is nil.
	written *keyFilter
	key     []byte
}

// Get returns the value of a key, or nil. It is valid until the key is set.
func (s *State) Get(key []byte) []byte {
	if s.written != nil && !s.written.mayHave(key) {
		return nil
	}

	return s.ledger.Get(s.fullKey(key))
}

// Set replaces the value that a key has had so far. nil means none.
func (s *State) Set(key, before, after []byte) {
	if before == nil && s.written != nil && !s.written.add(key) {
		s.written = nil
	}

	s.ledger.replace(s.fullKey(key), before, after)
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

// keyFilter is a Bloom filter that has all bits of a key in one word.
type keyFilter struct {
	seed  maphash.Seed
	words []uint64
	room  int
}

// newKeyFilter returns a filter for about so many keys, within a limit on its memory.
func newKeyFilter(keys int64) *keyFilter {
	const keysPerWord, mostWords, fullAt = 4, 1 << 19, 24

	words := int(min(keys/keysPerWord+1, mostWords))
	return &keyFilter{seed: maphash.MakeSeed(), words: make([]uint64, words), room: words * fullAt}
}

// add reports whether the filter is still of use.
func (f *keyFilter) add(key []byte) bool {
	word, bits := f.place(key)
	*word |= bits

	f.room--
	return f.room > 0
}

func (f *keyFilter) mayHave(key []byte) bool {
	word, bits := f.place(key)
	return *word&bits == bits
}

func (f *keyFilter) place(key []byte) (word *uint64, bits uint64) {
	h := maphash.Bytes(f.seed, key)
	return &f.words[(h>>32)*uint64(len(f.words))>>32], 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63)
}
