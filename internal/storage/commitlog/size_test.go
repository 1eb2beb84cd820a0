package commitlog

import (
	"errors"
	"testing"
)

func TestRetainedLeavesOutTrimmedRecords(t *testing.T) {
	m, d, l, id := oneLog(t)
	for range 10 {
		appendOne(t, l, batch(t, plain(), 1, 1, 10_000), true)
	}
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(10)
	each := l.Size() / 10

	expect := func(start int64) {
		t.Helper()
		if err := l.AdvanceStart(start); err != nil {
			t.Fatal(err)
		}
		if got, want := l.Retained(), (10-start)*each; got < want || got > want+each { // the index may skip a batch
			t.Errorf("from offset %d on, %d bytes are retained, want about %d", start, got, want)
		}
	}
	expect(0)
	expect(3)
	expect(7)

	if err := errors.Join(d.stop(), d.Close()); err != nil {
		t.Fatal(err)
	}
	l, err := openTestDir(t, m, "data", DirOptions{}).Open(id, DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	l.SetHighWatermark(10)
	expect(7)
	expect(10)
}
