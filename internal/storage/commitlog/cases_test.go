package commitlog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Tests in this file are named after the cases of Kafka's and others' history that they repeat. Cases 5 and 26 are in
// follower_test.go. Some run again with a bug put back in, which they have to find.

// finds fails unless scenario is right, and wrong with a bug.
func finds(t *testing.T, bug hooks, scenario func(hooks) error) {
	t.Helper()
	if err := scenario(hooks{}); err != nil {
		t.Error(err)
	}
	if scenario(bug) == nil {
		t.Errorf("%+v is not found", bug)
	}
}

// openCase opens a log whose appends of more than 100 bytes go straight to the segments.
func openCase(m *disk.Mem, h hooks) (*Dir, *Log, error) {
	d, err := OpenDir(m, "data", DirOptions{Logger: quiet, BallastBytes: -1, MinFree: -1, ReserveBytes: -1, small: 100, hooks: h})
	if err != nil {
		return nil, nil, err
	}
	o := DefaultOptions()
	o.SegmentBytes, o.FlushBeforeAck = 4000, true
	l, err := d.Open(ID{Topic: "t"}, o, nil)
	return d, l, err
}

// Redpanda 29849: what is derived from the records has to be right after a truncation that a crash interrupts. Here these
// are the producers' sequence numbers and the leader epochs.
func TestCase18DerivedStateFitsAnInterruptedTruncation(t *testing.T) {
	finds(t, hooks{noGenerations: true}, func(h hooks) error {
		for call := range int64(80) {
			m := disk.NewMem(uint64(call))
			initDir(t, m, "data")
			d, l, err := openCase(m, hooks{})
			for i := 0; i < 12 && err == nil; i++ {
				epoch := int32(i / 3)
				err = errors.Join(l.StartEpoch(epoch), l.Append([]*Entry{{Records: batch(t, idempotent(1, 0, int32(i)), 5, 1, 900), Client: true}}, epoch, time.Now()))
			}
			if err = errors.Join(err, l.Sync(), d.checkpoints.write([]*Log{l})); err != nil {
				return err
			}
			m.PowerOffAfter(1 + call/2)
			done := l.Truncate(4) == nil
			if call%2 == 0 { // the process is killed, and the disk keeps its power
				m = m.Clone(1)
			}
			m.Crash()
			if d, l, err = openCase(m, h); err != nil {
				return err
			}
			end := l.Bounds().End
			if end < 4 || done && end != 4 {
				return fmt.Errorf("call %d: the end is %d", call, end)
			}
			if got, want := l.LastEpoch(), int32((end-1)/3); got != want {
				return fmt.Errorf("call %d: the last epoch before %d is %d, want %d", call, end, got, want)
			}
			e := &Entry{Records: batch(t, idempotent(1, 0, int32(end)), 5, 1, 900), Client: true}
			if err := l.Append([]*Entry{e}, 9, time.Now()); err != nil || e.Err != nil || e.Duplicate || e.BaseOffset != end {
				return fmt.Errorf("call %d: the next record of the producer: %+v %v", call, e, err)
			}
			d.Close()
		}
		return nil
	})
}

// KAFKA-10471: a crash while the logs are loaded is no clean stop, although the one before was.
func TestCase21CrashDuringTheStartIsNoCleanStop(t *testing.T) {
	for seed := range uint64(30) {
		m := disk.NewMem(seed)
		initDir(t, m, "data")
		d, l, err := openCase(m, hooks{})
		if err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 5, 1, 900), true)
		if err := run(t, d)(); err != nil {
			t.Fatal(err)
		}
		if d, _, err = openCase(m, hooks{}); err != nil || !d.clean {
			t.Fatalf("the stop was clean: %t %v", d.clean, err)
		}
		m.Crash()
		if d, _, err = openCase(m, hooks{}); err != nil || d.clean {
			t.Fatalf("seed %d: the crash counts as a clean stop: %v", seed, err)
		}
		d.Close()
	}
}

