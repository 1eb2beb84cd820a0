package supervisor

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/foundation/backoff"
)

// finishReplacements lets the replacements of materialized views take over when they are built, until ctx ends. Every server
// does that, so a replacement does not depend on the one that has run its statement.
func (s *Supervisor) finishReplacements(ctx context.Context) {
	const shortestPause, longestPause = 20 * time.Millisecond, time.Second

	for pauses := backoff.New(shortestPause, longestPause); ctx.Err() == nil; {
		c, changed := s.o.Store.Current()

		var again <-chan time.Time
		for _, q := range c.Queries {
			if q.Replacement == nil {
				continue
			}

			if again == nil {
				again = time.After(pauses.Next())
			}
			if err := s.watcher().SettleReplacement(ctx, c, q); err != nil {
				s.o.Logger.Debug("cannot settle the replacement of a view yet", "query", q.ID, "error", err)
			}
		}

		select {
		case <-changed:
			pauses.Reset()
		case <-again:
		case <-ctx.Done():
		}
	}
}

// awaitPredecessor waits until no server runs the query that has written the view's topic before. A server learns of a
// replacement on its own, and a late cut of the old query would mix its rows with the new query's.
func (j *job) awaitPredecessor(ctx context.Context) error {
	group := j.query.Succeeds
	if group == "" {
		return nil
	}

	cl, err := j.OwnClient(ctx)
	if err != nil {
		return err
	}

	for pauses := backoff.New(10*time.Millisecond, time.Second); ctx.Err() == nil; pauses.Wait(ctx) {
		groups, err := cl.Admin.DescribeGroups(ctx, group)
		if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return err
		}
		if len(groups[group].Members) == 0 {
			return nil
		}
	}

	return ctx.Err()
}
