package commitlog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/compaction"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
)

func noPace(ctx context.Context, _ int64) error { return ctx.Err() }

// modelRecord is a record as a naive model of compaction knows it.
type modelRecord struct {
	offset, time int64
	key, value   []byte
	headers      []byte
	batch        int64 // base offset of its batch
	producer     int64 // of its transaction, or -1
	aborted      bool
}

func (r modelRecord) String() string { return fmt.Sprintf("%d:%s=%s", r.offset, r.key, r.value) }

// compactionModel keeps all records of a log in a list and compacts them the simplest way.
type compactionModel struct {
	records  []modelRecord
	horizons map[int64]int64 // by batch
}

// clean compacts the records before offset to, of segments that end at until.
func (m *compactionModel) clean(to, until, now, retention int64) {
	last := map[string]int64{}
	for _, r := range m.records {
		if r.offset < to && r.key != nil && !r.aborted {
			last[string(r.key)] = r.offset
		}
	}
	m.records = slices.DeleteFunc(m.records, func(r modelRecord) bool {
		h, marked := m.horizons[r.batch]
		return r.aborted && r.offset < until ||
			r.offset < to && (r.key == nil || r.offset < last[string(r.key)] || r.value == nil && marked && h <= now)
	})
	for _, r := range m.records {
		if _, marked := m.horizons[r.batch]; r.offset < to && r.value == nil && !marked {
			m.horizons[r.batch] = now + retention
		}
	}
}

// committed returns what a consumer of committed records reads from offset from on. Like Kafka's, it gets a list of aborted transactions
// with each response, and forgets one at its marker.
func committed(l *Log, from int64, most int) (got []modelRecord, err error) {
	var s Slice
	defer s.Release()
	for end := l.Bounds().End; from < end; from, end = s.NextOffset(), l.Bounds().End {
		if err := l.Read(&s, from, end, most, true, ReadBytes); err != nil {
			return nil, err
		}
		aborted, err := l.Txns().Aborted(from, s.NextOffset())
		if err != nil {
			return nil, err
		}
		slices.SortStableFunc(aborted, func(a, b AbortedTxn) int { return int(a.First - b.First) })
		open := map[int64]bool{}
		for rest := s.Bytes(); len(rest) > 0; {
			var b record.Batch
			if b, rest, err = record.Next(rest); err != nil {
				return nil, err
			}
			for len(aborted) > 0 && aborted[0].First <= b.LastOffset() {
				open[aborted[0].Producer], aborted = true, aborted[1:]
			}
			if b.IsControl() {
				if t, _, ok := producer.ParseMarker(b); ok && t == record.ControlAbort {
					delete(open, b.ProducerID())
				}
				continue
			}
			if b.IsTransactional() && open[b.ProducerID()] {
				continue
			}
			err := b.Each(l.codecs(), 1<<20, func(r record.Record) error {
				if r.Offset >= from {
					got = append(got, modelRecord{offset: r.Offset, time: r.Timestamp, key: bytes.Clone(r.Key), value: bytes.Clone(r.Value), headers: bytes.Clone(r.Headers)})
				}
				return nil
			})
			if err != nil {
				return nil, err
			}
		}
	}
	return got, nil
}

// compactor drives a log that is compacted, by a seed, and a model of it.
type compactor struct {
	r      *rand.Rand
	m      *disk.Mem
	d      *Dir
	l      *Log
	o      Options
	now    time.Time
	codecs *record.Codecs
	model  compactionModel
	open   map[int64]bool
	seq    map[int64]int32
}

func newCompactor(t testing.TB, seed uint64) *compactor {
	c := &compactor{r: rand.New(rand.NewPCG(seed, 1)), m: disk.NewMem(seed), now: time.UnixMilli(1_000_000), codecs: record.NewCodecs(1),
		model: compactionModel{horizons: map[int64]int64{}}, open: map[int64]bool{}, seq: map[int64]int32{}}
	c.o = DefaultOptions()
	c.o.Compact, c.o.Delete, c.o.DeleteRetentionMs, c.o.SegmentBytes, c.o.FileDeleteDelayMs = true, false, 5000, 1500, 0
	initDir(t, c.m, "data")
	c.start(t)
	return c
}

