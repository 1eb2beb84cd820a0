package run

import (
	"context"
	"log/slog"
	"net"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/services"
)

// Memory is a node that keeps its data in memory, with services that behave as in klamm dev.
type Memory struct {
	Config nodeconfig.Config
	Logger *slog.Logger
	// Admin is the open socket at the address of Config.AdminListener.
	Admin net.Listener
	// OtherPort is the advice if the node's port is in use, and Otherwise the advice after other failures to start.
	OtherPort, Otherwise string
	// Ready is called once the node and its services run. It must not block.
	Ready func(Addresses)
}

// Addresses say where a node and its services listen. A service that does not run has "".
type Addresses struct {
	// Broker is host:port. The others are URLs.
	Broker                          string
	Registry, Connect, SQL, Console string
}

// Run runs the node until ctx ends.
func (m Memory) Run(ctx context.Context, a *app.App) error {
	s := &beside{app: a, dev: true, ephemeral: true}
	p := process{cfg: m.Config, host: node.MemHost(), log: m.Logger, services: s, otherPort: m.OtherPort, otherwise: m.Otherwise}
	p.host.Listen = func(network, addr string) (net.Listener, error) {
		if addr == m.Config.AdminListener {
			return m.Admin, nil
		}
		return net.Listen(network, addr)
	}
	p.ready = func(i node.Info) {
		urls := s.urls()
		m.Ready(Addresses{
			Broker:   i.Addr,
			Registry: urls[services.Registry],
			Connect:  urls[services.Connect],
			SQL:      urls[services.SQL],
			Console:  urls[services.Console],
		})
	}
	return p.run(ctx)
}
