package engine

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// flushWithinSizes waits for the records of a commit, and asks for a new session if a source has got more partitions.
//
// The tasks go by the sizes from the session's start. With a partition that they do not know, their clocks would pass its
// records, and their state would lack a part of each key that has moved there. The question must come after the tasks have
// processed their records and before the commit: if the sizes still hold, every new partition is younger than all that the
// commit covers.
func (s *session) flushWithinSizes() error {
	confirmed := make(chan error, 1)
	s.running.Go(func() { confirmed <- s.confirmSizes() })

	if err := s.producer.flush(); err != nil {
		return err
	}
	return <-confirmed
}

// confirmSizes asks the group's coordinator, because the commit needs that broker anyway, and any other one may hang.
func (s *session) confirmSizes() error {
	names := s.in.o.Topology.SourceTopics()
	if len(names) == 0 {
		return nil
	}

	// As with the other steps, an outage has to fail the commit, which the tasks' status then shows.
	ctx, cancel := s.producer.commitContext()
	defer cancel()

	const action = "count the partitions of the input"
	var resp *kmsg.MetadataResponse
	err := s.in.retry(ctx, action, func(ctx context.Context) (err error) {
		if resp, err = newMetadataRequest(names).RequestWith(ctx, s.coordinator); err != nil {
			s.coordinator.Forget()
		}
		return err
	})
	if ctx.Err() != nil {
		err = wrap(action, err)
	}
	if err != nil {
		return classify(err)
	}

	// A broker that is behind may lack a topic or some partitions, so only growth counts.
	now := topicsOf(resp)
	for _, name := range names {
		if now.sizes[name] > s.topics.sizes[name] {
			return s.topics.checkSource(name, now)
		}
	}
	return nil
}
