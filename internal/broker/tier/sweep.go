package tier

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// garbage is what a leader has to delete. It knows the objects that its own commits made obsolete. All others, such as
// what failed uploads and former leaders have left, are found by a sweep, which lists the store.
type garbage struct {
	queue   []obsolete // by time
	sweepAt time.Time
	pause   time.Duration // before the sweep after that
}

type obsolete struct {
	key string
	at  time.Time
}

const (
	// longestPause is the time between two sweeps of a partition in which nothing fails.
	longestPause = 24 * time.Hour
	// deletesPerStep keeps a long queue from holding up the uploads.
	deletesPerStep = 100
)

func (g *garbage) add(at time.Time, keys []string) {
	for _, key := range keys {
		g.queue = append(g.queue, obsolete{key, at})
	}
}

// sweepSoon starts the sweeps anew. Their pauses grow, so they also find an upload that completes long after it failed.
func (g *garbage) sweepSoon(now time.Time, o options) {
	g.pause = o.deleteDelay()
	if soon := now.Add(g.pause); g.sweepAt.IsZero() || soon.Before(g.sweepAt) {
		g.sweepAt = soon
	}
}

func (g *garbage) due(now time.Time) bool { return g.deleteDue(now) || !now.Before(g.sweepAt) }

func (g *garbage) deleteDue(now time.Time) bool {
	return len(g.queue) > 0 && !now.Before(g.queue[0].at)
}

// collect deletes some of the garbage that is due, or else looks for more.
func (l *leader) collect(ctx context.Context) error {
	tier := l.replica.Tier()
	if tier == nil {
		return errResigned
	}
	owned, err := l.engine.owners.check(ctx, tier)
	if err != nil {
		return err
	}

	g, now := &l.garbage, time.Now()
	if !g.deleteDue(now) {
		return l.sweep(ctx, l.engine.homesOf(tier), owned)
	}

	var keys []string
	for _, o := range g.queue[:min(len(g.queue), deletesPerStep)] {
		if now.Before(o.at) {
			break
		}
		keys = append(keys, o.key)
	}
	if err := l.engine.discard(ctx, tier, keys); err != nil {
		return err
	}

	g.queue = g.queue[len(keys):]
	return nil
}

// sweep queues the objects that the committed manifest does not need, and that no later one can.
//
// A manifest only refers to the objects of its predecessor and to new ones, which have a greater sequence. So the rule
// holds even if this leader was replaced long ago, and needs no lock in the store.
func (l *leader) sweep(ctx context.Context, homes []tiering.Home, owned ownership) error {
	tier, m, err := l.current(ctx)
	if err != nil {
		return err
	}
	needed, err := l.engine.store.keysOf(ctx, m)
	if err != nil {
		return err
	}

	needed[tier.Manifest] = true
	for _, queued := range l.garbage.queue {
		needed[queued.key] = true
	}

	var found []string
	again := false
	for _, home := range homes {
		keys, err := l.engine.store.listPartition(ctx, home, l.replica.Index())
		if err != nil {
			return err
		}

		for _, key := range keys {
			name, _ := tiering.ParseName(key)
			switch {
			case needed[key] || !owned.covers(key):
			case home == l.home && name.Sequence > tier.Sequence: // the next commit makes it garbage
				l.floor, again = max(l.floor, name.Sequence), true
			case home == l.home && name.End > tier.End && l.replica.LastStable() > tier.End:
				again = true // after klamm cluster recover, a follower may have deleted these records already
			default:
				found = append(found, key)
			}
		}
	}

	g, now, o := &l.garbage, time.Now(), l.engine.options()
	g.add(now.Add(o.deleteDelay()), found)
	g.pause = min(4*g.pause, longestPause)
	if again {
		g.pause = min(g.pause, 4*o.deleteDelay())
	}
	g.sweepAt = now.Add(g.pause)
	return nil
}

// deletable returns those keys that the partition may delete. A restored one shares the others with its source.
func (l *leader) deletable(m *tiering.Manifest, keys []string) []string {
	all := append([]tiering.Home{l.home}, m.Inherited...)
	return slices.DeleteFunc(keys, func(key string) bool {
		return !slices.ContainsFunc(all, func(home tiering.Home) bool { return home.Has(l.replica.Index(), key) })
	})
}
