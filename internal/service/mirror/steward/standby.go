package steward

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/standby"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/rewind"
)

// rewindTimeout limits one attempt to return to a cut. The next one continues it.
const rewindTimeout = 5 * time.Minute

// storedCut is a copy of the common cut in a ledger.
type storedCut struct {
	mirrors.CommonCut
	topics map[string]*mirrors.CutTopic
	groups map[string]*mirrors.CutGroup
}

// returnToCut takes the copies of a standby's topics back to the common cut, and returns once they may become writable. It leaves
// the topics alone if they have no such cut, or if the operator has chosen a plain mirror's failover.
//
// The plan is stored before anything is removed, because only the whole copies show which partitions have to be truncated. That
// it is carried out is stored before the topics become writable, because from then on the groups' offsets are their own.
func (s *Steward) returnToCut(ctx context.Context, cl *client.Client, topics map[string]*mirrors.Topic, names []string) error {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		t := topics[name]
		return t.Plain || t.Cut != nil && (t.Cut.Rewind == nil || t.Cut.Rewind.Done)
	})
	if len(names) == 0 || !s.isStandby() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, rewindTimeout)
	defer cancel()

	cut, err := s.readCut(ctx, cl, topics, names)
	if err != nil || cut == nil {
		return err
	}

	copies, err := s.fenceCopies(ctx, cl, topics, names)
	if err != nil {
		return err
	}

	unplanned := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return topics[name].Cut != nil })
	plans, err := s.planRewind(ctx, copies, cut, unplanned)
	if err != nil {
		return fmt.Errorf("%w; if that lasts, klamm mirror failover %s --plain does without the cut", err, s.Ledger.Name)
	}
	if !s.edit(ctx, topics, unplanned, func(name string, t *mirrors.Topic) { t.Cut = plans[name] }) {
		return errNotStored
	}

	aborted, err := s.carryOut(ctx, copies, cut, topics)
	if err != nil {
		return err
	}

	stored := s.edit(ctx, topics, names, func(name string, t *mirrors.Topic) {
		t.Cut = new(*t.Cut)
		t.Cut.Aborted = aborted[name]
		t.Cut.Rewind = new(*t.Cut.Rewind)
		t.Cut.Rewind.Done = true
	})
	if !stored {
		return errNotStored
	}
	return nil
}

// isStandby reports whether topics may have the keys of a standby. A counterpart does not know its mirror's definition.
func (s *Steward) isStandby() bool { return s.Definition == nil || s.Definition.Standby }

// readCut returns the common cut of the cluster that has some copies, or nil if there is none for them.
func (s *Steward) readCut(ctx context.Context, cl *client.Client, topics map[string]*mirrors.Topic, names []string) (
	*storedCut, error,
) {
	wanted := map[string]*mirrors.Topic{}
	for _, name := range names {
		wanted[name] = topics[name]
	}

	ledger := s.Ledger
	if cl != s.Home {
		var store *mirrors.Store
		store, ledger = mirrors.OpenLedger(cl, s.Ledger)
		defer store.Close()

		if err := claimCut(ctx, ledger, wanted); err != nil && !errors.Is(err, mirrors.ErrGone) {
			return nil, err
		}
	}

	var cut *storedCut
	err := ledger.Read(ctx, func(m *mirrors.Stored) {
		if m.HasCutFor(wanted) {
			cut = &storedCut{CommonCut: *m.CommonCut, topics: maps.Clone(m.CutTopics), groups: maps.Clone(m.CutGroups)}
		}
	})
	if err != nil && (cl == s.Home || !errors.Is(err, mirrors.ErrGone)) {
		return nil, err
	}

	for name, t := range wanted {
		if t.Cut != nil && (cut == nil || !cut.At.Equal(t.Cut.Rewind.To)) {
			return nil, fmt.Errorf("the cut to which topic %s returns is no longer stored", name)
		}
	}
	return cut, nil
}

// fenceCopies makes some mirror topics refuse the appends of their present round.
func (s *Steward) fenceCopies(ctx context.Context, cl *client.Client, topics map[string]*mirrors.Topic, names []string) (
	rewind.Topics, error,
) {
	copies := rewind.Topics{Mirror: s.Ledger.Name, Epochs: map[string]int32{}}
	byEpoch := map[int32][]string{}
	for _, name := range names {
		epoch := int32(topics[name].Round) + 1
		copies.Epochs[name] = epoch
		byEpoch[epoch] = append(byEpoch[epoch], name)
	}

	err := s.confirm(ctx, topics, names...)
	for epoch, names := range byEpoch {
		if err == nil {
			err = raiseEpoch(ctx, cl, names, epoch)
		}
	}
	if err != nil {
		return copies, err
	}

	if copies.Layout, err = layout.Of(ctx, cl, names); err != nil {
		return copies, err
	}

	// Nobody can miss the records of a copy that is gone.
	maps.DeleteFunc(copies.Epochs, func(name string, _ int32) bool { return copies.Topics[name].Missing() })
	return copies, nil
}

