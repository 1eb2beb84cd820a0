package wal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/mutate"
)

// owner counts what the log tells it.
type owner struct {
	place   Place
	mu      sync.Mutex
	done    int64
	settled int
	broken  error         // returned by Settle
	turn    chan struct{} // Settle waits for it twice
}

func (o *owner) Committed(m Mark) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if m.Offset < o.done {
		panic("commits are told in the wrong order")
	}
	o.done = m.Offset
}

func (o *owner) Settle() error {
	if o.turn != nil {
		<-o.turn
		<-o.turn
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.settled++
	return o.broken
}

func newLog(t testing.TB, f disk.FS, dir string) *Log {
	t.Helper()
	if err := f.MkdirAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := f.SyncDir(path.Dir(dir)); err != nil {
		t.Fatal(err)
	}
	w := New(f, dir, Options{MaxBytes: 64 << 10, FirstFile: 16 << 10, LastFile: 16 << 10,
		Space: func(int64) bool { return true }, Fail: func(err error) { t.Error(err) }})
	t.Cleanup(w.Close)
	for w.Keep() {
	}
	return w
}

// whole reports whether b is an entry of add.
func whole(b []byte) bool { return bytes.HasPrefix(b, []byte("head ")) }

func add(w *Log, o *owner, n int64, data string) bool {
	return w.Add(o, &o.place, Mark{Offset: n}, []byte("head "), [][]byte{[]byte(data)}, len(data))
}

// entries returns what the next process finds.
func entries(t testing.TB, f disk.FS, dir string) (got []string, damaged error) {
	t.Helper()
	old, err := OpenOld(f, dir, whole)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	err = old.Each(func(b []byte, e Entry, _ bool) error {
		again := make([]byte, e.Len())
		if _, err := e.ReadAt(again, 0); err != nil || string(again) != string(b) {
			return fmt.Errorf("read again: %q, %v", again, err)
		}
		got = append(got, strings.TrimPrefix(string(b), "head "))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return got, old.Damaged
}

func TestACommitMakesTheEntriesOfAllOwnersDurable(t *testing.T) {
	m := disk.NewMem(1)
	w := newLog(t, m, "d")
	var a, b owner
	syncs := 0
	m.Fail(func(op disk.Op, _ string) error {
		if op == disk.OpSync {
			syncs++
		}
		return nil
	})
	for i, s := range []string{"1", "2", "3"} {
		if !add(w, &a, int64(i+1), "a"+s) || !add(w, &b, int64(10*i+10), "b"+s) {
			t.Fatal("refused")
		}
	}
	if a.done != 0 {
		t.Error("told before the commit")
	}
	w.Commit()
	if a.done != 3 || b.done != 30 || syncs != 1 {
		t.Errorf("told %d and %d after %d fsyncs", a.done, b.done, syncs)
	}
	add(w, &a, 4, "not committed")
	m.Crash()
	if got, damaged := entries(t, m, "d"); !slices.Equal(got, []string{"a1", "b1", "a2", "b2", "a3", "b3"}) || damaged != nil {
		t.Errorf("%q, %v", got, damaged)
	}
}

// A broker in a bubble must not wait for a time that comes only when everybody waits.
func TestACommitInABubbleDoesNotWaitForFurtherEntriesForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLog(t, disk.NewMem(1), "d")
		if add(w, new(owner), 1, "a"); w.gather(2) != 1 {
			t.Error("there is more than one entry")
		}
	})
}

// slowDisk returns a disk that takes some virtual time to sync a file.
func slowDisk(took time.Duration) *disk.Mem {
	m := disk.NewMem(1)
	m.DelaySyncs(func(kind disk.SyncKind) {
		if kind == disk.SyncOfFile {
			<-time.After(took)
		}
	})
	return m
}

func TestTimeInABubbleGoesOnWhileCommitsWaitForTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLog(t, slowDisk(time.Hour), "d")
		var a, b owner
		add(w, &a, 1, "a")
		go w.Commit()
		synctest.Wait()
		add(w, &b, 1, "b")
		w.Commit() // waits for its turn first
		if a.done != 1 || b.done != 1 {
			t.Error(a.done, b.done)
		}
	})
}

