package controller

import (
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// A broker without a store gets no replica of a tiered topic, and leads none. If it has restarted with such replicas,
// they keep following, which needs no store and protects the records that are not uploaded yet. A broker
// whose store differs from the others' registers as one without a store.

// storeRemedy is what to do about such a broker.
const storeRemedy = "Set remote.log.storage.system.enable=true and the rsm.config. keys in its file, and restart it."

// otherStoreRemedy is what to do about a broker whose store differs.
const otherStoreRemedy = "Mount its directory, or give it the other brokers' rsm.config. keys and restart it."

// lacksStore reports whether a topic needs a store that a registered broker does not have.
func lacksStore(img *metadata.Image, topic string, broker int32) bool {
	b := img.Broker(broker)
	return b != nil && !b.HasStore() && img.NeedsStore(topic)
}

// checkStores returns an error if the replicas of a partition cannot change from old to next for lack of a store.
func checkStores(img *metadata.Image, topic string, old, next []int32) error {
	canLead := slices.ContainsFunc(next, func(id int32) bool { return !lacksStore(img, topic, id) })
	for _, id := range next {
		if lacksStore(img, topic, id) && !(canLead && slices.Contains(old, id)) {
			return errNoStore(code.InvalidReplicaAssignment, topic, img.Broker(id))
		}
	}
	return nil
}

func errNoStore(c code.Error, topic string, b *metadata.Broker) error {
	if b.StoreDiffers() {
		return code.Errorf(c, "Topic '%s' is tiered, and the store of broker %d differs from the other brokers'. %s",
			topic, b.ID, otherStoreRemedy)
	}
	return code.Errorf(c, "Topic '%s' is tiered, and broker %d has no store. %s", topic, b.ID, storeRemedy)
}

// checkNewlyTiered returns an error if a partition that becomes tiered has a replica without the store.
func checkNewlyTiered(img *metadata.Image, c code.Error, topic string, replicas []int32) error {
	for _, id := range replicas {
		if b := img.Broker(id); b != nil && !b.HasStore() {
			return errNoStore(c, topic, b)
		}
	}
	return nil
}

// withOtherStore returns the elections that follow when a running broker loses or regains the store in img.
func withOtherStore(img *metadata.Image, env *Env, broker int32) (recs []metadata.Record) {
	affected := func(p metadata.Partition) bool {
		return p.Leader == broker || p.Leader == metadata.NoLeader && slices.Contains(p.Replicas, broker)
	}

	for t := range img.Topics() {
		if img.NeedsStore(t.Name) {
			recs = append(recs, changeTopic(img, env, t, affected, nil)...)
		}
	}
	return recs
}

func (c *change) lacksStore(id int32) bool {
	if !c.tiered {
		return false
	}
	b := c.img.Broker(id)
	return b != nil && !b.HasStore()
}

// allLackStore reports whether there are replicas, and none of them can lead for lack of a store.
func (c *change) allLackStore(ids []int32) bool {
	return len(ids) > 0 && !slices.ContainsFunc(ids, func(id int32) bool { return !c.lacksStore(id) })
}

// forTopic returns a placer for more partitions of a topic, without the brokers that lack its store.
func (p *placer) forTopic(img *metadata.Image, topic string, factor int) (*placer, error) {
	if !img.NeedsStore(topic) {
		return p, nil
	}
	return p.forTiered(img, topic, factor)
}

// forTiered is forTopic for a tiered topic, which need not exist yet.
func (p *placer) forTiered(img *metadata.Image, topic string, factor int) (*placer, error) {
	lacks := func(t taker) bool { return !img.Broker(t.id).HasStore() }
	first := slices.IndexFunc(p.takers, lacks)
	if first < 0 {
		return p, nil
	}

	rest := &placer{takers: slices.DeleteFunc(slices.Clone(p.takers), lacks)}
	rest.brokers = len(rest.takers)
	for i := range rest.takers {
		rest.takers[i].heir = 0
		if !rest.takers[i].fenced {
			rest.unfenced++
		}
	}

	if rest.brokers < factor || rest.unfenced == 0 {
		return nil, errNoStore(code.InvalidReplicationFactor, topic, img.Broker(p.takers[first].id))
	}
	return rest, nil
}
