package engine

import (
	"slices"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// sendChangesInOrder sends the changes of the stores when no transaction makes a commit atomic. Once a store has a
// change, the repeated input may look like no change to it. So all that follows from a change must be acknowledged
// before it: first the output, then the stores from the last operator's to the first one's.
func (p *producer) sendChangesInOrder(sent func(*state.Store, string)) error {
	depth := 0
	for _, sl := range p.s.active {
		depth = max(depth, len(p.s.subtopology(sl.id).Stores))
	}

	for i := depth - 1; i >= 0; i-- {
		if err := p.flush(); err != nil {
			return err
		}

		for _, sl := range p.s.active {
			if stores := p.s.subtopology(sl.id).Stores; i < len(stores) {
				task.SendStoreChanges(sl.task, stores[i], sent)
			}
		}
	}

	return nil
}

// expectRepeats tells a task that starts whether an earlier owner may have written results after its last commit. A
// task that has never run must commit before its first record, so that the next owner knows that it has.
func (s *session) expectRepeats(sl *slot) (mustCommit bool) {
	if !s.in.o.AtLeastOnce || len(s.subtopology(sl.id).Stores) == 0 {
		return false
	}

	sl.task.Repeats = len(sl.ownOffsets()) > 0
	return !sl.task.Repeats
}

// hasOldInput reports whether records are left that an earlier owner may have seen.
func (sl *slot) hasOldInput() bool {
	return slices.ContainsFunc(sl.inputs, func(in *input) bool { return in.Position < in.firstEnd })
}
