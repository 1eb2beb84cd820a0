package wal

import (
	"runtime"
	"time"
)

// This file decides who commits, and when.

// Request requests a commit by Run.
func (w *Log) Request() {
	w.mu.Lock()
	w.asked = true
	if w.running > 0 {
		w.crowded = time.Now()
	}
	w.mu.Unlock()
	w.wanted.Signal()
}

// crowdTime is how long commits are left to Run after two were wanted at the same time.
const crowdTime = 20 * time.Millisecond

// CommitAlone commits in the caller's goroutine and reports true, which saves a single owner
// two changes of goroutine. If somebody else was committing a moment ago, it only requests a
// commit, so that owners share it.
func (w *Log) CommitAlone() bool {
	w.mu.Lock()
	alone := w.running == 0 && len(w.open.parts) == 1 && time.Since(w.crowded) > crowdTime
	w.mu.Unlock()
	if !alone {
		w.Request()
		return false
	}
	w.Commit()
	return true
}

// Commit makes everything durable that was added before the call, and returns after the
// owners were told.
func (w *Log) Commit() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.asked = false
	w.commitThrough(w.open.number)
}

// CommitThrough is Commit for the entries up to a commit whose number Last has returned. It does not wait for later ones.
func (w *Log) CommitThrough(number uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.commitThrough(number)
}

// commitThrough commits a round unless somebody else does, and waits until its owners were told. mu is held, but not while it waits.
func (w *Log) commitThrough(number uint64) {
	if number == w.open.number && len(w.open.parts) == 0 {
		number--
	}
	for number == w.open.number && w.writing {
		w.vacant.Wait()
	}
	if number == w.open.number {
		w.commit()
	}
	w.awaitTold(number)
}

// awaitTold waits until the owners of a round were told. mu is held, but not while it waits.
func (w *Log) awaitTold(number uint64) {
	for w.told < number {
		w.ended.Wait()
	}
}

// gatherTime is how long a commit waits at most for as many entries as the last one had. The
// writers that were told by the last one are likely to add something at once, and each commit costs
// two processors as much as several entries. With 128 writers, 30 % more entries are committed in
// the same time.
const gatherTime = 100 * time.Microsecond

// commits commits whenever somebody requests it.
func (w *Log) commits() {
	for last := 0; ; {
		w.mu.Lock()
		for !w.asked && !w.closed {
			w.wanted.Wait()
			last = 0
		}
		closed := w.closed
		w.mu.Unlock()
		if closed {
			return
		}
		last = w.gather(last)
		w.Commit()
	}
}

// gatherTurns is how often gather looks at most. On a quiet machine that takes longer than gatherTime. In a
// testing/synctest bubble the time stands still while anybody looks.
const gatherTurns = 2000

// gather waits until the open round has n entries, or for gatherTime. It returns how many there are.
func (w *Log) gather(n int) int {
	until := time.Now().Add(gatherTime)
	for turns := 0; ; turns++ {
		w.mu.Lock()
		have := w.open.n
		w.mu.Unlock()
		if have >= n || n == 1 || turns == gatherTurns || !time.Now().Before(until) {
			return have
		}
		runtime.Gosched()
	}
}
