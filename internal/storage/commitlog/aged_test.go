package commitlog

import (
	"fmt"
	"math/rand/v2"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// countingFS counts the bytes that are read and written by the extension of the file, and the syncs.
type countingFS struct {
	disk.FS
	mu            sync.Mutex
	read, written map[string]int64
	syncs         int
}

type countingFile struct {
	disk.File
	fs *countingFS
}

func (c *countingFS) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.read, c.written, c.syncs = map[string]int64{}, map[string]int64{}, 0
}

func (c *countingFS) count(read, written, syncs int, name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.read[path.Ext(name)] += int64(read)
	c.written[path.Ext(name)] += int64(written)
	c.syncs += syncs
}

func (c *countingFS) wrap(f disk.File, err error) (disk.File, error) {
	if err != nil {
		return nil, err
	}
	return countingFile{f, c}, nil
}

func (c *countingFS) Open(name string) (disk.File, error)   { return c.wrap(c.FS.Open(name)) }
func (c *countingFS) Create(name string) (disk.File, error) { return c.wrap(c.FS.Create(name)) }

func (c *countingFS) SyncDir(name string) error {
	c.count(0, 0, 1, name)
	return c.FS.SyncDir(name)
}

func (f countingFile) ReadAt(b []byte, pos int64) (int, error) {
	n, err := f.File.ReadAt(b, pos)
	f.fs.count(n, 0, 0, f.Name())
	return n, err
}

func (f countingFile) WriteAt(b []byte, pos int64) (int, error) {
	f.fs.count(0, len(b), 0, f.Name())
	return f.File.WriteAt(b, pos)
}

func (f countingFile) Sync() error {
	f.fs.count(0, 0, 1, f.Name())
	return f.File.Sync()
}

// agedLog is a log whose history a test makes, on a disk that counts.
type agedLog struct {
	t   testing.TB
	mem *disk.Mem
	fs  *countingFS
	opt DirOptions
	o   Options
	d   *Dir
	l   *Log
	now time.Time

	committed int64 // the greatest high watermark that no truncation has taken back
}

func newAgedLog(t testing.TB, opt DirOptions, segmentBytes int64) *agedLog {
	mem := disk.NewMem(1)
	a := &agedLog{t: t, mem: mem, fs: &countingFS{FS: mem}, opt: opt, now: time.UnixMilli(1 << 40)}
	a.o = Options{SegmentBytes: segmentBytes, ProducerExpirationMs: time.Hour.Milliseconds()}
	a.opt.Now = func() time.Time { return a.now }
	a.opt.NoPreallocation, a.opt.BallastBytes = true, -1

	a.fs.reset()
	initDir(t, a.fs, "data")
	a.open()
	t.Cleanup(func() { _ = a.d.Close() })
	return a
}

func (a *agedLog) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}

func (a *agedLog) open() {
	a.t.Helper()
	a.d = openTestDir(a.t, a.fs, "data", a.opt)

	var err error
	a.l, err = a.d.Open(ID{Topic: "t"}, a.o, nil)
	a.must(err)
}

// restart opens the directory again after a kill, without the files whose names end like this. The counts begin anew.
func (a *agedLog) restart(without ...string) {
	a.t.Helper()
	_ = a.d.Close()
	for _, name := range a.files(without...) {
		a.must(a.fs.Remove(name))
	}

	a.fs.reset()
	a.open()
}

func (a *agedLog) files(suffixes ...string) (names []string) {
	for _, dir := range []string{"data", "data/t-0"} {
		list, _ := a.fs.List(dir)
		for _, e := range list {
			if slices.ContainsFunc(suffixes, func(s string) bool { return strings.HasSuffix(e.Name(), s) }) {
				names = append(names, path.Join(dir, e.Name()))
			}
		}
	}
	return names
}

func (a *agedLog) checkpoint() {
	a.t.Helper()
	a.committed = a.l.Bounds().End
	a.l.SetHighWatermark(a.committed)
	a.must(a.d.checkpoints.write([]*Log{a.l}))
}

func (a *agedLog) send(b record.Batch) *Entry {
	a.t.Helper()
	e := &Entry{Records: slices.Clone(b), Client: !b.IsControl()}
	a.must(a.l.Append([]*Entry{e}, 0, a.now))
	a.must(e.Err)
	return e
}

