package commitlog

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/compaction"
	"github.com/klamm/klamm/internal/storage/disk"
)

var repairSeeds = flag.Uint64("repair.seeds", 300, "how many seeds the tests of repairs try")

func eachRepairSeed(t *testing.T, test func(t *testing.T, r *rand.Rand)) {
	seeds := *repairSeeds
	if testing.Short() {
		seeds = 40
	}

	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 3))) })
	}
}

// sourceOf returns the source that a replica is for the others.
func sourceOf(a *agedLog) Source {
	return func(_ context.Context, from, to int64) (Excerpt, error) {
		return a.l.Excerpt(from, min(to, a.l.Bounds().End))
	}
}

// newReplicas returns three logs that roll at different offsets.
func newReplicas(t *testing.T, r *rand.Rand) (all []*agedLog) {
	for range 3 {
		opt := DirOptions{HeapProducers: 4 << r.IntN(4), Indexes: NewIndexCache(2000), indexInterval: 200, recent: 300}
		all = append(all, newAgedLog(t, opt, 600+r.Int64N(3000)))
	}
	return all
}

// replicate gives a batch the next offset and an epoch, and appends it to all replicas.
func replicate(all []*agedLog, b record.Batch, epoch int32) record.Batch {
	b = slices.Clone(b)
	b.SetBaseOffset(all[0].l.Bounds().End)
	b.SetLeaderEpoch(epoch)

	for _, a := range all {
		a.must(a.l.AppendAsFollower(b))
	}
	return b
}

// spoil damages a file in one of the ways in which disks and people do, and says how.
func spoil(t *testing.T, r *rand.Rand, m *disk.Mem, s SegmentInfo) string {
	f, err := m.Open(s.Path)
	must(t, err)
	defer f.Close()

	pos := r.Int64N(s.Size)
	block := make([]byte, min(1+r.Int64N(400), s.Size-pos))
	what := "zeroed"
	switch r.IntN(6) {
	case 0:
		must(t, errors.Join(m.Remove(s.Path), m.SyncDir("data/t-0")))
		return s.Path + " removed"
	case 1:
		must(t, errors.Join(f.Truncate(pos), f.Sync()))
		return fmt.Sprintf("%s cut at %d", s.Path, pos)
	case 2:
	case 3:
		what = "misplaced"
		_, err = f.ReadAt(block, r.Int64N(s.Size-int64(len(block))+1))
	default:
		what, block = "flipped", block[:1]
		_, err = f.ReadAt(block, pos)
		block[0] ^= 1 << r.IntN(8)
	}
	must(t, err)

	_, err = f.WriteAt(block, pos)
	must(t, errors.Join(err, f.Sync()))
	return fmt.Sprintf("%s: %d bytes %s at %d", s.Path, len(block), what, pos)
}

// spoilSome damages segments of all replicas, but leaves every offset in an intact one. Some replicas are down meanwhile.
func spoilSome(t *testing.T, r *rand.Rand, all []*agedLog) {
	hits := map[int64]int{}
	for i, a := range all {
		a.checkpoint()
		segments := slices.DeleteFunc(a.l.Segments(), func(s SegmentInfo) bool { return s.Size == 0 })

		down := r.IntN(3)
		if down == 1 {
			a.must(a.d.stop())
		}
		if down > 0 {
			_ = a.d.Close()
		} else if last := a.l.Segments(); last[len(last)-1].Size > 0 { // a log stops when the file disappears that it writes to
			segments = segments[:len(segments)-1]
		}

		for _, k := range r.Perm(len(segments))[:min(len(segments), r.IntN(4))] {
			s, last := segments[k], false
			for offset := s.Base; offset < s.End; offset++ {
				last = last || hits[offset] == len(all)-1
			}
			if last {
				continue
			}

			for offset := s.Base; offset < s.End; offset++ {
				hits[offset]++
			}
			t.Logf("replica %d, down %d: %s, offsets %d to %d", i, down, spoil(t, r, a.mem, s), s.Base, s.End)
		}

		if down > 0 {
			a.open()
		}
	}
}

