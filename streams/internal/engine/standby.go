package engine

import (
	"context"
	"math"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/streams/internal/task"
)

// runStandby keeps the local copies of a task's stores up to date, until ctx ends.
func (s *session) runStandby(ctx context.Context, id task.ID) error {
	if roster := s.subtopology(id).Pool; roster != nil {
		return s.runPoolStandby(ctx, roster)
	}

	following, ctx := errgroup.WithContext(ctx)
	for _, store := range s.subtopology(id).Stores {
		following.Go(func() (err error) {
			defer catchFailure(&err)

			r := s.in.restorer
			c, err := r.inspect(ctx, s.topics, store, id.Partition)
			if err != nil {
				return err
			}
			if store.Layout.ExpiredBefore != nil {
				following.Go(func() error { return s.followClock(ctx, id, c) })
			}

			if err := r.catchUp(ctx, c, Standby); err != nil {
				return err
			}
			return r.follow(ctx, c, math.MaxInt64, nil)
		})
	}

	return following.Wait()
}

// followClock lets a standby's windows expire as the active task's clock advances.
func (s *session) followClock(ctx context.Context, id task.ID, c *changelog) error {
	for {
		committed, err := s.in.fetchOffsets(ctx)
		if err != nil {
			return err
		}

		var offsets []task.Offset
		for _, source := range s.subtopology(id).Sources {
			if o, ok := committed.Lookup(s.env.Topology.TopicName(source.Topic), id.Partition); ok {
				offsets = append(offsets, task.Offset{Offset: o.At, Metadata: o.Metadata})
			}
		}
		c.clock.Store(committedClock(offsets))

		if !backoff.Sleep(ctx, choreInterval) {
			return ctx.Err()
		}
	}
}