// producers lets n producers from an id on write one batch each.
func (a *agedLog) producers(from, n int64) {
	for id := from; id < from+n; id++ {
		a.send(batch(a.t, idempotent(id, 0, 0), 1, 1, 10))
	}
}

func (a *agedLog) fill(bytes int64) {
	b := batch(a.t, plain(), 1, 1, 4000)
	for range bytes / int64(len(b)) {
		a.send(b)
	}
}

func inTransaction(id int64, epoch int16, sequence int32) record.BuilderOptions {
	o := idempotent(id, epoch, sequence)
	o.Transactional = true
	return o
}

func markerOf(t testing.TB, id int64, epoch int16, kind record.ControlType) record.Batch {
	o := inTransaction(id, epoch, record.NoSequence)
	o.Control = true
	w := record.NewBuilder(nil, o)
	w.AppendEndTxn(1, kind, 3)
	b, err := w.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return slices.Clone(b)
}

// aborts lets one producer abort n transactions.
func (a *agedLog) aborts(id int64, n int32) {
	for i := range n {
		a.send(batch(a.t, inTransaction(id, 0, i), 1, 1, 10))
		a.send(markerOf(a.t, id, 0, record.ControlAbort))
	}
}

// wantRead fails if more than that was read of the segments since the counts began.
func (a *agedLog) wantRead(what string, most int64) {
	a.t.Helper()
	if n := a.fs.read[".log"]; n > most {
		a.t.Errorf("%s read %d bytes of a log with %d, want at most %d", what, n, a.l.Size(), most)
	}
}

const agedSegment = 1 << 20

// agedHistory has 12 segments, with 6,000 producers and 2,000 aborted transactions in the first.
func agedHistory(t *testing.T) *agedLog {
	a := newAgedLog(t, DirOptions{CheckpointBytes: agedSegment}, agedSegment)
	a.producers(1000, 6000)
	a.aborts(1, 2000)
	a.fill(11*agedSegment + agedSegment/2)
	a.checkpoint()
	return a
}

// wantHistory checks that the log still knows all of agedHistory.
func (a *agedLog) wantHistory() {
	a.t.Helper()
	for _, id := range []int64{1000, 3456, 6999} {
		if e := a.send(batch(a.t, idempotent(id, 0, 0), 1, 1, 10)); !e.Duplicate || e.BaseOffset != id-1000 {
			a.t.Errorf("the retry of producer %d got offset %d", id, e.BaseOffset)
		}
	}
	if n := len(producersOf(a.t, a.l)); n < 6001 {
		a.t.Errorf("%d producers are known", n)
	}
	if list := abortedOf(a.t, a.l, 0, 10_000); len(list) != 2000 || list[1999] != (AbortedTxn{1, 9998}) {
		a.t.Errorf("%d transactions are aborted", len(list))
	}
}

func TestATruncationReadsAtMostASegment(t *testing.T) {
	a := agedHistory(t)
	a.send(batch(t, inTransaction(2, 0, 0), 1, 1, 10))
	a.checkpoint()
	committed := a.send(markerOf(t, 2, 0, record.ControlCommit)).BaseOffset

	a.fs.reset()
	a.must(a.l.Truncate(committed))
	a.wantRead("a truncation after the checkpoint", agedSegment/8)

	a.fill(agedSegment / 2)
	committed = a.send(markerOf(t, 2, 0, record.ControlCommit)).BaseOffset
	a.checkpoint()

	a.fs.reset()
	a.must(a.l.Truncate(committed))
	a.wantRead("a truncation before the checkpoint", agedSegment)
	if _, open := a.l.Producers().OpenTransaction(2); !open {
		t.Error("the transaction is not open again")
	}

	a.restart(journal.RecentFile)
	a.wantRead("a start after the truncation", agedSegment)
	a.wantHistory()
}

func TestWhatHasExpiredStaysSoAfterATruncation(t *testing.T) {
	a := newAgedLog(t, DirOptions{}, agedSegment)
	a.producers(1000, 5000)
	a.now = a.now.Add(2 * time.Hour)
	a.aborts(1, 1)
	a.l.ExpireProducers(a.now)

	a.must(a.l.Truncate(a.l.Bounds().End - 1))
	if known, files := producersOf(t, a.l), a.files(producer.IdleExtension); len(known) != 1 || len(files) > 0 {
		t.Errorf("%d producers are known, and these files are left: %v", len(known), files)
	}
}