// planRewind decides where the partitions of some topics are to end.
//
// A partition returns to the cut if a transaction has touched it since. Any other keeps its records, because input that is ahead
// of its readers is merely unread.
func (s *Steward) planRewind(ctx context.Context, copies rewind.Topics, cut *storedCut, names []string) (
	map[string]*mirrors.Cut, error,
) {
	if len(names) == 0 {
		return nil, nil
	}

	// A topic that was planned earlier may be truncated already, but its fence holds all the same.
	ends, err := copies.FinalEnds(ctx)
	if err != nil {
		return nil, err
	}

	var stopped map[string]bool
	s.Ledger.View(func(m *mirrors.Stored) { stopped = m.Stopped() })

	targets, err := truncations(ctx, copies, cut, copies.Partitions(names...), ends)
	if err != nil {
		return nil, err
	}

	refused, err := copies.Check(ctx, targets)
	if err := errors.Join(err, rewind.FirstRefusal(refused)); err != nil {
		return nil, err
	}

	now := time.Now().UTC()
	plans := map[string]*mirrors.Cut{}
	for _, name := range names {
		plan := &mirrors.Cut{At: now, Failover: true, Diverged: stopped[name], Rewind: &mirrors.Rewind{To: cut.At}}
		for _, id := range copies.Partitions(name) {
			end, isTruncated := targets[id]
			if isTruncated {
				plan.Rewind.SideTopic = rewind.SideTopic(name, now)
				plan.Rewind.Removed = append(plan.Rewind.Removed, mirrors.Range{Partition: id.Index, From: end, To: ends[id]})
			} else {
				end = ends[id]
			}
			plan.Copy = append(plan.Copy, end)
		}

		plan.Original = plan.Copy
		plans[name] = plan
	}
	return plans, nil
}

// truncations returns the cut's offsets for those of some partitions that have a transaction's record or marker after it.
func truncations(ctx context.Context, copies rewind.Topics, cut *storedCut, ids []mirrors.PartitionID, ends rewind.Offsets) (
	rewind.Offsets, error,
) {
	targets := rewind.Offsets{}
	for _, id := range ids {
		var from int64
		if t := cut.topics[id.Topic]; t != nil && int(id.Index) < len(t.Ends) {
			from = t.Ends[id.Index]
		}
		if ends[id] < from {
			return nil, fmt.Errorf("%s ends at offset %d, before the cut at %d, so it has lost records", id, ends[id], from)
		}

		targets[id] = from
	}

	return copies.WithTransactions(ctx, targets, ends)
}

// carryOut carries out the stored plans, and returns the transactions that stay open, by topic.
func (s *Steward) carryOut(ctx context.Context, copies rewind.Topics, cut *storedCut, topics map[string]*mirrors.Topic) (
	aborted map[string][]mirrors.Transaction, err error,
) {
	commands := map[string]rewind.Offsets{}
	for _, name := range slices.Sorted(maps.Keys(copies.Epochs)) {
		t := topics[name]
		if commands[t.Command] == nil {
			commands[t.Command] = rewind.Offsets{}
		}

		for _, r := range t.Cut.Rewind.Removed {
			commands[t.Command][mirrors.PartitionID{Topic: name, Index: r.Partition}] = r.From
		}
		if side := t.Cut.Rewind.SideTopic; side != "" {
			if err := copies.SetAside(ctx, name, side, commands[t.Command], client.Deref(cut.topics[name]).Open); err != nil {
				return nil, err
			}
		}
	}

	for command, targets := range commands {
		if err := copies.Truncate(ctx, command, targets); err != nil {
			return nil, err
		}
	}

	// The truncation may have changed the leaders.
	if copies.Layout, err = layout.Of(ctx, copies.Client, slices.Collect(maps.Keys(copies.Epochs))); err != nil {
		return nil, err
	}
	if aborted, err = copies.Commit(ctx, cut.Committing); err != nil {
		return nil, fmt.Errorf("cannot end the cut's transactions: %w", err)
	}

	groups, moved := s.groupsToReturn(cut, copies.Client == s.Home)
	running, err := copies.SetGroups(ctx, groups)
	if err != nil {
		return nil, fmt.Errorf("cannot give the groups the cut's offsets: %w", err)
	}
	for _, targets := range commands {
		if err := copies.LimitOffsets(ctx, moved, targets); err != nil {
			return nil, fmt.Errorf("cannot take back the groups that run in the standby: %w", err)
		}
	}
	for _, group := range running {
		s.Logger.Warn("a group has members in the standby, so it keeps its own offsets instead of the cut's",
			"event", "mirror_group_not_rewound", "group", group)
	}

	for command := range commands {
		if err := standby.BeginIncarnation(ctx, copies.Client, command); err != nil {
			return nil, fmt.Errorf("cannot begin a new incarnation: %w", err)
		}
	}
	return aborted, nil
}

// groupsToReturn returns the offsets that the groups get at a failover. A group that the mirror has copied since the cut gets
// none, and one that has moved here earlier keeps its own. moved are the consumer groups among those. Groups move only to the
// home, so in a failover to the source, a status that says so is from before the reversal.
func (s *Steward) groupsToReturn(cut *storedCut, toHome bool) (groups map[string]*mirrors.CutGroup, moved []string) {
	groups = maps.Clone(cut.groups)
	s.Ledger.View(func(m *mirrors.Stored) {
		for name, g := range m.Groups {
			if groups[name] == nil && len(g.Sent) > 0 {
				groups[name] = &mirrors.CutGroup{}
			}
		}

		for _, g := range client.Deref(m.Status()).Groups {
			switch {
			case toHome && g.State == mirrors.GroupMoved && !g.Missing:
				delete(groups, g.Name)
				if g.Type != "share" {
					moved = append(moved, g.Name)
				}
			case groups[g.Name] == nil || len(groups[g.Name].Offsets) == 0:
				groups[g.Name] = &mirrors.CutGroup{Share: g.Type == "share"}
			}
		}
	})
	return groups, moved
}
