package wal

import (
	"math/bits"
	"time"
)

// In a cluster of three, a broker has two fetchers. Each adds entries, waits for their commit and fetches again. They tend to
// alternate: each arrives during the other's commit, and so waits for two. If one waits for the other instead, they share a commit
// and stay in step. That only pays while both are busy, so the log counts how often they overlap.

const (
	// minMet is how many of the last eight calls of Join must have met another one before the next waits.
	minMet = 6
	// minPairedCommit is how long commits must take before Join waits. The timers of an idle process are up to a millisecond late.
	minPairedCommit = 150 * time.Microsecond
	// maxPairedCommit is the most that a commit counts for, so that one stall of the disk does not lead to long waits.
	maxPairedCommit = 5 * time.Millisecond
	// maxPairedRound is the size at which a round no longer waits, because writing its bytes costs more than its fsync.
	maxPairedRound = 64 << 10
)

// pairing is what the log knows about the callers of Join. The log's mu guards it.
type pairing struct {
	inside  int           // calls under way
	calls   uint64        // so far
	met     uint8         // a bit for each of the last calls: it overlapped with another
	left    time.Time     // when the last one returned
	took    time.Duration // moving average of the commits
	waiting bool          // a call waits for a second one to commit the open round
	timer   *time.Timer   // ends that wait
}

// busy reports whether calls have been overlapping nearly all the time.
func (p *pairing) busy() bool {
	return bits.OnesCount8(p.met) >= minMet && p.took >= minPairedCommit
}

// committed notes how long a commit took.
func (p *pairing) committed(took time.Duration) {
	p.took += (min(took, maxPairedCommit) - p.took) / 8
}

// taken notes that the open round is being committed.
func (p *pairing) taken() {
	if p.waiting {
		p.waiting = false
		p.timer.Stop()
	}
}

// Join is CommitThrough for callers that commit in a loop. While two of them are busy, it waits for the other one to share the commit,
// but no longer than two commits would take.
func (w *Log) Join(number uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &w.pairs
	p.inside++
	p.calls++
	call, met := p.calls, p.inside > 1
	if number == w.open.number && !p.waiting && p.busy() && len(w.open.buf) < maxPairedRound && !w.closed {
		p.waiting = true
		if p.timer == nil {
			p.timer = time.AfterFunc(2*p.took, w.giveUp)
		} else {
			p.timer.Reset(2 * p.took)
		}
		w.awaitTold(number)
	} else {
		w.commitThrough(number)
	}
	p.inside--
	p.left = time.Now()
	if p.met <<= 1; met || p.calls != call {
		p.met |= 1
	}
}

// giveUp commits for a caller of Join that has waited in vain.
func (w *Log) giveUp() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pairs.waiting {
		w.pairs.met <<= 1
		w.commitThrough(w.open.number)
	}
}

// Joined reports whether callers of Join are so busy that they will probably commit what is added now.
func (w *Log) Joined() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	p := &w.pairs
	return p.busy() && (p.inside > 0 || time.Since(p.left) < 4*p.took)
}
