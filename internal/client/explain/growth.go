package explain

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/growth"
)

// growths are the topics with held partitions.
type growths []growth.Status

// findGrowths returns nothing if the brokers do not say.
func (e *explainer) findGrowths(ctx context.Context) growths {
	if e.down != nil {
		return nil
	}

	all, _ := topics.Growths(ctx, e.cl)
	return all
}

// holds reports whether a partition is held.
func (all growths) holds(topic string, partition int32) bool {
	return slices.ContainsFunc(all, func(s growth.Status) bool { return s.Topic == topic && slices.Contains(s.Held, partition) })
}

// withoutHeld returns a group without its offsets in held partitions, for whose lag no member is to blame.
func (all growths) withoutHeld(g groups.Description) groups.Description {
	if len(all) == 0 {
		return g
	}

	offsets := g.Offsets
	g.Offsets = nil
	for _, o := range offsets {
		if all.holds(o.Topic, o.Partition) {
			g.Lag -= max(o.Lag, 0)
		} else {
			g.Offsets = append(g.Offsets, o)
		}
	}
	return g
}

// growthCauses returns a cause for each topic in which one of some partitions is held.
func (e *explainer) growthCauses(all growths, partitions []*facts) (list []Cause) {
	for _, s := range all {
		if !slices.ContainsFunc(partitions, func(p *facts) bool { return growths{s}.holds(p.Topic, p.Partition) }) {
			continue
		}

		k := Cause{
			State: Waiting,
			Why:   "To keep the order of keys, " + topics.HeldText(s) + ".",
			Try:   "wait, or give up that order: " + topics.OpenCommand(s.Topic),
		}
		if topics.IsStalled(s, e.cl.Now()) {
			k.State = Stuck
		}
		list = append(list, k)
	}
	return list
}
