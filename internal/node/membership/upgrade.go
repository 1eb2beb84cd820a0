package membership

import (
	"context"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// A controller of this release raises the old feature levels as soon as it is elected, which would stop all nodes before
// releases.Oldest for good. So it never asks one of them for a vote. If they are the majority, one of them leads, and this node
// stops when it registers; see controller.CheckPeers.

func asksForVote(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgPreVote || m.GetType() == raftpb.MsgVote
}

// sendIfSupported is send, but first asks the voter for its release, until that is a supported one.
func (c *courier) sendIfSupported(ctx context.Context, addr string, q *wire.RaftRequest) error {
	if c.supported {
		return c.send(ctx, addr, q)
	}

	question := wire.NewApiVersionsRequest()
	question.ClientSoftwareName, question.ClientSoftwareVersion = wire.NodeSoftware, "1"
	answer, err := c.t.peers.Call(ctx, addr, question)
	if err != nil {
		return err
	}

	var features []metadata.FeatureRange
	for _, f := range answer.(*wire.ApiVersionsResponse).SupportedFeatures {
		features = append(features, metadata.FeatureRange{Name: f.Name, Min: f.MinVersion, Max: f.MaxVersion})
	}
	if metadata.IsTooOld(features) {
		return fmt.Errorf("it runs a release before %s, so its vote does not count; %s", releases.Oldest, releases.Remedy)
	}

	c.supported = true
	return c.send(ctx, addr, q)
}
