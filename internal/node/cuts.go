package node

import "github.com/klamm/klamm/internal/broker/cut"

// newCuts returns the engine that takes cuts for a standby.
func newCuts(e environment, data *dataPlane, epoch func() int64) *cut.Engine {
	return cut.New(cut.Config{
		NodeID:   e.cfg.NodeID,
		Epoch:    epoch,
		Replicas: data.replicas,
		Image:    e.cluster.Image,
		Ask:      e.cluster.Ask,
		Send:     data.brokers.send,
	})
}