func (c *compactor) start(t testing.TB) {
	c.d = openTestDir(t, c.m, "data", DirOptions{Now: func() time.Time { return c.now }})
	var err error
	if c.l, err = c.d.Open(ID{Topic: "t"}, c.o, nil); err != nil {
		t.Fatal(err)
	}
}

// write appends a batch of random records.
func (c *compactor) write(t testing.TB) {
	o := plain()
	pid := c.r.Int64N(7) - 2 // from 2 on, they are transactional
	if o.Codec = record.Codec(c.r.IntN(5)); c.r.IntN(2) == 0 {
		o.Codec = record.None
	}
	if pid >= 0 {
		o = idempotent(pid, 0, c.seq[pid])
		o.Transactional = pid >= 2
	}
	old := pid < 0 && c.r.IntN(2) == 0 && o.Codec != record.Zstd // from a producer of a former century
	w := record.NewBuilder(c.codecs, o)
	n := 1 + c.r.IntN(4)
	base := c.l.Bounds().End
	for i := range n {
		r := modelRecord{offset: base + int64(i), time: c.now.UnixMilli() + c.r.Int64N(100), batch: base, producer: -1}
		if c.r.IntN(20) > 0 {
			r.key = fmt.Appendf(nil, "key%d", c.r.IntN(12))
		}
		if c.r.IntN(5) > 0 {
			r.value = bytes.Repeat([]byte{byte('a' + c.r.IntN(26))}, c.r.IntN(60))
		}
		if o.Transactional {
			r.producer = pid
		}
		if !old && c.r.IntN(4) == 0 {
			r.headers = record.AppendHeaders(nil, record.Header{Key: []byte("h"), Value: []byte{byte(i)}})
		}
		w.AppendRecord(record.Record{Offset: int64(i), Timestamp: r.time, Key: r.key, Value: r.value, Headers: r.headers})
		c.model.records = append(c.model.records, r)
	}
	b, err := w.Finish()
	if err != nil {
		t.Fatal(err)
	}
	if old {
		magic := int8(c.r.IntN(2))
		set, _, err := record.ConvertDown(nil, b, magic, 0, 1<<20, 1<<20, c.codecs)
		if err != nil {
			t.Fatal(err)
		}
		if b, _, _, err = record.ConvertUp(nil, set, &record.Rules{}, c.codecs); err != nil {
			t.Fatal(err)
		}
		for i := range c.model.records[len(c.model.records)-n:] {
			if r := &c.model.records[len(c.model.records)-n+i]; magic == 0 {
				r.time = record.NoTimestamp
			}
		}
	}
	if e := appendOne(t, c.l, bytes.Clone(b), pid >= 0); e.Err != nil || e.BaseOffset != base {
		t.Fatalf("%+v, want offset %d", e, base)
	}
	if c.seq[pid] += int32(n); pid >= 2 {
		c.open[pid] = true
	}
}

// end ends a transaction.
func (c *compactor) end(t testing.TB, pid int64, kind record.ControlType) {
	o := idempotent(pid, 0, record.NoSequence)
	o.Transactional, o.Control = true, true
	w := record.NewBuilder(nil, o)
	w.AppendEndTxn(c.now.UnixMilli(), kind, 4)
	b, err := w.Finish()
	if err != nil {
		t.Fatal(err)
	}
	appendOne(t, c.l, bytes.Clone(b), false)
	delete(c.open, pid)
	for i := range c.model.records {
		if r := &c.model.records[i]; r.producer == pid {
			r.producer, r.aborted = -1, kind == record.ControlAbort
		}
	}
}

