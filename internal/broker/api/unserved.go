package api

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// unserved returns the tiered topics that have partitions without a leader, or replicas that this broker cannot lead.
// It looks only at the named topics, unless there are none.
func (api *storeAPI) unserved(image *metadata.Image, names []string) (all []tiering.Unserved) {
	names = slices.Sorted(slices.Values(names))
	for t := range image.Topics() {
		_, named := slices.BinarySearch(names, t.Name)
		if len(names) > 0 && !named || !image.NeedsStore(t.Name) {
			continue
		}

		u := tiering.Unserved{Topic: t.Name}
		for n, p := range t.Partitions {
			if api.store == nil && slices.Contains(p.Replicas, api.nodeID) {
				u.Storeless++
			}
			if p.Leader != metadata.NoLeader {
				continue
			}

			u.Offline++
			if tier := image.Tier(metadata.PartitionID{Topic: t.ID, Index: int32(n)}); tier != nil {
				u.OfflineBytes += tier.Bytes
			}
		}
		if u.Offline+u.Storeless > 0 {
			all = append(all, u)
		}
	}
	return all
}