func TestFilesAreUsedAgainOnceTheirOwnersHaveSettled(t *testing.T) {
	m := disk.NewMem(1)
	w := newLog(t, m, "d")
	var o owner
	data := strings.Repeat("x", 1000)
	refused := 0
	for i := range int64(1000) {
		if !add(w, &o, i, fmt.Sprint(i, " ", data)) {
			refused++
			for w.Keep() {
			}
			continue
		}
		w.Commit()
	}
	list, err := m.List("d/" + dirName)
	if err != nil || len(list) > 4 || o.settled == 0 || refused == 0 || refused > 200 {
		t.Errorf("%d files, settled %d times, %d entries refused, %v", len(list), o.settled, refused, err)
	}
	got, damaged := entries(t, m, "d")
	if len(got) == 0 || !strings.HasPrefix(got[len(got)-1], "999 ") || damaged != nil {
		t.Errorf("%d entries, %v", len(got), damaged)
	}
	o.broken = errors.New("no file descriptor")
	for i := range int64(200) { // nothing is overwritten that is still needed
		add(w, &o, 1000+i, data)
		w.Commit()
		w.Keep()
	}
	if again, damaged := entries(t, m, "d"); len(again) < 20 || damaged != nil {
		t.Errorf("%d entries, %v", len(again), damaged)
	}
}

// A lone producer would notice a large fsync of a segment, and a crowd would be slowed down by many small ones.
func TestOwnersSettleInSmallStepsWhileCommitsAreSmall(t *testing.T) {
	for _, c := range []struct{ commit, least, most int }{{100, 30, 32}, {4000, 30, 32}, {60_000, 3, 5}} {
		m := disk.NewMem(1)
		w := New(m, "d", Options{MaxBytes: 64 << 20, Space: func(int64) bool { return true }, Fail: func(err error) { t.Error(err) }})
		var o owner
		for n := int64(1); w.written < 4<<20; n++ {
			for w.Keep() {
			}
			if !add(w, &o, n, strings.Repeat("x", c.commit)) {
				t.Fatal("refused")
			}
			w.Commit()
		}
		if w.Close(); o.settled < c.least || o.settled > c.most {
			t.Errorf("4 MiB in commits of %d bytes were settled in %d steps", c.commit, o.settled)
		}
	}
}

func TestDamageIsReportedAndAnUnfinishedCommitIsNot(t *testing.T) {
	for bad, want := range map[int]string{0: "b c", 1: "a c", 2: "a b"} {
		m := disk.NewMem(1)
		w := newLog(t, m, "d")
		var o owner
		for i, s := range []string{"a", "b", "c"} {
			add(w, &o, int64(i), s)
			w.Commit()
		}
		f, err := m.Open(w.cur.Name())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt([]byte("XX"), int64(bad)*disk.MinSectorSize+roundHead+6); err != nil {
			t.Fatal(err)
		}
		got, damaged := entries(t, m, "d")
		if strings.Join(got, " ") != want || (damaged != nil) != (bad < 2) {
			t.Errorf("commit %d is bad: %q, %v", bad, got, damaged)
		}
	}
}

func TestAChangedByteIsRepaired(t *testing.T) {
	m := disk.NewMem(1)
	w := newLog(t, m, "d")
	var o owner
	for i, s := range []string{"a", "b", "c"} {
		add(w, &o, int64(i), s)
		w.Commit()
	}
	for at := range int64(3 * disk.MinSectorSize) {
		if at%disk.MinSectorSize >= roundHead+entryHead+6 {
			continue
		}
		f, err := m.Open(w.cur.Name())
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, 1)
		if _, err := f.ReadAt(b, at); err != nil {
			t.Fatal(err)
		}
		b[0] ^= byte(1 + at%255)
		if _, err := f.WriteAt(b, at); err != nil {
			t.Fatal(err)
		}
		if got, damaged := entries(t, m, "d"); strings.Join(got, " ") != "a b c" || damaged != nil {
			t.Fatalf("byte %d is wrong: %q, %v", at, got, damaged)
		}
	}
}

