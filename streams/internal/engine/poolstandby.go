package engine

import (
	"context"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/streams/internal/state"
)

// standbyInterval is how often the standby of a pool looks for new views, and for their changelogs.
const standbyInterval = 250 * time.Millisecond

// runPoolStandby keeps local copies of the stores of a pool's views, until ctx ends.
func (s *session) runPoolStandby(ctx context.Context, roster *materialize.Roster) error {
	following, ctx := errgroup.WithContext(ctx)
	for {
		listed, _ := roster.Entries()
		for _, e := range listed {
			if e.Acquire() {
				following.Go(func() error { return s.followView(ctx, e) })
			}
		}

		if !backoff.Sleep(ctx, standbyInterval) {
			return following.Wait()
		}
	}
}

// followView returns only the errors that concern all views. The owner of the pool reports the errors of a single view.
func (s *session) followView(standby context.Context, e *materialize.Entry) (err error) {
	defer e.Release(nil)
	defer catchFailure(&err)

	ctx, cancel := context.WithCancel(standby)
	defer cancel()
	defer context.AfterFunc(e.Context(), cancel)()

	for pauses := backoff.New(standbyInterval, choreInterval); ctx.Err() == nil && s.in.db.Err() == nil; pauses.Wait(ctx) {
		if err := s.followChangelog(ctx, e.Changelog); err != nil && ctx.Err() == nil {
			s.log.Debug("the standby of a view starts again", "topic", e.Changelog, "error", err)
		}
	}

	return s.in.db.Err()
}

func (s *session) followChangelog(ctx context.Context, topic string) error {
	r := s.in.restorer
	found, err := s.in.listTopics(ctx, topic)
	if err != nil || found.sizes[topic] == 0 {
		return err
	}

	c, err := r.inspect(ctx, found, s.in.storeOfChangelog(topic), 0)
	if err != nil {
		return err
	}
	if err := r.catchUp(ctx, c, Standby); err != nil {
		return err
	}
	return r.follow(ctx, c, math.MaxInt64, nil)
}

// clearDroppedViews deletes the local state of the views that have left a pool for good.
func (in *Instance) clearDroppedViews(roster *materialize.Roster) error {
	// First the stores, so that one which is created meanwhile is not taken for a leftover.
	names, err := in.db.StoreNames()
	if err != nil {
		return err
	}

	for _, m := range roster.AllMembers() {
		own := in.specOfChangelog(m.Changelog).Name
		names = slices.DeleteFunc(names, func(name string) bool { return name == own })
	}

	for _, name := range names {
		if err := in.db.Clear(&state.Spec{Name: name}, 0); err != nil {
			return err
		}
	}
	return nil
}
