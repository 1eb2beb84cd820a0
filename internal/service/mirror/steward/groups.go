package steward

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/offsets"
)

// errTooOld says that the shifts for an offset are no longer kept.
var errTooOld = errors.New("it is too far behind for its offsets to be translated; let it catch up")

// cutOfGroups is the offsets of some groups, and where the originals ended just after. A group's offsets are copied once
// everything that it can depend on is copied up to those ends. So a group that moves after a failover may repeat work, but skips
// none whose results were lost.
type cutOfGroups struct {
	groups *offsets.Reading
	topics map[string]*mirrors.Topic
	ends   layout.Answers[int64]
	// dependencies has the groups for which they are known. Each of those is a class of its own, and all others are otherGroups.
	dependencies map[string]*dependencies
	// held has the classes whose offsets are not copied yet, with what they wait for.
	held map[string]string
}

// otherGroups is the class of the groups that may depend on any topic.
const otherGroups = ""

func (c *cutOfGroups) classOf(group string) string {
	if c.dependencies[group] == nil {
		return otherGroups
	}
	return group
}

// groupsOf returns the offsets of the classes that are the keys of a map.
func (c *cutOfGroups) groupsOf(classes map[string]string) *offsets.Reading {
	return c.groups.Only(func(group string) bool {
		_, ok := classes[c.classOf(group)]
		return ok
	})
}

