package state

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// randomChangelog has tombstones, empty and large values, and keys that repeat or differ only late.
func randomChangelog(rng *rand.Rand, n int) []Entry {
	records := make([]Entry, n)
	for i := range records {
		key := append([]byte{}, []string{"", "\x00", "a long common prefix"}[rng.IntN(3)]...)
		for range rng.IntN(6) {
			key = append(key, "\x00ab\xff"[rng.IntN(4)])
		}

		records[i] = Entry{Key: key, Timestamp: int64(i)}
		switch kind := rng.IntN(500); {
		case kind == 0:
			records[i].Value = []byte(strings.Repeat("large", 4000))
		case kind < 50:
			records[i].Value = []byte{}
		case kind < 400:
			records[i].Value = fmt.Append(nil, i)
		}
	}
	return records
}

func indexedSpec() *Spec {
	return &Spec{Name: "s", Layout: Layout{
		ToLocal:  func(e Entry) (Entry, bool) { return Entry{append([]byte("d"), e.Key...), e.Value, e.Timestamp}, true },
		IndexKey: func(local []byte) []byte { return append([]byte("i"), local...) },
	}}
}

// expectPrefix fails the test unless a store has exactly the records up to its position, which it returns.
func expectPrefix(t *testing.T, db *DB, changelog []Entry) int64 {
	t.Helper()
	position, _, err := db.Position(indexedSpec(), 0)
	if err != nil {
		t.Fatal(err)
	}

	want := model{}
	for _, e := range changelog[:position.Offset] {
		key := "d" + string(e.Key)
		want[key], want["i"+key] = text(e), text(Entry{Timestamp: e.Timestamp})
		if e.Value == nil {
			delete(want, key)
			delete(want, "i"+key)
		}
	}

	if got := collect(db.Committed(indexedSpec(), 0).Scan(nil, nil)); !slices.Equal(got, want.scan(nil, nil)) {
		t.Fatalf("at position %d, the store has %d entries, want %d, or other values", position.Offset, len(got), len(want))
	}
	return position.Offset
}

// load applies the records from one offset up to another, in small steps.
func load(ctx context.Context, db *DB, changelog []Entry, from, to, memoryBytes int) error {
	l := db.NewLoader(indexedSpec(), 0, memoryBytes)
	defer l.Close()

	for records := range slices.Chunk(changelog[from:to], 100) {
		from += len(records)
		if err := l.Add(slices.Clone(records), int64(from)); err != nil {
			return err
		}
		if l.Full() {
			if err := l.Commit(ctx, Position{Offset: int64(from)}, math.MaxInt64); err != nil {
				return err
			}
		}
	}
	return l.Commit(ctx, Position{Offset: int64(to)}, math.MaxInt64)
}

// The crashes happen before each sync and link.
func TestALoadedStoreMatchesItsPositionAfterACrash(t *testing.T) {
	const step = 2000
	rng := rand.New(rand.NewPCG(1, 1))
	changelog := randomChangelog(rng, 6*step)

	mem := vfs.NewCrashableMem()
	clones := make(chan *vfs.MemFS, 40)
	var syncs atomic.Int64
	db, err := open(testOptions("/"), errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		isStep := op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData || op.Kind == errorfs.OpLink
		if n := uint64(syncs.Load()); isStep && syncs.Add(1) > 12 {
			select {
			case clones <- mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: int(n % 2 * 50),
				RNG: rand.New(rand.NewPCG(n, 3))}):
			default:
			}
		}
		return nil
	})))
	if err != nil {
		t.Fatal(err)
	}

	// Restore leaves records in memory, which the loaded ones must replace.
	for i, memoryBytes := range []int{64 << 10, 0, 1 << 10, 0, 1 << 20, 8 << 10} {
		from, to := i*step, (i+1)*step
		if memoryBytes == 0 {
			err = db.Restore(indexedSpec(), 0, slices.Clone(changelog[from:to]), Position{Offset: int64(to)})
		} else {
			err = load(t.Context(), db, changelog, from, to, memoryBytes)
		}
		if err != nil || expectPrefix(t, db, changelog) != int64(to) {
			t.Fatalf("step %d did not reach its position: %v", i, err)
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}

	close(clones)
	for fs := range clones {
		db, err := open(testOptions("/"), fs)
		if err != nil {
			t.Fatal(err)
		}
		expectPrefix(t, db, changelog)

		names, _ := fs.List("/")
		isLoadFile := func(name string) bool { return strings.HasSuffix(name, loadFileSuffix) }
		if err := db.Close(); err != nil || slices.ContainsFunc(names, isLoadFile) {
			t.Fatalf("the directory has %q: %v", names, err)
		}
	}
}