// In a longer commit, a few bits have the same effect on the checksum as a change of another byte.
func TestAnyBitOfACommitIsRepaired(t *testing.T) {
	w := newLog(t, disk.NewMem(1), "d")
	w.id = 7
	var o owner
	data := strings.Repeat("0123456789", 300)
	add(w, &o, 1, data)
	w.Commit()
	b := make([]byte, roundHead+entryHead+5+len(data))
	if _, err := w.cur.ReadAt(b, 0); err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(b) {
		bad := bytes.Clone(b)
		bad[bit/8] ^= 1 << (bit % 8)
		at := mend(bad, w.id, func(e []byte) bool { return string(e) == "head "+data })
		if at != bit/8 || !bytes.Equal(bad, b) {
			t.Fatalf("bit %d of byte %d: repaired byte %d", bit%8, bit/8, at)
		}
	}
}

func TestOwnersSettleWhenTheLogCannotKeepTheirEntries(t *testing.T) {
	m := disk.NewMem(1)
	w := newLog(t, m, "d")
	var o owner
	add(w, &o, 0, "a")
	w.Commit()
	if err := m.Remove(w.cur.Name()); err != nil {
		t.Fatal(err)
	}
	add(w, &o, 1, "a")
	w.Look()
	w.Commit()
	if o.done != 0 || o.settled != 1 {
		t.Errorf("the file is gone: committed %d, settled %d", o.done, o.settled)
	}
	for w.Keep() {
	}
	add(w, &o, 2, "b")
	o.settled = 0
	m.Fail(func(op disk.Op, _ string) error {
		if op == disk.OpWrite {
			add(w, &o, 3, "c") // for the next commit, which says that b is durable too
			return disk.ErrFull
		}
		return nil
	})
	w.Commit()
	m.Fail(nil)
	if o.done != 0 || o.settled != 1 {
		t.Errorf("the disk is full: committed %d, settled %d", o.done, o.settled)
	}
	for w.Keep() {
	}
	if !add(w, &o, 4, "d") {
		t.Fatal("the log does not recover")
	}
	if w.Commit(); o.done != 4 {
		t.Errorf("committed %d", o.done)
	}
}

func TestOwnersSettleWhenAnyFileIsRemoved(t *testing.T) {
	m := disk.NewMem(1)
	w := newLog(t, m, "d")
	w.opt.MaxBytes = 1 << 20
	var o owner
	for i := int64(0); len(w.full) < 2; i++ {
		if !add(w, &o, i, strings.Repeat("x", 3000)) {
			if err := w.create(16 << 10); err != nil || i > 100 {
				t.Fatal(i, err)
			}
		}
		w.Commit()
	}
	o.settled = 0
	if err := m.Remove(w.full[1].Name()); err != nil {
		t.Fatal(err)
	}
	w.Look()
	for n := 0; w.Keep(); n++ {
		if n > 100 {
			t.Fatal("there is always something to do")
		}
	}
	if o.settled == 0 {
		t.Error("entries are neither in the log nor in their segments")
	}
}

func TestNobodyIsToldAfterAFailedFsync(t *testing.T) {
	m := disk.NewMem(1)
	w := newLog(t, m, "d")
	failed := 0
	w.opt.Fail = func(error) { failed++ }
	var o owner
	add(w, &o, 1, "a")
	m.Fail(func(op disk.Op, _ string) error {
		if op == disk.OpSync {
			return disk.ErrIO
		}
		return nil
	})
	if w.Commit(); failed != 1 || o.done != 0 || o.settled != 0 {
		t.Errorf("failed %d, committed %d, settled %d", failed, o.done, o.settled)
	}
	m.Fail(nil) // the kernel reports it only once
	w.Keep()
	add(w, &o, 2, "b")
	if w.Commit(); o.done != 0 {
		t.Errorf("committed %d after a failed fsync", o.done)
	}
}

