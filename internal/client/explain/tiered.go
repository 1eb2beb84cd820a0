package explain

import (
	"context"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client/tiers"
)

// addTiers marks the tiered partitions, their failing reads, and their replicas without a store.
func (e *explainer) addTiers(ctx context.Context, names []string, all []*facts) {
	if !slices.ContainsFunc(all, func(p *facts) bool { return p.tiered || p.Leader < 0 }) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, detailsTimeout)
	defer cancel()

	status, _ := tiers.Describe(ctx, e.cl, tiers.Options{Topics: names}) // only for the advice
	for _, p := range all {
		p.tiered = status.Topic(p.Topic) != nil
		if !p.tiered {
			continue
		}

		for _, partition := range status.Topic(p.Topic).Partitions {
			if partition.Partition == p.Partition {
				p.unreadable = partition.Read
			}
		}

		for _, b := range status.Brokers {
			if b.LacksStore() && slices.Contains(p.Replicas, b.ID) {
				p.storeless = append(p.storeless, b.ID)
			}
			if b.Differs && slices.Contains(p.Replicas, b.ID) {
				p.otherStore = append(p.otherStore, b.ID)
			}
		}
	}
}

// headlessTiered says why a tiered partition has no leader. ok is false if the store makes no difference.
func (p *facts) headlessTiered() (k Cause, ok bool) {
	const outcome = "continues from the store, without the records that were not uploaded"
	elect := fmt.Sprintf("klamm partition elect %s:%d --unclean", p.Topic, p.Partition)
	down := p.down(p.Replicas)

	k.State = Stuck
	switch {
	case len(p.storeless) > 0:
		k.Why = "It has no leader: it is tiered, and " + brokersText(p.storeless, "has", "have") + " no store."
		k.Try = fmt.Sprintf("restart node %d with remote.log.storage.system.enable=true and the rsm.config keys",
			p.storeless[0])
	case len(p.otherStore) > 0:
		k.Why = "It has no leader: it is tiered, and " + brokersText(p.otherStore, "has", "have") +
			" another store than the other brokers."
		k.Try = tiers.ShareRemedy
	case len(down) == len(p.Replicas):
		k.Why = "It has no leader: " + brokersText(down, "is", "are") + " down. The store has its uploaded records."
		k.Try = fmt.Sprintf("%s; if no replica comes back: klamm partition move %s:%d --off %d && %s, which %s",
			p.start(down[0]), p.Topic, p.Partition, down[0], elect, outcome)
	case len(p.Replicas) == 1 && len(p.ISR) == 0:
		k.Why = "It has no leader: its only replica has lost its data. The store has its uploaded records."
		k.Try = fmt.Sprintf("bring back its old disk; if that is impossible: %s, which %s", elect, outcome)
	}
	return k, k.Why != ""
}

// unreadableTier says that readers do not get the records that only the store has.
func (p *facts) unreadableTier() Cause {
	return Cause{
		State: Stuck,
		Why:   "Readers of older records wait or fail, because a read from the store has failed: " + p.unreadable.Error + ".",
		Try:   "bring the store or that object back, or start after its records: klamm group seek",
	}
}
