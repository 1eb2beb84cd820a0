package quorum

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// lease returns how long a leader may vouch for the metadata without hearing a majority. Raft makes it resign after one to two
// election timeouts, unless starvation has slowed the ticks. A resting leader looks at its lease twice in an election timeout.
func (v *voter) lease() time.Duration { return heartbeatsPerElection * v.tick() * 3 / 2 }

// checkLease ends the lease of a leader that keeps its role only because it was starved. The other voters may not be, and
// can elect another one in the usual time.
func (v *voter) checkLease(now time.Time) {
	if !v.leading {
		return
	}
	if at := v.membership.majoritySeen(now); now.Sub(at) > v.lease() && v.opt.Starvation.Starved(at) {
		v.activity.unconfirmed.Store(true)
	}
}

// followed publishes when this leader has last heard a majority, which renews its lease.
func (v *voter) followed(now time.Time) {
	at := v.membership.majoritySeen(now)
	v.activity.followedAt.Store(int64(at.Sub(v.activity.born)))

	if now.Sub(at) <= v.lease() && v.activity.unconfirmed.Swap(false) {
		v.server.watchers.wake()
	}
}

// withholds reports whether a leader without a lease sends nothing to a voter. Those of a minority that still answer would go on
// vouching for it. The others get its messages, so that they can renew the lease.
func (v *voter) withholds(to uint64) bool {
	return v.leading && v.activity.unconfirmed.Load() && v.membership.seen[to].After(v.membership.majoritySeen(time.Now()))
}

// awaitConfirmation waits while this leader's lease has ended. The response to a heartbeat lets a broker go on leading its
// partitions, so it must not come from a controller that may have been replaced.
func (q *Quorum) awaitConfirmation(ctx context.Context) error {
	if !q.activity.unconfirmed.Load() {
		return nil
	}

	changed := make(signal, 1)
	q.Watch(changed)
	defer q.Unwatch(changed)

	for q.activity.unconfirmed.Load() {
		if !q.Leading() {
			return errNotLeader
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// signal is a Waker that holds one token after Wake.
type signal chan struct{}

// Wake implements Waker.
func (s signal) Wake() { cadence.Wake(s) }
