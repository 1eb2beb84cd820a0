package reconciler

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

// groupCheckpoint is the offsets of some groups, and where the originals ended just after. A group's offsets are copied once
// everything that it can depend on is copied up to those ends. So a group that moves after a failover may repeat work, but skips
// none whose results were lost.
type groupCheckpoint struct {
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

func (c *groupCheckpoint) classOf(group string) string {
	if c.dependencies[group] == nil {
		return otherGroups
	}
	return group
}

// groupsOf returns the offsets of the classes that are the keys of a map.
func (c *groupCheckpoint) groupsOf(classes map[string]string) *offsets.Reading {
	return c.groups.Only(func(group string) bool {
		_, ok := classes[c.classOf(group)]
		return ok
	})
}

// readGroups returns nil if it cannot read the groups.
func (r *Reconciler) readGroups(ctx context.Context, v *clusterView) *offsets.Reading {
	if r.mover == nil {
		r.mover = &offsets.Mover{Handle: r.Handle, Definition: r.Definition, Source: v.source.Client, Home: r.Home}
		r.mover.AsOf = map[string]time.Time{}
		for _, g := range r.reported.Groups {
			r.mover.AsOf[g.Name] = cmp.Or(g.AsOf, r.groupsReadAt)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, layout.Timeout+r.mover.ExtraTime())
	defer cancel()

	began := time.Now().UTC()
	r.groupsTopics = maps.Clone(v.topics)
	groups, err := r.mover.Read(ctx, r.groupsTopics)
	r.groupsFailure = err
	if err != nil {
		return nil
	}

	r.groupsReadAt = began
	return groups
}

// moveGroups copies for each group the newest offsets whose records are copied. groups may be nil. It reports whether it has
// copied any.
func (r *Reconciler) moveGroups(ctx context.Context, v *clusterView, groups *offsets.Reading) (copied bool) {
	for _, toHome := range []bool{true, false} {
		checkpoints := r.pending[toHome]
		if groups != nil {
			checkpoints = slices.Insert(checkpoints, 0, r.newCheckpoint(ctx, v, groups, toHome))
		}

		done := map[string]string{}
		for i, checkpoint := range checkpoints {
			maps.DeleteFunc(checkpoint.held, func(class, _ string) bool { _, ok := done[class]; return ok })
			if groups == nil || i > 0 {
				checkpoint.dropOutdated(v)
			}

			if ready := r.takeReady(checkpoint, v, toHome); len(ready) > 0 {
				r.apply(ctx, checkpoint.groupsOf(ready), v.translator(checkpoint.ends), toHome)
				maps.Copy(done, ready)
				copied = true
			}
		}

		delete(r.pending, toHome)
		if checkpoints = keepOldest(checkpoints); len(checkpoints) > 0 {
			r.pending[toHome] = checkpoints
		}
	}
	return copied
}

func (r *Reconciler) newCheckpoint(ctx context.Context, v *clusterView, groups *offsets.Reading, toHome bool) *groupCheckpoint {
	checkpoint := &groupCheckpoint{
		groups:       groups,
		topics:       maps.Clone(v.topics),
		ends:         v.ends,
		dependencies: r.jobs[toHome].dependencies(ctx, v, groups, toHome),
		held:         map[string]string{otherGroups: ""},
	}

	for group := range checkpoint.dependencies {
		checkpoint.held[group] = ""
	}
	return checkpoint
}

// keepOldest leaves each class only in the oldest checkpoint that has it, and returns the checkpoints that are still needed.
// Under load, the newest checkpoint is never complete, so the oldest has to be kept until it is.
func keepOldest(checkpoints []*groupCheckpoint) []*groupCheckpoint {
	older := map[string]string{}
	for _, checkpoint := range slices.Backward(checkpoints) {
		maps.DeleteFunc(checkpoint.held, func(class, _ string) bool { _, ok := older[class]; return ok })
		maps.Copy(older, checkpoint.held)
	}

	checkpoints = slices.DeleteFunc(checkpoints, func(checkpoint *groupCheckpoint) bool { return len(checkpoint.held) == 0 })
	for _, checkpoint := range checkpoints {
		checkpoint.groups = checkpoint.groupsOf(checkpoint.held) // so all checkpoints together have each group once
	}
	return checkpoints
}

// retryPending copies the offsets that wait, if their records are copied by now. It reports whether it has copied any.
func (r *Reconciler) retryPending(ctx context.Context) bool {
	v := r.latest
	if topics, _ := r.topics(); v == nil || !maps.Equal(topics, v.topics) {
		return false
	}

	v.readCopies(ctx)
	return r.moveGroups(ctx, v, nil)
}

// dropOutdated drops the classes for which a checkpoint can no longer become complete. After a step, what they wait for may
// never be copied.
func (c *groupCheckpoint) dropOutdated(v *clusterView) {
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

// takeReady removes and returns the classes of a checkpoint that wait for nothing, and notes what the others wait for.
func (r *Reconciler) takeReady(checkpoint *groupCheckpoint, v *clusterView, toHome bool) (ready map[string]string) {
	if len(checkpoint.held) == 0 {
		return nil
	}

	reasons := r.incomplete(checkpoint, v, toHome)
	topics := slices.Sorted(maps.Keys(reasons))

	ready = map[string]string{}
	for class := range checkpoint.held {
		if topic := checkpoint.dependencies[class].firstOf(topics); topic != "" {
			checkpoint.held[class] = reasons[topic]
		} else {
			ready[class] = ""
			delete(checkpoint.held, class)
		}
	}
	return ready
}

// incomplete returns the topics that are not copied and committed up to a checkpoint, each with the reason that a group shows.
func (r *Reconciler) incomplete(checkpoint *groupCheckpoint, v *clusterView, toHome bool) map[string]string {
	var stopped map[string]bool
	r.Handle.View(func(m *mirrors.Stored) { stopped = m.Stopped() })

	reasons := map[string]string{}
	for name, t := range checkpoint.topics {
		if !t.Flows() || t.Reversed == toHome || v.topics[name] == nil {
			continue
		}

		ids := v.partitions(name)
		switch original, _ := v.sides(name); {
		case original.lost(name): // nobody can miss its records
		case stopped[name]:
			reasons[name] = fmt.Sprintf("its offsets wait for topic %[2]s, which has stopped; "+
				"klamm mirror resync %[1]s %[2]s copies it again", r.Handle.Name, name)
		case len(ids) == 0:
			reasons[name] = "its offsets wait for topic " + name + ", which cannot be described"
		default:
			if reason := checkpoint.waitsFor(v, ids); reason != "" {
				reasons[name] = reason
			}
		}
	}
	return reasons
}

// waitsFor says which of some partitions is not copied and committed up to a checkpoint, or returns "".
func (c *groupCheckpoint) waitsFor(v *clusterView, ids []mirrors.PartitionID) string {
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
func (r *Reconciler) heldBy(group string, toHome bool) string {
	for _, checkpoint := range r.pending[toHome] {
		if reason := checkpoint.held[checkpoint.classOf(group)]; reason != "" {
			return reason
		}
	}
	return ""
}

func (r *Reconciler) apply(ctx context.Context, groups *offsets.Reading, translate offsets.Translate, toHome bool) {
	ctx, cancel := context.WithTimeout(ctx, layout.Timeout+r.mover.ExtraTime())
	defer cancel()

	_ = r.mover.Apply(ctx, groups, toHome, translate) // the groups' states show what has failed
}

// translator returns how offsets are translated once the originals are copied up to some ends.
func (v *clusterView) translator(ends layout.Answers[int64]) offsets.Translate {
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

func (v *clusterView) toCopy(id mirrors.PartitionID, offset int64, ends layout.Answers[int64]) (int64, error) {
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
func (v *clusterView) toOriginal(id mirrors.PartitionID, offset int64) (int64, error) {
	var stopped bool
	v.handle.View(func(m *mirrors.Stored) { stopped = m.Topics[id.Topic] != nil && m.Partition(id).Stop != "" })

	checkpoint := v.topics[id.Topic].Cut
	if stopped || checkpoint != nil && (checkpoint.Diverged || int(id.Index) >= len(checkpoint.Copy) || checkpoint.Copy[id.Index] < 0) {
		return 0, offsets.ErrStays
	}

	if checkpoint != nil {
		offset = min(offset, checkpoint.Copy[id.Index])
	}
	return v.shifted(id, offset, false)
}

func (v *clusterView) shifted(id mirrors.PartitionID, offset int64, toCopy bool) (int64, error) {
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
func (r *Reconciler) describeGroups() (groups []mirrors.GroupDescription, notes []mirrors.Note) {
	groups = slices.Clone(r.reported.Groups)
	if r.mover != nil && r.latest != nil {
		groups = r.mover.Describe(r.latest.translator(r.latest.ends), r.heldBy)
	}

	for i, g := range groups {
		if reason := r.whyUnknown(g); reason != "" && g.State != mirrors.GroupMoved {
			groups[i].State, groups[i].Reason = mirrors.GroupWaiting, reason
			groups[i].AsOf = cmp.Or(g.AsOf, r.groupsReadAt) // it may have committed since
		}
	}
	if r.mover == nil || r.latest == nil {
		return groups, nil
	}

	if r.failing.persists("groups", r.groupsFailure != nil) {
		notes = append(notes, mirrors.Note{
			Kind:    "group",
			What:    "cannot read the groups: " + r.groupsFailure.Error(),
			Problem: true,
		})
	}

	failing := r.mover.Failing()
	for _, g := range groups {
		if r.failing.persists("returned "+g.Name, g.State == mirrors.GroupMoved && g.Missing) {
			notes = append(notes, offsets.ReturnedNote(g))
		}
		if r.failing.persists("group "+g.Name, failing[g.Name] != nil && g.State == mirrors.GroupWaiting) {
			try := "mend the cause, or add the group to " + mirrors.KeyGroupsExclude
			notes = append(notes, mirrors.Note{Kind: "group", Name: g.Name, What: g.Reason, Try: try, Problem: true})
		}
	}
	return groups, notes
}

// whyUnknown returns why the latest reading cannot tell whether a group can move, or "".
func (r *Reconciler) whyUnknown(g mirrors.GroupDescription) string {
	switch {
	case r.groupsTopics == nil || r.latest == nil:
		return "its offsets have not been read again yet"
	case r.groupsFailure != nil:
		return "cannot read the groups: " + r.groupsFailure.Error()
	}

	for _, name := range g.Topics {
		then, now := r.groupsTopics[name], r.latest.topics[name]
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
