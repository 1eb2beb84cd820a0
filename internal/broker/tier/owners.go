package tier

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// owners finds out who may delete a partition's objects. A partition owns its home, and those that it has inherited, unless
// another one has a claim to any of them.
type owners struct {
	engine *Engine
	// known has the claims to partitions with this cluster's id, by their prefix, as of the last renewal of the mark.
	known atomic.Pointer[map[string][]tiering.Claim]
}

// otherOwnerError says that a topic in another cluster has taken over a partition's objects.
type otherOwnerError struct{ claim tiering.Claim }

func (e *otherOwnerError) Error() string {
	return fmt.Sprintf("cluster %s has taken over its objects, so this cluster deletes none of its records; "+
		"export those from offset %d on, which the other one lacks, and then stop this cluster or delete the topic",
		e.claim.Owner.Cluster(), e.claim.End)
}

// ownership has a partition's claims to the homes that it has inherited, and the claims of their earlier owners.
type ownership []tiering.Claim

// covers reports whether an object has only records that were adopted.
func (o ownership) covers(key string) bool {
	name, _ := tiering.ParseName(key)
	return !slices.ContainsFunc(o, func(c tiering.Claim) bool { return c.Source.Has(c.Partition, key) && name.End > c.End })
}

// check asks the store who owns a partition. It comes before each deletion, and may return an *otherOwnerError.
func (o *owners) check(ctx context.Context, tier *metadata.Tier) (ownership, error) {
	return o.checkHomes(ctx, o.engine.homesOf(tier), tier.PartitionIndex)
}

func (o *owners) checkHomes(ctx context.Context, homes []tiering.Home, partition int32) (ownership, error) {
	var all []tiering.Claim
	for _, home := range homes {
		claims, err := o.engine.store.claims(ctx, home.Claims(partition))
		if err != nil {
			return nil, err
		}
		all = append(all, claims...)
	}

	if rival, ok := findRival(all, homes); ok {
		return nil, &otherOwnerError{rival}
	}
	return all, nil
}

// checkKnown is check without a request to the store. tier may be nil.
func (o *owners) checkKnown(tier *metadata.Tier) error {
	known := o.known.Load()
	if tier == nil || known == nil || len(*known) == 0 {
		return nil
	}

	homes := o.engine.homesOf(tier)
	for _, home := range homes {
		if rival, ok := findRival((*known)[home.Claims(tier.PartitionIndex)], homes); ok {
			return &otherOwnerError{rival}
		}
	}
	return nil
}

// refresh brings what checkKnown knows up to date.
func (o *owners) refresh(ctx context.Context) error {
	claims, err := o.engine.store.claims(ctx, tiering.ClaimsOf(o.engine.clusterID()))
	if err != nil {
		return err
	}

	known := map[string][]tiering.Claim{}
	for _, c := range claims {
		prefix := c.Source.Claims(c.Partition)
		known[prefix] = append(known[prefix], c)
	}
	o.known.Store(&known)
	return nil
}

// findRival returns a claim whose owner is none of the homes.
func findRival(claims []tiering.Claim, homes []tiering.Home) (tiering.Claim, bool) {
	for _, c := range claims {
		if !slices.Contains(homes, c.Owner) {
			return c, true
		}
	}
	return tiering.Claim{}, false
}

// homesOf returns the homes that a partition has inherited, and then its own.
func (e *Engine) homesOf(tier *metadata.Tier) []tiering.Home {
	return append(homes(tier.Inherited), e.view.Load().image.Home(tier.TopicId))
}

func (b *bucket) claims(ctx context.Context, prefix string) (found []tiering.Claim, err error) {
	err = b.visit(ctx, prefix, func(o objectstore.Object) {
		if c, ok := tiering.ParseClaim(o.Key); ok {
			found = append(found, c)
		}
	})
	return found, err
}
