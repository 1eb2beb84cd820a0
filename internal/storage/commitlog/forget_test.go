package commitlog

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
)

// inBubble runs a test with a log of one large segment, whose directory and cleaner run in virtual time.
func inBubble(t *testing.T, check time.Duration, change func(*Options), test func(*markedLog, *Cleaner)) {
	synctest.Test(t, func(t *testing.T) {
		m := newMarkedLog(t, DirOptions{RetentionCheckInterval: check}, func(o *Options) {
			o.SegmentBytes = 1 << 20
			change(o)
		})
		stop := run(t, m.d)

		o := CleanerOptions{Threads: 1, DedupeBytes: 1 << 20, LoadFactor: .9, Backoff: 15 * time.Second}
		cleaner, err := NewCleaner([]*Dir{m.d}, o, nil)
		must(t, err)

		ctx, cancel := context.WithCancel(t.Context())
		var cleaning sync.WaitGroup
		cleaning.Go(func() { _ = cleaner.Run(ctx) })
		defer func() {
			cancel()
			cleaning.Wait()
			must(t, stop())
		}()

		test(m, cleaner)
	})
}

const (
	checkInterval = 5 * time.Minute
	// untilGone is the time from a deletion to the removal of its files: a check, and file.delete.delay.ms.
	untilGone = checkInterval + 90*time.Second
)

func keepForever(o *Options) { o.RetentionMs = -1 }

func (m *markedLog) wantOnDisk(offset int64) {
	m.t.Helper()
	if len(m.filesWith(offset)) == 0 {
		m.t.Errorf("no file has the record at offset %d", offset)
	}
}

func TestAnEmptiedLogLeavesTheDiskAtTheNextCheck(t *testing.T) {
	for name, change := range map[string]func(*Options){
		"without retention": keepForever,
		"with retention":    func(*Options) {},
		"tiered":            func(o *Options) { o.Tiered = true },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, checkInterval, change, func(m *markedLog, _ *Cleaner) {
				m.add(3)
				must(m.t, m.AdvanceStart(9))
				m.wantOnDisk(8)

				time.Sleep(untilGone)
				m.wantGone(offsetsExcept(0, 9)...)
				m.add(1) // with the producer's next sequence number
				m.wantAllExcept()
			})
		})
	}
}

func TestASegmentThatIsMostlyDeletedIsRewrittenAtOnceAndAnotherAfterAnHour(t *testing.T) {
	inBubble(t, checkInterval, keepForever, func(m *markedLog, _ *Cleaner) {
		m.add(10)
		must(m.t, m.AdvanceStart(4))
		time.Sleep(55 * time.Minute)
		m.wantOnDisk(0)

		time.Sleep(10*time.Minute + untilGone)
		m.wantGone(0, 1, 2, 3)
		m.wantAllExcept()

		must(m.t, m.AdvanceStart(25))
		time.Sleep(untilGone)
		m.wantGone(offsetsExcept(0, 25)...)
		m.wantAllExcept()

		// Nothing is left to do.
		time.Sleep(2 * time.Hour)
		segments := m.Segments()
		time.Sleep(5 * time.Hour)
		if !slices.Equal(m.Segments(), segments) || len(segments) != 2 {
			m.t.Errorf("the segments %v have become %v", segments, m.Segments())
		}
	})
}

func TestAFollowerDoesNotCopyWhatItsOwnRetentionDeletesSoon(t *testing.T) {
	inBubble(t, checkInterval, func(o *Options) { o.RetentionBytes = 1000 }, func(m *markedLog, _ *Cleaner) {
		m.add(10)
		must(m.t, m.AdvanceStart(27))
		segments := m.Segments()

		time.Sleep(50 * time.Minute)
		if !slices.Equal(m.Segments(), segments) {
			m.t.Errorf("the segments %v have become %v", segments, m.Segments())
		}

		time.Sleep(15*time.Minute + untilGone)
		m.wantGone(0, 26)
	})
}

func TestAQueueThatTrimsEverySecondDoesNotGetAFileEverySecond(t *testing.T) {
	inBubble(t, time.Second, keepForever, func(m *markedLog, _ *Cleaner) {
		time.Sleep(time.Second / 2) // so that no check runs between an append and its trim

		bases := map[int64]bool{}
		for range 100 {
			m.add(1)
			must(m.t, m.AdvanceStart(m.Bounds().End))
			time.Sleep(time.Second)
			bases[m.Segments()[0].Base] = true
		}

		if len(bases) < 5 || len(bases) > 11 {
			m.t.Errorf("the log had %d segments in 100 seconds", len(bases))
		}
	})
}

func TestATrickleDoesNotKeepExpiredRecords(t *testing.T) {
	inBubble(t, checkInterval, func(o *Options) { o.RetentionMs = time.Hour.Milliseconds() }, func(m *markedLog, _ *Cleaner) {
		for step := range int64(30) {
			m.add(1)
			time.Sleep(10 * time.Minute)

			// A batch was appended every ten minutes.
			if start := m.Bounds().Start; start > max(0, 3*(step-4)) {
				m.t.Fatalf("after %d batches, the log starts at %d", step+1, start)
			}
			if step >= 13 {
				m.wantGone(3 * (step - 13))
			}
		}
	})
}

func TestOldTimestampsDoNotEndTheActiveSegment(t *testing.T) {
	change := func(o *Options) { o.Compact, o.RetentionMs = true, time.Hour.Milliseconds() }
	inBubble(t, checkInterval, change, func(m *markedLog, _ *Cleaner) {
		appendOne(m.t, m.Log, batch(m.t, plain(), 1000, 3, 10), true)
		m.SetHighWatermark(3)

		time.Sleep(50 * time.Minute)
		if len(m.Segments()) != 1 || m.Bounds().Start != 0 {
			m.t.Errorf("the log has %v", m.Segments())
		}
	})
}

