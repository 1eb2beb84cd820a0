package group

import (
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// mayCommit implements anyGroup.
func (g *consumerGroup) mayCommit(_ *run, q *wire.OffsetCommitRequest, version int16, transaction bool) (stalePartitions, code.Error) {
	late, c := g.committer(q, version, transaction)
	if late == nil {
		return nil, c
	}
	return func(topic wire.UUID, index int32) code.Error {
		for _, held := range []partitions{late.assigned, late.revoking} {
			if since, ok := held.of(topic).has(index); ok && q.GenerationIdOrMemberEpoch >= since {
				return code.None
			}
		}
		return g.stale(late)
	}, code.None
}

// stale implements modernType. Members of the classic protocol have an error of their own.
func (g *consumerGroup) stale(mem *consumerMember) code.Error {
	if mem.about.ClassicMemberMetadata != nil {
		return code.IllegalGeneration
	}
	return g.modern.stale(mem)
}
