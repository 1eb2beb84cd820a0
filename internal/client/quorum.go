package client

import (
	"context"
	"fmt"
	"github.com/twmb/franz-go/pkg/kmsg"
	"slices"
)

// recoveryEpochs is how much klamm cluster recover adds to the epoch of the metadata quorum.
const recoveryEpochs = 1000

// Voters is what advice about nodes that are down needs to know of the metadata quorum. The zero value means nothing is known.
type Voters struct {
	IDs   []int32
	Epoch int32
}

// AskVoters asks a broker for the voters. It returns the zero value if the broker does not tell.
func AskVoters(ctx context.Context, broker kmsg.Requestor) (v Voters) {
	a, err := describeQuorum(ctx, broker)
	if err != nil {
		return v
	}
	for _, t := range a.Topics {
		for _, p := range t.Partitions {
			v.Epoch = p.LeaderEpoch
			for _, voter := range p.CurrentVoters {
				v.IDs = append(v.IDs, voter.ReplicaID)
			}
		}
	}
	return v
}

// StartAdvice returns plain, which says to start a node, with a warning if klamm cluster recover may have left the node out. Such
// nodes go on as the old cluster if they start as they are. The only trace of a recovery is a high epoch, which a cluster can
// also reach by itself.
func (v Voters) StartAdvice(id int32, plain string) string {
	if v.Epoch <= recoveryEpochs || slices.Contains(v.IDs, id) {
		return plain
	}
	return fmt.Sprintf("if klamm cluster recover has left out controller %d, first delete its __cluster_metadata-0 and add a voter's address "+
		"to its controller.quorum.bootstrap.servers, or it revives the old cluster; then %s", id, plain)
}

func describeQuorum(ctx context.Context, broker kmsg.Requestor) (*kmsg.DescribeQuorumResponse, error) {
	q := kmsg.NewPtrDescribeQuorumRequest()
	q.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	return q.RequestWith(ctx, broker)
}