// KAFKA-3968: a new segment is durable only once its directory is, too.
func TestCase22NewSegmentsSurviveALossOfPower(t *testing.T) {
	finds(t, hooks{noDirSync: true}, func(h hooks) error {
		for seed := range uint64(30) {
			m := disk.NewMem(seed)
			initDir(t, m, "data")
			_, l, err := openCase(m, h)
			if err != nil {
				return err
			}
			for range 20 {
				appendOne(t, l, batch(t, plain(), 5, 1, 900), true)
			}
			if err := l.Sync(); err != nil {
				return err
			}
			m.Crash()
			d, l, err := openCase(m, hooks{})
			if err != nil {
				return err
			}
			if end := l.Bounds().End; end != 20 {
				return fmt.Errorf("seed %d: %d of 20 records are left", seed, end)
			}
			d.Close()
		}
		return nil
	})
}

// After a failed fsync the kernel forgets what it could not write, and the next fsync succeeds. It must not count.
func TestCase23FsyncAfterAFailedOneDoesNotCount(t *testing.T) {
	finds(t, hooks{retrySync: true}, func(h hooks) error {
		m := disk.NewMem(1)
		initDir(t, m, "data")
		_, l, err := openCase(m, h)
		if err != nil {
			return err
		}
		appendOne(t, l, batch(t, plain(), 5, 1, 900), true)
		if err := l.Sync(); err != nil {
			return err
		}
		appendOne(t, l, batch(t, plain(), 5, 1, 900), true)
		var once sync.Once
		m.Fail(func(op disk.Op, _ string) (err error) {
			if op == disk.OpSync {
				once.Do(func() { err = disk.ErrIO })
			}
			return err
		})
		_, _ = l.Sync(), l.Sync()
		acked := l.Bounds().Flushed
		if h == (hooks{}) {
			if err := l.Append([]*Entry{{Records: batch(t, plain(), 5, 1, 900)}}, 0, time.Now()); !errors.Is(err, code.KafkaStorageError) {
				return fmt.Errorf("an append after a failed fsync: %v", err)
			}
		}
		m.Crash()
		if _, l, err = openCase(m, hooks{}); err != nil {
			return err
		}
		if end := l.Bounds().End; end < acked {
			return fmt.Errorf("%d records were acknowledged and %d are left", acked, end)
		}
		return nil
	})
}

// Until the machine restarts, the next process can still read what a failed fsync has lost. It must not take it for
// durable.
func TestCase23TheNextProcessWritesAgainWhatAFailedFsyncHasLost(t *testing.T) {
	for seed := range uint64(10) {
		m := disk.NewMem(seed)
		initDir(t, m, "data")
		d, l, err := openCase(m, hooks{})
		if err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 5, 1, 900), true)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 5, 1, 900), true)
		m.Fail(func(op disk.Op, _ string) error {
			if op == disk.OpSync {
				return disk.ErrIO
			}
			return nil
		})
		if l.Sync() == nil {
			t.Fatal("the fsync has not failed")
		}
		m.Fail(nil)
		d.Close()
		if _, l, err = openCase(m, hooks{}); err != nil {
			t.Fatal(err)
		}
		appendOne(t, l, batch(t, plain(), 5, 1, 900), true)
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		acked := l.Bounds().Flushed
		m.Crash()
		if _, l, err = openCase(m, hooks{}); err != nil {
			t.Fatal(err)
		}
		if end := l.Bounds().End; end != acked || len(l.store.damage) > 0 {
			t.Errorf("%d records were acknowledged, and the log ends at %d with the damage %v", acked, end, l.store.damage)
		}
	}
}

