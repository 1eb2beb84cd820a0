package node

import (
	"context"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/cluster/peer"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// brokerClient sends requests to brokers by their ids.
type brokerClient struct {
	cfg     *nodeconfig.Config
	peers   *peer.Client
	image   func() *metadata.Image
	timeout time.Duration
	fences  *fences
}

func newBrokerClient(cfg *nodeconfig.Config, peers *peer.Client, image func() *metadata.Image) *brokerClient {
	return &brokerClient{
		cfg: cfg, peers: peers, image: image, timeout: cfg.Duration("request.timeout.ms"),
		fences: &fences{image: image, up: map[int32]uptime{}},
	}
}

// send makes a request to a broker. It fails when the broker is fenced.
func (c *brokerClient) send(ctx context.Context, node int32, q wire.Message) (wire.Message, error) {
	b := c.image().Broker(node)
	if b == nil {
		return nil, fmt.Errorf("broker %d is not registered", node)
	}
	addr, ok := c.cfg.BrokerAddress(b)
	if !ok {
		return nil, fmt.Errorf("broker %d has registered no address for other brokers", node)
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	ctx, done := c.fences.until(ctx, node)
	defer done()
	return c.peers.Call(ctx, addr, q)
}
