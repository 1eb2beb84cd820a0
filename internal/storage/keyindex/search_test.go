package keyindex

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/lookup"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// averageRead returns how many bytes a search for one of n keys reads.
func (l *testLog) averageRead(n int) int64 {
	const searches = 50

	total := int64(0)
	for i := range searches {
		found, read := l.find(false, unlimited(), fmt.Sprint("key-", i*(n/searches)))
		if len(found) != 1 || found[0].offset != int64(i*(n/searches)) {
			l.t.Fatalf("key %d: found %v", i*(n/searches), found)
		}
		total += read
	}
	return total / searches
}

func TestAnIndexTakesThreeBytesARecordAndSparesAlmostAllReads(t *testing.T) {
	for _, c := range []struct{ records, valueBytes int }{{300_000, 20}, {3000, 12 << 10}} {
		l := newTestLog(t, 1, commitlog.Options{})
		l.fill(0, c.records, c.valueBytes)
		l.find(false, unlimited(), "missing")
		l.build()

		if _, bytes := l.keyFiles(); bytes == 0 || bytes > 3*int64(c.records) {
			t.Errorf("%d records have an index of %d bytes", c.records, bytes)
		}

		// A new process uses the file as it is, also if it has no room for the filters.
		must(0, l.dir.Close())
		l.memory = 4 << 10
		l.open()
		if read := l.averageRead(c.records); read > l.Size()/40 {
			t.Errorf("a search reads %d of %d bytes", read, l.Size())
		}
	}
}

func TestTheIndexOfTheLastSegmentGrowsInFewBlocks(t *testing.T) {
	const steps, perStep = 600, 100

	l := newTestLog(t, 1, commitlog.Options{})
	for step := range steps {
		l.fill(step*perStep, perStep, 100)
		if _, read := l.find(false, unlimited(), "missing"); read > 512<<10 {
			t.Fatalf("after %d steps, a search reads %d bytes", step, read)
		}
		l.build()
	}

	x := l.set.cache.entry(l.KeySegments()[0].File).index.Load()
	if _, bytes := l.keyFiles(); len(x.blocks) > maxUnstoredBlocks+5 || bytes > 3*steps*perStep {
		t.Errorf("the index has %d blocks, and %d bytes", len(x.blocks), bytes)
	}
	l.averageRead(steps * perStep)
}

func TestOnlyCompactedLogsAreIndexedWithoutASearch(t *testing.T) {
	for _, compact := range []bool{false, true} {
		l := newTestLog(t, 1, commitlog.Options{SegmentBytes: 100 << 10, Compact: compact})
		l.fill(0, 5000, 100)
		l.set.background.check(t.Context())
		l.build()

		want := 0
		if compact {
			want = len(l.Segments()) - 1
		}
		if paths, _ := l.keyFiles(); len(paths) != want {
			t.Errorf("compact: %t, and the files are %v", compact, paths)
		}
	}
}

func TestLoadedIndexesStayWithinTheirMemory(t *testing.T) {
	l := newTestLog(t, 1, commitlog.Options{SegmentBytes: 100 << 10})
	l.fill(0, 20_000, 100)
	l.find(false, unlimited(), "missing")
	l.build()

	for _, limit := range []int64{1000, 30_000} { // too little for the bounds of the runs, and for the filters
		l.memory = limit
		must(0, l.dir.Close())
		l.open()

		l.averageRead(20_000)
		if memory := l.set.cache.size(); memory > limit || limit > 1000 && memory < limit/2 {
			t.Errorf("the indexes take %d of %d bytes", memory, limit)
		}
	}
}

func TestKeyFilesThatAnEarlierReleaseHasLeftAreRemoved(t *testing.T) {
	l := newTestLog(t, 1, commitlog.Options{SegmentBytes: 100 << 10})
	l.fill(0, 5000, 100)
	first := l.KeySegments()[0].File.Path()
	must(0, l.AdvanceStart(2500))
	l.find(false, unlimited(), "missing")
	l.build()
	before, _ := l.keyFiles()

	must(0, must(l.mem.Create(first)).Close())
	l.set.background.check(t.Context())
	if after, _ := l.keyFiles(); len(after) == 0 || !slices.Equal(after, before) {
		t.Errorf("the files are %v, and were %v", after, before)
	}
}

