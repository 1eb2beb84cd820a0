package replica

import (
	"errors"

	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Cut is a partition as it was while its high watermark was frozen.
type Cut struct {
	*commitlog.View
	LeaderEpoch int32
	// Tier is nil unless the partition is tiered.
	Tier *metadata.Tier
}

var errBehindEpoch = errors.New("its new leader has yet to hear from enough in-sync replicas")

// Freeze keeps the high watermark where it is until Thaw, and returns what lies below it. Appends and replication go
// on. Nothing new is acknowledged with acks=all, or becomes visible. The caller closes the cut.
func (p *Partition) Freeze() (*Cut, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case !p.life.State().Accepts():
		return nil, code.Errorf(code.NotLeaderOrFollower, "its leader is changing")
	case !p.state.CaughtUp(): // the last leader may have acknowledged more
		return nil, errBehindEpoch
	}
	if err := p.Log().Failed(); err != nil {
		return nil, err
	}

	p.life.Apply(lifecycle.Freeze)
	cut := &Cut{View: p.Log().View(), LeaderEpoch: p.state.LeaderEpoch()}
	cut.Tier = p.Tier() // after the view, so that it covers what the log has deleted
	return cut, nil
}

// Thaw lets the high watermark move again, unless this broker has stopped leading since Freeze.
func (p *Partition) Thaw() {
	p.mu.Lock()
	p.life.Try(lifecycle.Thaw)
	moved := p.advance()
	p.mu.Unlock()

	if moved {
		p.wake(OnWatermark, nil)
	}
}
