package team

import (
	"sync/atomic"
	"time"
)

// Meters are the meters of all teams on one broker. Lookups take no lock and do not allocate. Nil and the zero value have none.
type Meters struct {
	byName atomic.Pointer[map[string]*Meter]
}

// Set replaces the meters. The map must not change afterwards.
func (ms *Meters) Set(byName map[string]*Meter) { ms.byName.Store(&byName) }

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

	meter, _ := ownerOf(topic, func(name string) (*Meter, bool) {
		m, ok := byName[name]
		return m, ok
	})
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
	// Buckets throttle the team's user.
	Buckets [Directions]Bucket

	origin   time.Time
	wake     func()
	activity atomic.Int32
	resting  atomic.Bool // the shares are not from a recent report
	refusal  atomic.Pointer[error]
	refused  atomic.Int64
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
