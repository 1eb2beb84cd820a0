package quorum

import (
	"sync"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/outlier"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// pulse answers heartbeats beside the raft loop, which may wait for a slow disk, and remembers them for the
// sessions of the brokers.
type pulse struct {
	mu    sync.Mutex      // guards what follows
	image *metadata.Image // what the active controller has decided; nil on other nodes
	heard map[int32]heartbeat

	outliers outlier.Detector
}

type heartbeat struct {
	epoch int64
	at    time.Time
	idle  bool // it was answered here, so the controller has not seen it
}

// follow replaces the image; nil means that this node is not the active controller.
func (p *pulse) follow(image *metadata.Image) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.image = image
	if image == nil {
		p.heard = nil
		p.outliers = outlier.Detector{}
	}
}

// answer returns the response to a heartbeat of a broker that just goes on. It returns nil if the controller has
// something to decide, but has noted the heartbeat also then.
func (p *pulse) answer(q *wire.BrokerHeartbeatRequest, now time.Time) *wire.BrokerHeartbeatResponse {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.image == nil {
		return nil
	}
	b := p.image.Broker(q.BrokerId)
	if b == nil || b.Epoch != q.BrokerEpoch || metadata.IsTooOld(b.Features) {
		return nil
	}
	if p.heard == nil {
		p.heard = map[int32]heartbeat{}
	}
	idle := controller.Idle(b, q)
	p.heard[b.ID] = heartbeat{b.Epoch, now, idle}
	if !idle {
		return nil
	}
	return &wire.BrokerHeartbeatResponse{IsCaughtUp: q.CurrentMetadataOffset >= b.Epoch}
}

// renew notes in the sessions what was heard since the last call.
func (p *pulse) renew(s *controller.Sessions) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, h := range p.heard {
		s.Renew(id, h.epoch, h.at)
		if h.idle {
			s.DisksHealthy(id)
		}
	}
	clear(p.heard)
}
