package commitlog

import (
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// A directory that nobody writes to is dormant: Dir.maintain then comes every dormantInterval instead of every second.
const (
	dormantInterval = 10 * time.Second
	// dormantAfter is how many rounds without a write come first. lookForFiles needs them.
	dormantAfter = 3
)

// The values of activity.state.
const (
	used    int32 = iota // since the last round of maintain
	unused               // since that round
	dormant              // and maintain has to be woken
)

// activity tells Dir.maintain whether a directory is in use.
type activity struct {
	// state is set to used by anybody. Only maintain makes it unused, and then dormant.
	state atomic.Int32
	// wake gets a value whenever state leaves dormant.
	wake chan struct{}
	// idleRounds counts the rounds since the last one that found the directory used. It belongs to maintain.
	idleRounds int
}

// note notes that there is work for the next round of maintain, and reports whether the directory was dormant.
func (a *activity) note() (wasDormant bool) {
	if a.state.Load() == used { // all logs share the cache line
		return false
	}

	wasDormant = a.state.Swap(used) == dormant
	if wasDormant {
		cadence.Wake(a.wake)
	}
	return wasDormant
}

// endRound reports whether the directory is dormant after a round of maintain. hasWork reports whether something is left for the
// next one. It is called after state has become unused, so work that it misses keeps the directory awake through note.
func (a *activity) endRound(hasWork func() bool) bool {
	if a.state.CompareAndSwap(used, unused) {
		a.idleRounds = 0
	}
	a.idleRounds++

	if a.idleRounds <= dormantAfter || hasWork() {
		return false
	}
	return a.state.CompareAndSwap(unused, dormant) || a.state.Load() == dormant
}
