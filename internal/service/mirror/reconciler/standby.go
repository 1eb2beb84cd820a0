package reconciler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/standby"
	"github.com/klamm/klamm/internal/service/mirror/handover"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/rewind"
)

// readCut reads the common cut in the cluster that has the copies.
func (e *executor) readCut(ctx context.Context, a handover.Action) error {
	wanted := map[string]*mirrors.Topic{}
	for _, name := range a.Topics {
		wanted[name] = e.topics[name]
	}

	read := func(m *mirrors.Stored) {
		if m.HasCutFor(wanted) {
			cut := &handover.Cut{CommonCut: *m.CommonCut, Topics: maps.Clone(m.CutTopics), Groups: maps.Clone(m.CutGroups)}
			e.attempt.Results.Cut = cut
		}
	}
	if !e.attempt.ChangesSource() {
		return e.Handle.Read(ctx, read)
	}

	store, handle := mirrors.OpenHandle(e.cl, e.Handle)
	defer store.Close()

	err := claimCut(ctx, handle, wanted)
	if err == nil {
		err = handle.Read(ctx, read)
	}
	if errors.Is(err, mirrors.ErrGone) { // without a counterpart, the source has no cut
		return nil
	}
	return err
}

func (e *executor) fence(ctx context.Context, a handover.Action) (err error) {
	byEpoch := map[int32][]string{}
	for _, name := range a.Topics {
		byEpoch[e.nextEpoch(name)] = append(byEpoch[e.nextEpoch(name)], name)
	}

	for epoch, names := range byEpoch {
		if err := raiseEpoch(ctx, e.cl, names, epoch); err != nil {
			return err
		}
	}

	e.fenced, err = layout.Of(ctx, e.cl, a.Topics)
	return err
}

// nextEpoch returns the epoch that refuses the appends of a topic's present round.
func (e *executor) nextEpoch(name string) int32 { return int32(e.topics[name].Round) + 1 }

// fencedTopics returns the topics of an action that still exist. Nobody can miss the records of one that is gone.
func (e *executor) fencedTopics(a handover.Action) rewind.Topics {
	topics := rewind.Topics{Layout: e.fenced, Mirror: e.Handle.Name, Epochs: map[string]int32{}}
	for _, name := range a.Topics {
		if !e.fenced.Topics[name].Missing() {
			topics.Epochs[name] = e.nextEpoch(name)
		}
	}
	return topics
}

func (e *executor) readFinalEnds(ctx context.Context, a handover.Action) (err error) {
	e.attempt.Results.Ends, err = e.fencedTopics(a).FinalEnds(ctx)
	return err
}

func (e *executor) findTransactions(ctx context.Context, a handover.Action) (err error) {
	results := &e.attempt.Results
	results.Transactional, err = e.fencedTopics(a).WithTransactions(ctx, a.Offsets, results.Ends)
	return err
}

func (e *executor) checkTruncation(ctx context.Context, a handover.Action) error {
	refused, err := e.fencedTopics(a).Check(ctx, a.Offsets, a.Aborted)

	e.attempt.Results.Refused = map[string]string{}
	for name, why := range refused {
		e.attempt.Results.Refused[name] = failure.Text(why)
	}
	return err
}

func (e *executor) setAside(ctx context.Context, a handover.Action) error {
	return e.fencedTopics(a).SetAside(ctx, a.SideTopics, a.Offsets, a.Open)
}

// truncate gives each truncation the id of its topic's command, which is the same in every attempt.
func (e *executor) truncate(ctx context.Context, a handover.Action) (err error) {
	topics := e.fencedTopics(a)
	byCommand := map[string]rewind.Offsets{}
	for id, end := range a.Offsets {
		command := e.topics[id.Topic].Command
		if byCommand[command] == nil {
			byCommand[command] = rewind.Offsets{}
		}
		byCommand[command][id] = end
	}

	for command, targets := range byCommand {
		if err := topics.Truncate(ctx, command, targets, a.Aborted); err != nil {
			return err
		}
	}

	// The partitions have new leader epochs, and may have other leaders.
	e.fenced, err = layout.Of(ctx, e.cl, a.Topics)
	return err
}

func (e *executor) commitDecided(ctx context.Context, a handover.Action) (err error) {
	results := &e.attempt.Results
	if results.Open, err = e.fencedTopics(a).Commit(ctx, results.Cut.Committing); err != nil {
		return fmt.Errorf("cannot end the cut's transactions: %w", err)
	}
	return nil
}

func (e *executor) setGroups(ctx context.Context, a handover.Action) error {
	topics := e.fencedTopics(a)
	groups, moved := e.groupsToReturn()

	running, err := topics.SetGroups(ctx, groups)
	if err != nil {
		return fmt.Errorf("cannot give the groups the cut's offsets: %w", err)
	}
	if err := topics.LimitOffsets(ctx, moved, a.Offsets); err != nil {
		return fmt.Errorf("cannot take back the groups that run in the standby: %w", err)
	}

	for _, group := range running {
		e.Logger.Warn("a group has members in the standby, so it keeps its own offsets instead of the cut's",
			"event", "mirror_group_not_rewound", "group", group)
	}
	return nil
}

// groupsToReturn returns the offsets that the groups get at a failover. A group that the mirror has copied since the cut gets
// none, and one that has moved here earlier keeps its own. moved are the consumer groups among those. Groups move only to the
// home, so in a failover to the source, a status that says so is from before the reversal.
func (e *executor) groupsToReturn() (groups map[string]*mirrors.CutGroup, moved []string) {
	groups = maps.Clone(e.attempt.Results.Cut.Groups)
	e.Handle.View(func(m *mirrors.Stored) {
		for name, g := range m.Groups {
			if groups[name] == nil && len(g.Sent) > 0 {
				groups[name] = &mirrors.CutGroup{}
			}
		}

		for _, g := range client.Deref(m.Status()).Groups {
			switch {
			case !e.attempt.ChangesSource() && g.State == mirrors.GroupMoved && !g.Missing:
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

func (e *executor) limitGroups(ctx context.Context, a handover.Action) error {
	if err := e.fencedTopics(a).LimitGroups(ctx, a.Offsets); err != nil {
		return fmt.Errorf("cannot take the old cluster's groups back: %w", err)
	}
	return nil
}

// beginIncarnation begins one for each command, however often it is repeated.
func (e *executor) beginIncarnation(ctx context.Context, a handover.Action) error {
	commands := client.Map(a.Topics, func(name string) string { return e.topics[name].Command })
	slices.Sort(commands)

	for _, command := range slices.Compact(commands) {
		if err := standby.BeginIncarnation(ctx, e.cl, command); err != nil {
			return fmt.Errorf("cannot begin a new incarnation: %w", err)
		}
	}
	return nil
}
