package handover

import (
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
)

// failOver makes the copies writable without a request to their originals.
//
// The cut is stored before that, because the leaders abort the open transactions as soon as the topics are writable. Nobody could
// then tell where the copies had ended.
func (a *Attempt) failOver(now time.Time) Action {
	if action, isDue := a.returnToCut(now); isDue {
		return action
	}

	uncut := a.where(lacksCut)
	switch {
	case a.isDue(ReadCopies):
		return Action{Verb: ReadCopies, Topics: uncut}
	case len(uncut) > 0:
		return a.store(uncut, func(name string, t *mirrors.Topic) {
			t.Cut = a.newFailoverCut(name, now)
			t.Cut.Original = a.Results.OriginalEnds[name]
			t.Cut.Copy = a.Results.Ends[name]
			t.Cut.Aborted = a.Results.Open[name]
		})
	case a.isDue(Unlock):
		return Action{Verb: Unlock, Topics: a.where(keepsOffsets)}
	case a.isDue(FenceProducers):
		return Action{Verb: FenceProducers, Topics: a.where(func(_ string, t *mirrors.Topic) bool { return t.Producer != nil })}
	}

	return a.store(a.names, func(_ string, t *mirrors.Topic) {
		t.Phase = mirrors.Promoted
		t.Flagged = false
		t.Stop = ""
	})
}

func (a *Attempt) newFailoverCut(name string, now time.Time) *mirrors.Cut {
	return &mirrors.Cut{At: now.UTC(), Failover: true, Diverged: a.observed[name].Stopped}
}

// returnToCut takes a standby's copies back to its common cut. It reports false once they may become writable, and at once if
// they have no such cut, or if the operator has chosen a plain mirror's failover.
//
// The plan is stored before anything is removed, because only the whole copies show which partitions have to be truncated. That
// it is carried out is stored before the topics become writable, because from then on the groups' offsets are their own.
func (a *Attempt) returnToCut(now time.Time) (action Action, isDue bool) {
	names := a.where(func(_ string, t *mirrors.Topic) bool {
		return !t.Plain && (t.Cut == nil || t.Cut.Rewind != nil && !t.Cut.Rewind.Done)
	})
	if len(names) == 0 || !a.machine.standby {
		return Action{}, false
	}
	if a.isDue(ReadCut) {
		return Action{Verb: ReadCut, Topics: names}, true
	}

	var unplanned []string
	for _, name := range names {
		switch cut, plan := a.Results.Cut, a.topics[name].Cut; {
		case plan == nil:
			unplanned = append(unplanned, name)
		case cut == nil || !cut.At.Equal(plan.Rewind.To):
			return a.wait(fmt.Sprintf("the cut to which topic %s returns is no longer stored", name)), true
		}
	}

	switch {
	case a.Results.Cut == nil:
		return Action{}, false
	case a.isDue(Fence):
		return Action{Verb: Fence, Topics: names}, true
	case len(unplanned) > 0:
		a.remedy = "; if that lasts, klamm mirror failover " + a.machine.mirror + " --plain does without the cut"
		return a.planRewind(unplanned, now), true
	}

	a.remedy = ""
	return a.carryOutRewind(names), true
}

// planRewind decides where the partitions of some topics are to end.
//
// A partition returns to the cut if a transaction has touched it since. Any other keeps its records, because input that is ahead
// of its readers is merely unread.
func (a *Attempt) planRewind(names []string, now time.Time) Action {
	switch {
	case a.isDue(ReadFinalEnds):
		return Action{Verb: ReadFinalEnds, Topics: names}
	case a.isDue(FindTransactions):
		offsets, err := a.offsetsAtCut(names)
		if err != nil {
			return a.wait(err.Error() + a.remedy)
		}
		return Action{Verb: FindTransactions, Topics: names, Offsets: offsets}
	case a.isDue(CheckTruncation):
		return Action{Verb: CheckTruncation, Topics: names, Offsets: a.Results.Transactional}
	}

	for _, name := range names {
		if reason := a.Results.Refused[name]; reason != "" {
			return a.wait(reason + a.remedy)
		}
	}

	return a.store(names, func(name string, t *mirrors.Topic) { t.Cut = a.planOf(name, now) })
}

// offsetsAtCut returns where the partitions of some topics ended at the cut. One that the cut lacks was added later.
func (a *Attempt) offsetsAtCut(names []string) (Offsets, error) {
	offsets := Offsets{}
	for _, name := range names {
		for index, end := range a.Results.Ends[name] {
			id := partitionID(name, index)
			offsets[id] = 0
			if t := a.Results.Cut.Topics[name]; t != nil && index < len(t.Ends) {
				offsets[id] = t.Ends[index]
			}

			if end < offsets[id] {
				return nil, fmt.Errorf("%s ends at offset %d, before the cut at %d, so it has lost records", id, end, offsets[id])
			}
		}
	}
	return offsets, nil
}

func (a *Attempt) planOf(name string, now time.Time) *mirrors.Cut {
	plan := a.newFailoverCut(name, now)
	plan.Rewind = &mirrors.Rewind{To: a.Results.Cut.At}

	for index, end := range a.Results.Ends[name] {
		if from, isTruncated := a.Results.Transactional[partitionID(name, index)]; isTruncated {
			plan.Rewind.SideTopic = mirrors.SideTopic(name, now)
			plan.Rewind.Removed = append(plan.Rewind.Removed, mirrors.Range{Partition: int32(index), From: from, To: end})
			end = from
		}
		plan.Copy = append(plan.Copy, end)
	}

	plan.Original = plan.Copy
	return plan
}

// carryOutRewind carries out the stored plans of some topics.
func (a *Attempt) carryOutRewind(names []string) Action {
	action := Action{Topics: names, Offsets: Offsets{}, Open: Offsets{}, SideTopics: map[string]string{}}
	for _, name := range names {
		plan := a.topics[name].Cut.Rewind
		for _, removed := range plan.Removed {
			action.Offsets[mirrors.PartitionID{Topic: name, Index: removed.Partition}] = removed.From
			action.SideTopics[name] = plan.SideTopic
		}

		if t := a.Results.Cut.Topics[name]; t != nil {
			for index, first := range t.Open {
				action.Open[mirrors.PartitionID{Topic: name, Index: index}] = first
			}
		}
	}

	// Records are set aside before they are truncated, and markers appended after that, or they would be truncated too. The
	// incarnation comes last, so that services that start again find the topics and their offsets at the cut.
	for _, action.Verb = range []Verb{SetAside, Truncate, CommitDecided, SetGroups, BeginIncarnation} {
		if a.isDue(action.Verb) {
			return action
		}
	}

	return a.store(names, func(name string, t *mirrors.Topic) {
		t.Cut = new(*t.Cut)
		t.Cut.Aborted = a.Results.Open[name]
		t.Cut.Rewind = new(*t.Cut.Rewind)
		t.Cut.Rewind.Done = true
	})
}
