package state

import (
	"context"
	"slices"
)

// Compact merges all tables, so that no file has a value that was deleted or replaced before the oldest open snapshot. Pebble
// compacts only as writes demand it, and would keep those in a quiet database for ever. It rewrites only the ranges of keys that
// have changed since the last call.
func (db *DB) Compact(ctx context.Context) error {
	if db.pebble == nil {
		return nil
	}

	// The tables then have everything, including the deletions.
	if err := db.health.check(db.pebble.Flush()); err != nil {
		return err
	}
	levels, err := db.pebble.SSTables()
	if err != nil {
		return db.health.check(err)
	}

	var last []byte
	for _, table := range slices.Concat(levels...) {
		if slices.Compare(table.Largest.UserKey, last) > 0 {
			last = table.Largest.UserKey
		}
	}

	err = db.pebble.Compact(ctx, []byte{}, append(slices.Clone(last), 0), false)
	if ctx.Err() != nil {
		return nil
	}
	return db.health.check(err)
}
