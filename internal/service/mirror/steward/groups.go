package steward

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/offsets"
)

// errTooOld says that the shifts for an offset are no longer kept.
var errTooOld = errors.New("it is too far behind for its offsets to be translated; let it catch up")

// cutOfGroups is the offsets of the groups, and where the originals ended just after. The offsets are copied once everything up
// to those ends is. So a group that moves after a failover may repeat work, but skips none whose results were lost.
type cutOfGroups struct {
	groups *offsets.Reading
	topics map[string]*mirrors.Topic
	ends   layout.Answers[int64]
	// held says what it waits for.
	held string
}

// readGroups returns nil if it cannot read the groups.
func (s *Steward) readGroups(ctx context.Context, v *survey) *offsets.Reading {
	if s.mover == nil {
		s.mover = &offsets.Mover{Ledger: s.Ledger, Definition: s.Definition, Source: v.source.Client, Home: s.Home}
	}

	ctx, cancel := context.WithTimeout(ctx, layout.Timeout+s.mover.ExtraTime())
	defer cancel()

	s.groupsTopics = maps.Clone(v.topics)
	groups, err := s.mover.Read(ctx, s.groupsTopics)
	s.groupsFailure = err
	if err != nil {
		return nil
	}
	return groups
}

// moveGroups copies the newest offsets whose records are copied.
func (s *Steward) moveGroups(ctx context.Context, v *survey, groups *offsets.Reading) {
	for _, toHome := range []bool{true, false} {
		var cuts []*cutOfGroups
		if groups != nil {
			cuts = append(cuts, &cutOfGroups{groups: groups, topics: maps.Clone(v.topics), ends: v.ends})
		}
		if old := s.pending[toHome]; old != nil && old.current(v) {
			cuts = append(cuts, old)
		}

		// Under load, the newest one is never complete, so the oldest has to be kept until it is.
		delete(s.pending, toHome)
		for _, cut := range cuts {
			if cut.held = s.holds(cut, v, toHome); cut.held == "" {
				s.apply(ctx, cut, v, toHome)
				break
			}
			s.pending[toHome] = cut
		}
	}
}

// retryPending copies the offsets that wait, if their records are copied by now. It reports whether it has copied any.
func (s *Steward) retryPending(ctx context.Context) bool {
	v := s.latest
	if topics, _ := s.topics(); v == nil || !maps.Equal(topics, v.topics) {
		return false
	}

	waited := len(s.pending)
	v.readCopies(ctx)
	s.moveGroups(ctx, v, nil)
	return len(s.pending) < waited
}

// current reports whether a cut can still become complete. After a step, what it waits for may never be copied.
func (c *cutOfGroups) current(v *survey) bool {
	for name, t := range c.topics {
		if now := v.topics[name]; now == nil || now.Round != t.Round || now.Flows() != t.Flows() {
			return false
		}
	}

	for id, end := range c.ends {
		if now := v.ends[id]; c.topics[id.Topic].Flows() && (end.Err != nil || now.Err == nil && now.Value < end.Value) {
			return false
		}
	}
	return true
}

// holds returns what a cut waits for, or "".
func (s *Steward) holds(cut *cutOfGroups, v *survey, toHome bool) string {
	var stopped map[string]bool
	s.Ledger.View(func(m *mirrors.Stored) { stopped = m.Stopped() })

	for _, name := range where(cut.topics, func(t *mirrors.Topic) bool { return t.Flows() && t.Reversed != toHome }) {
		ids := v.partitions(name)
		original, _ := v.sides(name)
		switch {
		case original.lost(name): // nobody can miss its records
			continue
		case stopped[name]:
			return "its offsets wait for topic " + name + ", which has stopped"
		case len(ids) == 0:
			return "its offsets wait for topic " + name + ", which cannot be described"
		}

		for _, id := range ids {
			end, asked := cut.ends[id]
			if decided := v.decided[id]; asked && (end.Err != nil || decided.Err != nil || decided.Value < end.Value) {
				return fmt.Sprintf("its offsets wait until the records of %s from the same time are copied and committed", id)
			}
		}
	}
	return ""
}

func (s *Steward) apply(ctx context.Context, cut *cutOfGroups, v *survey, toHome bool) {
	ctx, cancel := context.WithTimeout(ctx, layout.Timeout+s.mover.ExtraTime())
	defer cancel()

	_ = s.mover.Apply(ctx, cut.groups, toHome, v.translator(cut.ends)) // the groups' states show what has failed
}

