package materialize

import "time"

// State is a program's part of the store, and its result. Values are not empty. Its methods panic if the host fails.
type State struct {
	committer *committer
	result    *result
	bound     Bound
	key       []byte
	// peers counts the views of its pool, and batch is set while some of them get the same records.
	peers int
	batch *batch
}

// Get returns the value of a key, or nil. It is valid until the key is set.
func (s *State) Get(key []byte) []byte {
	return s.committer.Get(s.fullKey(key))
}

// Set replaces the value that a key has had so far. nil means none.
func (s *State) Set(key, before, after []byte) {
	key = s.fullKey(key)
	s.committer.remember(key, before)
	s.committer.replace(key, before, after)
	s.committer.relieve()
}

// Scan passes the keys from one up to before another, until each returns false. each may set any key, except those that are
// yet to come.
func (s *State) Scan(from, to []byte, each func(key, value []byte) bool) {
	s.committer.scan(keyIn(programSpace, from), keyIn(programSpace, to), func(key, value []byte) bool {
		return each(key[1:], value)
	})
}

// ScanBackward is Scan in descending order.
func (s *State) ScanBackward(from, to []byte, each func(key, value []byte) bool) {
	s.committer.scanBackward(keyIn(programSpace, from), keyIn(programSpace, to), func(key, value []byte) bool {
		return each(key[1:], value)
	})
}

// Mark returns the program's note about its state. It is empty in an old checkpoint.
func (s *State) Mark() string { return s.committer.Mark }

// SetMark changes that note, with the next checkpoint.
func (s *State) SetMark(mark string) { s.committer.Mark = mark }

// Bound returns what is known about the cut that the program is working toward.
func (s *State) Bound() Bound { return s.bound }

// Peers returns how many views step together with this one and share their memory, including itself.
func (s *State) Peers() int { return s.peers }

// Shared returns what derive makes of the records of the current Program.Add, if other views get the same ones. Only one of
// the views that pass the same key calls it. Otherwise Shared returns nil.
func (s *State) Shared(key any, derive func() any) any {
	if s.batch == nil {
		return nil
	}

	return s.batch.once(key, derive)
}

// SetResult changes a record of the result, for the next cut. A nil value deletes it.
func (s *State) SetResult(key, value []byte) { s.result.set(key, value) }

// Partitions returns the size of an input.
func (s *State) Partitions(topic string) int32 { return s.committer.Partitions(topic) }

// Time returns the time of the next cut, as far as that is known. It never goes back.
func (s *State) Time() time.Time { return time.UnixMilli(s.committer.Clock) }

func (s *State) fullKey(key []byte) []byte {
	s.key = append(append(s.key[:0], programSpace), key...)
	return s.key
}
