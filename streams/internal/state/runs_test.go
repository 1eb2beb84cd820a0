package state

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// joinSpec stores entries as the changelog has them, so its keys must have the same length.
func joinSpec() *Spec {
	return &Spec{Name: "join", Layout: Layout{ID: "id", Runs: true, ToLocal: func(e Entry) (Entry, bool) { return e, true }}}
}

func changelogKey(r JoinRecord) string {
	return string(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(slices.Clone(r.Key), uint64(r.Time)), r.Sequence))
}

// joinRig is a store with runs on a file system that can crash.
type joinRig struct {
	t     *testing.T
	fs    *vfs.MemFS
	db    *DB
	txn   *Txn
	store *Store

	changelog []Entry
	moved     int
}

func newJoinRig(t *testing.T) *joinRig {
	r := &joinRig{t: t, fs: vfs.NewCrashableMem()}
	r.open()
	t.Cleanup(func() { _ = r.close() })
	return r
}

func (r *joinRig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// open opens the database, and restores the rest of the changelog.
func (r *joinRig) open() {
	var err error
	r.db, err = open(testOptions("/"), r.fs)
	r.check(err)

	position, _, err := r.db.Position(joinSpec(), 0)
	r.check(err)
	if rest := slices.Clone(r.changelog[position.Offset:]); len(rest) > 0 {
		r.check(r.db.Restore(joinSpec(), 0, rest, Position{Offset: int64(len(r.changelog))}))
	}
	r.begin()
}

// begin starts a transaction with so little memory that runs are short, and most have no index.
func (r *joinRig) begin() {
	r.txn = r.db.Begin(16 << 10)
	r.store = r.txn.Open(joinSpec(), 0)
	r.store.Runs.Span = 100
	r.store.Runs.OnMove = func(JoinRecord) { r.moved++ }
}

func (r *joinRig) close() error {
	if r.db == nil {
		return nil
	}

	r.txn.Close()
	db := r.db
	r.db = nil
	return db.Close()
}

func (r *joinRig) commit() {
	r.txn.Changes(func(_ *Store, e Entry) {
		r.changelog = append(r.changelog, Entry{slices.Clone(e.Key), slices.Clone(e.Value), e.Timestamp})
	})
	r.check(r.txn.Commit(func(*Store) Position { return Position{Offset: int64(len(r.changelog))} }))
}

// lookUp returns the values from the runs and the entries, by their keys in the changelog.
func (r *joinRig) lookUp(key []byte, first, last int64) map[string]string {
	found := map[string]string{}
	previous := ""
	r.store.Runs.Seek(key, first, last)
	for record, ok := r.store.Runs.Next(); ok; record, ok = r.store.Runs.Next() {
		if changelogKey(record) <= previous {
			r.t.Fatalf("%x follows %x", changelogKey(record), previous)
		}
		previous = changelogKey(record)
		found[previous] = string(record.Value)
	}

	from, to := changelogKey(JoinRecord{Key: key, Time: first}), changelogKey(JoinRecord{Key: key, Time: last + 1})
	for e := range r.store.Scan([]byte(from), []byte(to)) {
		if _, twice := found[string(e.Key)]; twice {
			r.t.Fatalf("%x is in a run and is an entry", e.Key)
		}
		found[string(e.Key)] = string(e.Value)
	}
	return found
}

func (r *joinRig) runFiles() []string {
	names, err := r.fs.List("/")
	r.check(err)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, runFileSuffix) })
}

// fill commits n records with the key "k" and times from a start on.
func (r *joinRig) fill(start, n int64) {
	for time := start; time < start+n; time++ {
		r.store.Runs.Append(JoinRecord{Key: []byte("k"), Value: fmt.Append(nil, "value", time), Time: time})
	}
	r.commit()
}

func TestRunsMatchAModelThroughAbortsCrashesAndExpiry(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { testRunsAgainstModel(t, seed) })
	}
}

