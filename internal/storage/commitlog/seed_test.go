package commitlog

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/disk"
)

// A producer writes once, and a busy one fills the later segments. Whichever way the state is built again after the
// first segments are gone, the retry is recognized.
func TestALogRecognizesARetryOfABatchThatItHasDeleted(t *testing.T) {
	t.Run("tiered", func(t *testing.T) { retryDeletedBatch(t, Options{Tiered: true, SegmentBytes: 1000}) })
	t.Run("local", func(t *testing.T) { retryDeletedBatch(t, Options{SegmentBytes: 1000}) })
}

func retryDeletedBatch(t *testing.T, o Options) {
	id := ID{Topic: "t", TopicID: [16]byte{1}}
	reopen := func(t *testing.T, f *disk.Mem) *Log {
		f = f.Clone(1)
		if err := f.Remove("data/" + journal.FileName); err != nil {
			t.Fatal(err)
		}
		_ = f.Remove("data/" + journal.RecentFile)
		files, _ := f.List("data/t-0")
		for _, e := range files {
			if strings.Contains(e.Name(), ".summary") { // they are not synced, so a power failure may take them
				_ = f.Remove("data/t-0/" + e.Name())
			}
		}
		l, err := openTestDir(t, f, "data", DirOptions{}).Open(id, o, nil)
		if err != nil {
			t.Fatal(err)
		}
		return l
	}

	for name, rebuild := range map[string]func(*testing.T, *disk.Mem, *Log) (*Log, error){
		"recovery":   func(t *testing.T, f *disk.Mem, _ *Log) (*Log, error) { return reopen(t, f), nil },
		"truncation": func(_ *testing.T, _ *disk.Mem, l *Log) (*Log, error) { return l, l.Truncate(14) },
		"reset and recovery": func(t *testing.T, f *disk.Mem, l *Log) (*Log, error) {
			err := l.ResetWith(15, l.Producers().SeedAt(15))
			return reopen(t, f), err
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := disk.NewMem(1)
			initDir(t, f, "data")
			l, err := openTestDir(t, f, "data", DirOptions{}).Open(id, o, nil)
			if err != nil {
				t.Fatal(err)
			}

			now := time.Now().UnixMilli()
			appendOne(t, l, batch(t, idempotent(1, 0, 0), now, 1, 200), true)
			for sequence := range int32(20) {
				appendOne(t, l, batch(t, idempotent(2, 0, sequence), now, 1, 200), true)
			}
			l.SetHighWatermark(10)
			if err := errors.Join(l.AdvanceStart(l.SegmentStart(5)), l.AdvanceStart(l.SegmentStart(10))); err != nil {
				t.Fatal(err)
			}

			if l, err = rebuild(t, f, l); err != nil {
				t.Fatal(err)
			}
			if e := appendOne(t, l, batch(t, idempotent(1, 0, 0), now, 1, 200), true); !e.Duplicate || e.BaseOffset != 0 {
				t.Errorf("the retry got offset %d: %v", e.BaseOffset, e.Err)
			}
		})
	}
}

func TestSizeFromCountsExactlyTheBatchesFromAnOffsetOn(t *testing.T) {
	_, _, l := memLog(t, Options{SegmentBytes: 40 << 10})
	var sizes []int64
	for i := range 100 {
		b := batch(t, plain(), 1, 2, 10*i)
		appendOne(t, l, b, true)
		sizes = append(sizes, int64(len(b)))
	}

	want := l.Size()
	for offset := range int64(200) {
		if got, exact := l.ExactSizeFrom(offset); got != want || !exact {
			t.Fatalf("from offset %d on, it counts %d bytes of %d", offset, got, want)
		}
		want -= offset % 2 * sizes[offset/2]
	}
}

// Nothing raises the high watermark of an idle partition again, so the last stable offset would stay behind for good.
func TestAResetForgetsTransactionsThatEndedAboveTheHighWatermark(t *testing.T) {
	_, _, l := memLog(t, Options{})
	o := idempotent(1, 0, 0)
	o.Transactional = true
	appendOne(t, l, batch(t, o, 1, 1, 10), true)

	o.Control, o.Producer.Sequence = true, -1
	b := record.NewBuilder(nil, o)
	b.AppendEndTxn(1, record.ControlCommit, 0)
	marker, err := b.Finish()
	if err != nil {
		t.Fatal(err)
	}
	appendOne(t, l, marker, false)

	if err := l.ResetTo(10); err != nil || l.Bounds().FirstUnstable != -1 {
		t.Errorf("the log has the bounds %+v: %v", l.Bounds(), err)
	}
}