// An owner that cannot settle now keeps its entries, also if others had the same trouble before.
func TestEntriesAreKeptUntilTheirOwnersHaveSettled(t *testing.T) {
	m := disk.NewMem(1)
	w := newLog(t, m, "d")
	data := strings.Repeat("x", 3000)
	var owners [3]owner
	for i := range owners {
		add(w, &owners[i], 1, fmt.Sprint("needed ", i, data))
		w.Commit()
	}
	// They fail in the order in which they began.
	var turn [3]chan struct{}
	for i := range turn {
		turn[i] = make(chan struct{})
		owners[i].turn, owners[i].broken = turn[i], errors.New("no file descriptor")
	}
	var all sync.WaitGroup
	for i := range owners {
		w.mu.Lock()
		w.written += 1 << 20 // so that it is the next one's turn
		w.mu.Unlock()
		all.Go(func() { w.settle() })
		turn[i] <- struct{}{} // it has begun
	}
	for i := range owners {
		turn[i] <- struct{}{}
		for settling := 3; settling > 2-i; runtime.Gosched() {
			w.mu.Lock()
			settling = len(w.settling)
			w.mu.Unlock()
		}
	}
	all.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := w.oldest(100); got != 1 || len(w.dirty) != 3 {
		t.Errorf("%d owners have to settle, since commit %d", len(w.dirty), got)
	}
}

func TestTheNextFileIsNotRemovedAsTooSmall(t *testing.T) {
	w := newLog(t, disk.NewMem(1), "d")
	for range 2 {
		if err := w.create(64 << 10); err != nil {
			t.Fatal(err)
		}
	}
	w.full, w.free = w.free[1:], w.free[:1]
	for _, f := range w.full { // they are in use
		f.last = 9
	}
	var o owner
	add(w, &o, 1, "a")
	w.Keep()
	if w.Commit(); o.done != 1 {
		t.Errorf("committed %d", o.done)
	}
}

func TestALoneOwnerCommitsItselfAndACrowdTogether(t *testing.T) {
	w := newLog(t, disk.NewMem(1), "d")
	var a, b owner
	add(w, &a, 1, "a")
	if !w.CommitAlone() || a.done != 1 {
		t.Error("nobody else commits, and the caller did not")
	}
	add(w, &a, 2, "a")
	add(w, &b, 2, "b")
	if w.CommitAlone() {
		t.Error("the caller did not leave two owners' entries to the group commit")
	}
}

func TestRemovedFilesStopCountingAllAtOnce(t *testing.T) {
	for n := int64(1); ; n++ {
		m := disk.NewMem(uint64(n))
		w := newLog(t, m, "d")
		var o owner
		for i := range int64(40) {
			add(w, &o, i, strings.Repeat("x", 1000))
			w.Commit()
			w.Keep()
		}
		m.PowerOffAfter(n)
		err := w.Remove()
		m.Crash()
		if got, damaged := entries(t, m, "d"); len(got) > 0 && len(got) < 10 || damaged != nil || err == nil && len(got) > 0 {
			t.Fatalf("power off at call %d: %d entries, %v", n, len(got), damaged)
		}
		if err == nil {
			return
		}
	}
}

// The process that removed the log was killed before that was durable, and the power fails while the next one goes on.
func TestFilesThatAKilledProcessWasRemovingStopCountingAllAtOnce(t *testing.T) {
	for seed := range uint64(100) {
		m := disk.NewMem(seed)
		w := newLog(t, m, "d")
		var o owner
		for i := range int64(40) {
			add(w, &o, i, strings.Repeat("x", 1000))
			w.Commit()
			w.Keep()
		}
		w.Close()
		if err := m.Rename("d/"+dirName, "d/"+oldName); err != nil {
			t.Fatal(err)
		}
		m.PowerOffAfter(int64(1 + seed%5))
		_ = remove(m, "d")
		m.Crash()
		if got, damaged := entries(t, m, "d"); len(got) > 0 && len(got) < 10 || damaged != nil {
			t.Fatalf("disk %d: %d entries, %v", seed, len(got), damaged)
		}
	}
}

