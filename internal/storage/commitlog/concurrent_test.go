package commitlog

import (
	"context"
	"encoding/binary"
	"errors"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// TestReadersShareALogThatIsAppendedTo has appenders, readers at the end and from
// the start, retention, and a tail cache that is far too small.
func TestReadersShareALogThatIsAppendedTo(t *testing.T) {
	dir := filepath.ToSlash(t.TempDir())
	initDir(t, disk.OS(), dir)
	cache := NewTailCache(200 << 10)
	d := openTestDir(t, disk.OS(), dir, DirOptions{TailCache: cache, MaxOpenSealed: 2, CheckpointBytes: 64 << 10, hot: 1000})
	stop := run(t, d)
	const logs, appends = 4, 500
	var wg sync.WaitGroup
	for p := range logs {
		o := DefaultOptions()
		o.SegmentBytes = 100 << 10
		o.FlushBeforeAck = p%2 == 0
		o.FileDeleteDelayMs = 0
		if p == 1 {
			o.SegmentBytes = 1 << 20 // so that ranges of files are read
		}
		if p == 3 {
			o.RetentionBytes = 300 << 10
		}
		l, err := d.Open(ID{Topic: "t", Partition: int32(p)}, o, nil)
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			for i := range appends {
				b := batch(t, plain(), int64(i), 1, 100+i%1500*2)
				// The producer's id tells the offset; without a sequence it is not checked.
				binary.BigEndian.PutUint64(b[43:], uint64(i))
				b.Seal()
				if err := l.Append([]*Entry{{Records: b}}, int32(i/100), time.Now()); err != nil {
					t.Error(err)
					return
				}
				if i%50 == 0 {
					l.SetHighWatermark(l.Bounds().End)
					d.Retain(context.Background(), time.Now())
				}
			}
		})
		for r := range 3 {
			wg.Go(func() {
				var s Slice
				defer s.Release()
				mode := ReadMode(r % 2)
				for o := int64(0); o < appends; {
					b := l.Bounds()
					o = max(o, b.Start)
					if o >= b.End {
						runtime.Gosched()
						continue
					}
					if err := l.Read(&s, o, b.End, 16<<10<<(6*r), true, mode); err != nil {
						if l.Bounds().Start > o {
							continue // retention was faster
						}
						t.Error(err)
						return
					}
					next := s.NextOffset()
					if f, off, n := s.File(); f != nil {
						buf := make([]byte, n)
						if _, err := f.ReadAt(buf, off); err != nil {
							t.Error(err)
							return
						}
						checkBatches(t, buf, o)
						next = max(next, o+1)
					} else {
						checkBatches(t, s.Bytes(), o)
					}
					o = next
				}
			})
		}
	}
	wg.Wait()
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	if n := cache.Used(); n != 0 {
		t.Errorf("%d bytes of the tail cache are lost", n)
	}
}

func checkBatches(t *testing.T, b []byte, offset int64) {
	for len(b) > 0 {
		c, rest, err := record.Next(b)
		if err != nil {
			return // a range may end inside a batch
		}
		if err := c.Check(); err != nil || c.ProducerID() != c.BaseOffset() || c.BaseOffset() < offset {
			t.Errorf("at %d: batch %d of %d: %v", offset, c.BaseOffset(), c.ProducerID(), err)
			return
		}
		offset, b = c.NextOffset(), rest
	}
}

// TestReadersOfALogWhoseSegmentsAreReplaced reads and flushes while the log is truncated and
// its start moves. A reader gets whole batches in order, or learns that they are gone.
func TestReadersOfALogWhoseSegmentsAreReplaced(t *testing.T) {
	dir := filepath.ToSlash(t.TempDir())
	initDir(t, disk.OS(), dir)
	d := openTestDir(t, disk.OS(), dir, DirOptions{CheckpointBytes: 8 << 10, MaxOpenSealed: 1})
	stop := run(t, d)
	o := DefaultOptions()
	o.SegmentBytes, o.FileDeleteDelayMs = 4<<10, 0
	l, err := d.Open(ID{Topic: "t"}, o, nil)
	if err != nil {
		t.Fatal(err)
	}
	var done atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		defer done.Store(true)
		for i := range 600 {
			end := l.Bounds().End
			b := batch(t, plain(), int64(i), 1, 300)
			binary.BigEndian.PutUint64(b[43:], uint64(end))
			b.Seal()
			if err := l.Append([]*Entry{{Records: b}}, int32(i/100), time.Now()); err != nil {
				t.Error(err)
				return
			}
			switch {
			case i%20 == 19:
				err = l.Truncate(max(l.Bounds().Start, end-int64(i%13)))
			case i%50 == 49:
				l.SetHighWatermark(end - 20)
				err = l.AdvanceStart(end - 25)
			case i == 333:
				err = l.ResetTo(end + 100)
			}
			if err != nil {
				t.Error(err)
				return
			}
		}
	})
	for r := range 3 {
		wg.Go(func() {
			var s Slice
			defer s.Release()
			for i := int64(0); !done.Load(); i++ {
				b := l.Bounds()
				at := b.Start + i%max(1, b.End-b.Start)
				err := l.Read(&s, at, b.End, 2000, true, ReadBytes)
				if err != nil && !errors.Is(err, code.OffsetOutOfRange) {
					t.Errorf("read at %d of %+v: %v", at, b, err)
					return
				}
				if err == nil {
					checkBatches(t, s.Bytes(), at)
				}
				if r == 0 {
					if err := l.Sync(); err != nil {
						t.Error(err)
						return
					}
				}
			}
		})
	}
	wg.Wait()
	if err := stop(); err != nil || len(l.Damage()) > 0 {
		t.Fatal(err, l.Damage())
	}
}