// heal scrubs and repairs the replicas, and lets them lose power at random moments of a repair.
func heal(t *testing.T, r *rand.Rand, all []*agedLog, check func(*agedLog)) {
	var last error
	for range 40 {
		whole := true
		for i, a := range all {
			a.must(a.d.scrubber.Check(t.Context(), a.l))
			check(a)

			damage := a.l.Damage()
			if len(damage) == 0 {
				continue
			}
			whole = false

			crash := r.IntN(4) == 0
			if crash {
				a.mem.PowerOffAfter(r.Int64N(25))
			}

			d := damage[r.IntN(len(damage))]
			err := a.l.Repair(t.Context(), d, []Source{sourceOf(all[(i+1)%3]), sourceOf(all[(i+2)%3])})
			t.Logf("replica %d repairs %v; crash: %t: %v", i, d, crash, err)
			if crash {
				_ = a.d.Close()
				a.mem.Crash()
				a.open()
			} else if err != nil {
				last = err
			}
		}
		if whole {
			return
		}
	}
	t.Fatalf("the replicas are still damaged: %v", last)
}

func TestReplicasRepairEachOther(t *testing.T) {
	eachRepairSeed(t, func(t *testing.T, r *rand.Rand) {
		all := newReplicas(t, r)

		var history []record.Batch
		epoch := int32(0)
		for round := range 2 {
			for range 20 + r.IntN(120) {
				epoch += int32(r.IntN(20) / 19)
				states, _ := naiveState(history)
				history = append(history, replicate(all, nextBatch(t, r, states), epoch))
				if a := all[r.IntN(3)]; r.IntN(10) == 0 {
					a.checkpoint()
				}
			}

			spoilSome(t, r, all)
			heal(t, r, all, func(a *agedLog) { wantOnly(t, a.l, history) })

			for _, a := range all {
				if r.IntN(3) == 0 {
					a.checkpoint()
					a.restartAtRandom(r)
				}

				if !bytes.Equal(readAll(t, a.l), slices.Concat(history...)) {
					t.Fatalf("the log %+v differs from the %d batches that were written", a.l.Bounds(), len(history))
				}
				for _, b := range history {
					if got := a.l.EpochAt(b.BaseOffset()); got != b.LeaderEpoch() {
						t.Fatalf("offset %d has the epoch %d, want %d", b.BaseOffset(), got, b.LeaderEpoch())
					}
				}
				for range 3 {
					a.compareWith(history, r, round)
				}
			}
		}
	})
}

// wantOnly fails if a log returns anything but these batches, or passes over one without an error.
func wantOnly(t *testing.T, l *Log, history []record.Batch) {
	t.Helper()
	got, damage, err := around(l)
	must(t, err)

	seen := map[int64]bool{}
	for _, b := range got {
		offset := b.BaseOffset()
		if offset >= int64(len(history)) || !bytes.Equal(b, history[offset]) {
			t.Fatalf("offset %d was read with other bytes", offset)
		}
		seen[offset] = true
	}

	for offset := range int64(len(history)) {
		if !seen[offset] && !slices.ContainsFunc(damage, func(d *Damage) bool { return d.From <= offset && offset < d.To }) {
			t.Fatalf("offset %d was left out without an error: %v", offset, damage)
		}
	}
}

// latestValues returns what a consumer of committed records ends up with.
func latestValues(t *testing.T, l *Log) map[string]string {
	t.Helper()
	records, err := committed(l, 0, 1000)
	must(t, err)

	values := map[string]string{}
	for _, r := range records {
		values[string(r.key)] = string(r.value)
		if r.value == nil {
			delete(values, string(r.key))
		}
	}
	return values
}

// cleanNow compacts a replica, unless damage prevents it.
func cleanNow(a *agedLog) {
	a.l.SetHighWatermark(a.l.Bounds().End)
	if what := a.l.compactor.cleanable(a.now.UnixMilli()); what.dirty > 0 {
		_, err := a.l.clean(context.Background(), what, cleanerMemory{1000 * compaction.KeySize, .9, 700}, noPace)
		a.must(err)
	}
}

