package reconciler

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/cutsource"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// maxWholeAge is how old the last whole cut may be before a cut goes without the topics that hold it up. A new topic usually has
// its copy sooner.
const maxWholeAge = 30 * time.Second

// holdUp says why a cut cannot wait for a topic.
type holdUp int

const (
	noCopy holdUp = iota + 1
	inFirstCopy
	// hasStopped may be so for only some partitions.
	hasStopped
	// wasReplaced says that the original is another topic than the one that was copied.
	wasReplaced
)

// leaveOutLagging takes the topics out of the pending cut that would hold it up for long, unless transactions involve them.
//
// One such topic would otherwise keep the standby at an old cut, and a failover would set aside all transactions since. For
// example, the pending cut has orders at 100 and invoices at 80, but the copy of invoices has stopped at 50:
//
//   - If a transaction wrote orders 99 and invoices 79, a cut with invoices at 50 would have half of it. If one read invoices 79
//     and wrote orders 99, the standby would have a result without its input. In both cases the cut must wait.
//   - Without transactions, a group may have read orders up to 100 and written invoices 50 to 79. With its offset of 100, it
//     would never write those again after a failover. Nothing says which groups write to invoices, so all groups without
//     transactions keep the offsets of the last whole cut, and repeat work instead; see groupsToStore.
func (c *cutTaker) leaveOutLagging(ctx context.Context) error {
	var stored mirrors.CommonCut
	storedEnds := map[string][]int64{}
	c.atCopies.View(func(m *mirrors.Stored) {
		if m.CommonCut != nil {
			stored = *m.CommonCut
		}
		for name, t := range m.CutTopics {
			if t.Round == c.rounds[name] {
				storedEnds[name] = t.Ends
			}
		}
		for name, g := range c.pending.Groups { // compaction may have removed all of a group's transactional commits
			g.Transactional = g.Transactional || m.CutGroups[name] != nil && m.CutGroups[name].Transactional
		}
	})
	if stored.At.IsZero() || time.Since(stored.WholeAt()) < maxWholeAge {
		return nil
	}

	lagging := c.findLagging()
	names := slices.Sorted(maps.Keys(lagging))
	if len(names) == 0 {
		return nil
	}
	if involved, err := c.transactionsInvolve(ctx, names); involved || err != nil {
		return err
	}

	copies, err := layout.Of(ctx, c.to, slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return lagging[name] == noCopy
	}))
	if err != nil {
		return err
	}

	ids := copies.Partitions(names...)
	ends := copies.Offsets(ctx, ids, layout.End)
	if err := ends.FirstError(); err != nil {
		return err
	}

	copied := byTopic(ends, ids)
	for _, name := range names {
		if len(copied[name]) == 0 {
			delete(c.pending.Topics, name)
		} else {
			c.pending.Topics[name] = copiedPart(c.pending.Topics[name], lagging[name], copied[name], storedEnds[name])
		}
	}

	c.pending.Lacks = slices.Sorted(slices.Values(append(c.pending.Lacks, names...)))
	c.pending.LastWhole = stored.WholeAt()
	return nil
}

// isLeftOut reports whether the pending cut has at most what the copy of a topic has.
func (c *cutTaker) isLeftOut(name string) bool {
	_, found := slices.BinarySearch(c.pending.Lacks, name)
	return found
}

// findLagging returns the topics of the pending cut that are not left out yet, and whose copies will not reach it soon.
func (c *cutTaker) findLagging() map[string]holdUp {
	lagging := map[string]holdUp{}
	c.Handle.View(func(m *mirrors.Stored) {
		stopped := m.Stopped()
		for name, cut := range c.pending.Topics {
			switch t := c.topics[name]; {
			case c.isLeftOut(name):
			case t == nil:
				lagging[name] = noCopy
			case m.Topics[name] == nil || t.Round != c.rounds[name]: // the cut is given up
			case c.originalID(t) != cut.ID:
				lagging[name] = wasReplaced
			case stopped[name]:
				lagging[name] = hasStopped
			case t.Since.IsZero() && !hasBeenWhole(m, name, cut):
				lagging[name] = inFirstCopy
			}
		}
	})
	return lagging
}

