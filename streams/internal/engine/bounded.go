package engine

import (
	"math"
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// boundedLimit returns where an input ends. A topic that the application writes itself has no end until its writers have finished.
func (s *session) boundedLimit(in *task.Input, partition int32) (int64, error) {
	if !s.in.o.Bounded || s.writtenBy(s.env.Topology.Subtopologies, in.Topic) {
		return math.MaxInt64, nil
	}
	return s.in.listOffset(s.ctx, in.Topic, partition, latest)
}

func (s *session) writtenBy(subs []*task.Subtopology, topic string) bool {
	return slices.ContainsFunc(subs, func(sub *task.Subtopology) bool { return s.env.Topology.Writes(sub, topic) })
}

// finish closes the windows of each subtopology whose input has ended, from upstream to downstream, and reports whether all have.
// That needs all tasks in this thread.
func (s *session) finish() (done bool, err error) {
	t := s.env.Topology
	if len(s.active) < len(s.topics.sizes.AllTasks(t)) {
		return false, nil
	}
	order := t.UpstreamFirst()
	for {
		// The results of the windows that were closed last may still be going around a cycle.
		for _, sub := range order[max(s.finished-1, 0):min(s.finished+1, len(order))] {
			if ended, err := s.inputEnded(t.Cycle(sub)); !ended || err != nil {
				return false, err
			}
		}
		if s.finished == len(order) {
			s.in.ended.Store(true)
			return true, nil
		}
		for _, sl := range s.active {
			if sl.id.Subtopology != order[s.finished].ID {
				continue
			}
			if err := sl.task.Finish(); err != nil {
				return false, err
			}
		}
		if err := s.commit(); err != nil {
			return false, err
		}
		s.finished++
	}
}

// inputEnded reports whether the members of a cycle, or a single subtopology, have processed everything. All that feeds them from
// outside must have finished.
func (s *session) inputEnded(cycle []*task.Subtopology) (ended bool, err error) {
	ended = true
	for _, sl := range s.active {
		if !slices.Contains(cycle, s.subtopology(sl.id)) {
			continue
		}
		for _, in := range sl.inputs {
			end := in.limit
			if end == math.MaxInt64 {
				// The broker knows the end of a topic only when the records on their way to it have arrived.
				if err := s.commit(); err != nil {
					return false, err
				}
				if end, err = s.in.listOffset(s.ctx, in.Topic, sl.id.Partition, latest); err != nil {
					return false, err
				}
				if !s.writtenBy(cycle, in.Topic) {
					in.limit = end
				}
			}
			// The other inputs get their limits too, because this one may be waiting for the end of a table.
			ended = ended && in.Position >= end
		}
	}
	return ended, nil
}
