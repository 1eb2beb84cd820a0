package replica

import (
	"time"

	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// The uploaded records are the truth about their offsets. A leader whose log does not continue them, because it was
// elected uncleanly or has lost its disk, would use these offsets again. So it is unsettled: it acts as if the
// partition had no leader, until its log begins where they end. So is a leader that has just started, until the store was
// asked for later records than the metadata knows.

// Unsettled reports whether the controller has made this broker the leader, in which epoch, and it waits for Settle.
func (p *Partition) Unsettled() (epoch int32, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.life.ElectedIn()
}

// Restoring reports whether the partition is to be restored from the store, and nobody knows yet where it ends.
func (p *Partition) Restoring() bool { return p.tier.status().phase == tierRestoring }

// Settle lets an unsettled leader lead. If its log does not continue the records up to the end of tier, it is emptied and
// begins there, with the producers that seed returns.
func (p *Partition) Settle(tier *metadata.Tier, seed func() commitlog.Seed) error {
	reset := func(*commitlog.Log) error { return nil }
	if !p.Log().Continues(tier.End, tier.EndEpoch) {
		producers := seed()
		reset = func(l *commitlog.Log) error { return l.ResetWith(tier.End, producers) }
	}

	p.mu.Lock()
	if p.life.State() != lifecycle.Unsettled || p.Tier() != tier {
		p.mu.Unlock()
		return nil
	}
	p.tier.trustLog()

	err := p.shortenAndUnlock(lifecycle.Settle, reset)
	p.proposer.s.replicator.assign(p)
	return err
}

// leadIfUntiered ends the wait of an unsettled leader whose topic is no longer tiered.
func (s *Set) leadIfUntiered(p *Partition, image *metadata.Image) {
	if p.phase() != lifecycle.Unsettled || !p.tier.settled() {
		return
	}
	if m, ok := p.in(image); ok && m.Leader == p.self {
		s.lead(p, decisionOf(&m), time.Now())
	}
}
