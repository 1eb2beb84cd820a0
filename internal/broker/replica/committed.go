package replica

import (
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
)

// errCommitted is why a follower does not truncate its log.
var errCommitted = errors.New("the leader lacks committed records that this replica has")

// checkTruncation returns errCommitted if cutting the log at offset to would discard committed records that no unclean
// election has given up. The leader must then be an old copy, and this replica may have the only records left. It
// keeps them, stays out of the ISR and tells the controller, until an operator has chosen one of the two logs.
func (p *Partition) checkTruncation(at position, to int64) error {
	if to >= at.watermark || at.watermark <= at.start || p.proposer == nil {
		return nil
	}
	s := p.proposer.s
	image := s.latestImage()
	m, ok := p.in(image)
	if !ok {
		return nil
	}
	if m.LeaderEpoch != at.leaderEpoch {
		return errMoved
	}
	if m.UncleanEpoch > max(0, p.Log().EpochAt(at.watermark-1)) {
		return nil
	}
	p.mu.Lock()
	stands := p.stands(at)
	first := stands && p.life.Try(lifecycle.Refuse)
	p.mu.Unlock()
	if !stands {
		return errMoved
	}
	if first {
		p.proposer.reportSoon()
		remedy := fmt.Sprintf("to continue with this replica's records and lose what the leader has written since, run: "+
			"klamm partition elect %s:%d --unclean; to continue with the leader's, remove this replica with: "+
			"klamm partition move %s:%d --to BROKERS --wait, where BROKERS are the replicas without %d, and then move it back",
			p.topic, p.index, p.topic, p.index, p.self)
		s.log.Error("the leader lacks committed records, perhaps because it runs on an old copy of its disk; "+
			"this replica keeps them and stays out of sync", "event", "replica_truncation_refused",
			"topic", p.topic, "partition", p.index, "leader", m.Leader, "from", to, "high_watermark", at.watermark, "remedy", remedy)
	}
	return errCommitted
}
