package team

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/auth"
)

// Meters are the meters of all teams on one broker. Lookups take no lock and do not allocate. Nil and the zero value have none.
type Meters struct {
	byName  atomic.Pointer[map[string]*Meter]
	byGroup [Directions]atomic.Pointer[map[string]rankedMeter]
}

// rankedMeter is the meter of a team, with the team's place among all. The lowest rate comes first.
type rankedMeter struct {
	meter *Meter
	rank  int
}

// Set replaces the meters. The map must not change afterwards.
func (ms *Meters) Set(byName map[string]*Meter) { ms.byName.Store(&byName) }

// SetGroups reads the groups of the teams from an image. Call it after Set.
func (ms *Meters) SetGroups(image *metadata.Image) {
	for d := range Directions {
		rate := func(t Team) float64 { return cmp.Or(t.Rate(d), math.Inf(1)) }
		teams := All(image)
		slices.SortStableFunc(teams, func(a, b Team) int { return cmp.Compare(rate(a), rate(b)) })

		byGroup := map[string]rankedMeter{}
		for rank, t := range slices.Backward(teams) {
			for _, group := range t.Groups(image) {
				byGroup[group] = rankedMeter{meter: ms.OfUser(t.Name), rank: rank}
			}
		}
		ms.byGroup[d].Store(&byGroup)
	}
}

// OfMember returns the meter that counts a subject's traffic, or nil. For a member of several teams it is the one with
// the lowest rate, so that joining another team lifts no limit.
func (ms *Meters) OfMember(who auth.Subject, d Direction) *Meter {
	if own := ms.OfUser(who.Name); own != nil || ms == nil {
		return own
	}

	byGroup := ms.byGroup[d].Load()
	if byGroup == nil {
		return nil
	}

	lowest := rankedMeter{rank: math.MaxInt}
	for _, group := range who.Groups {
		if m, ok := (*byGroup)[group]; ok && m.rank < lowest.rank {
			lowest = m
		}
	}
	return lowest.meter
}

// OfUser returns the meter of the team that logs in as a user, or nil.
func (ms *Meters) OfUser(name string) *Meter {
	return ms.all()[name]
}

// OfTopic returns the meter of the team that a topic belongs to, or nil.
func (ms *Meters) OfTopic(topic string) *Meter {
	byName := ms.all()
	if len(byName) == 0 {
		return nil
	}

	find := func(name string) (*Meter, bool) {
		m, ok := byName[name]
		return m, ok
	}
	meter, _ := ownerOf(topic, find, func(m *Meter) bool { return m.ownsLetters.Load() })
	return meter
}

func (ms *Meters) all() map[string]*Meter {
	if ms == nil {
		return nil
	}
	if byName := ms.byName.Load(); byName != nil {
		return *byName
	}
	return nil
}

// Meter counts what a team uses of one broker, and enforces its limits there.
type Meter struct {
	// Buckets throttle the team's members.
	Buckets [Directions]Bucket

	origin   time.Time
	wake     func()
	activity atomic.Int32
	resting  atomic.Bool // the shares are not from a recent report
	refusal  atomic.Pointer[error]
	refused  atomic.Int64

	ownsLetters atomic.Bool
}

// The values of Meter.activity.
const (
	idle    = iota // the next use calls wake
	watched        // Busy will be called again soon
	touched        // there was traffic since its last call
)

// NewMeter returns a meter without limits. It calls wake when the team becomes busy; wake must not wait.
func NewMeter(now time.Time, wake func()) *Meter {
	m := &Meter{origin: now.Add(-burst), wake: wake}
	m.resting.Store(true)
	for d := range m.Buckets {
		m.Buckets[d].meter = m
	}
	return m
}

// SetOwnsLetters says whether the team is among the LetterOwners, and reports whether that has changed.
func (m *Meter) SetOwnsLetters(owns bool) (changed bool) { return m.ownsLetters.Swap(owns) != owns }

// Admit returns an error if the team's topics take no more records.
func (m *Meter) Admit() error {
	m.Touch()
	err := m.refusal.Load()
	if err == nil {
		return nil
	}
	m.refused.Add(1)
	return *err
}

// Refuse makes Admit return err, which may be nil.
func (m *Meter) Refuse(err error) {
	if err == nil {
		m.refusal.Store(nil)
		return
	}
	m.refusal.Store(&err)
}

// Refusing reports whether Admit returns an error.
func (m *Meter) Refusing() bool { return m.refusal.Load() != nil }

// Refused returns how often it has.
func (m *Meter) Refused() int64 { return m.refused.Load() }

// Busy reports whether there was traffic since its last call. After true, the caller must call it again within ReportInterval.
func (m *Meter) Busy() bool {
	if m.activity.CompareAndSwap(watched, idle) {
		return false
	}
	return m.activity.CompareAndSwap(touched, watched)
}

// SetResting says whether reports on the team have stopped because it is idle. Its first waits after that are short.
func (m *Meter) SetResting(resting bool) { m.resting.Store(resting) }

// Touch notes traffic. Admit and the buckets do so themselves.
func (m *Meter) Touch() {
	if m.activity.Load() != touched && m.activity.Swap(touched) == idle {
		m.wake()
	}
}

func (m *Meter) clock(now time.Time) time.Duration { return now.Sub(m.origin) }
