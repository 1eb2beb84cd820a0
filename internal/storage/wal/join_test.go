package wal

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const syncTime = time.Millisecond

// slowLog returns a log that has room for a hundred commits of syncTime each.
func slowLog(t *testing.T) *Log {
	t.Helper()
	m := slowDisk(syncTime)
	if err := m.MkdirAll("d"); err != nil {
		t.Fatal(err)
	}
	w := New(m, "d", Options{MaxBytes: 1 << 20, FirstFile: 256 << 10, LastFile: 256 << 10,
		Space: func(int64) bool { return true }, Fail: func(err error) { t.Error(err) }})
	t.Cleanup(w.Close)
	for w.Keep() {
	}
	return w
}

// fetch does what a fetcher does n times, and returns how long its last call of Join took in the bubble.
func fetch(t *testing.T, w *Log, o *owner, n int, roundTrip time.Duration) (took time.Duration) {
	t.Helper()
	for range n {
		<-time.After(roundTrip)
		want, began := o.done+1, time.Now()
		if !add(w, o, want, "x") {
			t.Error("refused")
		}
		if w.Join(w.Last(&o.place)); o.done != want {
			t.Errorf("Join returned after entry %d of %d", o.done, want)
		}
		took = time.Since(began)
	}
	return took
}

// fetchBoth runs two fetchers whose leaders answer at different speeds.
func fetchBoth(t *testing.T, w *Log, n int) {
	t.Helper()
	var both sync.WaitGroup
	both.Go(func() { fetch(t, w, new(owner), n, syncTime/10) })
	both.Go(func() { fetch(t, w, new(owner), n, syncTime/3) })
	both.Wait()
}

func TestTwoBusyFetchersShareTheirCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := slowLog(t)
		fetchBoth(t, w, 50)
		if w.told > 56 {
			t.Errorf("two fetchers needed %d commits for 50 fetches each", w.told)
		}
	})
}

func TestALoneFetcherStopsWaitingForAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := slowLog(t)
		if took := fetch(t, w, new(owner), 20, 0); took != syncTime || w.Joined() {
			t.Errorf("a fetcher that was always alone took %v", took)
		}
		if fetchBoth(t, w, 20); !w.Joined() {
			t.Error("two fetchers do not count as busy")
		}
		if took := fetch(t, w, new(owner), 1, 0); took <= syncTime || took > 3*syncTime {
			t.Errorf("the first call without a partner took %v", took)
		}
		if took := fetch(t, w, new(owner), 2, 0); took != syncTime || w.Joined() {
			t.Errorf("the third call without a partner took %v", took)
		}
	})
}

func TestNobodyWaitsForTheCommitAfterTheirOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := slowLog(t)
		var a, b owner
		add(w, &a, 1, "a")
		go w.Commit()
		synctest.Wait()
		add(w, &b, 1, "b")
		if w.CommitThrough(w.Last(&a.place)); a.done != 1 || b.done != 0 {
			t.Errorf("told %d and %d", a.done, b.done)
		}
	})
}