// clean cleans the log and the model.
func (c *compactor) clean(t testing.TB, keys int) {
	c.l.SetHighWatermark(c.l.Bounds().End)
	what := c.l.compactor.cleanable(c.now.UnixMilli())
	if what.dirty == 0 {
		return
	}
	done, err := c.l.clean(t.Context(), what, cleanerMemory{int64(keys) * compaction.KeySize, .9, 700}, noPace)
	if err != nil {
		t.Fatal(err)
	}
	if done.To <= done.From || done.To > what.to {
		t.Fatalf("no progress: %+v of %+v", done, what)
	}
	until := what.to
	for i, s := range what.segs {
		if s.Base < done.To {
			until = what.next(i)
		}
	}
	c.model.clean(done.To, until, c.now.UnixMilli(), c.o.DeleteRetentionMs)
}

// check compares the log with the model.
func (c *compactor) check(t testing.TB) {
	t.Helper()
	from := c.l.Bounds().End
	if c.r.IntN(3) > 0 && from > 0 {
		from = c.r.Int64N(from)
	} else {
		from = 0
	}
	got, err := committed(c.l, from, 1+c.r.IntN(2000))
	if err != nil {
		t.Fatal(err)
	}
	var want []modelRecord
	for _, r := range c.model.records {
		if r.offset >= from && !r.aborted {
			r.batch, r.producer = 0, 0
			want = append(want, r)
		}
	}
	if !slices.EqualFunc(got, want, func(a, b modelRecord) bool {
		return a.offset == b.offset && a.time == b.time && bytes.Equal(a.key, b.key) && bytes.Equal(a.value, b.value) && (a.value == nil) == (b.value == nil) && bytes.Equal(a.headers, b.headers)
	}) {
		t.Fatalf("from %d, the log has\n%v, want\n%v", from, got, want)
	}
}

// restart opens the log again, perhaps without the journal, so that everything has to come from the batches that are left.
func (c *compactor) restart(t testing.TB) {
	before, producers := c.l.Bounds(), producersOf(t, c.l)
	if err := c.l.Sync(); err != nil {
		t.Fatal(err)
	}
	if c.r.IntN(2) == 0 {
		if err := c.d.stop(); err != nil {
			t.Fatal(err)
		}
	}
	_ = c.d.Close()
	bare := c.r.IntN(2) == 0
	if bare {
		_ = c.m.Remove(path.Join("data", journal.FileName))
		_ = c.m.Remove(path.Join("data", journal.RecentFile))
	}
	c.start(t)
	after := c.l.Bounds()
	if after.End != before.End || after.Start != before.Start {
		t.Fatalf("%+v became %+v", before, after)
	}
	for i, p := range producersOf(t, c.l) {
		q := producers[i]
		if p.ID != q.ID || p.Epoch != q.Epoch || p.LastSequence != q.LastSequence || p.LastOffset != q.LastOffset || p.TxnStart < 0 != (q.TxnStart < 0) {
			t.Fatalf("producer %+v became %+v", q, p)
		}
	}
}

// Case 29 (KAFKA-13727, KAFKA-6854): whatever a cleaning has room for, consumers see the last committed record of each key, and no record
// of an aborted transaction.
func TestCase29CleaningIsRightForTransactions(t *testing.T) {
	seeds := uint64(150)
	if testing.Short() {
		seeds = 15
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			c := newCompactor(t, seed)
			for range 150 {
				switch n := c.r.IntN(100); {
				case n < 60:
					c.write(t)
				case n < 75:
					for pid := range c.open {
						c.end(t, pid, record.ControlType(c.r.IntN(2)))
						break
					}
				case n < 88:
					c.clean(t, 2+c.r.IntN(40))
					c.check(t)
				case n < 95:
					c.now = c.now.Add(time.Duration(c.r.IntN(4000)) * time.Millisecond)
				default:
					c.restart(t)
					c.check(t)
				}
			}
			for pid := range c.open {
				c.end(t, pid, record.ControlAbort)
			}
			c.check(t)
			_ = c.d.Close()
		})
	}
}

// cleanAll runs a cleaner until nothing is due.
func cleanAll(t testing.TB, dirs ...*Dir) *Cleaner {
	t.Helper()
	o := CleanerOptions{Threads: 1, DedupeBytes: 1 << 20, LoadFactor: .9, BufferBytes: 1 << 20, Backoff: time.Hour}
	c, err := NewCleaner(dirs, o, nil)
	if err != nil {
		t.Fatal(err)
	}
	for range 100 {
		if !c.cleanOne(t.Context(), o) {
			return c
		}
	}
	t.Fatal("the cleaner always finds something to clean")
	return nil
}