func TestADeletedTopicLeavesTheWriteAheadLog(t *testing.T) {
	inBubble(t, checkInterval, keepForever, func(m *markedLog, _ *Cleaner) {
		m.add(3)
		must(m.t, m.d.Keep(crashID))
		m.d.Review(func(ID) bool { return false })

		time.Sleep(untilGone)
		m.wantGone(offsetsExcept(0, 9)...)
	})
}

// deleteKey appends a tombstone for a key.
func (m *markedLog) deleteKey(key string) {
	w := record.NewBuilder(nil, plain())
	w.Append(m.Now().UnixMilli(), []byte(key), nil)
	b, _ := w.Finish()

	appendOne(m.t, m.Log, b, true)
	must(m.t, m.Sync())
	m.SetHighWatermark(m.Bounds().End)
}

func TestAQuietLogIsCompactedOnTimeAndThenLeftAlone(t *testing.T) {
	change := func(o *Options) {
		o.Compact, o.Delete = true, false
		o.MaxCompactionLagMs, o.DeleteRetentionMs = time.Hour.Milliseconds(), 3*time.Hour.Milliseconds()
	}
	inBubble(t, checkInterval, change, func(m *markedLog, cleaner *Cleaner) {
		const name = "a customer's name"
		m.add(3) // offsets 7 and 8 have the keys of 0 and 1
		m.deleteKey("5")
		m.deleteKey(name)

		time.Sleep(59 * time.Minute)
		m.wantOnDisk(5)
		time.Sleep(2*time.Minute + untilGone)
		m.wantGone(0, 1, 5)
		m.wantAllOf(2, 3, 4, 6, 7, 8, 9, 10)

		time.Sleep(3 * time.Hour)
		m.wantAllOf(2, 3, 4, 6, 7, 8)
		if found := filesWith(m.mem, ".", name); len(found) > 0 {
			m.t.Errorf("the key of an expired tombstone is in %v", found)
		}

		cleaned := m.Compactor().Dirt().Cleaned
		time.Sleep(4 * time.Hour)
		if m.Compactor().Dirt().Cleaned != cleaned || cleaner.metrics.delay.Load() != 0 {
			m.t.Errorf("the log was cleaned again, or is %d seconds late", cleaner.metrics.delay.Load())
		}
	})
}

func TestTheTombstoneOfAnErasureLeavesAQuietLog(t *testing.T) {
	change := func(o *Options) {
		o.Compact, o.Delete = true, false
		o.DeleteRetentionMs = time.Hour.Milliseconds()
	}
	inBubble(t, checkInterval, change, func(m *markedLog, _ *Cleaner) {
		const name = "a customer's name"
		m.add(3)
		m.deleteKey(name)
		m.Compactor().PurgeOnTime(m.Bounds().End - 1)

		time.Sleep(time.Hour)
		if len(filesWith(m.mem, ".", name)) == 0 {
			m.t.Error("the tombstone has gone before its retention")
		}

		time.Sleep(time.Hour + untilGone)
		if found := filesWith(m.mem, ".", name); len(found) > 0 {
			m.t.Errorf("the key is in %v", found)
		}

		cleaned := m.Compactor().Dirt().Cleaned
		m.deleteKey("another")
		time.Sleep(4 * time.Hour)
		if m.Compactor().Dirt().Cleaned != cleaned {
			m.t.Error("the log is still cleaned early")
		}
	})
}

// wantAllOf wants the log to have just the records at these offsets.
func (m *markedLog) wantAllOf(offsets ...int64) {
	m.t.Helper()

	var got []int64
	for r, err := range record.All(readAll(m.t, m.Log), nil, 0) {
		must(m.t, err)
		got = append(got, r.Offset)
	}
	if !slices.Equal(got, offsets) {
		m.t.Errorf("the log has the offsets %v, want %v", got, offsets)
	}
}

func TestAQuietLogIsCompactedAfterSegmentMs(t *testing.T) {
	change := func(o *Options) { o.Compact, o.Delete, o.SegmentMs = true, false, time.Minute.Milliseconds() }
	inBubble(t, checkInterval, change, func(m *markedLog, _ *Cleaner) {
		m.add(3)
		time.Sleep(90 * time.Second)
		m.wantAllExcept(0, 1)
	})
}

func TestTheCompactionDelayCountsRecordsThatCannotBeCleanedYet(t *testing.T) {
	change := func(o *Options) { o.Compact, o.MaxCompactionLagMs = true, time.Minute.Milliseconds() }
	inBubble(t, checkInterval, change, func(m *markedLog, cleaner *Cleaner) {
		m.Compactor().Hold()
		m.add(3)

		time.Sleep(11 * time.Minute)
		if delay := cleaner.metrics.delay.Load(); delay < 580 || delay > 600 {
			m.t.Errorf("the delay is %d seconds", delay)
		}
	})
}

func TestAnIdleLogCostsTheChecksNoCallOfTheDisk(t *testing.T) {
	m := newMarkedLog(t, DirOptions{}, keepForever)
	m.add(30)
	must(t, m.AdvanceStart(40))

	now := time.Now()
	check := func() {
		now = now.Add(time.Hour)
		m.d.Retain(t.Context(), now)
		m.d.Forget(t.Context(), now)
	}
	for range 4 {
		check()
	}

	ops := m.mem.Ops()
	if allocs := testing.AllocsPerRun(10, func() { _ = m.trim(t.Context(), now.UnixMilli()) }); allocs > 0 {
		t.Errorf("a check of one log allocates %v times", allocs)
	}
	if check(); m.mem.Ops() != ops {
		t.Errorf("a check has made %d calls", m.mem.Ops()-ops)
	}
}
