package membership

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Member is what a node needs to register in either role.
type Member struct {
	Config    *nodeconfig.Config
	Identity  *Identity
	Cluster   *Cluster
	Discovery *Discovery
	Addresses *Addresses
	Logger    *slog.Logger
	// Memory is how many bytes the node may use, or 0 if that is unknown.
	Memory int64
}

// RegisterController tells the other nodes where they reach this controller (KIP-919), as soon as there are any. It returns an
// error if another process is this controller, or if this release does not fit the cluster.
func (m Member) RegisterController(ctx context.Context) error {
	select {
	case <-m.Cluster.multiNode:
	case <-ctx.Done():
		return nil
	}
	req := wire.NewControllerRegistrationRequest()
	req.ControllerId, req.IncarnationId = m.Config.NodeID, m.Identity.Incarnation
	e := m.Addresses.controllerEndpoint(ctx)
	for _, c := range m.Cluster.Image().Controllers() {
		if c.ControllerId != m.Config.NodeID || c.IncarnationId == m.Identity.Incarnation || len(c.EndPoints) == 0 {
			continue
		}
		if known := c.EndPoints[0]; known.Host != e.Host || known.Port != e.Port {
			if err := m.Discovery.CheckDuplicate(ctx, net.JoinHostPort(known.Host, strconv.Itoa(int(known.Port)))); err != nil {
				return err
			}
		}
	}
	if e.Port > 0 {
		req.Listeners = []wire.ControllerRegistrationRequestListener{{Name: e.Listener, Host: e.Host, Port: e.Port}}
	}
	for _, f := range metadata.SupportedFeatures() {
		req.Features = append(req.Features, wire.ControllerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	// Nodes of releases.Oldest look for these during an upgrade, and would otherwise take this controller for an older one.
	for _, name := range []string{metadata.ReportsFeature, metadata.SlowDisksFeature} {
		req.Features = append(req.Features, wire.ControllerRegistrationRequestFeature{Name: name, MaxSupportedVersion: 1})
	}
	if level := metadata.MemoryLevel(m.Memory); level > 0 {
		req.Features = append(req.Features,
			wire.ControllerRegistrationRequestFeature{Name: metadata.MemoryFeature, MaxSupportedVersion: level})
	}
	for ctx.Err() == nil {
		response, err := m.Cluster.Ask(ctx, req)
		if err == nil {
			r := response.(*wire.ControllerRegistrationResponse)
			switch e := code.Error(r.ErrorCode); {
			case e == 0:
				return m.checkPeers()
			case e == code.UnsupportedVersion && r.ErrorMessage != nil:
				return errors.New(*r.ErrorMessage)
			default:
				err = e
			}
		}
		if ctx.Err() == nil {
			m.Logger.Warn("could not register this controller yet; trying again", "event", "register_failed", "error", err)
		}
		t := time.NewTimer(time.Second)
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
		}
	}
	return nil
}

// checkPeers returns an error if other nodes are too old for this release. The node has just registered.
func (m Member) checkPeers() error {
	active, _, _ := m.Cluster.link.Leader()
	return controller.CheckPeers(m.Cluster.Image(), active)
}
