package node

import (
	"github.com/klamm/klamm/internal/broker/grow"
	"github.com/klamm/klamm/internal/broker/server"
)

// newGrowths returns the engine that keeps the order of keys while topics get more partitions.
func newGrowths(e environment, data *dataPlane, clients *server.Server) *grow.Engine {
	connections := func(visit func(grow.Connection)) {
		clients.Connections(func(c *server.Connection) {
			visit(grow.Connection{
				ID:        c.ID,
				Principal: c.Principal,
				Remote:    c.Remote,
				ClientID:  c.ClientID,
				Software:  c.Software,
				Since:     c.Since,
				Did:       c.Did,
			})
		})
	}

	return grow.New(grow.Config{
		NodeID:      e.cfg.NodeID,
		Replicas:    data.replicas,
		Groups:      data.groups,
		Lag:         data.lag,
		Connections: connections,
		Ask:         e.cluster.Ask,
		Send:        data.brokers.send,
		Logger:      e.loggers.Logger("replica"),
		Registerer:  e.reg,
	})
}