// hasBeenWhole reports whether each partition with records in a cut has once been copied to its end.
func hasBeenWhole(m *mirrors.Stored, name string, cut cutsource.Topic) bool {
	for index, end := range cut.Ends {
		if end > cut.Starts[index] && !m.Partition(mirrors.PartitionID{Topic: name, Index: int32(index)}).Whole {
			return false
		}
	}
	return true
}

// transactionsInvolve reports whether transactions have written to one of some sorted originals, or committed offsets of one.
func (c *cutTaker) transactionsInvolve(ctx context.Context, names []string) (bool, error) {
	isInTopics := func(o mirrors.CutOffset) bool {
		_, found := slices.BinarySearch(names, o.Topic)
		return found
	}
	for _, g := range c.pending.Groups {
		if g.Transactional && slices.ContainsFunc(g.Offsets, isInTopics) {
			return true, nil
		}
	}

	originals, err := layout.Of(ctx, c.from, names)
	if err != nil {
		return false, err
	}

	for _, name := range names {
		if originals.Topics[name].ID != c.pending.Topics[name].ID { // nobody can tell any more
			return true, nil
		}
	}

	answers := originals.HasTransactions(ctx, originals.Partitions(names...))
	for _, answer := range answers {
		if answer.Value {
			return true, nil
		}
	}
	return false, answers.FirstError()
}

// copiedPart returns what a cut has of a lagging topic whose copy has some ends. stored are its ends in the common cut.
func copiedPart(cut cutsource.Topic, why holdUp, ends, stored []int64) cutsource.Topic {
	// A copy that has stopped keeps its old records, whatever the original deletes.
	part := cutsource.Topic{Starts: make([]int64, len(ends)), Ends: ends}
	if why == inFirstCopy {
		copy(part.Starts, cut.Starts)
	}
	if why == wasReplaced {
		return part
	}

	// The topic's first transaction may come after the cut, and be copied already. The ends never move back, as the floors do
	// not.
	for index := range ends {
		ends[index] = min(ends[index], max(offsetAt(cut.Ends, index), offsetAt(stored, index)))
	}
	return part
}

// offsetAt returns the offset of a partition, or 0 for one that was added later.
func offsetAt(offsets []int64, index int) int64 {
	if index >= len(offsets) {
		return 0
	}
	return offsets[index]
}

// groupsToStore returns the groups of the pending cut. If that lacks topics, those without transactions keep the offsets that
// are stored. They may have written results to such a topic, and would skip that work with newer ones.
func (c *cutTaker) groupsToStore(m *mirrors.Stored) map[string]*mirrors.CutGroup {
	if len(c.pending.Lacks) == 0 {
		return c.pending.Groups
	}

	groups := map[string]*mirrors.CutGroup{}
	for name, g := range c.pending.Groups {
		if g.Transactional {
			groups[name] = g
		}
	}

	for name, older := range m.CutGroups {
		if groups[name] == nil && !older.Transactional {
			groups[name] = &mirrors.CutGroup{Share: older.Share, Offsets: c.keepOlderOffsets(m, older.Offsets)}
		}
	}
	return groups
}

// keepOlderOffsets moves the offsets of the stored cut into the bounds of the pending one. A consumer would otherwise apply its
// auto.offset.reset, and might skip records.
func (c *cutTaker) keepOlderOffsets(m *mirrors.Stored, older []mirrors.CutOffset) (kept []mirrors.CutOffset) {
	for _, o := range older {
		t, stored := c.pending.Topics[o.Topic], m.CutTopics[o.Topic]
		if stored == nil || int(o.Partition) >= len(t.Ends) {
			continue
		}

		if stored.Round != c.rounds[o.Topic] { // the offset may be one of a former topic with this name
			o.Offset = 0
		}
		o.Offset = min(max(o.Offset, t.Starts[o.Partition]), t.Ends[o.Partition])
		kept = append(kept, o)
	}
	return kept
}