// keyed returns a batch with one record.
func keyed(t testing.TB, o record.BuilderOptions, key string, value []byte) record.Batch {
	t.Helper()
	w := record.NewBuilder(nil, o)
	w.Append(5, []byte(key), value)
	b, err := w.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Clone(b)
}

// compacting returns an empty log that is compacted as soon as anything in it is dirty.
func compacting(t testing.TB, now *time.Time) (*disk.Mem, *Dir, *Log) {
	t.Helper()
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{Now: func() time.Time { return *now }})
	l, err := d.Open(ID{Topic: "t"}, compactOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return m, d, l
}

func compactOptions() Options {
	o := DefaultOptions()
	o.Compact, o.Delete, o.MinCleanableRatio, o.SegmentBytes, o.FileDeleteDelayMs, o.DeleteRetentionMs = true, false, 0, 600, 0, 1000
	return o
}

// seal starts a new segment, so that everything before it can be cleaned.
func seal(t testing.TB, l *Log) {
	t.Helper()
	l.mu.Lock()
	err := l.writer.roll(l.store.end)
	l.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(l.Bounds().End)
}

// keys returns the keys of the records that are left, and their offsets.
func keys(t testing.TB, l *Log) string {
	t.Helper()
	all, err := committed(l, l.Bounds().Start, 1000)
	if err != nil {
		t.Fatal(err)
	}
	var s []string
	for _, r := range all {
		s = append(s, fmt.Sprintf("%d:%s", r.offset, r.key))
	}
	return strings.Join(s, " ")
}