func TestWhatHasExpiredStaysSoAfterAKill(t *testing.T) {
	for _, flushed := range []bool{false, true} {
		a := newAgedLog(t, DirOptions{}, agedSegment)
		a.producers(1000, 5000)
		a.checkpoint()
		if !flushed {
			a.fill(10_000)
		}

		a.d.checkpoints.due, a.l.journal.pending = nil, false
		a.l.ExpireProducers(a.now.Add(2 * time.Hour))
		a.must(a.d.checkpoints.write(a.d.checkpoints.due))

		a.restart()
		if n := a.l.producers.table.Len() + int(a.l.producers.table.IdleLen()); n > 0 {
			t.Errorf("flushed %t: %d producers are known again", flushed, n)
		}
	}
}

func TestASealedSegmentOfAnyLogGetsACheckpoint(t *testing.T) {
	a := newAgedLog(t, DirOptions{}, agedSegment)
	for range 8 {
		a.fill(agedSegment)
		due := a.d.checkpoints.due
		a.d.checkpoints.due = nil
		a.must(a.d.checkpoints.write(due))
	}

	a.restart(journal.RecentFile)
	a.wantRead("the start", agedSegment+agedSegment/2)
}

func TestFilesAreReplacedAsTheirNamesSay(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 3))
		dir := partitionDir{&Dir{fs: disk.NewMem(1), path: "data"}, &ID{Topic: "t"}}
		if err := dir.d.fs.MkdirAll(dir.path("")); err != nil {
			t.Fatal(err)
		}

		var all []layout.SegmentID
		for range 12 {
			id := layout.SegmentID{Base: r.Int64N(20), Gen: r.Uint32N(5)}
			if r.IntN(2) == 0 {
				id.Until = id.Base + 1 + r.Int64N(8)
			}
			if f, err := dir.d.fs.Create(dir.path(id.LogName())); err == nil && f.Close() == nil {
				all = append(all, id)
			}
		}

		have, err := dir.contents()
		for _, id := range all {
			want := slices.ContainsFunc(all, func(o layout.SegmentID) bool { return o.Replaces(id) })
			if err != nil || slices.Contains(have.replaced, segmentFile{id, 0}) != want {
				t.Fatalf("seed %d: of %v, %v are replaced; %v", seed, all, have.replaced, err)
			}
		}
	}
}

func TestALostJournalCostsOneSegment(t *testing.T) {
	a := agedHistory(t)
	before := a.l.Segments()

	a.restart(journal.FileName, journal.RecentFile)
	a.wantRead("the start", agedSegment)
	if after := a.l.Segments(); !reflect.DeepEqual(after, before) {
		t.Errorf("the segments are %v, want %v", after, before)
	}
	a.wantHistory()
	a.wantRead("the start and the retries", agedSegment)
}

func TestSegmentsOfAnOlderReleaseGetSummariesWithoutBeingRead(t *testing.T) {
	a := agedHistory(t)

	// Such a release has all producers and aborted transactions in the journal.
	whole := a.l.journal.capture()
	whole.u = a.l.journal.unit()
	whole.u.Idle, whole.u.StoredTo, whole.u.Longest = nil, 0, 0
	var err error
	whole.u.Producers, err = a.l.producers.all()
	a.must(err)
	whole.u.Aborted, err = a.l.txns.abortedOverlapping(0, maxEndOffset, iosched.Foreground)
	a.must(err)

	a.must(a.d.journal.Write([]journal.Checkpoint{whole}))
	_ = a.d.Close()
	a.must(dropAmendments(a.mem))

	a.restart(layout.SummaryExtension, producer.IdleExtension)
	a.checkpoint()
	a.wantRead("the first checkpoint", agedSegment/4)

	a.restart(journal.FileName, journal.RecentFile)
	a.wantRead("a start without the journal", agedSegment/4)
	a.wantHistory()
}

func TestAnOlderReleaseReadsTheLogIfTheJournalIsIncomplete(t *testing.T) {
	a := agedHistory(t)
	a.must(a.d.stop())
	a.must(dropAmendments(a.mem))

	a.restart(layout.SummaryExtension, producer.IdleExtension)
	if a.d.clean {
		t.Error("an older release would take the journal for complete")
	}
	a.wantHistory()
}

