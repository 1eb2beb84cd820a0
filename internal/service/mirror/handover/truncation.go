package handover

import "github.com/klamm/klamm/internal/client/mirrors"

// goesOnAfterFailover reports whether an old original has records after its failover, and a truncation can make it a prefix of
// its successor.
func goesOnAfterFailover(cut *mirrors.Cut, o Observation) (goesOn bool) {
	if !cut.Failover || cut.Diverged || len(o.Partitions) != len(cut.Original) {
		return false
	}

	for index, p := range o.Partitions {
		promoted := cut.Original[index]
		if promoted < 0 || p.End < promoted {
			return false
		}
		goesOn = goesOn || p.End > promoted
	}
	return goesOn
}

// truncateOriginals truncates a standby's old originals to where their copies took over, so that they need no new copy. The
// reversal itself follows in a later attempt, whose poll has found the new ends.
func (a *Attempt) truncateOriginals() Action {
	// A producer's last records may arrive after the poll, also in partitions that had none too many then. So the truncation goes
	// by the ends that are read behind the fence.
	for _, verb := range []Verb{Lock, Fence, ReadFinalEnds} {
		if a.isDue(verb) {
			return Action{Verb: verb, Topics: a.names}
		}
	}

	action := a.truncationOfOriginals()
	if a.isDue(CheckTruncation) {
		action.Verb = CheckTruncation
		return action
	}

	refusals := map[string]refusal{}
	for _, name := range a.names {
		if why := a.Results.Refused[name]; why != "" {
			refusals[name] = a.cannotFollow(name, "it goes on after the failover: "+why)
		}
	}
	if len(refusals) > 0 {
		return a.refuse(refusals)
	}

	// The record names the side topic before the truncation, because no later attempt comes here again. The groups go back before
	// it for the same reason. One that the new cluster never gets would otherwise skip the records that replace the removed ones.
	switch {
	case a.isDue(SetAside):
		action.Verb = SetAside
	case a.isDue(Store):
		return a.store(a.names, func(name string, t *mirrors.Topic) { t.SideTopic = action.SideTopics[name] })
	case a.isDue(LimitGroups):
		action.Verb = LimitGroups
	case a.isDue(Truncate):
		action.Verb = Truncate
	default:
		return a.wait("the old topic is being truncated to where it was copied")
	}
	return action
}

// truncationOfOriginals returns the arguments that the actions of truncateOriginals share.
func (a *Attempt) truncationOfOriginals() Action {
	action := Action{Topics: a.names, Offsets: Offsets{}, Open: Offsets{}, SideTopics: map[string]string{}}
	for _, name := range a.names {
		cut := a.topics[name].Cut
		action.SideTopics[name] = mirrors.SideTopic(name, cut.At)

		for index, end := range a.Results.Ends[name] {
			if index < len(cut.Original) && end > cut.Original[index] {
				action.Offsets[partitionID(name, index)] = cut.Original[index]
			}
		}

		for _, t := range cut.Aborted {
			id := mirrors.PartitionID{Topic: name, Index: t.Partition}
			if first, seen := action.Open[id]; !seen || t.FirstOffset < first {
				action.Open[id] = t.FirstOffset
			}
		}
	}

	action.Aborted = action.Open
	return action
}
