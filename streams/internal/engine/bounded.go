package engine

import (
	"math"
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// boundedLimit returns where an input ends. A topic that the application writes itself has no end until its writers have finished.
func (s *session) boundedLimit(in *task.Input, partition int32) (int64, error) {
	t := s.env.Topology
	written := slices.ContainsFunc(t.Subtopologies, func(sub *task.Subtopology) bool {
		return slices.ContainsFunc(sub.Sinks, func(sink *task.Topic) bool { return t.TopicName(sink) == in.Topic })
	})
	if !s.in.o.Bounded || written {
		return math.MaxInt64, nil
	}
	return s.in.listOffset(s.ctx, in.Topic, partition, latest)
}

// finish closes the windows of each subtopology whose input has ended, from upstream to downstream, and reports whether all have.
// That needs all tasks in this thread.
func (s *session) finish() (done bool, err error) {
	t := s.env.Topology
	if len(s.active) < len(s.topics.sizes.AllTasks(t)) {
		return false, nil
	}
	for _, sub := range t.UpstreamFirst()[s.finished:] {
		slots := slices.DeleteFunc(slices.Clone(s.active), func(sl *slot) bool { return sl.id.Subtopology != sub.ID })
		for _, sl := range slots {
			for _, in := range sl.inputs {
				if in.limit == math.MaxInt64 {
					if in.limit, err = s.in.listOffset(s.ctx, in.Topic, sl.id.Partition, latest); err != nil {
						return false, err
					}
				}
				if in.Position < in.limit {
					return false, nil
				}
			}
		}
		for _, sl := range slots {
			if err := sl.task.Finish(); err != nil {
				return false, err
			}
		}
		if err := s.commit(); err != nil {
			return false, err
		}
		s.finished++
	}
	return true, nil
}
