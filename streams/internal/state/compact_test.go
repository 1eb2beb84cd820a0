package state

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
)

func TestCompactTakesDeletedEntriesOutOfTheFiles(t *testing.T) {
	dir := t.TempDir()
	db, err := Open(testOptions(dir))
	if err != nil {
		t.Fatal(err)
	}

	key, secret := []byte("\xffkey"), []byte("Zq7#xW2!pL9")
	err = errors.Join(db.pebble.Set(key, secret, pebble.NoSync), db.pebble.Flush(), db.pebble.Delete(key, pebble.NoSync), db.pebble.Flush())
	if err != nil {
		t.Fatal(err)
	}

	isInFiles := func() bool {
		names, _ := filepath.Glob(filepath.Join(dir, "*"))
		return slices.ContainsFunc(names, func(name string) bool {
			data, _ := os.ReadFile(name)
			return bytes.Contains(data, secret)
		})
	}
	if !isInFiles() {
		t.Fatal("the value has left the files by itself")
	}

	if err := errors.Join(db.Compact(t.Context()), db.Compact(t.Context()), db.Close()); err != nil {
		t.Fatal(err)
	}
	if isInFiles() {
		t.Error("a file still has the value")
	}
}