func TestManyOwnersShareCommits(t *testing.T) {
	dir := t.TempDir()
	w := newLog(t, disk.OS(), dir)
	ctx, cancel := context.WithCancel(context.Background())
	var run, all sync.WaitGroup
	run.Go(func() { w.Run(ctx) })
	owners := make([]owner, 8)
	for i := range owners {
		all.Go(func() {
			for n := int64(1); n <= 300; n++ {
				for !add(w, &owners[i], n, fmt.Sprintf("%d/%d %s", i, n, strings.Repeat("x", 300))) {
					runtime.Gosched() // until a file is free
				}
				if n%2 == 0 {
					w.CommitAlone()
				} else {
					w.Request()
				}
			}
		})
	}
	all.Wait()
	cancel()
	run.Wait()
	for i := range owners {
		if owners[i].done != 300 {
			t.Errorf("owner %d: committed %d", i, owners[i].done)
		}
	}
	if add(w, &owners[0], 1000, "late") {
		t.Error("an entry was accepted after the end")
	}
	if _, damaged := entries(t, disk.OS(), dir); damaged != nil {
		t.Error(damaged)
	}
	if err := w.Remove(); err != nil {
		t.Error(err)
	}
	if list, err := os.ReadDir(dir); err != nil || len(list) > 0 {
		t.Errorf("left: %v, %v", list, err)
	}
}

// A record may look like a commit, if its producer wants to mislead the next start.
func TestRecordsAreNotMistakenForCommits(t *testing.T) {
	m := disk.NewMem(1)
	w := newLog(t, m, "d")
	var o owner
	add(w, &o, 1, strings.Repeat("x", 3000))
	w.Commit()
	evil := round{
		number: 99,
		first:  99,
		buf:    append(make([]byte, roundHead), "\x00\x00\x00\x04evil"...),
		file:   w.cur,
		pos:    2 * disk.MinSectorSize,
	}
	if err := New(m, "e", Options{}).sync(&evil); err != nil { // the log's id is different
		t.Fatal(err)
	}
	if _, err := w.cur.WriteAt([]byte("bad"), 100); err != nil {
		t.Fatal(err)
	}
	if got, _ := entries(t, m, "d"); len(got) > 0 {
		t.Errorf("%q", got)
	}
}

func FuzzOld(f *testing.F) {
	m := disk.NewMem(1)
	w := newLog(f, m, "d")
	w.id = 7
	w.opt.CompressAll = true
	var o owner
	for i, s := range []string{"a", strings.Repeat("b", 1000), "c"} {
		add(w, &o, int64(i), s)
		w.Commit()
	}
	b := make([]byte, 4*disk.MinSectorSize)
	if _, err := w.cur.ReadAt(b, 0); err != nil {
		f.Fatal(err)
	}
	mutate.Add(f, 100, b, b[disk.MinSectorSize:])
	f.Fuzz(func(t *testing.T, a, b []byte) {
		m := disk.NewMem(1)
		if err := m.MkdirAll("d/" + dirName); err != nil {
			t.Fatal(err)
		}
		for i, data := range [][]byte{a, b} {
			f, err := m.Create(path.Join("d", dirName, fmt.Sprintf("%d-7", i)))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := f.WriteAt(data, 0); err != nil {
				t.Fatal(err)
			}
		}
		old, err := OpenOld(m, "d", whole)
		if err != nil {
			t.Fatal(err)
		}
		defer old.Close()
		_ = old.Each(func(b []byte, _ Entry, _ bool) error { return nil }) // an entry may be malformed
	})
}

func TestAddingAllocatesNothing(t *testing.T) {
	w := newLog(t, disk.NewMem(1), "d")
	var o owner
	head, data := []byte("head"), [][]byte{make([]byte, 100)}
	for range 4 { // the buffers grow
		w.Add(&o, &o.place, Mark{}, head, data, 100)
		w.Commit()
	}
	if n := testing.AllocsPerRun(20, func() { w.Add(&o, &o.place, Mark{}, head, data, 100) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
