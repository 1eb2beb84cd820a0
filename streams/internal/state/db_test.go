package state

import (
	"errors"
	"fmt"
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

func TestManyLookupsSeeEachCommitAndEachRestoredStore(t *testing.T) {
	db := filled(t, "", vfs.NewMem())
	defer db.Close()
	txn := db.Begin(1000) // its cache keeps almost nothing
	defer txn.Close()

	expect := func(s *Store, want func(i int) string) {
		t.Helper()
		for i := range keysPerCommit + 1 {
			e, _ := s.Get(fmt.Appendf(nil, "key%04d", i))
			if string(e.Value) != want(i) {
				t.Fatalf("key %d of store %s is %q, want %q", i, s.Spec.Name, e.Value, want(i))
			}
		}
	}

	// One in three keys stays, one is deleted, and one is replaced.
	values := []string{fmt.Sprintf("%0100d", 3), "", "new"}
	first := txn.Open(&Spec{Name: "s"}, 0)
	for i := 0; i < keysPerCommit; i += 3 {
		first.Get(fmt.Appendf(nil, "key%04d", i))
		first.Delete(fmt.Appendf(nil, "key%04d", i+1), 0)
		first.Put(fmt.Appendf(nil, "key%04d", i+2), []byte("new"), 0)
	}
	first.Put([]byte("last"), nil, 0)
	if err := txn.Commit(func(*Store) Position { return Position{} }); err != nil {
		t.Fatal(err)
	}
	expect(first, func(i int) string {
		if i == keysPerCommit {
			return ""
		}
		return values[i%3]
	})

	late := &Spec{Name: "late"}
	if err := db.Restore(late, 0, []Entry{{Key: []byte("key0007"), Value: []byte("restored")}}, Position{}); err != nil {
		t.Fatal(err)
	}
	expect(txn.Open(late, 0), func(i int) string { return map[int]string{7: "restored"}[i] })
}
