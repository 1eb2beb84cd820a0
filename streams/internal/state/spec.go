package state

import "encoding/binary"

// Spec describes a store.
type Spec struct {
	// Name is unique in an application, and valid in the name of a topic.
	Name string
	// Layout says how the changelog's records are stored.
	Layout Layout
	// Global puts all partitions of the changelog into one store.
	Global bool
}

// Layout maps between the records of a changelog, which have Java's format, and the entries of the local store, which are ordered
// for its reads. The zero value stores records as they are.
type Layout struct {
	// ID names the layout with its parameters. A local copy with another ID is restored from the start.
	ID string
	// ToLocal returns the entry for a record. A nil Value deletes the key, in both forms. It reports false for a record that cannot
	// belong to this store.
	ToLocal func(record Entry) (local Entry, ok bool)
	// ToChangelog is the reverse of ToLocal. It reports false for an entry that is not logged.
	ToChangelog func(local Entry) (record Entry, ok bool)
	// Versions says that several local keys have the same key in the changelog, so their order there matters.
	Versions bool
	// Partial says that the changelog may have keys that the local store lacks, so every deletion has to be logged.
	Partial bool
	// IndexKey returns a second key for a local one. Restoration gives it an empty value while the entry exists, and operators
	// must do the same. It may be nil.
	IndexKey func(local []byte) []byte
	// ExpiredBefore returns a local key. All entries before it have expired at a time, in ms since 1970. If the function or its
	// result is nil, nothing has expired.
	ExpiredBefore func(now int64) []byte
	// Runs says that the store belongs to a join, and has [Runs] besides its entries. It needs ToLocal.
	Runs bool
}

// runKind follows the prefix in the keys of the descriptions of runs.
const runKind = 'r'

func (s *Spec) prefix(partition int32) []byte {
	if s.Global {
		partition = 0
	}
	return binary.BigEndian.AppendUint32(append([]byte(s.Name), 0), uint32(partition))
}

func (s *Spec) dataPrefix(partition int32) []byte { return append(s.prefix(partition), 'd') }

func (s *Spec) runPrefix(partition int32) []byte { return append(s.prefix(partition), runKind) }

func (s *Spec) positionKey(partition int32) []byte {
	return binary.BigEndian.AppendUint32(append(s.prefix(partition), 'p'), uint32(partition))
}