// Case 25 (KAFKA-5413, KAFKA-6264): offsets more than 2^31 after the base of a segment stopped the cleaner. Here, small segments are only
// joined up to that distance, and a follower can copy whatever is left. Case 25 is also about crashes while segments are replaced, which
// TestCrashPoints tries at every write.
func TestCase25CleaningLeavesNoGapsThatAreTooLarge(t *testing.T) {
	now := time.UnixMilli(1000)
	m, d, l := compacting(t, &now)
	const step = 1 << 29
	for i := range int64(12) {
		b := keyed(t, plain(), "same", []byte("x"))
		b.SetBaseOffset(i * step)
		b.SetLeaderEpoch(0)
		if err := l.AppendAsFollower(b); err != nil {
			t.Fatal(err)
		}
		seal(t, l)
	}
	cleanAll(t, d)
	check := func(l *Log) {
		t.Helper()
		if got, want := keys(t, l), fmt.Sprintf("%d:same", int64(11*step)); got != want {
			t.Fatalf("left are %s, want %s", got, want)
		}
		if end := l.Bounds().End; end != 11*step+1 {
			t.Fatalf("the log ends at %d", end)
		}
		for _, s := range l.Segments() {
			if s.End-s.Base > 1<<31 {
				t.Errorf("a segment has the offsets %d to %d", s.Base, s.End)
			}
		}
	}
	check(l)
	follower, err := d.Open(ID{Topic: "follower"}, compactOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if err := follower.AppendAsFollower(readAll(t, l)); err != nil {
		t.Fatal(err)
	}
	check(follower)
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	m.Crash()
	d = openTestDir(t, m, "data", DirOptions{})
	if l, err = d.Open(ID{Topic: "t"}, compactOptions(), nil); err != nil {
		t.Fatal(err)
	}
	check(l)
}

// Case 30 (KAFKA-7385): a cleaning that removes all records keeps the last offset, also for who copies the log.
func TestCase30CleaningKeepsTheLastOffset(t *testing.T) {
	now := time.UnixMilli(1000)
	_, d, l := compacting(t, &now)
	for range 20 {
		appendOne(t, l, batch(t, plain(), 5, 3, 50), true) // without keys
	}
	seal(t, l)
	cleanAll(t, d)
	if got := keys(t, l); got != "" {
		t.Fatalf("%s is left", got)
	}
	follower, err := d.Open(ID{Topic: "follower"}, compactOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	left := readAll(t, l)
	if err := follower.AppendAsFollower(left); err != nil {
		t.Fatal(err)
	}
	if got, want := follower.Bounds().End, l.Bounds().End; got != want || want != 60 || len(left) != record.HeaderSize {
		t.Fatalf("the copy ends at %d and the log at %d, after %d bytes", got, want, len(left))
	}
}

// Case 31 (KAFKA-8522): tombstones and markers go after delete.retention.ms, however often the log is cleaned in between, and after a
// restart.
func TestCase31TombstonesAndMarkersGoAtTheirHorizon(t *testing.T) {
	now := time.UnixMilli(1000)
	m, d, l := compacting(t, &now)
	appendOne(t, l, keyed(t, plain(), "a", []byte("x")), true)
	appendOne(t, l, keyed(t, plain(), "a", nil), true)
	o := idempotent(7, 0, 0)
	o.Transactional = true
	appendOne(t, l, keyed(t, o, "b", []byte("x")), true)
	o.Control, o.Producer = true, &record.Producer{ID: 7, Sequence: record.NoSequence}
	w := record.NewBuilder(nil, o)
	w.AppendEndTxn(5, record.ControlAbort, 1)
	b, err := w.Finish()
	if err != nil {
		t.Fatal(err)
	}
	marker := appendOne(t, l, b, false).BaseOffset
	seal(t, l)
	l.ExpireProducers(time.Now().Add(1000 * time.Hour)) // otherwise its last batch stays, and the marker with it
	for i := range 12 {
		cleanAll(t, d)
		tombstone, marked := strings.Contains(keys(t, l), "1:a"), strings.Contains(fmt.Sprint(abortedOf(t, l, 0, 100)), "{7 2}")
		// The marker gets its horizon from the second cleaning: in the first, the log still had the records.
		if want := i < 4; tombstone != want {
			t.Errorf("%d ms after the first cleaning, the tombstone is there: %t", 250*i, tombstone)
		}
		if want := i < 5; marked != want {
			t.Errorf("%d ms after the first cleaning, the marker at %d is there: %t", 250*i, marker, marked)
		}
		now = now.Add(250 * time.Millisecond)
		appendOne(t, l, keyed(t, plain(), "c", []byte("x")), true)
		seal(t, l)
		if i == 2 {
			if err := run(t, d)(); err != nil {
				t.Fatal(err)
			}
			d = openTestDir(t, m, "data", DirOptions{Now: func() time.Time { return now }})
			if l, err = d.Open(ID{Topic: "t"}, compactOptions(), nil); err != nil {
				t.Fatal(err)
			}
			l.SetHighWatermark(l.Bounds().End)
		}
	}
}

// Case 32 (KAFKA-7215, KAFKA-8725): a partition that cannot be cleaned is reported and left alone, and the others are cleaned.
func TestCase32OneBadPartitionDoesNotStopTheCleaner(t *testing.T) {
	now := time.UnixMilli(1000)
	m, d, bad := compacting(t, &now)
	good, err := d.Open(ID{Topic: "good"}, compactOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range []*Log{bad, good} {
		for range 20 {
			appendOne(t, l, keyed(t, plain(), "a", []byte("x")), true)
		}
		seal(t, l)
	}
	f, err := m.Open(bad.Segments()[0].Path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("damage"), 100); err != nil {
		t.Fatal(err)
	}
	size := bad.Size()
	c := cleanAll(t, d)
	if got := keys(t, good); got != "19:a" {
		t.Errorf("left are %s", got)
	}
	if n, bytes := c.uncleanable(d); n != 1 || bytes != size || bad.Size() != size {
		t.Errorf("%d partitions with %d bytes are uncleanable, want 1 with %d", n, bytes, size)
	}
	if err := d.Delete(ID{Topic: "t"}); err != nil {
		t.Fatal(err)
	}
	if n, _ := c.uncleanable(d); n != 0 {
		t.Errorf("%d partitions are uncleanable after it was deleted", n)
	}
}

// Case 33 (KAFKA-9826): if the first dirty offset is in the active segment, there is nothing to clean, and the cleaner waits.
func TestCase33DirtyOffsetInTheActiveSegmentIsNoWork(t *testing.T) {
	now := time.UnixMilli(1000)
	_, d, l := compacting(t, &now)
	for range 20 {
		appendOne(t, l, keyed(t, plain(), "a", []byte("x")), true)
	}
	l.SetHighWatermark(20)
	l.store.st.Lock()
	l.compactor.cleaned.to = 20 // as after an election, when the segments of the new leader end elsewhere
	l.store.st.Unlock()
	cleanAll(t, d)
	if got := keys(t, l); strings.Count(got, "a") != 20 {
		t.Errorf("left are %s", got)
	}
}

// Case 33 (KAFKA-6568): nobody waits for a cleaning. Truncation and deletion go on at once, and its result is thrown away.
func TestCase33NobodyWaitsForACleaning(t *testing.T) {
	for name, change := range map[string]func(d *Dir, l *Log) error{
		"truncate": func(_ *Dir, l *Log) error { return l.Truncate(3) },
		"reset":    func(_ *Dir, l *Log) error { return l.ResetTo(3) },
		"advance":  func(_ *Dir, l *Log) error { return l.AdvanceStart(15) },
		"delete":   func(d *Dir, l *Log) error { return d.Delete(l.ID()) },
	} {
		t.Run(name, func(t *testing.T) {
			now := time.UnixMilli(1000)
			m, d, l := compacting(t, &now)
			for range 20 {
				appendOne(t, l, keyed(t, plain(), "a", []byte("x")), true)
			}
			seal(t, l)
			changed := false
			_, err := l.clean(t.Context(), l.compactor.cleanable(0), cleanerMemory{1000, .9, 100}, func(context.Context, int64) error {
				if changed {
					return nil
				}
				changed = true
				return change(d, l)
			})
			if !errors.Is(err, errDropped) {
				t.Errorf("the cleaning ended with %v", err)
			}
			if list, _ := m.List("data/t-0"); slices.ContainsFunc(list, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".log.tmp") }) {
				t.Errorf("it has left files: %v", list)
			}
			if name != "delete" {
				cleanAll(t, d)
			}
		})
	}
}

// BenchmarkClean compacts a log of 64 MiB in which each key has ten records, with one thread.
func BenchmarkClean(b *testing.B) {
	for _, codec := range []record.Codec{record.None, record.LZ4, record.Zstd} {
		b.Run(codec.String(), func(b *testing.B) {
			const size, perBatch, keys = 64 << 20, 100, 30_000
			o := compactOptions()
			o.SegmentBytes, o.FlushBeforeAck = 16<<20, false
			codecs := record.NewCodecs(1)
			r := rand.New(rand.NewPCG(1, 1))
			for b.Loop() {
				b.StopTimer()
				d := benchDir(b, DirOptions{})
				l, err := d.Open(ID{Topic: "t"}, o, nil)
				if err != nil {
					b.Fatal(err)
				}
				raw := int64(0)
				for raw < size {
					options := plain()
					options.Codec = codec
					w := record.NewBuilder(codecs, options)
					for range perBatch {
						w.Append(1, fmt.Appendf(nil, "key%08d", r.IntN(keys)), fmt.Appendf(nil, "%0180d", r.Uint64()))
					}
					raw += int64(w.Size())
					batch, err := w.Finish()
					if err != nil {
						b.Fatal(err)
					}
					appendOne(b, l, batch, true)
				}
				seal(b, l)
				b.StartTimer()
				if _, err := l.clean(b.Context(), l.compactor.cleanable(0), cleanerMemory{128 << 20, .9, 256 << 10}, noPace); err != nil {
					b.Fatal(err)
				}
				b.SetBytes(raw)
			}
		})
	}
}

// Readers that are under way while segments are replaced miss no key, and see the values of each in their order.
func TestReadersGoOnWhileTheLogIsCleaned(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{})
	stop := run(t, d)
	o := compactOptions()
	o.SegmentBytes = 4000
	l, err := d.Open(ID{Topic: "t"}, o, nil)
	if err != nil {
		t.Fatal(err)
	}
	const written, keys = 3000, 7
	var others sync.WaitGroup
	ended := make(chan struct{})
	others.Go(func() {
		options := CleanerOptions{Threads: 2, DedupeBytes: 1 << 20, LoadFactor: .9, BufferBytes: 1 << 20}
		c, err := NewCleaner([]*Dir{d}, options, nil)
		if err != nil {
			t.Error(err)
			return
		}
		for ctx := t.Context(); ; {
			c.cleanOne(ctx, options)
			select {
			case <-ended:
				return
			default:
				runtime.Gosched()
			}
		}
	})
	for range 3 {
		others.Go(func() {
			for last := false; !last && !t.Failed(); {
				select {
				case <-ended:
					last = true
				default:
				}
				end := l.Bounds().End
				all, err := committed(l, 0, 700)
				if err != nil {
					t.Error(err)
					return
				}
				seen := map[string]string{}
				offset := int64(-1)
				for _, r := range all {
					if r.offset <= offset || string(r.value) <= seen[string(r.key)] {
						t.Errorf("%v comes after offset %d and value %q", r, offset, seen[string(r.key)])
						return
					}
					offset, seen[string(r.key)] = r.offset, string(r.value)
				}
				for i := max(0, end-keys); i < end; i++ { // the last value of each key before it began
					if key, value := fmt.Sprint("key", i%keys), fmt.Sprintf("%08d", i); seen[key] < value {
						t.Errorf("the last value of %s is %q, and %s was written before", key, seen[key], value)
						return
					}
				}
			}
		})
	}
	for i := range written {
		appendOne(t, l, keyed(t, plain(), fmt.Sprint("key", i%keys), fmt.Appendf(nil, "%08d", i)), true)
		l.SetHighWatermark(int64(i + 1))
	}
	close(ended)
	others.Wait()
	if err := stop(); err != nil {
		t.Error(err)
	}
}

