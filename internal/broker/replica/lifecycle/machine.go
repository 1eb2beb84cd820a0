// Package lifecycle is the machine for the life of one replica: whether it follows, leads, is being restored, or waits for
// the disk, and what may happen to it next. Package replica hosts it, and has the diagram in its DESIGN.md.
package lifecycle

import (
	"fmt"

	"github.com/klamm/klamm/internal/broker/isr"
)

// transitions has the next state for each event that a state allows.
var transitions = [numStates]map[Event]State{
	Opening: {Open: Following},

	Following:  {Follow: Following, Lead: Leading, Elect: Unsettled, Refuse: Diverged, Truncate: Truncating, Restore: Filling},
	Diverged:   {Follow: Following, Lead: Leading, Elect: Unsettled, Truncate: Truncating, Restore: Filling},
	Truncating: {Resume: Following, Restore: Emptying},

	Leading:        {Follow: Following, Lead: Leading, Elect: Unsettled, Freeze: Frozen, Skip: Skipping, Restore: Filling},
	Skipping:       {Resume: Leading, Restore: Emptying},
	SkippingFrozen: {Resume: Frozen, Thaw: Skipping, Restore: Emptying},
	Frozen: {
		Follow: Following, Lead: Frozen, Elect: Unsettled, Freeze: Frozen, Thaw: Leading, Skip: SkippingFrozen, Restore: Filling,
	},

	Unsettled: {Follow: Following, Lead: Leading, Elect: Unsettled, Settle: Settling, Restore: FillingElected},
	Settling:  {Resume: Unsettled, Restore: EmptyingElected},

	Filling:         {Follow: Filling, Elect: FillingElected, Empty: Emptying, Restored: Following},
	FillingElected:  {Follow: Filling, Elect: FillingElected, Empty: EmptyingElected, Restored: Unsettled},
	Emptying:        {Resume: Filling, Restored: Truncating},
	EmptyingElected: {Resume: FillingElected, Restored: Settling},

	Closed: {Resume: Closed}, // a truncation may outlast the replica
}

// Machine is the state of a replica, and the decisions of the controller that it could not apply yet. The zero value is
// in the state Opening. It is not safe for concurrent use.
type Machine struct {
	state State
	// elected has made this broker the leader. It is set by Elect, and counts while the state is Elected.
	elected *isr.Partition
	// postponed is the latest decision that has arrived during a truncation. It is nil unless the state is Busy.
	postponed *isr.Partition
}

// State returns the current state.
func (m *Machine) State() State { return m.state }

// Try applies an event, and reports whether the state allows it. Otherwise nothing changes. Elect and Resume carry a
// decision, so they have their own methods.
func (m *Machine) Try(e Event) bool {
	next, ok := m.state.after(e)
	if !ok {
		return false
	}

	m.state = next
	switch e {
	case Settle:
		m.postponed = m.elected
	case Close:
		m.postponed = nil
	}
	return true
}

// Apply is Try for an event that the caller knows to be allowed. It panics if it is not.
func (m *Machine) Apply(e Event) {
	if !m.Try(e) {
		panic(fmt.Sprintf("lifecycle: event %s in state %s", e, m.state))
	}
}

// Elect applies the event Elect, and keeps the decision until the replica can lead.
func (m *Machine) Elect(d isr.Partition) {
	m.Apply(Elect)
	m.elected = &d
}

// ElectedIn returns the leader epoch in which the replica waits to lead. ok is false unless the state is Elected.
func (m *Machine) ElectedIn() (epoch int32, ok bool) {
	if !m.state.Elected() {
		return -1, false
	}
	return m.elected.LeaderEpoch, true
}

// Admit reports whether a decision of the controller can be applied now. During a truncation it keeps the decision for
// Resume instead, so that a replica never leads with a log that is still losing records. A closed replica drops it.
func (m *Machine) Admit(d isr.Partition) bool {
	if m.state.Busy() {
		m.postponed = new(d) // with &d, every call would allocate
		return false
	}
	return m.state != Closed
}

// Resume applies the event Resume, and returns the decision that the caller has to apply next, or nil.
func (m *Machine) Resume() *isr.Partition {
	m.Apply(Resume)

	d := m.postponed
	m.postponed = nil
	return d
}

// after returns the state that follows an event. Close is allowed in every state.
func (s State) after(e Event) (next State, ok bool) {
	if e == Close {
		return Closed, true
	}
	next, ok = transitions[s][e]
	return next, ok
}
