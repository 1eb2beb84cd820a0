package state

import (
	"cmp"
	"io"

	"github.com/cockroachdb/pebble/v2"
)

// minLookups is how many lookups between two commits are worth an iterator.
const minLookups = 16

// finder looks up committed keys for a transaction. Pebble's Get opens each table anew, so many lookups share an
// iterator. That sees the database as it was when it was opened, and must be reset when a store changes there.
type finder struct {
	db      *pebble.DB
	it      *pebble.Iterator // may be nil
	lookups int              // since the last reset
}

// Get is pebble.DB.Get, but the value is only valid until the next call.
func (f *finder) Get(key []byte) (value []byte, _ io.Closer, err error) {
	f.lookups++
	if f.lookups < minLookups {
		return f.db.Get(key)
	}

	if f.it == nil {
		if f.it, err = f.db.NewIter(nil); err != nil {
			return nil, nil, err
		}
	}

	// The prefix is the whole key.
	if !f.it.SeekPrefixGE(key) {
		return nil, nil, cmp.Or(f.it.Error(), pebble.ErrNotFound)
	}
	value, err = f.it.ValueAndErr()
	return value, nothingToClose{}, err
}

// reset releases the iterator, with the memtables and files that it keeps.
func (f *finder) reset() {
	if f.it != nil {
		_ = f.it.Close() // Get has returned its errors
	}

	f.it, f.lookups = nil, 0
}

type nothingToClose struct{}

func (nothingToClose) Close() error { return nil }