// A log for whose cleaning the disk has no room does not keep smaller ones dirty.
func TestTheCleanerGoesOnWithLogsThatFitOnTheDisk(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{MinFree: -1, BallastBytes: -1, ReserveBytes: -1, NoPreallocation: true})
	o := compactOptions()
	o.SegmentBytes = 1 << 20
	var logs []*Log
	for i, n := range []int{100, 3} {
		l, err := d.Open(ID{Topic: "t", Partition: int32(i)}, o, nil)
		if err != nil {
			t.Fatal(err)
		}
		for range n {
			appendOne(t, l, keyed(t, plain(), "a", make([]byte, 900)), true)
		}
		seal(t, l)
		logs = append(logs, l)
	}
	m.SetCapacity(1 << 30)
	total, free, err := m.Free("data")
	if err != nil {
		t.Fatal(err)
	}
	m.SetCapacity(total - free + 50_000)
	cleanAll(t, d)
	if large, small := keys(t, logs[0]), keys(t, logs[1]); strings.Count(large, "a") != 100 || small != "2:a" {
		t.Errorf("left are %s and %s", large, small)
	}
	m.SetCapacity(0)
	cleanAll(t, d)
	if large := keys(t, logs[0]); large != "99:a" {
		t.Errorf("with room, left are %s", large)
	}
}

