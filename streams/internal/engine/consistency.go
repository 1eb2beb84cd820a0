package engine

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
	"github.com/klamm/klamm/streams/internal/task"
)

// checkWrittenTopics asks for a new session, with its checks, if a topic that the tasks write is gone. It is safe for
// concurrent use.
func (s *session) checkWrittenTopics(now *topics) error {
	before := s.latestTopics.Load()
	for _, sub := range s.in.o.Topology.Subtopologies {
		for _, name := range s.in.writtenTopics(sub) {
			if id, existed := before.ids[name]; existed && now.ids[name] != id {
				return restartError{fmt.Errorf("topic %s was deleted", name)}
			}
		}
	}

	s.latestTopics.Store(now)
	return nil
}

// checkSinks stops at a topic that a task has written, and that no longer exists.
func (s *session) checkSinks(ctx context.Context, sl *slot) error {
	for _, sink := range s.subtopology(sl.id).Sinks {
		topic := s.env.Topology.TopicName(sink)
		w := s.written(sl, topic)
		if !w.known || w.id == taskmeta.ShortID(s.topics.ids[topic]) {
			continue
		}

		// The old topic's id identifies the loss, so that one acceptance covers all tasks.
		err := s.in.lose(ctx, loss.Loss{
			Position: "topic " + topic,
			Detail:   w.id,
			Cause:    "it was deleted or replaced, so unless it was restored, it lacks the records that were written to it",
			Remedy:   s.in.resetRemedy(),
		})
		if err != nil {
			return err
		}
	}

	return nil
}

// checkChangelog compares a store with the offsets of its task. It is called before the local copy is replaced, so that a refusal
// keeps that copy, and again when the store is restored.
func (s *session) checkChangelog(ctx context.Context, sl *slot, c *changelog, restored bool) error {
	w := s.written(sl, c.topic)
	sameTopic := w.id == taskmeta.ShortID(c.position.TopicID)
	replaced := w.end > 0 && !sameTopic || !w.known && c.replaced
	if !slices.ContainsFunc(sl.ownOffsets(), func(o task.Offset) bool { return keepsFormat(o, c.store) }) {
		replaced = false // its owner has dropped the state of another kind of operator, or has reset the application
	}

	empty := c.end == 0 || restored && c.restored == 0 && s.in.db.IsEmpty(&c.store.Spec, c.partition)
	switch {
	case replaced && empty:
		return s.in.loseChangelog(ctx, c.store, w, "was deleted and created again")
	case !restored:
	case c.end < w.end && (replaced || sameTopic):
		return s.in.loseState(ctx, c, fmt.Sprintf(
			"the changelog ended at offset %d at the last commit, so the state may lack updates", w.end))
	case replaced && c.afterLast != w.end: // a topic that was restored has a new id, and the same records
		return s.in.loseState(ctx, c, "the changelog was replaced by another topic with its name, so the state may differ")
	case !empty && s.lacksOffsets(sl) && !s.in.db.IsEmpty(&c.store.Spec, c.partition):
		inputs := strings.Join(slices.Sorted(maps.Keys(sl.starts)), " or ")
		return s.in.loseState(ctx, c, "a task has state, but its offset in "+inputs+" has expired, was reset, or belonged "+
			"to a deleted topic, so records would count twice, or not at all")
	case sameTopic && c.afterLast > w.end && !s.in.o.AtLeastOnce && !s.hasNewOwner(ctx, sl):
		if w.mirrored { // nobody has chosen these offsets, unlike older ones that an operator puts back
			return &mirrored.AheadError{Application: s.env.Topology.ApplicationID, Topic: c.topic, Partition: c.partition}
		}

		return s.in.loseState(ctx, c, "the changelog has records from after the task's last commit, as when older offsets "+
			"were put back, so records would count twice")
	case c.fromStart && c.start > 0 && c.store.Layout.ExpiredBefore == nil && s.in.deletesRecords(ctx, c.topic):
		return s.in.loseState(ctx, c, "the changelog's first records were deleted, because its cleanup.policy is not compact, "+
			"so the state may lack keys")
	case c.mayLackOpenWindows():
		return s.in.loseState(ctx, c, "retention has deleted the changelog's first records while event time was far behind "+
			"the wall clock, so open windows may lack records")
	}

	return nil
}

// lacksOffsets reports whether a task has lost its place in an input. An input without any offset is only new if the task still
// has its offsets in the others, and this instance has never committed one for that partition. Another task may have
// begun with a new topic while this one was restored.
func (s *session) lacksOffsets(sl *slot) bool {
	hasOthers := len(sl.ownOffsets()) > 0

	for topic, start := range sl.starts {
		isNew := !start.committed && hasOthers && !s.in.identity.hasCommitted(topic, sl.id.Partition)
		if !start.isOwn() && !isNew {
			return true
		}
	}
	return false
}

