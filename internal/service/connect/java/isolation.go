package java

import (
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/service/connect/store"
)

const (
	// crashesToConvict keeps an accident or two from costing a connector anything. The search begins with the second.
	crashesToConvict = 3
	// maxHints limits the connectors that are tried alone. With a leak, each crash may point to another victim.
	maxHints = 2
	// calmTime is how long the JVMs must run before a crash is forgotten. If crashes are rarer, all connectors make
	// progress between them, and a search would halt them for longer than the crashes do.
	calmTime = 5 * time.Minute
)

// isolation is the search for a connector that keeps ending the JVMs, and its results. All workers share it.
//
// What a JVM says as it ends is only a hint: any thread may be the one that finds the memory full, and Runtime.halt
// leaves no trace. So the verdict comes from trials. Some suspects run while the others wait. A crash narrows the search
// to those that ran, and a probation without one clears them. A connector is guilty if it is the only suspect that ran.
//
// Its methods return the next state, and do not change the maps and slices of this one.
type isolation struct {
	// Step changes with every other field.
	Step int `json:"step"`
	// Crashes counts the recent crashes.
	Crashes int `json:"crashes,omitempty"`
	// Probation is how long the suspects must run to be cleared. It is zero unless a search is under way.
	Probation time.Duration `json:"probation_ns,omitempty"`
	// Waiting are the connectors that are held back, in the order of their trials. Cleared are those that have passed
	// theirs, and run on. Every other connector that is not guilty is on trial.
	Waiting []string `json:"waiting,omitempty"`
	Cleared []string `json:"cleared,omitempty"`
	// Suspects is how many at the front of Waiting may have caused the last crash.
	Suspects int `json:"suspects,omitempty"`
	// Hints are the connectors that have been tried alone because a crash pointed to them.
	Hints []string `json:"hints,omitempty"`
	// Retrial says that a last suspect has been tried alone. That happens once, so that the search ends.
	Retrial bool `json:"retrial,omitempty"`
	// Guilty are held back until a user acts.
	Guilty map[string]verdict `json:"guilty,omitempty"`
}

// verdict describes a guilty connector at its last crash.
type verdict struct {
	Reason    string        `json:"reason"`
	Target    store.Target  `json:"target"`
	Tasks     int           `json:"tasks"`
	Probation time.Duration `json:"probation_ns"`
}

// crash is an end of a JVM that a connector may have caused.
type crash struct {
	reason    string
	ran       map[string]bool // the connectors that have had a job in it
	hint      string          // the connector that it points to, or ""
	probation time.Duration   // is enough for it to happen again
}

// holds reports whether a connector is kept from running.
func (s isolation) holds(name string) bool {
	_, isGuilty := s.Guilty[name]
	return isGuilty || slices.Contains(s.Waiting, name)
}

// apply returns a connector as Java's workers should have it. A paused one would keep its tasks, and their memory.
func (s isolation) apply(c store.Connector) store.Connector {
	if s.holds(c.Name) {
		c.Target = store.Stopped
	}

	return c
}

// afterCrash narrows the search, or ends it with a verdict. copies are the connectors of Java's workers.
func (s isolation) afterCrash(c crash, copies store.Snapshot) isolation {
	running := s.running(copies)
	ran := slices.DeleteFunc(slices.Clone(running), func(name string) bool { return !c.ran[name] })
	if len(ran) == 0 {
		return s
	}

	s.Step++
	s.Crashes++
	if s.Crashes == 1 {
		return s
	}
	s.Probation = max(s.Probation, c.probation)

	suspects := without(ran, s.Cleared...)
	if len(suspects) == 0 { // one has been cleared too early
		s.Cleared = nil
		suspects = ran
	}

	hasHint := slices.Contains(ran, c.hint)
	isLast := len(suspects) == 1 && s.Crashes >= crashesToConvict
	trial := firstHalf(suspects)

	switch {
	case isLast && (!hasHint || c.hint == suspects[0]):
		return s.convict(copies[suspects[0]], c.reason)
	case hasHint && !slices.Contains(s.Hints, c.hint) && len(s.Hints) < maxHints:
		trial = []string{c.hint}
		s.Hints = slices.Concat(s.Hints, trial)
		s.Cleared = without(s.Cleared, c.hint)
	case isLast && !s.Retrial:
		// The crash points to a cleared connector, which is a victim or has passed by luck. A trial alone tells which.
		s.Retrial = true
		s.Cleared = nil
	case isLast:
		return s.convict(copies[suspects[0]], c.reason)
	}

	// The connectors of other JVMs wait too. Otherwise they would move into the next JVM, and be suspects again.
	others := without(without(running, suspects...), s.Cleared...)
	s.Waiting = without(slices.Concat(suspects, s.Waiting, others), trial...)
	s.Suspects = len(without(suspects, trial...))
	return s
}

// convict ends the search. One crash stays counted, so that a second guilty connector is found sooner.
func (s isolation) convict(c store.Connector, reason string) isolation {
	guilty := map[string]verdict{c.Name: {Reason: reason, Target: c.Target, Tasks: len(c.Tasks), Probation: s.Probation}}
	maps.Copy(guilty, s.Guilty)

	return isolation{Step: s.Step, Crashes: 1, Guilty: guilty}
}

// afterCalm returns the state once the JVMs have run with this one for some time.
func (s isolation) afterCalm(calm time.Duration, copies store.Snapshot) isolation {
	switch {
	case s.Probation == 0 && s.Crashes > 0 && calm >= calmTime:
		s.Crashes = 0
	case s.Probation == 0 || calm < s.Probation:
		return s
	case len(s.Waiting) == 0:
		s = isolation{Step: s.Step, Crashes: 1, Guilty: s.Guilty}
	default:
		s.Cleared = s.running(copies)
		next := firstHalf(s.Waiting)
		if s.Suspects > 0 && s.Suspects < len(s.Waiting) {
			next = firstHalf(s.Waiting[:s.Suspects])
		}

		s.Suspects = max(s.Suspects-len(next), 0)
		s.Waiting = s.Waiting[len(next):]
	}

	s.Step++
	return s
}

// afterChange releases a guilty connector that a user has changed, paused, stopped or deleted. wanted is the connector as
// Klamm's config topic has it, or zero.
func (s isolation) afterChange(name string, wanted store.Connector, copies store.Snapshot) isolation {
	v, isGuilty := s.Guilty[name]
	if isGuilty && (!belongsInJava(wanted) || wanted.Target != v.Target || !maps.Equal(wanted.Config, copies[name].Config)) {
		return s.release(name, copies)
	}

	return s
}

// release gives a guilty connector another trial. If it is the only suspect, it costs the others one more crash at most.
func (s isolation) release(name string, copies store.Snapshot) isolation {
	v, isGuilty := s.Guilty[name]
	if !isGuilty {
		return s
	}

	if s.Probation == 0 {
		s.Crashes = crashesToConvict - 1
		s.Cleared = s.running(copies)
	}

	s.Step++
	s.Probation = max(s.Probation, v.Probation)
	s.Guilty = maps.Clone(s.Guilty)
	delete(s.Guilty, name)
	return s
}

func (s isolation) running(copies store.Snapshot) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(copies)), func(name string) bool {
		return copies[name].Target == store.Stopped || s.holds(name)
	})
}

func firstHalf(names []string) []string { return names[:(len(names)+1)/2] }

func without(names []string, removed ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(removed, name) })
}