func testRunsAgainstModel(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	r := newJoinRig(t)
	var records []JoinRecord
	var committed, found int
	var now, expired int64

	key := func() []byte { return []byte{byte(rng.IntN(20))} }
	someTime := func() int64 {
		if rng.IntN(200) == 0 {
			return max(now-rng.Int64N(3000), 0)
		}
		return max(now-rng.Int64N(30), 0)
	}
	for step := range 8000 {
		switch n := rng.IntN(1000); {
		case n < 700:
			now += rng.Int64N(2 + int64(seed))
			size := []int{0, 10, 100, 300}[rng.IntN(4)]
			if rng.IntN(200) == 0 {
				size = 3 * pageBytes
			}
			record := JoinRecord{key(), fmt.Appendf(nil, "%0*d", size, step)[:size], someTime(), uint32(step)}
			r.store.Runs.Append(record)
			records = append(records, record)
		case n < 940:
			k, last := key(), someTime()
			first := max(last-100, expired)
			want := map[string]string{}
			for _, record := range records {
				if record.Key[0] == k[0] && record.Time >= first && record.Time <= last {
					want[changelogKey(record)] = string(record.Value)
				}
			}
			if got := r.lookUp(k, first, last); !maps.Equal(got, want) {
				t.Fatalf("step %d: found %d records, want %d, or other values", step, len(got), len(want))
			}
			found += len(want)
		case n < 985:
			r.commit()
			committed = len(records)
			if len(r.changelog) != committed {
				t.Fatalf("step %d: the changelog has %d of %d records", step, len(r.changelog), committed)
			}
		case n < 988:
			expired = max(now-2000, 0)
			r.store.Runs.Expire(expired)
		case n < 993:
			r.check(r.db.Checkpoint())
			if n%2 == 0 {
				<-r.db.checkpointed
			}
		case n < 996:
			r.txn.Close()
			r.begin()
			records = records[:committed]
		default:
			next := r.fs
			if n < 999 {
				next = r.fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50 * (n % 3), RNG: rand.New(rand.NewPCG(seed, 2))})
			}
			r.check(r.close())
			r.fs = next
			r.open()
			records = records[:committed]
		}
	}

	if found == 0 || r.moved == 0 || r.moved == len(records) {
		t.Errorf("%d records were found, and %d of %d moved", found, r.moved, len(records))
	}

	r.commit()
	r.txn.Release(r.store)
	if r.txn.indexes.bytes != 0 || r.txn.cacheBytes > len(r.txn.pages)*pageBytes {
		t.Errorf("without stores, the caches count %d bytes, and the indexes %d", r.txn.cacheBytes, r.txn.indexes.bytes)
	}
}

func TestTheLaterOfTwoRecordsWithOneIDCounts(t *testing.T) {
	r := newJoinRig(t)
	for _, value := range []string{"earlier", "later"} {
		r.store.Runs.Append(JoinRecord{Key: []byte("k"), Value: []byte(value), Time: 5, Sequence: 1})
	}

	if got := slices.Collect(maps.Values(r.lookUp([]byte("k"), 0, 10))); !slices.Equal(got, []string{"later"}) {
		t.Errorf("found %q", got)
	}
}

func TestAWindowNeverSpansTooManyRuns(t *testing.T) {
	r := newJoinRig(t)
	r.store.Runs.Span = 1 << 20
	for i := range int64(2 * maxOverlap) {
		r.fill(i*minRunRecords, minRunRecords)
	}

	runs, found := len(r.store.Runs.runs), len(r.lookUp([]byte("k"), 0, 1<<20))
	if runs > maxOverlap+1 || found != 2*maxOverlap*minRunRecords {
		t.Errorf("%d runs, %d records", runs, found)
	}
}

func TestRunFilesAreRemovedAfterExpiryAndClear(t *testing.T) {
	r := newJoinRig(t)
	for i := range int64(5) {
		r.store.Runs.Expire(i*100 - 100)
		r.fill(i*100, 100)
	}
	before := len(r.runFiles())

	for range 2 {
		r.check(r.db.Checkpoint())
		<-r.db.checkpointed
	}
	if after := len(r.runFiles()); before != 3 || after != 2 {
		t.Errorf("expiry has left %d of %d files", after, before)
	}
	if r.db.IsEmpty(joinSpec(), 0) {
		t.Error("a store with runs counts as empty")
	}

	r.txn.Release(r.store)
	r.check(r.db.Clear(joinSpec(), 0))
	r.check(r.close())
	if left := r.runFiles(); len(left) > 0 {
		t.Errorf("Clear has left %q", left)
	}
}

// Release 0.4 reads a position as a store without runs does.
func TestOnlyAStoreWithRunsUsesItsPosition(t *testing.T) {
	r := newJoinRig(t)
	plain := joinSpec()
	plain.Layout.Runs = false

	r.fill(0, 1)
	if _, ok, err := r.db.Position(plain, 0); ok || err != nil {
		t.Errorf("a store without runs would continue: %v", err)
	}

	r.check(r.db.Restore(plain, 1, nil, Position{Offset: 7}))
	if p, ok, err := r.db.Position(joinSpec(), 1); !ok || p.Offset != 7 {
		t.Errorf("a store with runs does not continue one without: %v, %v", p, err)
	}
}

func TestDamageToARunFileIsReportedOrHarmless(t *testing.T) {
	const records = 50
	whole := newJoinRig(t)
	whole.fill(0, records)
	want := whole.lookUp([]byte("k"), 0, records)
	whole.check(whole.close())

	path := "/" + whole.runFiles()[0]
	content, err := whole.fs.UnsafeGetFileDataBuffer(path)
	whole.check(err)

	all := damages(content, rand.New(rand.NewPCG(1, 1)))
	for i, damaged := range all[:20] {
		r := &joinRig{t: t, fs: whole.fs.CrashClone(vfs.CrashCloneCfg{})}
		r.check(replace(r.fs, path, damaged))

		got, err := func() (_ map[string]string, err error) {
			if r.db, err = open(testOptions("/"), r.fs); err != nil {
				return nil, err
			}
			defer func() {
				failure, _ := recover().(error)
				err = cmp.Or(failure, r.close())
			}()

			r.begin()
			return r.lookUp([]byte("k"), 0, records), nil
		}()
		if !errors.Is(err, ErrDamaged) && !maps.Equal(got, want) {
			t.Errorf("damage %d: found %d records: %v", i, len(got), err)
		}
	}
}
