package state

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// incarnationKey is before the keys of all stores, and afterAllKeys after them.
	incarnationKey = "\x00"
	afterAllKeys   = "\xff"
)

// Bind ties the database to an incarnation of the cluster, which is "" if that was never restored. It deletes all stores
// of another incarnation, and reports whether there were any. No store may be in use.
//
// Positions cannot tell: a restored changelog has its old id, and its offsets are used again for other records.
func (db *DB) Bind(incarnation string) (cleared bool, err error) {
	if db.pebble == nil {
		return false, nil
	}

	bound, err := db.incarnation()
	if err != nil || bound == incarnation {
		return false, err
	}

	it, err := db.pebble.NewIter(&pebble.IterOptions{LowerBound: []byte(incarnationKey + "\x00")})
	if err != nil {
		return false, db.health.check(err)
	}
	cleared = it.First()
	if err := db.health.check(it.Close()); err != nil {
		return false, err
	}

	// One batch, so that a crash never leaves the old stores with the new incarnation.
	batch := db.pebble.NewBatch()
	defer batch.Close()
	if cleared {
		_ = batch.DeleteRange([]byte(incarnationKey), []byte(afterAllKeys), nil)
	}
	_ = batch.Set([]byte(incarnationKey), []byte(incarnation), nil)

	return cleared, db.write(batch)
}

func (db *DB) incarnation() (string, error) {
	stored, closer, err := db.pebble.Get([]byte(incarnationKey))
	if errors.Is(err, pebble.ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", db.health.check(err)
	}
	defer closer.Close()

	return string(stored), nil
}