func TestCacheFilesThatBelongToNothingAreRemoved(t *testing.T) {
	a := agedHistory(t)
	a.must(a.d.stop())
	want := a.files(layout.SummaryExtension, producer.IdleExtension)
	for _, name := range []string{layout.SegmentID{Base: 5}.SummaryName(), producer.IdleName(1 << 30)} {
		a.must(disk.PutFile(a.fs, a.l.path(name), []byte("x"), disk.File.Sync))
	}

	a.restart()
	a.checkpoint()
	if got := a.files(layout.SummaryExtension, producer.IdleExtension); !slices.Equal(got, want) {
		t.Errorf("the files are %v, want %v", got, want)
	}
}

func TestLostCacheFilesAreBuiltAgain(t *testing.T) {
	a := agedHistory(t)
	a.must(a.d.stop())

	a.restart(layout.SummaryExtension, producer.IdleExtension, ".index")
	a.wantHistory()
	a.checkpoint()

	a.restart(journal.FileName, journal.RecentFile)
	a.wantHistory()
	a.wantRead("a start after the repair", agedSegment)
}

func TestTheFirstReadAfterACrashWalksLittle(t *testing.T) {
	a := newAgedLog(t, DirOptions{}, 1<<30)
	a.fill(24 << 20)
	a.checkpoint()
	a.fill(100 << 10)

	a.restart(journal.RecentFile)
	var s Slice
	a.must(a.l.Read(&s, 3000, 3001, 8000, true, ReadBytes))
	defer s.Release()
	if _, _, _, err := a.l.OffsetForTime(1, 5000); err != nil || s.FirstOffset() != 3000 {
		t.Errorf("the read begins at %d; %v", s.FirstOffset(), err)
	}
	if _, _, _, err := a.l.MaxTimestamp(5000); err != nil {
		t.Error(err)
	}
	a.wantRead("the start, a fetch and two searches", 1<<20)
}

func TestARangeOfAFileKnowsAboutWhereItEnds(t *testing.T) {
	a := newAgedLog(t, DirOptions{}, 1<<30)
	a.fill(4 << 20)
	size := a.l.Size() / a.l.Bounds().End

	for _, most := range []int{eagerMin, eagerMin + 5000, SendfileMin, 1 << 20} {
		var s Slice
		a.must(a.l.Read(&s, 101, 1000, most, true, ReadSmallRanges))
		file, _, n := s.File()
		begun := (int64(n) + size - 1) / size
		if over := s.EndOffset() - 101 - begun; file == nil || over < 0 || over*size > 2*minIndexInterval {
			t.Errorf("a range of %d bytes from offset 101 ends at %d", n, s.EndOffset())
		}
		s.Release()
	}
}

func TestACheckpointCostsWhatHasChanged(t *testing.T) {
	a := newAgedLog(t, DirOptions{}, 8<<10)
	a.fill(2 << 20)
	a.producers(1000, 3000)
	a.aborts(1, 200)
	a.checkpoint()

	for round := range 3 {
		a.fs.reset()
		a.send(batch(t, idempotent(1000, 0, int32(1+round)), 1, 1, 1))
		a.checkpoint()

		// The syncs are those of the segment and the journal.
		if n := a.fs.written[path.Ext(journal.FileName)]; n > 500 || a.fs.syncs > 2 {
			t.Errorf("round %d: %d bytes went to the journal, with %d syncs", round, n, a.fs.syncs)
		}

		if round == 1 {
			a.must(a.d.stop())
			a.restart()
			if n := a.fs.read[producer.IdleExtension] + a.fs.read[layout.SummaryExtension] + a.fs.read[".log"]; n > 0 {
				t.Errorf("a clean start read %d bytes of the partition", n)
			}
		}
	}
}

