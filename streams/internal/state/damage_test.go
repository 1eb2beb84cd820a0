package state

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/klamm/klamm/internal/testing/race"
)

const keysPerCommit = 300

func testOptions(dir string) Options {
	return Options{Dir: dir, MemoryBytes: 1 << 20, Logger: slog.New(slog.DiscardHandler)}
}

// commitAll gives all keys the commit's number as their value. That is also the position.
func commitAll(db *DB, number int64) error {
	var records []Entry
	for i := range keysPerCommit {
		records = append(records, Entry{Key: fmt.Appendf(nil, "key%04d", i), Value: fmt.Appendf(nil, "%0100d", number)})
	}
	return db.Restore(&Spec{Name: "s"}, 0, records, Position{Offset: number})
}

// filled returns an open database with three tables.
func filled(t *testing.T, dir string, fs vfs.FS) *DB {
	t.Helper()
	db, err := open(testOptions(dir), fs)
	if err != nil {
		t.Fatal(err)
	}
	for number := range int64(3) {
		if err := errors.Join(commitAll(db, number+1), db.pebble.Flush()); err != nil {
			t.Fatal(err)
		}
	}
	return db
}

// verify opens a database, and fails the test if its data does not match its position. It returns the position or the failure.
func verify(t *testing.T, dir string, fs vfs.FS) (offset int64, err error) {
	t.Helper()
	db, err := open(testOptions(dir), fs)
	if err != nil {
		return 0, err
	}
	defer func() {
		if p := recover(); p != nil && p != any(db.Err()) {
			panic(p)
		}
		err = db.Close()
	}()

	spec := &Spec{Name: "s"}
	position, _, err := db.Position(spec, 0)
	if err != nil {
		return 0, err
	}
	var keys int64
	for e := range db.Committed(spec, 0).Scan(nil, nil) {
		keys++
		if want := fmt.Sprintf("%0100d", position.Offset); string(e.Value) != want {
			t.Fatalf("%s is %s at position %d", e.Key, e.Value, position.Offset)
		}
	}
	if keys != min(position.Offset, 1)*keysPerCommit {
		t.Fatalf("%d keys at position %d", keys, position.Offset)
	}
	return position.Offset, nil
}

// damages returns damaged versions of a file's content. nil means that it is missing.
func damages(content []byte, random *rand.Rand) [][]byte {
	all := [][]byte{nil, {}, content[:len(content)/2], make([]byte, len(content)), append(slices.Clone(content), "garbage"...)}
	if len(content) == 0 {
		return all
	}

	flip := func(at, bit int) {
		changed := slices.Clone(content)
		changed[at] ^= 1 << bit
		all = append(all, changed)
	}
	for range 30 {
		flip(random.IntN(len(content)), random.IntN(8))
	}
	const footerBytes = 53 // no checksum covers them in a table
	for at := max(0, len(content)-footerBytes); at < len(content); at++ {
		flip(at, 0)
		flip(at, 2)
	}
	return all
}

func TestDamageToAnyFileIsReportedOrHarmless(t *testing.T) {
	if testing.Short() && race.Enabled {
		t.Skip("too slow under the race detector: it opens hundreds of databases")
	}

	whole := vfs.NewMem()
	if err := filled(t, "d", whole).Close(); err != nil {
		t.Fatal(err)
	}
	names, _ := whole.List("d")
	slices.Sort(names)
	random := rand.New(rand.NewPCG(1, 1))

	for _, name := range names {
		path := whole.PathJoin("d", name)
		content, err := whole.UnsafeGetFileDataBuffer(path)
		if err != nil {
			t.Fatal(err)
		}

		for i, damaged := range damages(content, random) {
			fs := vfs.NewMem()
			_, err := vfs.Clone(whole, fs, "d", "d")
			if err = errors.Join(err, replace(fs, path, damaged)); err != nil {
				t.Fatal(err)
			}

			// A manifest that ends early looks as it does after a crash.
			offset, err := verify(t, "d", fs)
			earlier := err == nil && offset < 3 && !strings.HasPrefix(name, "MANIFEST")
			if earlier || err != nil && !errors.Is(err, ErrDamaged) {
				t.Errorf("damage %d of %s: position %d, %v", i, name, offset, err)
			}
		}
	}
}

// replace replaces a file, or removes it if content is nil.
func replace(fs vfs.FS, path string, content []byte) error {
	if content == nil {
		return fs.Remove(path)
	}
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Close())
}

// Nothing reads here, so only flushes and compactions can notice.
func TestDamageInTheBackgroundStopsTheWriter(t *testing.T) {
	for name, damage := range map[string]func(dir, table string) error{
		"a wrong byte": func(_, table string) error {
			f, err := os.OpenFile(table, os.O_WRONLY, 0)
			if err != nil {
				return err
			}
			_, err = f.WriteAt([]byte{0xff}, 2000)
			return errors.Join(err, f.Close())
		},
		"a truncated table":   func(_, table string) error { return os.Truncate(table, 1000) },
		"a missing directory": func(dir, _ string) error { return os.RemoveAll(dir) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "state")
			db := filled(t, dir, bufferedFS{vfs.Default})
			tables, _ := filepath.Glob(filepath.Join(dir, "*.sst"))
			if err := damage(dir, tables[0]); err != nil {
				t.Fatal(err)
			}

			var err error
			for i := 0; err == nil && i < 2*maxSublevels; i++ {
				err = errors.Join(commitAll(db, 4), db.pebble.Flush())
			}
			if closeErr := db.Close(); !errors.Is(err, ErrDamaged) || !errors.Is(closeErr, ErrDamaged) {
				t.Fatalf("the writer got %v, and Close %v", err, closeErr)
			}

			if _, err := SetAside(dir); err != nil {
				t.Fatal(err)
			}
			if offset, err := verify(t, dir, bufferedFS{vfs.Default}); offset != 0 || err != nil {
				t.Errorf("the next database has position %d: %v", offset, err)
			}
		})
	}
}

func TestAFullDiskFailsTheDatabaseButDoesNotDamageIt(t *testing.T) {
	for _, file := range []string{".sst", "MANIFEST"} {
		var full atomic.Bool
		mem := vfs.NewMem()
		db := filled(t, "d", errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if full.Load() && op.Kind == errorfs.OpFileWrite && strings.Contains(op.Path, file) {
				return syscall.ENOSPC
			}
			return nil
		})))

		full.Store(true)
		if err := errors.Join(commitAll(db, 4), db.Close()); !errors.Is(err, syscall.ENOSPC) || errors.Is(err, ErrDamaged) {
			t.Errorf("no space for %s: %v", file, err)
		}
		if offset, err := verify(t, "d", mem); offset != 3 || err != nil {
			t.Errorf("no space for %s: the next start is at position %d: %v", file, offset, err)
		}
	}
}
