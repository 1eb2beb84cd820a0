// Package handover decides the steps that move a topic's clients from one cluster to the other: promotion, failover and reversal.
//
// It has no clock, and sends no request. The caller describes the topics, asks an Attempt for the next Action, carries that out,
// and asks again. The first failure ends the attempt. All that must outlast a failure or a crash is in the topics' records, so
// the next attempt begins anew from those, and every action can be repeated.
//
// Start reading at handover.go and action.go, and then at promotion.go, failover.go or reversal.go.
package handover

import (
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
)

// Machine decides the steps of one mirror. One goroutine may use it and its attempts.
type Machine struct {
	mirror  string
	standby bool

	// idle has since when the original of each promoting topic has had its ends. A topic is in it once its copy is flagged.
	idle map[string]idleSince
	// lockedAt is when a reversal has made each old original read-only.
	lockedAt map[string]time.Time
}

// New returns the machine of a mirror. standby says whether its topics may have a standby's cut and keys.
func New(mirror string, standby bool) *Machine {
	return &Machine{mirror: mirror, standby: standby, idle: map[string]idleSince{}, lockedAt: map[string]time.Time{}}
}

// Observation is what a poll has found of one topic in both clusters. A failover needs only Stopped.
type Observation struct {
	// At is just before the ends were read.
	At             time.Time
	Original, Copy Presence
	// Partitions are the original's, if it exists.
	Partitions []Partition
	// Lacking says which old records the copy lacks, or is "".
	Lacking string
	// Stopped says that the copy has stopped following the original.
	Stopped bool
}

// Presence says whether a cluster has the topic that the record names. If both fields are zero, that is not known.
type Presence struct {
	Exists bool
	// Loss says how the topic was lost, as in "was deleted".
	Loss string
}

// Partition has offsets of the original. Each is -1 if a leader has not answered.
type Partition struct {
	// End is the high watermark, and Stable the last stable offset.
	End, Stable int64
	// Copied is how far the copy reaches.
	Copied int64
}

func (p Partition) answered() bool { return p.End >= 0 && p.Stable >= 0 }

// batch identifies the topics that take a step together.
type batch struct {
	phase    mirrors.Phase
	reversed bool
	// command is set for promotions, because an application's topics must move together.
	command string
	// truncates is set for reversals whose old originals must be truncated first.
	truncates bool
}

// Attempts returns an attempt for each batch of the observed topics that has a step to take. They share topics, which the caller
// updates when it carries out Store.
func (m *Machine) Attempts(topics map[string]*mirrors.Topic, observed map[string]Observation) (attempts []*Attempt) {
	isOver := func(name string, phase mirrors.Phase) bool { return topics[name] == nil || topics[name].Phase != phase }
	maps.DeleteFunc(m.idle, func(name string, _ idleSince) bool { return isOver(name, mirrors.Promoting) })
	maps.DeleteFunc(m.lockedAt, func(name string, _ time.Time) bool { return isOver(name, mirrors.Reversing) })

	batches := map[batch]*Attempt{}
	for _, name := range slices.Sorted(maps.Keys(observed)) {
		b, isDue := m.batchOf(topics[name], observed[name])
		if !isDue {
			continue
		}

		if batches[b] == nil {
			batches[b] = &Attempt{
				Waiting:  map[string]string{},
				machine:  m,
				batch:    b,
				topics:   topics,
				observed: observed,
				issued:   map[Verb]bool{},
			}
			attempts = append(attempts, batches[b])
		}
		batches[b].names = append(batches[b].names, name)
	}
	return attempts
}

func (m *Machine) batchOf(t *mirrors.Topic, o Observation) (b batch, isDue bool) {
	b = batch{phase: t.Phase, reversed: t.Reversed}
	switch t.Phase {
	case mirrors.Promoting:
		b.command = t.Command
		return b, !o.Stopped || t.Cut != nil
	case mirrors.Reversing:
		b.truncates = m.standby && goesOnAfterFailover(t.Cut, o)
		return b, true
	case mirrors.Copying:
		return b, t.Flagged // its promotion was cancelled
	default:
		return b, t.Phase == mirrors.FailingOver
	}
}

