package handover

import (
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
)

// minIdle is how long the ends of an original must stay the same before its copy is promoted.
const minIdle = 5 * time.Second

// idleSince says since when an original has had some ends.
type idleSince struct {
	ends []int64
	at   time.Time
}

// promote makes the copies writable once nothing is missing.
//
// The cut is stored before that. A command can cancel only a promotion without a cut, so it never leaves a writable copy behind.
func (a *Attempt) promote(now time.Time) Action {
	switch {
	case a.topics[a.names[0]].Cut == nil:
		return a.decidePromotion(now)
	case a.isDue(Unlock):
		return Action{Verb: Unlock, Topics: a.where(keepsOffsets)}
	}

	return a.store(a.names, func(_ string, t *mirrors.Topic) {
		t.Phase = mirrors.Promoted
		t.Flagged = false
	})
}

func (a *Attempt) decidePromotion(now time.Time) Action {
	// The record comes before the key, so that a cancellation knows that there may be a key to remove.
	unmarked := a.where(func(name string, t *mirrors.Topic) bool { return keepsOffsets(name, t) && !t.Flagged })
	if len(unmarked) > 0 {
		return a.store(unmarked, setFlagged)
	}

	if a.isDue(Flag) {
		return Action{Verb: Flag, Topics: a.where(func(name string, t *mirrors.Topic) bool {
			_, isFlagged := a.machine.idle[name]
			return keepsOffsets(name, t) && !isFlagged
		})}
	}

	switch {
	case a.isDue(Verify):
		if blocker := a.findBlocker(now); blocker != "" {
			return a.wait("it is promoted together with topic " + blocker)
		}
		return Action{Verb: Verify, Topics: a.names, Offsets: a.observedEnds()}
	case a.isDue(CopyMetadata):
		return Action{Verb: CopyMetadata, Topics: a.names}
	case a.isDue(ReadBothEnds):
		return Action{Verb: ReadBothEnds, Topics: a.names}
	}

	// The groups' offsets were read after the poll. They belong to the copies only if no record has arrived since.
	for _, name := range a.names {
		if slices.Contains(a.Results.Ends[name], -1) || !slices.Equal(a.Results.OriginalEnds[name], a.observed[name].ends()) {
			return a.wait("the original has just been written to, or a leader has not answered")
		}
	}

	return a.store(a.names, func(name string, t *mirrors.Topic) {
		t.Cut = &mirrors.Cut{Original: a.Results.OriginalEnds[name], Copy: a.Results.Ends[name], At: now.UTC()}
	})
}

// findBlocker gives a reason to each topic that cannot be promoted yet, and returns the first of them, or "".
func (a *Attempt) findBlocker(now time.Time) (first string) {
	for _, name := range slices.Backward(a.names) {
		if reason := a.machine.obstacle(name, a.observed[name], now); reason != "" {
			a.Waiting[name] = reason
			first = name
		}
	}
	return first
}

// obstacle returns why a topic cannot be promoted yet, or "".
func (m *Machine) obstacle(name string, o Observation, now time.Time) string {
	earlier, seen := m.idle[name]
	moves := seen && !slices.Equal(earlier.ends, o.ends())
	if !seen || moves {
		m.idle[name] = idleSince{ends: o.ends(), at: now}
	}

	if len(o.Partitions) == 0 {
		return "the original cannot be described"
	}
	if o.Lacking != "" {
		return o.Lacking + "; run promote with --cancel and then resync, or trim the original too"
	}

	for index, p := range o.Partitions {
		switch {
		case !p.answered():
			return fmt.Sprintf("partition %d of the original does not answer", index)
		case p.Copied < 0:
			return fmt.Sprintf("partition %d of the copy does not answer", index)
		case p.Stable < p.End && !moves:
			return fmt.Sprintf("partition %d of the original has an open transaction from offset %d", index, p.Stable)
		case p.Copied < p.End && !moves:
			return fmt.Sprintf("partition %d lacks %s", index, humanize.Count(p.End-p.Copied, "offset"))
		}
	}

	switch {
	case moves:
		return "producers still write to the original"
	case o.At.Sub(m.idle[name].at) < minIdle:
		return "the original has to stay unchanged for five seconds"
	}
	return ""
}

func (o Observation) ends() []int64 {
	ends := make([]int64, len(o.Partitions))
	for index, p := range o.Partitions {
		ends[index] = p.End
	}
	return ends
}

func (a *Attempt) observedEnds() Offsets {
	ends := Offsets{}
	for _, name := range a.names {
		for index, p := range a.observed[name].Partitions {
			ends[partitionID(name, index)] = p.End
		}
	}
	return ends
}

func partitionID(topic string, index int) mirrors.PartitionID {
	return mirrors.PartitionID{Topic: topic, Index: int32(index)}
}

// cancelPromotion removes the key that a promotion has left.
func (a *Attempt) cancelPromotion() Action {
	switch {
	case a.isDue(Unflag):
		return Action{Verb: Unflag, Topics: a.names}
	case a.isDue(Store):
		return a.store(a.names, func(_ string, t *mirrors.Topic) { t.Flagged = false })
	}

	a.names = nil
	return Action{}
}
