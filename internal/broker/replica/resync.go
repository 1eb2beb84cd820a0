package replica

import (
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// A follower cannot always continue where its log ends. Compaction may have purged a tombstone or a transaction marker
// that it needs, and retention may have deleted the place where its log diverges. It then resyncs: it empties its log
// and copies the leader's. The leader decides that, and only for a follower that is not in sync.

// pinLags is for how many times replica.lag.time.max.ms a leader keeps tombstones and markers for a silent follower.
const pinLags = 10

// pinTTL returns how long a leader keeps tombstones and markers for a follower after its last fetch.
func (p *Partition) pinTTL() time.Duration {
	if p.proposer == nil {
		return 0
	}
	return pinLags * p.proposer.s.cfg.MaxLag
}

// copy identifies the log of the follower that reads.
func (q *ReadQuery) copy() commitlog.Copy {
	return commitlog.Copy{ID: q.FollowerID, LeaderEpoch: q.LeaderEpoch, BrokerEpoch: q.FollowerEpoch}
}

// empty reports whether the follower that reads has no records, and no state that came from any.
func (q *ReadQuery) empty() bool { return q.FetchedEpoch < 0 && q.FollowerStart >= q.Offset }

// pin keeps the tombstones and markers that a follower has yet to fetch. It returns an error if it has missed some.
func (p *Partition) pin(l *commitlog.Log, q *ReadQuery, out *ReadResult) error {
	switch {
	case l.Compactor().Pin(q.copy(), q.Offset, p.pinTTL()):
		return nil
	case p.inSync(q.FollowerID):
		// It has lost records, and the controller does not know. It must not be elected with an empty log, so it waits
		// until it has dropped out of the ISR.
		return code.ReplicaNotAvailable
	}
	return orderResync(l, out)
}

// orderResync answers a follower with the log's start, where it starts over, and with a high watermark as proof that it
// lacks committed records.
func orderResync(l *commitlog.Log, out *ReadResult) error {
	out.restartAt(l, l.Bounds().Start)
	out.HighWatermark = l.Compactor().Purged()
	return code.OffsetOutOfRange
}

// restartAt tells a follower where its log begins anew. It will not see the batches before that, so it gets their
// producers from l. Otherwise it would store a retry of one of them again when it leads.
func (r *ReadResult) restartAt(l *commitlog.Log, start int64) {
	r.LogStart = start
	if start > 0 {
		r.Seed = l.Producers().SeedAt(start)
	}
}

// resync empties the log of a follower, which continues at start with the producers in a seed.
func (p *Partition) resync(at position, start int64, seed commitlog.Seed) error {
	if len(seed) == 0 && start <= at.start { // it knows the producers before its own start itself
		seed = p.Log().Producers().SeedAt(start)
	}
	return p.shorten(at, func(l *commitlog.Log) error { return l.ResetWith(start, seed) })
}

// truncate removes what the leader does not have, like diverged. After an unclean election that can include records
// whose predecessors compaction has removed here. The leader still has those, so the follower resyncs.
func (p *Partition) truncate(at position, epoch int32, end int64) error {
	compacted := max(p.Log().Compactor().Dirt().From, p.Log().Compactor().Purged())
	if err := p.diverged(at, epoch, end); err != nil {
		return err
	}
	at, err := p.position(at.leaderEpoch)
	if err != nil || at.end >= compacted || at.end == at.start || p.inSync(p.self) {
		return err
	}
	return p.resync(at, at.start, nil)
}
