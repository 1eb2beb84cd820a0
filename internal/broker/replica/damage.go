package replica

import (
	"errors"
	"slices"

	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// This file has what a replica does while its log is damaged. The repairer ends that.

// Unrepaired is a damaged place whose latest repair has failed.
type Unrepaired struct {
	// From is its first offset, and To the one after its last.
	From, To int64
	Err      error
}

// Lost reports whether all other copies of the records were asked for, in vain.
func (u Unrepaired) Lost() bool { return errors.Is(u.Err, commitlog.ErrNoCopy) }

// Unrepaired returns why some damage of the replica's log is still there. The error is nil until a repair has failed.
func (p *Partition) Unrepaired(d *commitlog.Damage) Unrepaired {
	if list := p.unrepaired.Load(); list != nil {
		// Undecided records begin before the damage that makes them so.
		if i := slices.IndexFunc(*list, func(u Unrepaired) bool { return u.To == d.To }); i >= 0 {
			return (*list)[i]
		}
	}
	return Unrepaired{From: d.From, To: d.To}
}

// unlessRepairable replaces an error about damage by code.NotLeaderOrFollower while there is hope of an intact copy. Clients give
// up after CORRUPT_MESSAGE. After this error they look for the leader, which is about to be another replica, and try again.
func (p *Partition) unlessRepairable(err error) error {
	if d, ok := errors.AsType[*commitlog.Damage](err); ok && p.mayRepair(d) {
		return code.NotLeaderOrFollower
	}
	return err
}

// mayRepair reports whether another replica may have the records of some damage, and can be asked for them.
func (p *Partition) mayRepair(d *commitlog.Damage) bool {
	if p.proposer == nil || p.Unrepaired(d).Lost() {
		return false
	}

	image := p.proposer.s.latestImage()
	m, ok := p.in(image)
	return ok && len(m.Replicas) > 1 && image.RepairsReplicas()
}

// searchable returns an error if a search by time may have passed over damaged records, which a repair will bring back.
func (p *Partition) searchable(before int64) error {
	for _, d := range p.Log().Damage() {
		if d.From < before && d.From < d.To && p.mayRepair(d) {
			return code.NotLeaderOrFollower
		}
	}
	return nil
}

// needsCheck reports whether a move may be waiting for this replica to be checked. A move that adds a replica ends without that,
// because the new one has just read every batch, unless it was damaged when it got in sync.
func (p *Partition) needsCheck(image *metadata.Image) bool {
	if image == nil {
		return false
	}

	m, ok := p.in(image)
	if !ok || len(m.Removing) == 0 || slices.Contains(m.Removing, p.self) || !image.RepairsReplicas() {
		return false
	}

	copying := slices.ContainsFunc(m.Adding, func(id int32) bool { return !slices.Contains(m.ISR, id) })
	return len(m.Adding) == 0 || !copying && (!m.Handover || p.checked.Load())
}

// condition returns what the controller has to know about the replica's files, if anything.
func (p *Partition) condition() (c wire.ReplicaCondition, due bool) {
	c = wire.ReplicaCondition{Topic: p.id, Partition: p.index}

	// Damaged bytes between two batches cost no record.
	c.Damaged = slices.ContainsFunc(p.Log().Damage(), func(d *commitlog.Damage) bool { return d.From < d.To })
	return c, c.Damaged || p.checked.Load()
}

// errDamagedEnd is why a follower does not fetch: its offset would vouch for records that it lacks, and its epoch may be wrong.
var errDamagedEnd = errors.New("the end of the log is damaged, and has to be repaired first")

// dropEnd removes the records from an offset on, of a log that follows in that epoch and for which stands still holds. It reports
// whether it did. A member of the ISR keeps them, because it could be elected and then use those offsets again.
func (p *Partition) dropEnd(from int64, epoch int32, stands func() bool) bool {
	p.mu.Lock()
	if !p.followsIn(epoch) || slices.Contains(p.state.ISR(), p.self) || !stands() {
		p.mu.Unlock()
		return false
	}

	return p.shortenAndUnlock(lifecycle.Truncate, func(l *commitlog.Log) error {
		if start := l.Bounds().Start; from <= start {
			return l.ResetWith(start, l.Producers().SeedAt(start))
		}
		return l.Truncate(from)
	}) == nil
}