func TestCompactionLagsDecideWhatIsCleaned(t *testing.T) {
	const now = 1_000_000
	for _, c := range []struct {
		age      int64 // of the records in ms
		min, max int64
		ratio    float64
		due      bool
	}{
		{age: 100, ratio: 0, due: true},
		{age: 100, ratio: 1},                     // never more than all of it is dirty
		{age: 100, ratio: 1, max: 50, due: true}, // but it is too old
		{age: 100, ratio: 1, max: 150},
		{age: -100, ratio: 1},          // the producer's clock is ahead
		{age: 100, ratio: 0, min: 150}, // too young
		{age: 100, ratio: 0, min: 50, due: true},
		{age: 100, ratio: 1, min: 150, max: 50}, // nothing is cleaned before min.compaction.lag.ms
		{age: 100, ratio: .99, max: 150, due: true},
	} {
		at := time.UnixMilli(now)
		_, d, l := compacting(t, &at)
		o := compactOptions()
		o.MinCleanableRatio, o.MinCompactionLagMs, o.MaxCompactionLagMs = c.ratio, c.min, c.max
		l.SetOptions(o)
		appendOne(t, l, batch(t, plain(), now-c.age, 1, 10), true)
		seal(t, l)
		if what := l.compactor.cleanable(now); what.due(l.opts.Load()) != c.due {
			t.Errorf("%+v: due is %t", c, !c.due)
		}
		_ = d.Close()
	}
}