// hasNewOwner reports whether a task's offsets have moved since it was assigned. That happens while an instance is paused and does
// not know yet that the group has removed it.
func (s *session) hasNewOwner(ctx context.Context, sl *slot) bool {
	committed, err := s.in.fetchOffsets(ctx)
	if err != nil {
		return ctx.Err() != nil
	}

	for topic, start := range sl.starts {
		if now, ok := committed.Lookup(topic, sl.id.Partition); ok && start.committed && now.Metadata != start.Metadata {
			return true
		}
	}
	return false
}

// deletesRecords reports whether a topic is known to have a retention.
func (in *Instance) deletesRecords(ctx context.Context, topic string) bool {
	return strings.Contains(in.topicConfigs(ctx, topic)["cleanup.policy"], "delete")
}

// ownOffsets returns the starts that a task has committed, rather than an operator.
func (sl *slot) ownOffsets() (offsets []task.Offset) {
	for _, start := range sl.starts {
		if start.isOwn() {
			offsets = append(offsets, start.Offset)
		}
	}

	return offsets
}

// keepsFormat reports whether an offset says that a store existed, with the format that it has now.
func keepsFormat(o task.Offset, store *task.Store) bool {
	format, known := task.StoredFormat(o, store)
	return known && format == store.Format
}

// loseChangelog returns nil if a store may begin empty, although w says that its changelog had state.
func (in *Instance) loseChangelog(ctx context.Context, store *task.Store, w written, how string) error {
	topic := in.o.Topology.Changelog(store)

	// The old topic's id identifies the loss, so that one acceptance covers the missing topic and all partitions of the new one.
	return in.lose(ctx, loss.Loss{
		Position: "changelog " + topic,
		Detail:   w.id,
		Cause:    "it " + how + ", but the application's offsets depend on the state in it",
		Remedy: "stop all instances (in SQL, PAUSE the query), delete any new topic with its name, and bring the old one back " +
			"with: klamm topic restore " + topic + "/ID, where klamm topic list --deleted shows the ID; or, " + in.resetRemedy(),
	})
}

// checkMissingChangelogs refuses to create a changelog that has had state. The name then stays free for the deleted topic.
func (in *Instance) checkMissingChangelogs(ctx context.Context, missing []string) error {
	t := in.o.Topology
	committed, err := in.fetchOffsets(ctx)
	if err != nil {
		return err
	}

	for _, sub := range t.Subtopologies {
		var offsets []task.Offset
		for _, source := range sub.Sources {
			for _, o := range committed[t.TopicName(source.Topic)] {
				offsets = append(offsets, task.Offset{Offset: o.At, Metadata: o.Metadata})
			}
		}

		for _, store := range sub.Stores {
			if !slices.Contains(missing, t.Changelog(store)) {
				continue
			}
			if err := in.checkMissingChangelog(ctx, store, offsets); err != nil {
				return err
			}
		}
	}

	return nil
}

func (in *Instance) checkMissingChangelog(ctx context.Context, store *task.Store, offsets []task.Offset) error {
	topic := in.o.Topology.Changelog(store)

	var hadState, isNew bool
	var last written
	for _, o := range offsets {
		_, processed := taskmeta.Parse(o.Metadata)
		processed = processed && o.Offset > 0
		w := writtenIn(o.Metadata, topic)
		if w.end > 0 {
			last = w
		}

		hadState = hadState || keepsFormat(o, store) && (w.end > 0 || !w.known && processed)
		isNew = isNew || processed && !keepsFormat(o, store)
	}

	if !hadState && (!isNew || store.IsBuffer) {
		return nil
	}

	// Another instance may have created it just now.
	all, err := in.awaitTopics(ctx, []string{topic})
	if err != nil || all.sizes[topic] > 0 {
		return err
	}

	if hadState {
		return in.loseChangelog(ctx, store, last, "was deleted")
	}
	return in.lose(ctx, loss.Loss{
		Position: "store " + store.Name,
		Detail:   store.Format,
		Cause:    "it is new, so it would start empty, without the records that the application has processed so far",
		Remedy:   in.resetRemedy(),
	})
}

// checkOffsetsExist warns if the group has no offsets for an input for which this instance has committed some.
func (in *Instance) checkOffsetsExist(ctx context.Context) error {
	known := in.identity.committedTopics()
	if len(known) == 0 || len(in.o.Topology.Subtopologies) == 0 {
		return nil
	}

	committed, err := in.fetchOffsets(ctx)
	if err != nil {
		return err
	}

	for _, sub := range in.o.Topology.Subtopologies {
		for _, source := range sub.Sources {
			if topic := source.Topic.Name; !source.Topic.Internal && slices.Contains(known, topic) && len(committed[topic]) == 0 {
				in.warnings.warn(in.o.Logger, "streams_offsets_missing",
					"the application has run before, but has no offsets for an input; unless you have reset them, "+
						"they have expired or their topic was deleted",
					"topic", topic)
			}
		}
	}

	return nil
}