// A disk that fills up takes a part of a write. The next append must not go behind that.
func TestCase24RecordsAfterAFullDiskSurviveARestart(t *testing.T) {
	finds(t, hooks{keepHalf: true}, func(h hooks) error {
		for i := range int64(30) {
			m := disk.NewMem(uint64(i))
			initDir(t, m, "data")
			d, l, err := openCase(m, h)
			if err != nil {
				return err
			}
			m.SetCapacity(40_000 + 97*i)
			for err == nil && l.Bounds().End < 100 {
				err = l.Append([]*Entry{{Records: batch(t, plain(), 5, 1, 900)}}, 0, time.Now())
			}
			if !errors.Is(err, code.KafkaStorageError) {
				return fmt.Errorf("the disk is full, and an append says %v", err)
			}
			m.SetCapacity(0)
			d.space.Check()
			if err := errors.Join(l.Append([]*Entry{{Records: batch(t, plain(), 5, 1, 900)}}, 0, time.Now()), l.Sync()); err != nil {
				return err
			}
			end := l.Bounds().End
			m.Crash()
			if _, l, err = openCase(m, hooks{}); err != nil {
				return err
			}
			if b := l.Bounds(); b.End != end || l.Failed() != nil {
				return fmt.Errorf("%d of %d records are left: %v", b.End, end, l.Failed())
			}
		}
		return nil
	})
}

// KAFKA-9156: the first readers after a start need the same indexes at once.
func TestCase27FirstReadersShareTheIndexes(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d, l, err := openCase(m, hooks{})
	if err != nil {
		t.Fatal(err)
	}
	const records = 200
	for i := range records {
		appendOne(t, l, batch(t, plain(), int64(i), 1, 900), true)
	}
	if err := run(t, d)(); err != nil {
		t.Fatal(err)
	}
	for round := range 20 {
		d, l, err := openCase(m, hooks{})
		if err != nil {
			t.Fatal(err)
		}
		var readers sync.WaitGroup
		for r := range 8 {
			readers.Go(func() {
				var s Slice
				defer s.Release()
				at := int64((round*31 + r*r*7) % records)
				if err := l.Read(&s, at, records, 1, true, ReadBytes); err != nil || s.NextOffset() != at+1 {
					t.Errorf("read %d: up to %d, %v", at, s.NextOffset(), err)
				}
				if offset, _, _, err := l.OffsetForTime(at, records); err != nil || offset != at {
					t.Errorf("the record of time %d is %d: %v", at, offset, err)
				}
			})
		}
		readers.Wait()
		if err := run(t, d)(); err != nil {
			t.Fatal(err)
		}
	}
}

// KAFKA-12981: the latest timestamp and its offset must be of the same record, also while records are appended.
func TestCase28LatestTimestampComesWithItsOffset(t *testing.T) {
	_, _, l := memLog(t, DefaultOptions())
	const records = 2000
	times := make([]int64, records)
	for i := range times {
		times[i] = int64(1000 + 10*i - i%7*25)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for _, at := range times {
			appendOne(t, l, batch(t, plain(), at, 1, 10), true)
		}
	})
	wg.Go(func() {
		for end := int64(0); end < records; {
			end = l.Bounds().End
			if end == 0 {
				continue
			}
			offset, at, _, err := l.MaxTimestamp(end)
			if want := slices.Max(times[:end]); err != nil || at != want || times[offset] != at {
				t.Errorf("before %d: time %d of record %d, want %d: %v", end, at, offset, want, err)
				return
			}
		}
	})
	wg.Wait()
}

// KAFKA-6482: clients send timestamps in microseconds or seconds. Their records are neither kept for ever nor deleted within
// minutes.
func TestCase34RetentionDoesNotTrustClientsClocks(t *testing.T) {
	o := DefaultOptions()
	o.SegmentBytes, o.RetentionMs = 4000, 1000
	_, d, l := memLog(t, o)
	now := time.Now()
	for range 40 {
		appendOne(t, l, batch(t, plain(), now.UnixMicro(), 1, 900), true)
	}
	l.SetHighWatermark(40)
	d.Retain(context.Background(), now.Add(time.Minute))
	if b := l.Bounds(); b.Start != 40 {
		t.Fatalf("records from the future are kept: %+v", b)
	}
	appendOne(t, l, batch(t, plain(), now.Unix(), 1, 900), true)
	l.SetHighWatermark(41)
	d.Retain(context.Background(), now)
	if b := l.Bounds(); b.Start != 40 {
		t.Fatalf("a new record is deleted: %+v", b)
	}
}
