package offsets

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
)

// commits are the offsets of one group, sorted by topic and partition. A reading keeps those of all groups in both clusters, and
// kadm.Offsets would take a kilobyte for each.
type commits []client.Commit

// find returns the commit for the same partition as c.
func (all commits) find(c client.Commit) (client.Commit, bool) {
	i, found := slices.BinarySearchFunc(all, c, client.Commit.Compare)
	if !found {
		return client.Commit{}, false
	}
	return all[i], true
}

// with returns a copy in which newer commits have replaced those for their partitions.
func (all commits) with(newer commits) commits {
	merged := slices.Concat(newer, all)
	slices.SortStableFunc(merged, client.Commit.Compare)

	return slices.CompactFunc(merged, func(a, b client.Commit) bool { return a.Compare(b) == 0 })
}

// topics returns the topics in order, each once.
func (all commits) topics() []string { return all.plain().Topics() }

// plain returns the offsets as a group's record has them. It never returns nil.
func (all commits) plain() mirrors.Offsets {
	offsets := make(mirrors.Offsets, len(all))
	for i, c := range all {
		offsets[i] = offsetOf(c)
	}
	return offsets
}

// request returns the offsets as the library takes them. They have no leader epochs: the other cluster has its own, and a
// consumer would wait for one that it does not have.
func (all commits) request() (offsets kadm.Offsets) {
	for _, c := range all {
		offsets.Add(kadm.Offset{Topic: c.Topic, Partition: c.Partition, At: c.Offset, LeaderEpoch: -1, Metadata: c.Metadata})
	}
	return offsets
}

func offsetOf(c client.Commit) mirrors.Offset {
	return mirrors.Offset{PartitionID: mirrors.PartitionID{Topic: c.Topic, Index: c.Partition}, At: c.Offset}
}