func TestARepairBringsBackNoDeletedKey(t *testing.T) {
	eachRepairSeed(t, func(t *testing.T, r *rand.Rand) {
		all := newReplicas(t, r)
		for _, a := range all {
			a.o.Compact, a.o.DeleteRetentionMs, a.o.MaxMessageBytes = true, 1000, 1<<20
			a.l.SetOptions(a.o)
		}

		want := map[string]string{}
		sequence := int32(0)
		write := func() {
			key, value := fmt.Sprint("key", r.IntN(25)), fmt.Append(nil, r.Int())
			if r.IntN(3) == 0 {
				value = nil
			}

			kind := record.ControlCommit
			if r.IntN(3) > 0 {
				replicate(all, keyed(t, plain(), key, value), 1)
			} else {
				kind = record.ControlType(r.IntN(2))
				replicate(all, keyed(t, inTransaction(1, 0, sequence), key, value), 1)
				replicate(all, markerOf(t, 1, 0, kind), 1)
				sequence++
			}

			switch {
			case kind == record.ControlAbort:
			case value == nil:
				delete(want, key)
			default:
				want[key] = string(value)
			}
		}
		work := func() {
			for range 50 + r.IntN(200) {
				write()
				if a := all[r.IntN(3)]; r.IntN(12) == 0 {
					a.now = a.now.Add(2 * time.Second)
					cleanNow(a)
				}
			}
		}
		check := func(when string) {
			for i, a := range all {
				a.l.SetHighWatermark(a.l.Bounds().End)
				if got := latestValues(t, a.l); !maps.Equal(got, want) || a.l.Bounds().FirstUnstable >= 0 {
					t.Fatalf("%s, replica %d has %+v and\n%v, want\n%v", when, i, a.l.Bounds(), got, want)
				}
			}
		}

		work()

		// Only a checksum tells of a changed bit, because a changed offset can hide in a cleaner's gap.
		a := all[r.IntN(3)]
		a.checkpoint()
		batches, _, err := around(a.l)
		must(t, err)
		spoilBatch(t, a, batches[r.IntN(len(batches))].BaseOffset())

		heal(t, r, all, func(*agedLog) {})
		check("after the repair")
		work()
		check("after more cleanings")

		a.checkpoint()
		a.restart(".summary", "klamm.journal", "klamm.recent")
		check("from the segments alone")
	})
}

// spoilBatch changes the last byte of the batch that begins at an offset.
func spoilBatch(t *testing.T, a *agedLog, offset int64) {
	for _, s := range a.l.Segments() {
		text, err := disk.ReadFile(a.mem, s.Path, disk.AnySize)
		must(t, err)

		for pos := 0; int64(pos) < s.Size; {
			b := record.Batch(text[pos:])
			pos += b.Size()
			if b.BaseOffset() == offset {
				change(t, a.mem, s.Path, int64(pos-1), flip(0))
				return
			}
		}
	}
	t.Fatalf("no batch begins at offset %d", offset)
}

// filledReplicas returns three equal logs with 200 batches in several segments.
func filledReplicas(t *testing.T) (all []*agedLog, history []record.Batch) {
	all = newReplicas(t, rand.New(rand.NewPCG(1, 1)))
	for range 200 {
		history = append(history, replicate(all, batch(t, plain(), 1, 1, 10), 1))
	}

	for _, a := range all {
		a.checkpoint()
	}
	return all, history
}

func onlyDamage(t *testing.T, a *agedLog) *Damage {
	t.Helper()
	a.must(a.d.scrubber.Check(t.Context(), a.l))

	damage := a.l.Damage()
	if len(damage) != 1 {
		t.Fatalf("the damage is %v", damage)
	}
	return damage[0]
}

