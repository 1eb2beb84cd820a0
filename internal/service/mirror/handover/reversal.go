package handover

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
)

// lockDelay is how long the leaders get to learn that a topic is read-only, before its ends count.
const lockDelay = 500 * time.Millisecond

// Refuse takes a reversal or a resync back, and notes why in the topic's record.
func Refuse(name string, t *mirrors.Topic, what, try string) {
	t.Refusal = &mirrors.Note{Kind: "topic", Name: name, What: what, Try: try, Problem: true}
	t.Phase = mirrors.Copying
	if t.Cut != nil {
		t.Phase = mirrors.Promoted
	}
}

// FencesOriginal reports whether a promoted topic's old original has to stay read-only, because a standby has taken over from
// it. It may end with open transactions, whose markers come from its successor.
func (m *Machine) FencesOriginal(t *mirrors.Topic) bool { return m.standby && t.Cut.Failover }

// reverse turns the old originals of promoted topics into their copies.
//
// A producer may write to an old original until its leaders know that it is read-only. So the record changes only after a poll
// that has come some time after the lock, and has still found the ends of the promotion.
func (a *Attempt) reverse(now time.Time) Action {
	if a.isDue(ReadFeatures) {
		return Action{Verb: ReadFeatures, Topics: a.names}
	}

	if refusals := a.checkReversals(); len(refusals) > 0 {
		return a.refuse(refusals)
	}
	if a.names = a.where(a.isNotWaiting); len(a.names) == 0 {
		return Action{}
	}

	if a.Results.KeepsOffsets {
		if action, isDue := a.lockOriginals(now); isDue {
			return action
		}
	} else if a.isDue(NewProducers) {
		return Action{Verb: NewProducers, Topics: a.names}
	}

	return a.store(a.where(a.isNotWaiting), a.beginNextRound)
}

func (a *Attempt) isNotWaiting(name string, _ *mirrors.Topic) bool { return a.Waiting[name] == "" }

// lockOriginals reports false once the topics are locked. Those whose ends were read too early wait.
func (a *Attempt) lockOriginals(now time.Time) (action Action, isDue bool) {
	lockedAt := a.machine.lockedAt
	unlocked := a.where(func(name string, _ *mirrors.Topic) bool { return lockedAt[name].IsZero() })

	// The record comes before the key, so that a refusal knows that there may be a key to remove.
	if unmarked := a.where(func(_ string, t *mirrors.Topic) bool { return !t.Flagged }); len(unmarked) > 0 {
		return a.store(unmarked, setFlagged), true
	}
	if a.isDue(Lock) {
		return Action{Verb: Lock, Topics: unlocked}, true
	}

	for _, name := range unlocked {
		lockedAt[name] = now
	}
	for _, name := range a.names {
		if a.observed[name].At.Sub(lockedAt[name]) < lockDelay {
			a.Waiting[name] = "the old topic is being made read-only"
		}
	}
	return Action{}, false
}

func (a *Attempt) beginNextRound(name string, t *mirrors.Topic) {
	cut := t.Cut
	*t = mirrors.Topic{
		Phase:     mirrors.Copying,
		Reversed:  !t.Reversed,
		Round:     t.Round + 1,
		SourceID:  t.SourceID,
		HomeID:    t.HomeID,
		FormerIDs: t.FormerIDs,
		Since:     cut.At,
		SideTopic: t.SideTopic,
	}

	if !a.Results.KeepsOffsets {
		t.Producer = &mirrors.Producer{ID: a.Results.Producers[name], Starts: cut.Original, From: cut.Copy}
	}
}

// refusal says why a reversal is taken back.
type refusal struct{ what, try string }

// checkReversals returns the topics that cannot be reversed. Those for which that is not known yet wait.
func (a *Attempt) checkReversals() map[string]refusal {
	refusals := map[string]refusal{}
	for _, name := range a.names {
		if loss := a.observed[name].Copy.Loss; loss != "" {
			refusals[name] = refusal{what: "the promoted topic " + loss}
			continue
		}

		switch difference, unknown := a.compareOriginal(name); {
		case unknown != "":
			a.Waiting[name] = unknown
		case difference != "":
			refusals[name] = a.cannotFollow(name, difference)
		}
	}
	return refusals
}

// compareOriginal says how an old original differs from what was promoted, or why that is not known.
func (a *Attempt) compareOriginal(name string) (difference, unknown string) {
	t, o := a.topics[name], a.observed[name]
	switch {
	case o.Original.Loss != "":
		return "it " + o.Original.Loss, ""
	case !o.Original.Exists || !o.Copy.Exists:
		return "", "the topic cannot be described"
	case len(o.Partitions) != len(t.Cut.Original):
		return fmt.Sprintf("it has %d partitions, and had %d at the promotion", len(o.Partitions), len(t.Cut.Original)), ""
	}

	// Whether a truncation can remove a difference depends on all partitions, so none counts while another is silent.
	if index := slices.IndexFunc(o.Partitions, func(p Partition) bool { return !p.answered() }); index >= 0 {
		return "", fmt.Sprintf("partition %d of the old topic does not answer", index)
	}

	for index, p := range o.Partitions {
		switch promoted, copied := t.Cut.Original[index], t.Cut.Copy[index]; {
		case p.End != promoted:
			return fmt.Sprintf("partition %d ends at offset %d, but was promoted at %d", index, p.End, promoted), ""
		case p.Stable < p.End && !a.machine.FencesOriginal(t):
			return fmt.Sprintf("partition %d has an open transaction from offset %d", index, p.Stable), ""
		case a.Results.KeepsOffsets && promoted != copied:
			const format = "partition %d was promoted at offset %d, which is %d in the other cluster"
			return fmt.Sprintf(format, index, promoted, copied), ""
		}
	}

	if t.Cut.Diverged {
		return "it had changed its history before the failover", ""
	}
	return "", ""
}

func (a *Attempt) cannotFollow(name, why string) refusal {
	return refusal{
		what: "the old topic cannot follow: " + why,
		try:  fmt.Sprintf("save what it has beyond that, then run klamm mirror resync %s %s to replace it", a.machine.mirror, name),
	}
}

// refuse takes some reversals back. It first removes the locks that they may have set, because no record remembers those later.
func (a *Attempt) refuse(refusals map[string]refusal) Action {
	if a.isDue(Unlock) {
		return Action{Verb: Unlock, Topics: a.where(func(name string, t *mirrors.Topic) bool {
			_, isRefused := refusals[name]
			return isRefused && a.Results.KeepsOffsets && t.Flagged && !a.machine.FencesOriginal(t)
		})}
	}

	return a.store(slices.Sorted(maps.Keys(refusals)), func(name string, t *mirrors.Topic) {
		Refuse(name, t, refusals[name].what, refusals[name].try)
	})
}
