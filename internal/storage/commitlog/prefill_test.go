package commitlog

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/storage/disk"
)

const testPrefill = 4 << 10

// prefilledLog opens the only log of a directory that fills blocks of testPrefill bytes.
func prefilledLog(t *testing.T, m *disk.Mem) (*Dir, *Log) {
	t.Helper()
	policy := prefillPolicy{block: testPrefill, after: testPrefill, largest: 1 << 10}
	d := openTestDir(t, m, "data", DirOptions{prefill: policy})
	l, err := d.Open(ID{Topic: "t"}, DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	return d, l
}

// appendUntilBusy appends small batches until the log fills blocks, and returns them.
func appendUntilBusy(t *testing.T, l *Log) (all []byte) {
	t.Helper()
	for len(all) < 3*testPrefill {
		b := batch(t, plain(), 1, 1, 100)
		appendOne(t, l, b, true)
		all = append(all, b...)
	}
	return all
}

func firstSegmentLength(t *testing.T, m *disk.Mem) int {
	t.Helper()
	f, err := m.Open("data/t-0/00000000000000000000.log")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	size, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	return int(size)
}

func TestOnlyABusyLogIsFilledAheadAndOnlyUntilItStops(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d, l := prefilledLog(t, m)

	first := batch(t, plain(), 1, 1, 100)
	appendOne(t, l, first, true)
	if length := firstSegmentLength(t, m); length != len(first) {
		t.Fatalf("a quiet log of %d bytes has a file of %d", len(first), length)
	}

	size := len(first) + len(appendUntilBusy(t, l))
	if length := firstSegmentLength(t, m); length != (size/testPrefill+1)*testPrefill {
		t.Fatalf("a busy log of %d bytes has a file of %d", size, length)
	}

	if err := errors.Join(d.stop(), d.Close()); err != nil {
		t.Fatal(err)
	}
	if length := firstSegmentLength(t, m); length != size {
		t.Fatalf("a stopped log of %d bytes has a file of %d", size, length)
	}
}

func TestALogThatWasFilledAheadContinuesAfterAPowerCut(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	_, l := prefilledLog(t, m)
	want := appendUntilBusy(t, l)
	if err := l.Sync(); err != nil {
		t.Fatal(err)
	}

	m.Crash()
	d, l := prefilledLog(t, m)
	defer d.Close()
	want = append(want, appendUntilBusy(t, l)...)

	if got := readAll(t, l); !bytes.Equal(got, want) {
		t.Fatalf("the log has %d bytes, which are not the %d that were appended", len(got), len(want))
	}
}

func TestAnAppendSucceedsIfOnlyTheZerosFail(t *testing.T) {
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d, l := prefilledLog(t, m)
	defer d.Close()
	want := appendUntilBusy(t, l)

	b := batch(t, plain(), 1, 1, 100)
	for len(want)+len(b) <= firstSegmentLength(t, m) {
		appendOne(t, l, b, true)
		want = append(want, b...)
	}

	writes := 0
	m.Fail(func(op disk.Op, path string) error {
		if op != disk.OpWrite || !strings.HasSuffix(path, ".log") {
			return nil
		}
		if writes++; writes == 1 {
			return disk.ErrFull
		}
		return nil
	})
	appendOne(t, l, b, true)
	want = append(want, b...)

	if got := readAll(t, l); writes != 2 || !bytes.Equal(got, want) {
		t.Fatalf("after %d writes, the log has %d bytes instead of the %d appended", writes, len(got), len(want))
	}
}
