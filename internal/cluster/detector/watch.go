package detector

import (
	"context"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// watch is one node that is being watched.
type watch struct {
	id    int32
	addr  string
	stop  context.CancelFunc
	hurry chan struct{} // holds one token when the node has to be probed at once

	// These belong to the detector's Run.

	epoch     int64         // of its broker's registration; -1 if it has none
	condemned bool          // the controller was told that it is dead
	told      time.Duration // when, on the detector's clock

	mu          sync.Mutex         // guards what follows
	renewed     int                // how often its broker has registered anew; what earlier probes find does not count
	quiet       time.Duration      // how long nothing was heard of it while this node listened; 0 unless overdue
	overdue     bool               // a probe has been unanswered for overdueAfter
	missed      time.Time          // when that was noticed
	refused     bool               // nobody, or somebody else, was found at its address
	met         bool               // it has answered
	incarnation wire.UUID          // the process that answered last
	first       wire.UUID          // the process that answered first in this reign; zero before
	cancel      context.CancelFunc // takes back the latest verdict; may be nil
}

// health is what is known about a node.
type health int8

const (
	unknown health = iota
	healthy
	refused
	replaced
	silent
)

// dead reports whether the node was given up.
func (h health) dead() bool { return h >= refused }

// String returns the reason for which a node was given up.
func (h health) String() string {
	return [...]string{"unknown", "it answers", "its port is closed", "its process has been replaced", "it does not answer"}[h]
}

// health returns what is known about the node. incarnation is the process that it must be; zero means the one that
// answered first in this reign.
func (w *watch) health(incarnation wire.UUID) health {
	w.mu.Lock()
	defer w.mu.Unlock()
	if incarnation.IsZero() {
		incarnation = w.first
	}
	switch {
	case w.refused:
		return refused
	case w.met && w.incarnation != incarnation:
		return replaced
	case w.quiet >= giveUpAfter:
		return silent
	case w.met:
		return healthy
	}
	return unknown
}

// listened adds to the time during which the node could have been heard.
func (w *watch) listened(now time.Time, passed time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.overdue {
		w.quiet += min(passed, now.Sub(w.missed))
	}
}

// miss notes that an answer is overdue, after the node has been silent for some time. It reports whether that is news.
func (w *watch) miss(silence time.Duration) (news bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.overdue {
		return false
	}
	w.overdue, w.missed, w.quiet = true, time.Now(), silence
	return true
}

// isOverdue reports whether the node has not answered in time, and not since.
func (w *watch) isOverdue() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.overdue
}

// registration identifies what a probe that starts now is about.
func (w *watch) registration() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.renewed
}

// answered notes an answer of the node, and reports whether that is news.
func (w *watch) answered(registration int, incarnation wire.UUID) (news bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if registration != w.renewed {
		return false
	}
	news = !w.met || w.refused || w.overdue || w.incarnation != incarnation
	w.quiet = 0
	w.overdue = false
	w.refused = false
	w.met = true
	w.incarnation = incarnation
	if w.first.IsZero() {
		w.first = incarnation
	}
	if w.cancel != nil {
		w.cancel()
		w.cancel = nil
	}
	return news
}

// refuse notes that the node is not at its address, and reports whether that is news.
func (w *watch) refuse(registration int) (news bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if registration != w.renewed {
		return false
	}
	news = !w.refused
	w.refused = true
	return news
}

// renew forgets what was known, because the node's broker has registered anew.
func (w *watch) renew() {
	w.mu.Lock()
	w.renewed++
	w.quiet = 0
	w.overdue = false
	w.refused = false
	w.met = false
	w.first = wire.UUID{}
	w.mu.Unlock()
	w.condemned = false
	w.probe()
}

// crowned begins another reign. The node gets some time to answer.
func (w *watch) crowned(answer time.Duration) {
	w.mu.Lock()
	w.quiet = min(w.quiet, giveUpAfter-answer)
	w.first = w.incarnation
	w.mu.Unlock()
	w.condemned = false
	w.probe()
}

// probe asks for a probe at once.
func (w *watch) probe() { cadence.Wake(w.hurry) }

// pardon sets what takes back a verdict once the node answers. It replaces the one before.
func (w *watch) pardon(cancel context.CancelFunc) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cancel != nil {
		w.cancel()
	}
	w.cancel = cancel
}