// A cleaner takes new options while it runs, and never reads and writes more in a second than they allow.
func TestTheCleanerObeysItsOptionsWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		now := time.Now()
		_, d, l := compacting(t, &now)
		for range 200 {
			appendOne(t, l, keyed(t, plain(), "a", make([]byte, 400)), true)
		}
		seal(t, l)
		size := l.Size()
		o := CleanerOptions{Threads: 0, DedupeBytes: 1 << 20, LoadFactor: .9, BufferBytes: 1 << 10, BytesPerSecond: 10_000, Backoff: 15 * time.Second}
		c, err := NewCleaner([]*Dir{d}, o, nil)
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- c.Run(ctx) }()
		time.Sleep(time.Hour)
		if l.Size() != size {
			t.Error("it was cleaned without a thread")
		}
		o.Threads = 2
		began := time.Now()
		c.SetOptions(o)
		for l.Compactor().Dirt().Cleaned.IsZero() {
			time.Sleep(100 * time.Millisecond)
		}
		// It reads everything twice, and writes a single record. The last bytes need no wait.
		if took, least := time.Since(began), time.Duration(2*size/10_000-5)*time.Second; took < least || took > 2*least {
			t.Errorf("cleaning %d bytes took %s at 10 kB/s", size, took)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		_ = d.Close()
	})
}

// BenchmarkReadCompacted reads a log of small batches, most of which a cleaner has removed.
func BenchmarkReadCompacted(b *testing.B) {
	d := benchDir(b, DirOptions{})
	o := compactOptions()
	o.SegmentBytes, o.FlushBeforeAck = 16<<20, false
	l, err := d.Open(ID{Topic: "t"}, o, nil)
	if err != nil {
		b.Fatal(err)
	}
	const keys = 10_000
	for i := range 3 * keys {
		appendOne(b, l, keyed(b, plain(), fmt.Sprint(i*7%(2*keys)/2), make([]byte, 20)), true)
	}
	seal(b, l)
	if _, err := l.clean(b.Context(), l.compactor.cleanable(0), cleanerMemory{1 << 20, .9, 256 << 10}, noPace); err != nil {
		b.Fatal(err)
	}
	var s Slice
	b.SetBytes(l.Size())
	for b.Loop() {
		for at, end := int64(0), l.Bounds().End; at < end; at = s.NextOffset() {
			if err := l.Read(&s, at, end, 1<<20, true, ReadBytes); err != nil {
				b.Fatal(err)
			}
		}
	}
	s.Release()
}

func TestTombstonesDoNotAgeWhileTheirTopicIsAway(t *testing.T) {
	now := time.UnixMilli(1000)
	_, d, l := compacting(t, &now)
	cleanAfter := func(wait time.Duration) (hasTombstone bool) {
		now = now.Add(wait)
		appendOne(t, l, keyed(t, plain(), "c", []byte("x")), true)
		seal(t, l)
		cleanAll(t, d)
		return strings.Contains(keys(t, l), "0:a")
	}

	appendOne(t, l, keyed(t, plain(), "a", nil), true)
	cleanAfter(0)

	o := compactOptions()
	o.DeletedAt, o.AwayMs = now.UnixMilli(), time.Hour.Milliseconds()
	l.SetOptions(o)
	if !cleanAfter(time.Hour) {
		t.Error("the tombstone is gone as soon as the topic is back")
	}
	if cleanAfter(time.Second) {
		t.Error("the tombstone no longer ages")
	}
}