func TestALoadAfterClearReplacesEverything(t *testing.T) {
	db, err := open(testOptions("/"), vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	rng := rand.New(rand.NewPCG(1, 1))
	for range 2 {
		changelog := randomChangelog(rng, 500)
		if err := errors.Join(db.Clear(indexedSpec(), 0), load(t.Context(), db, changelog, 0, 500, 8<<10)); err != nil {
			t.Fatal(err)
		}
		expectPrefix(t, db, changelog)
	}
}

func TestALoadThatEndsEarlyChangesNothing(t *testing.T) {
	changelog := randomChangelog(rand.New(rand.NewPCG(1, 1)), 1000)
	canceled, cancel := context.WithCancel(t.Context())
	cancel()

	for _, test := range []struct {
		ctx  context.Context
		file string // cannot be written
		want error
	}{
		{canceled, "none", context.Canceled},
		{t.Context(), "1" + loadFileSuffix, syscall.ENOSPC},
		{t.Context(), "2" + loadFileSuffix, syscall.ENOSPC},
	} {
		mem := vfs.NewMem()
		db, err := open(testOptions("/"), errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpFileWrite && strings.HasSuffix(op.Path, test.file) {
				return syscall.ENOSPC
			}
			return nil
		})))
		if err != nil {
			t.Fatal(err)
		}

		err = load(test.ctx, db, changelog, 0, len(changelog), 8<<10)
		if err = errors.Join(err, db.Close()); !errors.Is(err, test.want) || errors.Is(err, ErrDamaged) {
			t.Errorf("got %v, want %v", err, test.want)
		}

		if db, err = open(testOptions("/"), mem); err != nil {
			t.Fatal(err)
		}
		if offset := expectPrefix(t, db, changelog); db.Close() != nil || offset != 0 {
			t.Errorf("after %v, the position is %d", test.want, offset)
		}
	}
}

func TestALoaderNoticesDamageToItsFile(t *testing.T) {
	fs := vfs.NewMem()
	db, err := open(testOptions("/"), fs)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	l := db.NewLoader(indexedSpec(), 0, 8<<10)
	defer l.Close()
	if err := l.Add(randomChangelog(rand.New(rand.NewPCG(1, 1)), 1000), 1000); err != nil {
		t.Fatal(err)
	}

	content, err := fs.UnsafeGetFileDataBuffer(l.files[0])
	if err != nil {
		t.Fatal(err)
	}
	content[len(content)-1] ^= 1
	if err := l.Commit(t.Context(), Position{Offset: 1000}, 0); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

func TestALargeLoadIsSplitIntoTables(t *testing.T) {
	db, err := open(testOptions("/"), vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	const keys = firstTableBytes/100 + 10
	spec := &Spec{Name: "s"}
	l := db.NewLoader(spec, 0, 1<<20)
	defer l.Close()
	for i := range keys {
		err = errors.Join(err, l.Add([]Entry{{Key: fmt.Append(nil, i), Value: make([]byte, 100)}}, 0))
	}
	if err := errors.Join(err, l.Commit(t.Context(), Position{}, 0)); err != nil {
		t.Fatal(err)
	}

	found := 0
	for range db.Committed(spec, 0).Scan(nil, nil) {
		found++
	}
	if tables := db.pebble.Metrics().Total().TablesCount; found != keys || tables != 2 {
		t.Errorf("%d of %d keys in %d tables", found, keys, tables)
	}
}
