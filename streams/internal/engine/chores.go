package engine

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/kafka/incarnation"
)

// doChores deletes the processed records of repartition topics, and ends the session if a topic has changed. Whatever fails
// is tried again the next time.
func (s *session) doChores() {
	var processed kadm.Offsets
	for _, sl := range s.active {
		for _, in := range sl.inputs {
			if in.Source.Topic.Internal && in.committed > 0 {
				processed.Add(kadm.Offset{Topic: in.Topic, Partition: sl.id.Partition, At: in.committed})
			}
		}
	}

	// Other topics are left out, because their number grows with the number of applications.
	names := s.in.o.Topology.SourceTopics()
	for _, sub := range s.in.o.Topology.Subtopologies {
		names = append(names, s.in.writtenTopics(sub)...)
	}

	s.running.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, choreInterval)
		defer cancel()

		// First the topics: in a restored cluster, the offsets would delete records that are not processed.
		now, err := s.in.listTopics(ctx, names...)
		if errors.Is(err, incarnation.ErrChanged) {
			s.fail(err)
		}
		if err != nil {
			return
		}
		s.trimmer.trim(ctx, kadm.NewClient(s.in.admin), processed)

		for _, name := range s.in.o.Topology.SourceTopics() {
			if err := s.topics.checkSource(name, now); err != nil {
				s.fail(err)
			}
		}
		if err := cmp.Or(s.checkWrittenTopics(now), s.checkWriters()); err != nil {
			s.fail(err)
		}
	})
}
