package engine

import (
	"math"
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// A commit in a backlog covers a long span of event time, and a poll only tells the bound at its end. A session that runs
// all writers of a repartition topic knows more, and tells the readers that it runs too. They can then close their windows
// as they go, and keep a table level with the stream.

// newSentTimes returns a sentTimes for each repartition topic. Without transactions, readers get records before their
// commit, so there is none.
func (s *session) newSentTimes() (all []*sentTimes) {
	if s.in.o.AtLeastOnce {
		return nil
	}

	t := s.in.o.Topology
	for _, sub := range t.Subtopologies {
		for _, source := range sub.Sources {
			if name := t.TopicName(source.Topic); source.Topic.Internal {
				partitions := make([]sentSpans, s.topics.sizes[name])
				all = append(all, &sentTimes{topic: name, spanRecords: s.backlog.Span, partitions: partitions})
			}
		}
	}
	return all
}

// prepareStart must be called before a task starts. As a reader, it has not heard of any backlog yet. As a writer, its
// previous owner may have written after the records that were noted so far.
func (s *session) prepareStart(sl *slot) error {
	for _, other := range s.active {
		other.hasBacklog = false
	}

	p := s.producer
	if len(p.sent) == 0 || !p.writer.InTransaction() || len(s.boundedSinks(sl)) == 0 {
		return nil
	}

	if err := p.flush(); err != nil {
		return err
	}

	for _, sent := range p.sent {
		sent.forget()
	}
	return nil
}

// noteBacklog tells the readers of a task's sinks if it has a backlog.
func (s *session) noteBacklog(writer *slot) {
	if writer.hasBacklog || len(s.producer.sent) == 0 || writer.lag() < s.backlog.Lag {
		return
	}

	writer.hasBacklog = true
	sinks := s.boundedSinks(writer)
	for _, sl := range s.active {
		for _, in := range sl.inputs {
			if slices.Contains(sinks, in.Topic) {
				in.Expect()
			}
		}
	}
}

// shareCommit tells the readers of each repartition topic what a commit has written.
func (s *session) shareCommit() {
	for _, sl := range s.active {
		sl.hasBacklog = false
		sl.task.EndExpectations()
	}

	for _, sent := range s.producer.sent {
		s.shareSteps(sent)
		sent.forget()
	}
}

func (s *session) shareSteps(sent *sentTimes) {
	reached, ok := s.reachedByWriters(sent.topic)
	if !ok {
		return
	}

	for _, sl := range s.active {
		for _, in := range sl.inputs {
			if in.Topic == sent.topic {
				in.AddSteps(sent.steps(sl.id.Partition, reached))
			}
		}
	}
}

// reachedByWriters returns the lowest time among the writers of a topic, and whether the session runs them all. Unlike a
// poll, it cannot know that a writer has no more input, so each one counts.
func (s *session) reachedByWriters(topic string) (reached int64, ok bool) {
	feeders := s.env.Writers[topic].Feeders
	reached = math.MaxInt64
	for _, f := range feeders {
		var here int32
		for _, sl := range s.active {
			for _, in := range sl.inputs {
				if in.Topic == f.Topic {
					here++
					reached = min(reached, sl.task.Reached(in.Input))
				}
			}
		}

		if f.Application != s.env.Topology.ApplicationID || here < s.topics.sizes[f.Topic] {
			return task.NoTime, false
		}
	}
	return reached, reached < math.MaxInt64
}
