package lag

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// findUnserved sets Queue.Unserved. Until a worker takes a job, a queue's group has no start offset and may not exist, so the
// survey of the groups cannot judge it. This measures such a queue as a group that is at the start of its topic.
func (s *Surveyor) findUnserved(ctx context.Context, image *metadata.Image, queues []Queue) {
	var idle []Group
	byName := map[string]*Queue{}
	for i, q := range queues {
		if q.Waiting > 0 && q.Running == 0 && !q.Paused && !isCopy(image, q.Name) {
			idle = append(idle, groupOfQueue(image.Topic(q.Name)))
			byName[q.Name] = &queues[i]
		}
	}

	if image.Topic(coordinator.SharesTopic) != nil { // otherwise no group has a start offset
		s.findShareStarts(ctx, image, idle)
		idle = slices.DeleteFunc(idle, func(g Group) bool {
			mayHaveStart := func(p Partition) bool { return p.Lag == Unknown || p.Offset >= 0 }
			return slices.ContainsFunc(g.Topics[0].Partitions, mayHaveStart)
		})
	}

	ends := newRound(image)
	for _, g := range idle {
		for p := range g.Topics[0].all() {
			p.Offset = 0
		}
		g.ask(ends)
	}
	s.run(ctx, ends)

	j := newJudge(ends, s.cfg.Clock.Now(), nil)
	for _, g := range idle {
		g.measure()

		for p := range g.Topics[0].all() {
			if p.Lag > 0 && !p.held && p.timestamp >= noTimestamp && j.mayBeOld(p) {
				byName[g.ID].Unserved = byName[g.ID].Waiting
			}
		}
	}
}

// groupOfQueue returns a queue's group, with nothing known about its partitions.
func groupOfQueue(topic *metadata.Topic) Group {
	t := Topic{Name: topic.Name}
	for index := range int32(len(topic.Partitions)) {
		t.Partitions = append(t.Partitions, Partition{Index: index, Offset: sharestate.NoOffset, Lag: Unknown})
	}

	return Group{ID: topic.Name, Type: group.Share, Topics: []Topic{t}}
}
