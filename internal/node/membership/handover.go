package membership

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// handoverWait is how long the response to a preferred election waits for the leaders to hand over.
const handoverWait = 10 * time.Second

// awaitHandovers holds back the response to a preferred election, which the controller gives at offset at, until the
// old leaders have handed over. It corrects the results of partitions where that has failed, and returns the offset that
// the response is then based on.
func awaitHandovers(ctx context.Context, f *feed.Feed, a *wire.ElectLeadersResponse, at int64) int64 {
	ctx, cancel := context.WithTimeout(ctx, handoverWait)
	defer cancel()
	if f.Reached(ctx, at) != nil {
		return at
	}
	image := f.Image()
	for _, t := range a.ReplicaElectionResults {
		for i := range t.PartitionResult {
			r := &t.PartitionResult[i]
			p, ok := partitionIn(image, t.Topic, r.PartitionId)
			if r.ErrorCode != 0 || !ok {
				continue
			}
			for ok && p.Handover {
				if offset, _ := image.Offset(); f.Reached(ctx, offset+1) != nil {
					break
				}
				image = f.Image()
				p, ok = partitionIn(image, t.Topic, r.PartitionId)
			}
			var err error
			switch {
			case !ok || p.Leader == p.Replicas[0]:
			case p.Handover:
				err = code.Errorf(code.RequestTimedOut, "Broker %d is still handing over %s-%d. Look again in a moment.", p.Leader, t.Topic, r.PartitionId)
			case slices.Contains(p.ISR, p.Replicas[0]) && queue.IsQueue(image.Config(metadata.TopicResource, t.Topic)):
				err = code.Errorf(code.PreferredLeaderNotAvailable,
					"Broker %d keeps leading %s-%d, because a long job would run again. Try again when it has ended.",
					p.Leader, t.Topic, r.PartitionId)
			default:
				err = code.Errorf(code.PreferredLeaderNotAvailable, "Broker %d became unable to lead %s-%d during the election.",
					p.Replicas[0], t.Topic, r.PartitionId)
			}
			r.ErrorCode, r.ErrorMessage = int16(code.Of(err)), code.Message(err)
		}
	}
	at, _ = image.Offset()
	return at
}

func partitionIn(image *metadata.Image, topic string, n int32) (p metadata.Partition, ok bool) {
	if t := image.Topic(topic); t != nil && n >= 0 && int(n) < len(t.Partitions) {
		return t.Partitions[n], true
	}
	return p, false
}
