package engine

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/streams/internal/eventtime"
)

const (
	// tickInterval is how often the wall clock acts on tasks.
	tickInterval = 50 * time.Millisecond
	// After restTicks ticks at which a session had nothing to do, they come only every restInterval.
	restTicks    = 40
	restInterval = eventtime.MaxPollDelay * time.Millisecond
)

// pace is a session's ticker. It slows down while the session rests, so that a process can have many idle ones.
type pace struct {
	*time.Ticker
	rested int // ticks in a row, up to restTicks
}

func newPace() *pace { return &pace{Ticker: time.NewTicker(tickInterval)} }

// note counts a tick.
func (p *pace) note(resting bool) {
	if !resting {
		p.hurry()
		return
	}

	p.rested = min(p.rested+1, restTicks)
	if p.rested == restTicks {
		// All resting sessions tick at the same instants, and so wake the process only once.
		p.Reset(cadence.Stagger(restInterval, restInterval))
	}
}

// hurry returns to the full pace.
func (p *pace) hurry() {
	if p.rested == restTicks {
		p.Reset(tickInterval)
	}
	p.rested = 0
}

// isResting reports whether only new records or a new assignment can give the session work.
func (s *session) isResting() bool {
	return !s.in.o.Bounded && s.time.poller.IsResting(s.time.tasks) && !slices.ContainsFunc(s.active, func(sl *slot) bool {
		return sl.task.Changed() || sl.task.UsesWallClock()
	})
}