// readGroups returns nil if it cannot read the groups.
func (s *Steward) readGroups(ctx context.Context, v *survey) *offsets.Reading {
	if s.mover == nil {
		s.mover = &offsets.Mover{Ledger: s.Ledger, Definition: s.Definition, Source: v.source.Client, Home: s.Home}
		s.mover.AsOf = map[string]time.Time{}
		for _, g := range s.reported.Groups {
			s.mover.AsOf[g.Name] = cmp.Or(g.AsOf, s.groupsReadAt)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, layout.Timeout+s.mover.ExtraTime())
	defer cancel()

	began := time.Now().UTC()
	s.groupsTopics = maps.Clone(v.topics)
	groups, err := s.mover.Read(ctx, s.groupsTopics)
	s.groupsFailure = err
	if err != nil {
		return nil
	}

	s.groupsReadAt = began
	return groups
}

// moveGroups copies for each group the newest offsets whose records are copied. groups may be nil. It reports whether it has
// copied any.
func (s *Steward) moveGroups(ctx context.Context, v *survey, groups *offsets.Reading) (copied bool) {
	for _, toHome := range []bool{true, false} {
		cuts := s.pending[toHome]
		if groups != nil {
			cuts = slices.Insert(cuts, 0, s.newCut(ctx, v, groups, toHome))
		}

		done := map[string]string{}
		for i, cut := range cuts {
			maps.DeleteFunc(cut.held, func(class, _ string) bool { _, ok := done[class]; return ok })
			if groups == nil || i > 0 {
				cut.dropOutdated(v)
			}

			if ready := s.takeReady(cut, v, toHome); len(ready) > 0 {
				s.apply(ctx, cut.groupsOf(ready), v.translator(cut.ends), toHome)
				maps.Copy(done, ready)
				copied = true
			}
		}

		delete(s.pending, toHome)
		if cuts = keepOldest(cuts); len(cuts) > 0 {
			s.pending[toHome] = cuts
		}
	}
	return copied
}

func (s *Steward) newCut(ctx context.Context, v *survey, groups *offsets.Reading, toHome bool) *cutOfGroups {
	cut := &cutOfGroups{
		groups:       groups,
		topics:       maps.Clone(v.topics),
		ends:         v.ends,
		dependencies: s.jobs[toHome].dependencies(ctx, v, groups, toHome),
		held:         map[string]string{otherGroups: ""},
	}

	for group := range cut.dependencies {
		cut.held[group] = ""
	}
	return cut
}

// keepOldest leaves each class only in the oldest cut that has it, and returns the cuts that are still needed. Under load, the
// newest cut is never complete, so the oldest has to be kept until it is.
func keepOldest(cuts []*cutOfGroups) []*cutOfGroups {
	older := map[string]string{}
	for _, cut := range slices.Backward(cuts) {
		maps.DeleteFunc(cut.held, func(class, _ string) bool { _, ok := older[class]; return ok })
		maps.Copy(older, cut.held)
	}

	cuts = slices.DeleteFunc(cuts, func(cut *cutOfGroups) bool { return len(cut.held) == 0 })
	for _, cut := range cuts {
		cut.groups = cut.groupsOf(cut.held) // so all cuts together have each group once
	}
	return cuts
}

// retryPending copies the offsets that wait, if their records are copied by now. It reports whether it has copied any.
func (s *Steward) retryPending(ctx context.Context) bool {
	v := s.latest
	if topics, _ := s.topics(); v == nil || !maps.Equal(topics, v.topics) {
		return false
	}

	v.readCopies(ctx)
	return s.moveGroups(ctx, v, nil)
}

// dropOutdated drops the classes for which a cut can no longer become complete. After a step, what they wait for may never be
// copied.
func (c *cutOfGroups) dropOutdated(v *survey) {
	var changed []string
	for name, t := range c.topics {
		if now := v.topics[name]; now == nil || now.Round != t.Round || now.Flows() != t.Flows() {
			changed = append(changed, name)
		}
	}

	for id, end := range c.ends {
		if now := v.ends[id]; c.topics[id.Topic].Flows() && (end.Err != nil || now.Err == nil && now.Value < end.Value) {
			changed = append(changed, id.Topic)
		}
	}

	slices.Sort(changed)
	maps.DeleteFunc(c.held, func(class, _ string) bool { return c.dependencies[class].firstOf(changed) != "" })
}

// takeReady removes and returns the classes of a cut that wait for nothing, and notes what the others wait for.
func (s *Steward) takeReady(cut *cutOfGroups, v *survey, toHome bool) (ready map[string]string) {
	if len(cut.held) == 0 {
		return nil
	}

	reasons := s.incomplete(cut, v, toHome)
	topics := slices.Sorted(maps.Keys(reasons))

	ready = map[string]string{}
	for class := range cut.held {
		if topic := cut.dependencies[class].firstOf(topics); topic != "" {
			cut.held[class] = reasons[topic]
		} else {
			ready[class] = ""
			delete(cut.held, class)
		}
	}
	return ready
}

// incomplete returns the topics that are not copied and committed up to a cut, each with the reason that a group shows.
func (s *Steward) incomplete(cut *cutOfGroups, v *survey, toHome bool) map[string]string {
	var stopped map[string]bool
	s.Ledger.View(func(m *mirrors.Stored) { stopped = m.Stopped() })

	reasons := map[string]string{}
	for name, t := range cut.topics {
		if !t.Flows() || t.Reversed == toHome || v.topics[name] == nil {
			continue
		}

		ids := v.partitions(name)
		switch original, _ := v.sides(name); {
		case original.lost(name): // nobody can miss its records
		case stopped[name]:
			reasons[name] = "its offsets wait for topic " + name + ", which has stopped"
		case len(ids) == 0:
			reasons[name] = "its offsets wait for topic " + name + ", which cannot be described"
		default:
			if reason := cut.waitsFor(v, ids); reason != "" {
				reasons[name] = reason
			}
		}
	}
	return reasons
}

// waitsFor says which of some partitions is not copied and committed up to a cut, or returns "".
func (c *cutOfGroups) waitsFor(v *survey, ids []mirrors.PartitionID) string {
	for _, id := range ids {
		end, asked := c.ends[id]
		copied, decided := v.copied[id], v.decided[id]

		switch known := end.Err == nil && decided.Err == nil; {
		case !asked, known && decided.Value >= end.Value:
		case known && copied.Err == nil && copied.Value >= end.Value:
			return fmt.Sprintf("its offsets wait for the transaction that is open in %s from offset %d", id, decided.Value)
		default:
			return fmt.Sprintf("its offsets wait until the records of %s from the same time are copied and committed", id)
		}
	}
	return ""
}

// heldBy returns what the offsets of a group wait for, or "".
func (s *Steward) heldBy(group string, toHome bool) string {
	for _, cut := range s.pending[toHome] {
		if reason := cut.held[cut.classOf(group)]; reason != "" {
			return reason
		}
	}
	return ""
}

func (s *Steward) apply(ctx context.Context, groups *offsets.Reading, translate offsets.Translate, toHome bool) {
	ctx, cancel := context.WithTimeout(ctx, layout.Timeout+s.mover.ExtraTime())
	defer cancel()

	_ = s.mover.Apply(ctx, groups, toHome, translate) // the groups' states show what has failed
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
		groups = s.mover.Describe(s.latest.translator(s.latest.ends), s.heldBy)
	}

	for i, g := range groups {
		if reason := s.doubtAbout(g); reason != "" && g.State != mirrors.GroupMoved {
			groups[i].State, groups[i].Reason = mirrors.GroupWaiting, reason
			groups[i].AsOf = cmp.Or(g.AsOf, s.groupsReadAt) // it may have committed since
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
		if s.doubts.lasts("returned "+g.Name, g.State == mirrors.GroupMoved && g.Missing) {
			notes = append(notes, offsets.ReturnedNote(g))
		}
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