func TestARepairFetchesOnlyTheDamagedBatch(t *testing.T) {
	all, history := filledReplicas(t)
	spoilBatch(t, all[0], 70)

	fetched := map[int64]bool{}
	counting := func(ctx context.Context, from, to int64) (Excerpt, error) {
		for offset := from; offset < to; offset++ {
			fetched[offset] = true
		}
		return sourceOf(all[1])(ctx, from, to)
	}
	must(t, all[0].l.Repair(t.Context(), onlyDamage(t, all[0]), []Source{counting}))

	if len(fetched) != 1 || !bytes.Equal(readAll(t, all[0].l), slices.Concat(history...)) {
		t.Errorf("it has fetched %v, and has the damage %v", fetched, all[0].l.Damage())
	}
	if status := all[0].d.scrubber.Status(); status.Repairs != 1 {
		t.Errorf("the status is %+v", status)
	}
}

func TestWithoutACopyTheDamagedFileStays(t *testing.T) {
	all, history := filledReplicas(t)
	for _, a := range all {
		spoilBatch(t, a, 70)
	}

	d, before := onlyDamage(t, all[0]), all[0].files(".log", ".tmp")
	err := all[0].l.Repair(t.Context(), d, []Source{sourceOf(all[1]), sourceOf(all[2])})
	if !errors.Is(err, ErrNoCopy) || !slices.Equal(all[0].files(".log", ".tmp"), before) {
		t.Errorf("the error is %v, and the files are %v", err, all[0].files(".log", ".tmp"))
	}
	wantOnly(t, all[0].l, history)

	// A source that does not answer may have the batch.
	silent := func(context.Context, int64, int64) (Excerpt, error) { return Excerpt{}, context.DeadlineExceeded }
	for _, sources := range [][]Source{{silent, sourceOf(all[1])}, {sourceOf(all[1]), silent}} {
		if err := all[0].l.Repair(t.Context(), d, sources); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with a silent source, the error is %v", err)
		}
	}
}

func TestARepairTakesNoBatchOfAnotherEpoch(t *testing.T) {
	all, _ := filledReplicas(t)
	all[1].must(all[1].l.Truncate(60))
	for range 30 {
		replicate(all[1:2], batch(t, plain(), 2, 1, 10), 2)
	}

	spoilBatch(t, all[0], 70)
	if err := all[0].l.Repair(t.Context(), onlyDamage(t, all[0]), []Source{sourceOf(all[1])}); !errors.Is(err, ErrNoCopy) {
		t.Errorf("the error is %v", err)
	}
}

func TestARepairDoesNotFetchTrimmedRecords(t *testing.T) {
	all, history := filledReplicas(t)
	a, s := all[0], all[0].l.Segments()[1]
	start := s.Base + 2
	for _, each := range all {
		each.must(each.l.AdvanceStart(start))
	}

	a.must(a.d.stop())
	_ = a.d.Close()
	a.must(a.mem.Remove(s.Path))
	a.open()
	must(t, a.l.Repair(t.Context(), onlyDamage(t, a), []Source{sourceOf(all[1])}))

	stored, err := disk.ReadFile(a.mem, a.l.Segments()[0].Path, disk.AnySize)
	if err != nil || !bytes.Equal(stored, slices.Concat(history[start:s.End]...)) || a.l.Bounds().Start != start {
		t.Errorf("the log is %+v, and its first segment has %d bytes: %v", a.l.Bounds(), len(stored), err)
	}
}

func TestASegmentThatTheDiskCannotReadIsRepaired(t *testing.T) {
	all, history := filledReplicas(t)
	a, s := all[0], all[0].l.Segments()[1]
	a.mem.Fail(func(op disk.Op, name string) error {
		if op == disk.OpRead && strings.HasSuffix(s.Path, name) {
			return syscall.EIO
		}
		return nil
	})

	var slice Slice
	if err := a.l.Read(&slice, s.Base, s.End, 1000, true, ReadBytes); !errors.Is(err, syscall.EIO) {
		t.Fatalf("the read returns %v", err)
	}
	must(t, a.d.scrubber.pause(t.Context(), 0))

	must(t, a.l.Repair(t.Context(), a.l.Damage()[0], []Source{sourceOf(all[1])}))
	if !bytes.Equal(readAll(t, a.l), slices.Concat(history...)) {
		t.Errorf("the damage is %v", a.l.Damage())
	}
}