func TestIdleProducersLeaveTheHeap(t *testing.T) {
	a := newAgedLog(t, DirOptions{}, 1<<30)
	a.send(batch(t, inTransaction(1, 0, 0), 1, 1, 10))
	a.producers(1000, 20_000)
	if n := a.l.producers.table.Len(); n > defaultHeapProducers {
		t.Errorf("%d producers are in the heap", n)
	}
	if a.fs.read[producer.IdleExtension] > 0 || a.fs.syncs > 10 {
		t.Errorf("new producers cost %d bytes of reads and %d syncs", a.fs.read[producer.IdleExtension], a.fs.syncs)
	}

	a.now = a.now.Add(2 * time.Minute)
	a.d.checkpointFlushed(a.now)
	if n := a.l.producers.table.Len(); n != 1 || a.l.producers.counted.heap != 1 || a.l.producers.counted.files != 20_000 {
		t.Errorf("%d producers are in the heap, and the metrics have %+v", n, a.l.producers.counted)
	}

	for id := int64(1000); id < 21_000; id += 97 {
		if e := a.send(batch(t, idempotent(id, 0, 0), 1, 1, 10)); !e.Duplicate || e.BaseOffset != id-999 {
			t.Fatalf("the retry of producer %d got offset %d", id, e.BaseOffset)
		}
	}
}

func TestMoreActiveProducersThanTheLimitStayInTheHeap(t *testing.T) {
	a := newAgedLog(t, DirOptions{HeapProducers: 64}, 1<<30)
	for sequence := range int32(6) {
		a.fs.reset()
		for id := range int64(500) {
			a.send(batch(t, idempotent(id, 0, sequence), 1, 1, 10))
		}
	}

	if n := a.fs.read[producer.IdleExtension] + a.fs.written[producer.IdleExtension]; n > 0 {
		t.Errorf("the last round moved %d bytes", n)
	}
}

func TestIndexesShareOneBudget(t *testing.T) {
	const budget = 8 << 10
	cache := NewIndexCache(budget)
	var logs []*agedLog
	for range 2 {
		a := newAgedLog(t, DirOptions{Indexes: cache, indexInterval: 1}, agedSegment/4)
		a.aborts(1, 300)
		a.fill(4 * agedSegment)
		a.checkpoint()
		logs = append(logs, a)
	}

	r := rand.New(rand.NewPCG(1, 1))
	for range 300 {
		a := logs[r.IntN(2)]
		offset := r.Int64N(a.l.Bounds().End)

		var s Slice
		a.must(a.l.Read(&s, offset, offset+1, 1, true, ReadBytes))
		if s.FirstOffset() != offset {
			t.Fatalf("a read at %d begins at %d", offset, s.FirstOffset())
		}
		s.Release()

		cache.shrink()
		if _, total := cache.segments(); total > budget {
			t.Fatalf("the indexes take %d bytes", total)
		}
	}
}

// naiveState applies all batches in order, and keeps everything.
func naiveState(history []record.Batch) (states []ProducerState, aborted []AbortedSpan) {
	byID := map[int64]*ProducerState{}
	for _, b := range history {
		p := byID[b.ProducerID()]
		if p == nil {
			p = &ProducerState{ID: b.ProducerID(), Epoch: -1, CoordinatorEpoch: -1, TxnStart: -1, LastTimestamp: 1}
			byID[p.ID] = p
		}
		if b.ProducerEpoch() > p.Epoch {
			p.Epoch, p.LastSequence, p.LastOffset = b.ProducerEpoch(), -1, -1
		}

		if !b.IsControl() {
			p.LastSequence, p.LastOffset = b.LastSequence(), b.LastOffset()
			if b.IsTransactional() && p.TxnStart < 0 {
				p.TxnStart = b.BaseOffset()
			}
			continue
		}

		if kind, _, _ := producer.ParseMarker(b); kind == record.ControlAbort && p.TxnStart >= 0 {
			aborted = append(aborted, AbortedSpan{AbortedTxn{p.ID, p.TxnStart}, b.BaseOffset()})
		}
		p.TxnStart, p.CoordinatorEpoch = -1, 3
	}

	for _, p := range byID {
		states = append(states, *p)
	}
	slices.SortFunc(states, func(a, b ProducerState) int { return int(a.ID - b.ID) })
	return states, aborted
}