// sharer appends to one of many logs that share a write-ahead log, and knows what has to survive a crash.
type sharer struct {
	mu    sync.Mutex
	l     *Log
	times []int64 // of the batches, which have one record each
	acked int     // so many of them
}

// TestConcurrentWritersLoseNothingInACrash lets many logs share commits while they roll, truncate, are
// deleted, and change their class, and while some writes fail. At any moment, a crash leaves everything
// that Sync has confirmed.
func TestConcurrentWritersLoseNothingInACrash(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	opt := DirOptions{BallastBytes: -1, MinFree: -1, ReserveBytes: -1, WALFileBytes: 16 << 10, small: 600, hot: 1000, recent: 4000}
	opt.prefill = prefillPolicy{block: 1 << 10, after: 2000, largest: 500}
	d := openTestDir(t, m, "data", opt)
	stop := run(t, d)
	o := DefaultOptions()
	o.SegmentBytes, o.FileDeleteDelayMs = 50_000, 0
	open := func(d *Dir, p int) *Log {
		l, err := d.Open(ID{Topic: "t", TopicID: [16]byte{1}, Partition: int32(p)}, o, nil)
		if err != nil {
			t.Error(err)
			runtime.Goexit()
		}
		return l
	}
	writes := 0
	m.Fail(func(op disk.Op, name string) error {
		if op == disk.OpWrite && strings.Contains(name, "klamm.wal") {
			if writes++; writes%97 == 0 {
				return disk.ErrFull
			}
		}
		return nil
	})
	var all sync.WaitGroup
	var ended atomic.Bool
	sharers := make([]sharer, 6)
	for p := range sharers {
		s := &sharers[p]
		s.l = open(d, p)
		all.Go(func() {
			most := int64(300)
			if p < 4 {
				most = 700 // the larger ones go to the segment only
			}
			for i := int64(1); i <= 2000 && !ended.Load(); i++ {
				s.mu.Lock()
				switch n := len(s.times); {
				case p == 1 && i%100 == 0:
					s.times, s.acked = s.times[:n-n/3], min(s.acked, n-n/3)
					if err := s.l.Truncate(int64(len(s.times))); err != nil {
						t.Error(err)
					}
				case p == 2 && i%150 == 0:
					if err := d.Delete(s.l.ID()); err != nil {
						t.Error(err)
					}
					s.l, s.times, s.acked = open(d, p), nil, 0
				case p == 3 && i%20 == 0:
					o := o
					o.FlushBeforeAck = i%40 == 0
					s.l.SetOptions(o)
				}
				s.times = append(s.times, i)
				n := len(s.times)
				appendOne(t, s.l, batch(t, plain(), i, 1, int(i*37%most)), true)
				s.mu.Unlock()
				if i%3 == 0 {
					s.l.FlushAlone()
				} else if err := s.l.Sync(); err != nil {
					t.Error(err)
				} else {
					s.mu.Lock()
					s.acked = n
					s.mu.Unlock()
				}
			}
		})
	}
	defer all.Wait()
	defer ended.Store(true)
	for round := range 60 {
		var times [6][]int64
		var acked [6]int
		for p := range sharers {
			s := &sharers[p]
			s.mu.Lock()
			times[p], acked[p] = slices.Clone(s.times), s.acked
		}
		m := m.Clone(uint64(round))
		for p := range sharers {
			sharers[p].mu.Unlock()
		}
		m.Crash()
		d := openTestDir(t, m, "data", opt)
		for p := range sharers {
			got, damage, err := around(open(d, p))
			if len(got) < acked[p] || len(damage) > 0 || err != nil {
				t.Errorf("crash %d: log %d has %d batches, and %d of %d were durable; damage %v, %v", round, p, len(got), acked[p], len(times[p]), damage, err)
			}
			for i, b := range got {
				if i >= len(times[p]) || b.MaxTimestamp() != times[p][i] {
					t.Fatalf("crash %d: log %d has another batch at %d", round, p, i)
				}
			}
		}
		if err := d.Close(); err != nil || t.Failed() {
			t.Fatal(err)
		}
	}
	ended.Store(true)
	all.Wait()
	if err := stop(); err != nil {
		t.Error(err)
	}
}