// Attempt takes one batch of topics as far as it can go now.
type Attempt struct {
	// Results are set by the caller, as the Verb of each action says.
	Results Results
	// Waiting says why each topic has not finished its step, once the attempt has ended.
	Waiting map[string]string

	machine  *Machine
	batch    batch
	topics   map[string]*mirrors.Topic
	observed map[string]Observation
	// names are the sorted topics that still take part.
	names []string
	// issued has the verbs that Next has returned. They have succeeded, because a failure ends the attempt.
	issued map[Verb]bool
	// remedy is added to the reason of a failure.
	remedy string
}

// ChangesSource reports whether the actions change the mirror's source, and not its home. A reversal changes the cluster that
// has the originals, and every other step the one with the copies.
func (a *Attempt) ChangesSource() bool {
	return a.batch.reversed != (a.batch.phase == mirrors.Reversing)
}

// Next returns what to do next, or false once the attempt has ended.
func (a *Attempt) Next(now time.Time) (Action, bool) {
	for {
		a.names = a.where(func(name string, t *mirrors.Topic) bool {
			return a.Waiting[name] == "" && t != nil && t.Phase == a.batch.phase
		})
		if len(a.names) == 0 {
			return Action{}, false
		}

		// An action without topics has nothing to do, but counts as issued. So each turn of the loop gets further.
		if action := a.decide(now); len(action.Topics) > 0 {
			return action, true
		}
	}
}

func (a *Attempt) decide(now time.Time) Action {
	switch {
	case a.batch.phase == mirrors.Promoting:
		return a.promote(now)
	case a.batch.phase == mirrors.FailingOver:
		return a.failOver(now)
	case a.batch.truncates:
		return a.truncateOriginals()
	case a.batch.phase == mirrors.Reversing:
		return a.reverse(now)
	default:
		return a.cancelPromotion()
	}
}

// Fail reports that the latest action has failed, which ends the attempt.
func (a *Attempt) Fail(reason string) { a.wait(reason + a.remedy) }

// FailTopic reports that the latest action has failed for one topic of a reversal. The others continue.
func (a *Attempt) FailTopic(name, reason string) { a.Waiting[name] = reason }

// wait ends the attempt. Topics that have a reason of their own keep it.
func (a *Attempt) wait(reason string) Action {
	for _, name := range a.names {
		if a.Waiting[name] == "" {
			a.Waiting[name] = reason
		}
	}
	return Action{}
}

// isDue reports true the first time that it is called with a verb. The caller then returns an action with that verb.
func (a *Attempt) isDue(verb Verb) bool {
	wasIssued := a.issued[verb]
	a.issued[verb] = true
	return !wasIssued
}

// where returns the attempt's topics that meet a condition.
func (a *Attempt) where(wanted func(name string, t *mirrors.Topic) bool) []string {
	return slices.DeleteFunc(slices.Clone(a.names), func(name string) bool { return !wanted(name, a.topics[name]) })
}

// keepsOffsets reports whether a topic's copy is a mirror topic.
func keepsOffsets(_ string, t *mirrors.Topic) bool { return t.Producer == nil }

func lacksCut(_ string, t *mirrors.Topic) bool { return t.Cut == nil }

// store returns the action that changes the records of some topics. change gets a shallow copy.
func (a *Attempt) store(names []string, change func(name string, t *mirrors.Topic)) Action {
	records := map[string]*mirrors.Topic{}
	for _, name := range names {
		records[name] = new(*a.topics[name])
		change(name, records[name])
	}
	return Action{Verb: Store, Topics: names, Records: records}
}

func setFlagged(_ string, t *mirrors.Topic) { t.Flagged = true }