// nextBatch returns what one of 40 producers sends next.
func nextBatch(t testing.TB, r *rand.Rand, states []ProducerState) record.Batch {
	p := ProducerState{ID: r.Int64N(40), LastSequence: -1, TxnStart: -1}
	if r.IntN(2) == 0 {
		p.ID = r.Int64N(4)
	}
	if i := slices.IndexFunc(states, func(s ProducerState) bool { return s.ID == p.ID }); i >= 0 {
		p = states[i]
	}

	switch {
	case p.TxnStart >= 0 && r.IntN(2) == 0:
		return markerOf(t, p.ID, p.Epoch+int16(r.IntN(2)), record.ControlType(r.IntN(2)))
	case p.ID < 6:
		return batch(t, inTransaction(p.ID, p.Epoch, p.LastSequence+1), 1, 1, 10)
	case r.IntN(8) == 0:
		return batch(t, idempotent(p.ID, p.Epoch+1, 0), 1, 1, 10)
	}
	return batch(t, idempotent(p.ID, p.Epoch, p.LastSequence+1), 1, 1, 10)
}

func TestTheStateIsThatOfAllBatchesWhereverItIsKept(t *testing.T) {
	seeds := uint64(100)
	if testing.Short() {
		seeds = 12
	}

	for seed := range seeds {
		seed += 313 // there, a crash follows a truncation below the high watermark
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 2))
			opt := DirOptions{HeapProducers: 4 << r.IntN(4), Indexes: NewIndexCache(200), indexInterval: 100, recent: 300}
			opt.CheckpointBytes = 1 << (10 + r.IntN(8))
			a := newAgedLog(t, opt, 300+r.Int64N(2000))

			var history []record.Batch
			for step := range 300 {
				states, _ := naiveState(history)
				end := int64(len(history))

				switch n := r.IntN(100); {
				case n < 76:
					history = append(history, a.send(nextBatch(t, r, states)).Records)
				case n < 84:
					a.checkpoint()
				case n < 90:
					to := max(0, end-r.Int64N(1<<r.IntN(7)))
					a.must(a.l.Truncate(to))
					history, a.committed = history[:to], min(a.committed, to)
				case n < 92:
					a.now = a.now.Add(61 * time.Second)
					a.d.checkpointFlushed(a.now)
				default:
					a.restartAtRandom(r)
				}

				if r.IntN(4) == 0 {
					a.compareWith(history, r, step)
				}
			}
		})
	}
}

func (a *agedLog) restartAtRandom(r *rand.Rand) {
	a.must(a.l.Sync())
	switch r.IntN(4) {
	case 0:
		a.must(a.d.stop())
	case 1:
		_ = a.d.Close()
		a.mem.Crash()
	}

	_ = a.d.Close()
	if r.IntN(5) == 0 {
		a.must(dropAmendments(a.mem))
	}
	for _, name := range a.files(journal.FileName, journal.RecentFile, layout.SummaryExtension, producer.IdleExtension, ".index") {
		if r.IntN(8) == 0 {
			a.must(a.fs.Remove(name))
		}
	}
	a.open()
}

func (a *agedLog) compareWith(history []record.Batch, r *rand.Rand, step int) {
	a.t.Helper()
	states, aborted := naiveState(history)
	if got := producersOf(a.t, a.l); !slices.Equal(got, states) {
		a.t.Fatalf("step %d: the producers are\n%v, want\n%v", step, got, states)
	}

	end := int64(len(history))
	from := r.Int64N(end + 1)
	to := from + r.Int64N(end-from+1)
	want := slices.DeleteFunc(slices.Clone(aborted), func(t AbortedSpan) bool { return t.Marker < from || t.First >= to })
	if got, err := a.l.Txns().AbortedSpans(from, to); err != nil || !slices.Equal(got, want) {
		a.t.Fatalf("step %d: from %d to %d, %v are aborted, want %v; %v", step, from, to, got, want, err)
	}

	// A transaction is unstable until the high watermark has passed its marker, even if a crash has lowered that since.
	bounds := a.l.Bounds()
	if bounds.HighWatermark > a.committed {
		a.t.Fatalf("step %d: the bounds are %+v, and %d is committed", step, bounds, a.committed)
	}
	committed, _ := naiveState(history[:a.committed])
	for _, p := range committed {
		if p.TxnStart >= 0 && (bounds.FirstUnstable < 0 || bounds.FirstUnstable > p.TxnStart) {
			a.t.Fatalf("step %d: the bounds are %+v, and a transaction from %d is unstable", step, bounds, p.TxnStart)
		}
	}
}
