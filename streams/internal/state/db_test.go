package state

import (
	"errors"
	"os"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestADatabaseWithoutStoresOnlyLocksItsDirectory(t *testing.T) {
	withStores := testOptions(t.TempDir() + "/new")
	without := withStores
	without.NoStores = true

	db, err := Open(without)
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range []Options{withStores, without} {
		if _, err := Open(o); !errors.Is(err, ErrLocked) {
			t.Errorf("a second database with NoStores=%t got %v", o.NoStores, err)
		}
	}

	txn := db.Begin(1 << 20)
	err = txn.Commit(nil)
	txn.Close()
	if err := errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	if files, err := os.ReadDir(without.Dir); len(files) != 1 {
		t.Errorf("the directory has %v: %v", files, err)
	}

	if db, err = Open(withStores); err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Error(err)
	}
}

func TestACheckpointFlushesOnlyAfterAWrite(t *testing.T) {
	db := filled(t, "", vfs.NewMem())
	defer db.Close()

	flushes := func() bool {
		before := db.checkpointed
		if err := db.Checkpoint(); err != nil {
			t.Fatal(err)
		}
		return db.checkpointed != before
	}

	for number := range int64(2) {
		if err := commitAll(db, 10+number); err != nil {
			t.Fatal(err)
		}
		if !flushes() {
			t.Error("a checkpoint has left a write in memory")
		}
		if flushes() {
			t.Error("a checkpoint has flushed nothing")
		}
	}
}