func TestATruncationRemovesTheKeyFileOfItsSegment(t *testing.T) {
	l := newTestLog(t, 1, commitlog.Options{})
	l.fill(0, 20_000, 100)
	l.find(false, unlimited(), "missing")
	l.build()
	file := l.KeySegments()[0].File

	must(0, l.Truncate(10_000))
	if _, err := file.OpenToWrite(); err == nil {
		t.Error("a build from before the truncation may still write")
	}
	if paths, _ := l.keyFiles(); len(paths) > 0 {
		t.Errorf("%v is left", paths)
	}
}

func TestAKeyFileIsNotBelievedAfterACrashHasReplacedItsRecords(t *testing.T) {
	l := newTestLog(t, 1, commitlog.Options{})
	l.fill(0, 100, 100)
	must(0, l.Sync())
	synced := l.Size()

	l.fill(100, 20_000, 100)
	l.find(false, unlimited(), "missing")
	l.build()

	// The page cache has written the key file, and not the segment.
	path := l.Segments()[0].Path
	l.mem = l.mem.Clone(1)
	must(0, must(l.mem.Open(path)).Truncate(synced))
	must(0, l.dir.Close())
	l.open()
	if paths, _ := l.keyFiles(); len(paths) != 1 || l.Bounds().End != 100 {
		t.Fatalf("the log ends at %d, and has the key files %v", l.Bounds().End, paths)
	}

	l.fill(50_000, 30_000, 100)
	if found, _ := l.find(false, unlimited(), "key-50001"); len(found) != 1 {
		t.Errorf("found %v", found)
	}
}

func TestADamagedKeyFileIsBuiltAgain(t *testing.T) {
	l := newTestLog(t, 1, commitlog.Options{})
	l.fill(0, 20_000, 100)
	l.find(false, unlimited(), "missing")
	l.build()

	paths, bytes := l.keyFiles()
	must(must(l.mem.Open(paths[0])).WriteAt(make([]byte, bytes-200), 200))
	l.averageRead(20_000)

	l.build()
	if read := l.averageRead(20_000); read > l.Size()/10 {
		t.Errorf("a search still reads %d of %d bytes", read, l.Size())
	}
}

func TestASearchDoesNotPassDamagedRecords(t *testing.T) {
	l := newTestLog(t, 1, commitlog.Options{SegmentBytes: 100 << 10})
	l.fill(0, 5000, 100)
	damaged := l.Segments()[1]
	must(must(l.mem.Open(damaged.Path)).WriteAt([]byte("damage"), 500))

	for range 2 { // without an index, and with those of the other segments
		q := &lookup.Query{Keys: [][]lookup.Form{{{Bytes: []byte("key-0")}}}}
		found, err := l.set.NewRequest(q, unlimited()).Search(t.Context(), l.Log, 0, l.Bounds().End)
		if !errors.Is(err, code.CorruptMessage) || found.Reached <= damaged.Base || len(found.Batches) > 0 {
			t.Errorf("reached %d with %d records: %v", found.Reached, len(found.Batches), err)
		}
		l.build()
	}
}

func TestAWindowOfUnusuallyLargeRecordsStaysNearTheBudget(t *testing.T) {
	const large = 80

	l := newTestLog(t, 1, commitlog.Options{})
	l.fill(0, 100_000, 0)
	for range large {
		l.write(record.BuilderOptions{}, written{key: []byte("large"), value: make([]byte, 1<<20)})
	}

	budget := unlimited()
	budget.ReadBytes, budget.AnswerBytes = 1, 3<<20
	request := l.set.NewRequest(&lookup.Query{All: true, Keys: [][]lookup.Form{{{Bytes: []byte("large")}}}}, budget)
	found := must(request.Search(t.Context(), l.Log, 0, l.Bounds().End))

	if len(found.Batches) != 2 || found.Reached != l.Bounds().End-2 || request.ReadBytes() > 2*maxWindowBytes {
		t.Errorf("found %d records from offset %d on, and read %d bytes", len(found.Batches), found.Reached, request.ReadBytes())
	}
}
