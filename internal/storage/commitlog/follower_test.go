package commitlog

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/disk"
)

func TestAFollowersLogIsByteForByteTheLeaders(t *testing.T) {
	o := DefaultOptions()
	o.SegmentBytes = 3000
	_, _, leader := memLog(t, o)
	_, _, follower := memLog(t, o)
	for i := range 60 {
		epoch := int32(i / 20 * 2)
		if i%20 == 0 {
			if err := leader.StartEpoch(epoch); err != nil {
				t.Fatal(err)
			}
		}
		b := batch(t, idempotent(int64(i%3), 0, int32(i/3)*2), int64(i), 2, 100)
		if err := leader.Append([]*Entry{{Records: b, Client: true}}, epoch, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	all := readAll(t, leader)
	half := len(all) / 60 * 25
	for _, part := range [][]byte{all[:half], all[half:]} {
		if err := follower.AppendAsFollower(part); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(readAll(t, follower), all) {
		t.Fatal("other bytes")
	}
	if err := follower.AppendAsFollower(all[:half]); !errors.Is(err, code.CorruptMessage) {
		t.Fatal(err)
	}
	for _, l := range []*Log{leader, follower} {
		for _, c := range []struct {
			epoch, found int32
			end          int64
		}{{-1, -1, -1}, {0, 0, 40}, {1, 0, 40}, {2, 2, 80}, {3, 2, 80}, {4, 4, 120}, {5, -1, -1}} {
			if found, end := l.EndOffsetFor(c.epoch); found != c.found || end != c.end {
				t.Errorf("epoch %d: %d %d", c.epoch, found, end)
			}
		}
		if l.EpochAt(39) != 0 || l.EpochAt(40) != 2 || l.LastEpoch() != 4 {
			t.Error(l.EpochAt(39), l.EpochAt(40), l.LastEpoch())
		}
		if len(producersOf(t, l)) != 3 || producersOf(t, l)[0].LastSequence != 39 {
			t.Errorf("%+v", producersOf(t, l))
		}
	}
	// A truncation at the end cleans the history too (KAFKA-10706).
	if err := follower.StartEpoch(9); err != nil {
		t.Fatal(err)
	}
	if err := follower.Truncate(120); err != nil || follower.LastEpoch() != 4 {
		t.Fatal(err, follower.LastEpoch())
	}
	if err := follower.Truncate(81); err != nil || follower.Bounds().End != 80 || follower.LastEpoch() != 2 {
		t.Fatal(err, follower.Bounds(), follower.LastEpoch())
	}
	if p := producersOf(t, follower); p[0].LastOffset != 79 && p[1].LastOffset != 79 && p[2].LastOffset != 79 {
		t.Fatalf("%+v", p)
	}
}

func TestLookupsByTime(t *testing.T) {
	o := DefaultOptions()
	o.SegmentBytes = 40 << 10
	_, _, l := memLog(t, o)
	for i := range 200 {
		ts := int64(1000 + i*10)
		if i == 150 {
			ts = 9000 // one that is ahead of all
		}
		appendOne(t, l, batch(t, plain(), ts, 3, 300), true)
	}
	for _, c := range []struct{ ts, limit, offset, time int64 }{
		{0, 600, 0, 1000}, {1000, 600, 0, 1000}, {1001, 600, 1, 1001}, {1003, 600, 3, 1010}, {1500, 600, 150, 1500},
		{2992, 600, 450, 9000}, {9001, 600, 451, 9001}, {9003, 600, -1, -1}, {1500, 150, -1, -1}, {1500, 151, 150, 1500},
	} {
		offset, at, _, err := l.OffsetForTime(c.ts, c.limit)
		if err != nil || offset != c.offset || at != c.time {
			t.Errorf("%+v: %d %d %v", c, offset, at, err)
		}
	}
	for _, c := range []struct{ limit, offset, time int64 }{{600, 452, 9002}, {450, 449, 2492}, {0, -1, -1}} {
		offset, at, _, err := l.MaxTimestamp(c.limit)
		if err != nil || offset != c.offset || at != c.time {
			t.Errorf("%+v: %d %d %v", c, offset, at, err)
		}
	}
}

// TestALostJournalIsAScan also wants what the records do not tell: where the log begins
// after DeleteRecords, and which topic's it is.
func TestALostJournalIsAScan(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{})
	id := ID{Topic: "t", TopicID: [16]byte{5}}
	l, err := d.Open(id, DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 20 {
		appendOne(t, l, batch(t, idempotent(1, 0, int32(i)), int64(i), 1, 300), true)
	}
	l.SetHighWatermark(20)
	if err := l.AdvanceStart(7); err != nil {
		t.Fatal(err)
	}
	want := readAll(t, l)
	if err := run(t, d)(); err != nil {
		t.Fatal(err)
	}
	for name, spoil := range map[string]func(f disk.File){
		"lost": func(disk.File) {
			if err := m.Remove("data/" + journal.FileName); err != nil {
				t.Fatal(err)
			}
		},
		"a bit in its middle": func(f disk.File) {
			var b [1]byte
			if _, err := f.ReadAt(b[:], 30); err != nil {
				t.Fatal(err)
			}
			if _, err := f.WriteAt([]byte{b[0] ^ 4}, 30); err != nil {
				t.Fatal(err)
			}
		},
		"its head": func(f disk.File) {
			if _, err := f.WriteAt([]byte("garbage"), 0); err != nil {
				t.Fatal(err)
			}
		},
		"its end": func(f disk.File) {
			n, _ := f.Size()
			if err := f.Truncate(n - 3); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := m.Open("data/" + journal.FileName)
			if err != nil {
				t.Fatal(err)
			}
			spoil(f)
			var told bytes.Buffer
			d, err := OpenDir(m, "data", DirOptions{Logger: slog.New(slog.NewTextHandler(&told, nil))})
			if err != nil || d.clean {
				t.Fatal(err, "or it is taken for clean")
			}
			if lost := strings.Contains(told.String(), "event=journal_lost"); lost != (name != "its end") {
				t.Fatal(told.String())
			}
			if found := d.Found(); len(found) != 1 || found[0] != id {
				t.Fatal(found)
			}
			l, err := d.Open(id, DefaultOptions(), nil)
			if err != nil || l.Bounds().Start != 7 {
				t.Fatal(err, l.Bounds())
			}
			if !bytes.Equal(readAll(t, l), want) || producersOf(t, l)[0].LastSequence != 19 {
				t.Fatal("other content")
			}
			if err := run(t, d)(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// KAFKA-16541: leader epochs must survive a loss of power as well as the records do, also after a truncation.
func TestCase5LeaderEpochsSurviveALossOfPower(t *testing.T) {
	for seed := range uint64(50) {
		m := disk.NewMem(seed)
		initDir(t, m, "data")
		d := openTestDir(t, m, "data", DirOptions{})
		l, err := d.Open(ID{Topic: "t"}, DefaultOptions(), nil)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 12 {
			if i == 8 {
				if err := l.Truncate(5); err != nil {
					t.Fatal(err)
				}
			}
			epoch := int32(i / 2)
			if err := l.StartEpoch(epoch); err != nil {
				t.Fatal(err)
			}
			if err := l.Append([]*Entry{{Records: batch(t, plain(), int64(i), 1, 100)}}, epoch, time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		if err := l.Sync(); err != nil {
			t.Fatal(err)
		}
		m.Crash()
		d = openTestDir(t, m, "data", DirOptions{})
		if l, err = d.Open(ID{Topic: "t"}, DefaultOptions(), nil); err != nil {
			t.Fatal(err)
		}
		// Epochs 0 and 1 have two records, 2 has one that was not truncated, then come 4 and 5.
		for epoch, end := range map[int32]int64{0: 2, 1: 4, 2: 5, 3: 5, 4: 7, 5: 9} {
			if _, got := l.EndOffsetFor(epoch); got != end {
				t.Fatalf("seed %d: epoch %d ends at %d, want %d", seed, epoch, got, end)
			}
		}
		d.Close()
	}
}

// KAFKA-6492: a log that was truncated to nothing takes records again, and does not start a new segment for each.
func TestCase26LogGoesOnAfterItWasTruncatedToNothing(t *testing.T) {
	_, _, l := memLog(t, DefaultOptions())
	for range 3 {
		for i := range 5 {
			appendOne(t, l, batch(t, plain(), int64(i), 1, 100), true)
		}
		if b := l.Bounds(); b.End != 5 || len(l.Segments()) > 1 {
			t.Fatalf("%+v, %d segments", b, len(l.Segments()))
		}
		if err := l.Truncate(0); err != nil {
			t.Fatal(err)
		}
	}
}