// translator returns how offsets are translated once the originals are copied up to some ends.
func (v *survey) translator(ends layout.Answers[int64]) offsets.Translate {
	return func(id mirrors.PartitionID, offset int64, toHome bool) (int64, error) {
		t := v.topics[id.Topic]
		if t == nil {
			return 0, offsets.ErrStays
		}

		original, copied := v.sides(id.Topic)
		switch lost := original.lost(id.Topic) || copied.lost(id.Topic); {
		case lost && t.Phase == mirrors.Promoted:
			return 0, offsets.ErrStays
		case lost, t.Phase == mirrors.Resyncing, t.Phase == mirrors.FailingOver:
			return 0, fmt.Errorf("topic %s is missing in a cluster, or about to change", id.Topic)
		}

		if toHome != t.Reversed {
			return v.toCopy(id, offset, ends)
		}
		return v.toOriginal(id, offset)
	}
}

func (v *survey) toCopy(id mirrors.PartitionID, offset int64, ends layout.Answers[int64]) (int64, error) {
	t := v.topics[id.Topic]
	end, known := ends[id]
	switch {
	case t.Cut != nil && (t.Cut.Failover || int(id.Index) >= len(t.Cut.Original)):
		return 0, offsets.ErrStays
	case t.Cut != nil:
		offset = min(offset, t.Cut.Original[id.Index])
	case !known || end.Err != nil:
		return 0, fmt.Errorf("the end of %s is not known", id)
	default:
		offset = min(offset, end.Value) // beyond it, the group would skip the next records
	}
	return v.shifted(id, offset, true)
}

// toOriginal is for a group that has read the copy, and is to continue in the original.
func (v *survey) toOriginal(id mirrors.PartitionID, offset int64) (int64, error) {
	var stopped bool
	v.ledger.View(func(m *mirrors.Stored) { stopped = m.Topics[id.Topic] != nil && m.Partition(id).Stop != "" })

	cut := v.topics[id.Topic].Cut
	if stopped || cut != nil && (cut.Diverged || int(id.Index) >= len(cut.Copy) || cut.Copy[id.Index] < 0) {
		return 0, offsets.ErrStays
	}

	if cut != nil {
		offset = min(offset, cut.Copy[id.Index])
	}
	return v.shifted(id, offset, false)
}

func (v *survey) shifted(id mirrors.PartitionID, offset int64, toCopy bool) (int64, error) {
	if v.topics[id.Topic].Producer == nil {
		return offset, nil
	}

	shifts, ok := v.shifts(id)
	switch {
	case !ok:
		return 0, offsets.ErrStays
	case toCopy:
		offset, ok = shifts.Copy(offset)
	default:
		offset, ok = shifts.Original(offset)
	}

	if !ok {
		return 0, errTooOld
	}
	return offset, nil
}

// describeGroups returns the states of the groups, and a note for each that has failed for a while.
func (s *Steward) describeGroups() (groups []mirrors.GroupDescription, notes []mirrors.Note) {
	groups = slices.Clone(s.reported.Groups)
	if s.mover != nil && s.latest != nil {
		groups = s.mover.Describe(s.latest.translator(s.latest.ends), func(toHome bool) string {
			if cut := s.pending[toHome]; cut != nil {
				return cut.held
			}
			return ""
		})
	}

	for i, g := range groups {
		if reason := s.doubtAbout(g); reason != "" && g.State != mirrors.GroupMoved {
			groups[i].State, groups[i].Reason = mirrors.GroupWaiting, reason
		}
	}
	if s.mover == nil || s.latest == nil {
		return groups, nil
	}

	if s.doubts.lasts("groups", s.groupsFailure != nil) {
		notes = append(notes, mirrors.Note{
			Kind:    "group",
			What:    "cannot read the groups: " + s.groupsFailure.Error(),
			Problem: true,
		})
	}

	failing := s.mover.Failing()
	for _, g := range groups {
		if s.doubts.lasts("group "+g.Name, failing[g.Name] != nil && g.State == mirrors.GroupWaiting) {
			try := "mend the cause, or add the group to " + mirrors.KeyGroupsExclude
			notes = append(notes, mirrors.Note{Kind: "group", Name: g.Name, What: g.Reason, Try: try, Problem: true})
		}
	}
	return groups, notes
}

// doubtAbout returns why the latest reading cannot tell whether a group can move, or "".
func (s *Steward) doubtAbout(g mirrors.GroupDescription) string {
	switch {
	case s.groupsTopics == nil || s.latest == nil:
		return "its offsets have not been read again yet"
	case s.groupsFailure != nil:
		return "cannot read the groups: " + s.groupsFailure.Error()
	}

	for _, name := range g.Topics {
		then, now := s.groupsTopics[name], s.latest.topics[name]
		if then != nil && now != nil && now.Round != then.Round {
			return "its offsets in topic " + name + " have not been read again yet"
		}
	}
	return ""
}

// only limits a translation to some topics, whose names are sorted.
func only(names []string, translate offsets.Translate) offsets.Translate {
	return func(id mirrors.PartitionID, offset int64, toHome bool) (int64, error) {
		if _, ok := slices.BinarySearch(names, id.Topic); !ok {
			return 0, offsets.ErrStays
		}
		return translate(id, offset, toHome)
	}
}
