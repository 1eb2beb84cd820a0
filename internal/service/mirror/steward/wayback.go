package steward

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/rewind"
)

var errRewinding = errors.New("the old topic is being truncated to where it was copied")

// rewindOldOriginals truncates the old originals of a standby to where their copies took over, so that they need no new copy. It
// returns what each topic waits for that is not there yet. That is a refusedError if it cannot go back.
func (s *Steward) rewindOldOriginals(ctx context.Context, v *survey, names []string) (waiting map[string]error) {
	waiting = map[string]error{}
	if !s.Definition.Standby {
		return waiting
	}

	for _, reversed := range []bool{false, true} {
		ahead := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return v.topics[name].Reversed != reversed || len(v.surplus(name)) == 0
		})
		if len(ahead) == 0 {
			continue
		}

		impossible, err := s.rewindOld(ctx, v, ahead)
		for _, name := range ahead {
			waiting[name] = cmp.Or(err, errRewinding) // the next survey sees the new ends
			if why := impossible[name]; why != nil {
				waiting[name] = s.cannotFollow(name, "it goes on after the failover: %s", failure.Text(why))
			}
		}
	}
	return waiting
}

// surplus returns the partitions of an old original that go on after its failover, with the offsets at which that was. It is
// empty unless a truncation can make the topic a prefix of its successor.
func (v *survey) surplus(name string) rewind.Offsets {
	cut := v.topics[name].Cut
	ids := v.partitions(name)
	if !cut.Failover || cut.Diverged || len(ids) != len(cut.Original) {
		return nil
	}

	targets := rewind.Offsets{}
	for _, id := range ids {
		switch end, promoted := v.ends[id], cut.Original[id.Index]; {
		case end.Err != nil || promoted < 0 || end.Value < promoted:
			return nil
		case end.Value > promoted:
			targets[id] = promoted
		}
	}
	return targets
}

// rewindOld is rewindOldOriginals for the topics of one cluster. It returns those that cannot go back far enough, with the
// reasons.
func (s *Steward) rewindOld(ctx context.Context, v *survey, names []string) (impossible map[string]error, err error) {
	old, _ := v.sides(names[0])
	if err := s.confirm(ctx, v.topics, names...); err != nil {
		return nil, err
	}

	targets := rewind.Offsets{}
	for _, name := range names {
		_, current := v.sides(name)
		if err := s.lock(ctx, old.Client, name, current.id.String()); err != nil {
			return nil, err
		}
		maps.Copy(targets, v.surplus(name))
	}

	topics, err := s.fenceCopies(ctx, old.Client, v.topics, names)
	if err != nil {
		return nil, err
	}

	// A producer's last records may arrive after the survey, also in partitions that had no surplus then.
	ends, err := topics.FinalEnds(ctx)
	if err != nil {
		return nil, err
	}
	for id, end := range ends {
		if promoted := v.topics[id.Topic].Cut.Original; int(id.Index) < len(promoted) && end > promoted[id.Index] {
			targets[id] = promoted[id.Index]
		}
	}

	refused, err := topics.Check(ctx, targets)
	if err != nil {
		return nil, err
	}

	impossible = map[string]error{}
	for target, why := range refused {
		impossible[target.Topic] = why
	}
	maps.DeleteFunc(targets, func(id mirrors.PartitionID, _ int64) bool { return impossible[id.Topic] != nil })
	maps.DeleteFunc(topics.Epochs, func(name string, _ int32) bool { return impossible[name] != nil })

	return impossible, s.truncateOld(ctx, v, topics, targets)
}

func (s *Steward) truncateOld(ctx context.Context, v *survey, topics rewind.Topics, targets rewind.Offsets) error {
	byCommand := map[string]rewind.Offsets{}
	for id, end := range targets {
		command := v.topics[id.Topic].Command
		if byCommand[command] == nil {
			byCommand[command] = rewind.Offsets{}
		}
		byCommand[command][id] = end
	}

	for _, name := range slices.Sorted(maps.Keys(topics.Epochs)) {
		side := rewind.SideTopic(name, v.topics[name].Cut.At)
		if err := topics.SetAside(ctx, name, side, targets, firstOffsets(v.topics[name].Cut.Aborted)); err != nil {
			return err
		}

		if !s.edit(ctx, v.topics, []string{name}, func(_ string, t *mirrors.Topic) { t.SideTopic = side }) {
			return errNotStored
		}
	}

	// A group that the new cluster never gets would otherwise skip the records that take the place of the removed ones.
	if err := topics.LimitGroups(ctx, targets); err != nil {
		return fmt.Errorf("cannot take the old cluster's groups back: %w", err)
	}

	for command, targets := range byCommand {
		if err := topics.Truncate(ctx, command, targets); err != nil {
			return err
		}
	}
	return nil
}

// firstOffsets returns where the oldest of some transactions begins in each partition.
func firstOffsets(transactions []mirrors.Transaction) map[int32]int64 {
	first := map[int32]int64{}
	for _, t := range transactions {
		if offset, ok := first[t.Partition]; !ok || t.FirstOffset < offset {
			first[t.Partition] = t.FirstOffset
		}
	}
	return first
}

// discoverAtHome is the part of discover that finds new topics, for a standby whose records flow to the source.
func (s *Steward) discoverAtHome(ctx context.Context, v *survey) {
	all, err := layout.All(ctx, s.Home)
	if err != nil {
		return // the next survey reports that
	}

	for name, t := range all.Topics {
		if v.topics[name] == nil {
			v.home.Topics[name] = t
		}
	}
	s.adoptNew(ctx, v, true)
}
