package replica

import (
	"time"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// The uploaded records are the truth about their offsets. A leader whose log does not continue them, because it was
// elected uncleanly or has lost its disk, would use these offsets again. So it is unsettled: it acts as if the
// partition had no leader, until its log begins where they end.

// Unsettled reports whether the controller has made this broker the leader, in which epoch, and it waits for Settle.
func (p *Partition) Unsettled() (epoch int32, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.unsettled == nil {
		return -1, false
	}
	return p.unsettled.LeaderEpoch, true
}

// Restoring reports whether the partition is to be restored from the store, and nobody knows yet where it ends.
func (p *Partition) Restoring() bool { return p.restoring.Load() }

// Settle empties the log of an unsettled leader, which then leads from offset end on. seed may be nil.
func (p *Partition) Settle(end int64, seed commitlog.Seed) error {
	p.mu.Lock()
	if p.unsettled == nil || p.shortening {
		p.mu.Unlock()
		return nil
	}
	p.postponed, p.unsettled = p.unsettled, nil

	err := p.shortenAndUnlock(func(l *commitlog.Log) error { return l.ResetWith(end, seed) })
	p.proposer.s.replicator.assign(p)
	return err
}

// behindTier reports whether the log does not continue the uploaded records.
func (p *Partition) behindTier() bool {
	tier := p.tier.Load()
	return p.restoring.Load() || tier != nil && !p.Log().Continues(tier.End, tier.EndEpoch)
}

// unsettle puts off a decision that makes this broker the leader. mu is held.
func (p *Partition) unsettle(d isr.Partition) {
	p.unsettled = &d
	p.state = isr.New(p.self, p.state.Watermark(), p.proposer.s.cfg.MaxLag)
	p.state.SetMinISR(int(p.Log().Options().MinInsyncReplicas))
	p.setLeader(-1, d.LeaderEpoch)
}

// leadIfUntiered ends the wait of an unsettled leader whose topic is no longer tiered.
func (s *Set) leadIfUntiered(p *Partition, image *metadata.Image) {
	if _, waits := p.Unsettled(); !waits || p.behindTier() {
		return
	}
	if m, ok := p.in(image); ok && m.Leader == p.self {
		s.lead(p, decisionOf(&m), time.Now())
	}
}
