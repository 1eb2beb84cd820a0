package replica

import (
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// decisionOf returns what replication needs to know about a partition's metadata.
func decisionOf(m *metadata.Partition) isr.Partition {
	return isr.Partition{
		Replicas: m.Replicas, ISR: m.ISR, ELR: m.ELR, Adding: m.Adding, Handover: m.Handover,
		Leader: m.Leader, LeaderEpoch: m.LeaderEpoch, PartitionEpoch: m.PartitionEpoch,
	}
}

// decide applies a decision of the controller, or postpones it until a truncation has ended. A partition whose log has
// failed is led all the same, and answers with that failure; the error is for the broker's log.
func (p *Partition) decide(d isr.Partition, now time.Time) error {
	p.mu.Lock()
	if !p.life.Admit(d) {
		p.mu.Unlock()
		return nil
	}
	err := p.assume(d, now)
	p.mu.Unlock()

	p.wakeAll(false)
	return err
}

// assume gives the replica the role that a decision has for it. As a follower it refuses appends, but consumers can still
// read what it knows to be committed (KIP-392). mu is held.
func (p *Partition) assume(d isr.Partition, now time.Time) error {
	restoring := p.life.State().Restoring()

	switch to, due := p.dueTruncation(); {
	case d.LeaderEpoch < p.truncations.Latest().LeaderEpoch:
		// It was postponed, and the decision with the truncation is about to follow. A log that is already truncated must
		// not serve an earlier epoch, in which it would seem to have lost committed records.
	case due && !restoring: // a restore replaces the whole log
		p.beginTruncation(d, to)
	case d.Leader != p.self:
		p.become(d, now)
		leader := p.state.Leader()
		if restoring {
			leader = metadata.NoLeader
		}
		p.setLeader(leader, p.state.LeaderEpoch())
	case restoring || !p.tier.settled():
		p.life.Elect(d)
		p.resign(d.LeaderEpoch)
	default:
		return p.lead(d, now)
	}
	return nil
}

// lead applies a decision that makes this broker the leader or keeps it. mu is held.
func (p *Partition) lead(d isr.Partition, now time.Time) (err error) {
	p.tier.trustLog()
	if p.become(d, now) {
		if err = p.Log().StartEpoch(d.LeaderEpoch); err != nil {
			err = fmt.Errorf("note the start of leader epoch %d: %w", d.LeaderEpoch, err)
		}
		p.log.repeat(func(l *commitlog.Log) error { return l.StartEpoch(d.LeaderEpoch) })
	}

	p.setLeader(p.state.Leader(), p.state.LeaderEpoch())
	p.followed.Store(p.state.Replicas() > 1)
	if tier := p.Tier(); tier != nil { // only committed records are uploaded
		p.state.Raise(tier.End)
		p.setHighWatermark()
	}

	p.writer.clean = false // as a follower, it may have got mirrored batches
	_ = p.completeLog()    // the next append tries again, and reports the error

	p.advance()
	if p.Log().Options().FlushBeforeAck { // what this broker got as a follower may not be on disk yet
		p.log.requestFlush()
	}
	return err
}

// become applies a decision to both machines, and reports whether a new leadership of this broker starts. mu is held.
func (p *Partition) become(d isr.Partition, now time.Time) (newLeadership bool) {
	newEpoch, led := d.LeaderEpoch > p.state.LeaderEpoch(), p.state.Leading()
	newLeadership = p.state.Become(d, p.Log().Bounds().End, now)

	// The event follows the state of isr and not d, because isr ignores a decision that is older than its own.
	switch leads := p.state.Leading(); {
	case !newEpoch && leads == led:
	case leads:
		p.life.Apply(lifecycle.Lead)
	default:
		p.life.Apply(lifecycle.Follow)
	}

	if newEpoch {
		p.handover = handover{}
	}
	p.updateWindow()
	p.noteInSync()
	p.handover.update(p.state, p.proposer)
	if d.Leader < 0 {
		p.proposer.reportSoon()
	}
	return newLeadership
}

// resign forgets the decisions that were applied. The partition seems to have no leader in that epoch. mu is held.
func (p *Partition) resign(epoch int32) {
	*p.state = *isr.New(p.self, p.state.Watermark(), p.proposer.s.cfg.MaxLag)
	p.state.SetMinISR(int(p.Log().Options().MinInsyncReplicas))
	p.setLeader(metadata.NoLeader, epoch)
	p.updateWindow()
}

// shortenAndUnlock applies an event that makes the replica busy, and lets f remove records from the log. f waits for the
// disk, so it runs without the lock. A decision of the controller that arrives meanwhile is applied afterwards, so that a
// new leader's log does not lose records. mu is held, and released.
func (p *Partition) shortenAndUnlock(e lifecycle.Event, f func(l *commitlog.Log) error) error {
	p.life.Apply(e)
	attached := p.log.attached
	p.mu.Unlock()

	err := f(p.Log())
	failed := attached != nil && f(attached.log) != nil

	p.mu.Lock()
	if failed && p.log.attached == attached {
		p.log.detach() // the move begins anew
	}
	return errors.Join(err, p.resumeAndUnlock())
}

// resumeAndUnlock ends a busy state after the log has lost records. mu is held, and released.
func (p *Partition) resumeAndUnlock() (err error) {
	b := p.Log().Bounds()
	p.state.Cut(b.End)
	p.state.Raise(b.Start)
	p.setHighWatermark()
	p.log.truncations.Add(1)

	// The lock is not released in between, or a later decision could come before the postponed one.
	if d := p.life.Resume(); d != nil {
		err = p.assume(*d, time.Now())
	}
	p.mu.Unlock()

	p.wakeAll(false) // whoever waits for the records that were removed
	return err
}

// close ends the partition's life on this broker. Later appends fail, and all waiters wake up.
func (p *Partition) close() {
	p.mu.Lock()
	p.life.Apply(lifecycle.Close)
	p.setLeader(metadata.NoLeader, p.state.LeaderEpoch())
	*p.state = *isr.New(p.self, p.state.Watermark(), 0)
	p.updateWindow()
	p.mu.Unlock()

	p.wakeAll(true)
}

// phase returns the replica's state in its life cycle. mu is not held.
func (p *Partition) phase() lifecycle.State {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.life.State()
}
