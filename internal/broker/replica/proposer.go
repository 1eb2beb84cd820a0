package replica

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// proposer asks the controller to change the in-sync replicas of partitions that this
// broker leads (AlterPartition, KIP-497). One request at a time carries all changes that
// are due. A change ends when the metadata says what became of the partition, or when the
// controller has refused it. Until then it is sent again after each failure, as the
// controller may have made it although its response was lost.
type proposer struct {
	s        *Set
	wake     chan struct{}
	reporter *reporter
	links    *linkMonitor
	stopping atomic.Bool // see Set.Drain
	leaving  atomic.Bool // see Set.Leave

	mu  sync.Mutex // guards due
	due []*Partition
}

const (
	// rejoinDelay is how long a follower that the controller has refused is not proposed again,
	// unless the metadata changes before.
	rejoinDelay = 200 * time.Millisecond
	// reportedRefusals is how many changes in a row the controller refuses before that is logged. A few are normal while a broker
	// restarts.
	reportedRefusals = 5
	// askTimeout is how long the controller may take to answer.
	askTimeout = 10 * time.Second
)

func newProposer(s *Set) *proposer {
	return &proposer{s: s, wake: make(chan struct{}, 1), reporter: newReporter(s), links: newLinkMonitor(s)}
}

// look has the proposer look at a partition soon.
func (r *proposer) look(p *Partition) {
	if r == nil || p.proposed.Swap(true) {
		return
	}
	r.mu.Lock()
	r.due = append(r.due, p)
	r.mu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// run proposes changes, and runs the reporter, until ctx ends.
func (r *proposer) run(ctx context.Context) {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	reporting.Go(func() { r.reporter.run(ctx) })
	lagEvery := cadence.Round(max(r.s.cfg.MaxLag/4, time.Millisecond))
	lag := time.NewTimer(cadence.Until(lagEvery))
	defer lag.Stop()
	contact := time.NewTimer(0)
	defer contact.Stop()
	lost := false
	for failures := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-lag.C: // followers leave because nothing is heard from them
			lag.Reset(cadence.Until(lagEvery))
			for _, p := range r.s.unsorted() {
				if p.leads() {
					r.look(p)
				}
			}
			continue
		case now := <-contact.C:
			contact.Reset(cadence.Until(r.s.contact.lookInterval()))
			r.s.reviewHolds(now)
			if r.s.contact.lonely(now) {
				r.s.replicator.nudgeAll() // its leaders may hold its fetches until it would count as stranded
			}

			before := lost
			if lost = r.s.contact.lost(now); lost && !before {
				r.s.log.Warn("neither the controller nor another broker was heard for the session timeout, so producers are sent elsewhere", "event", "broker_cut_off")
				for _, p := range r.s.unsorted() {
					p.wakeAll(false)
				}
			}
			continue
		case <-r.wake:
		}
		again := r.propose(ctx)
		if len(again) == 0 {
			failures = 0
			continue
		}
		failures++
		select {
		case <-time.After(r.s.replicator.delay(failures)):
		case <-ctx.Done():
			return
		}
		for _, p := range again {
			r.look(p)
		}
	}
}

// proposal is a change of one partition.
type proposal struct {
	partition *Partition
	change    *isr.Change
}

// propose sends the changes that are due, and returns the partitions whose changes have to be sent again.
func (r *proposer) propose(ctx context.Context) (again []*Partition) {
	r.mu.Lock()
	due := r.due
	r.due = nil
	r.mu.Unlock()
	epoch := r.s.cfg.Epoch()
	var list []proposal
	now := time.Now()
	for _, p := range due {
		p.proposed.Store(false)
		if c := p.propose(r.s, epoch, now); c != nil {
			list = append(list, proposal{p, c})
		}
	}
	if len(list) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	a, err := r.s.cfg.Ask(ctx, alterRequest(r.s.cfg.NodeID, epoch, list))
	answer, _ := a.(*wire.AlterPartitionResponse)
	if err == nil && answer == nil {
		err = errors.New("the controller did not answer")
	}
	if err == nil && answer.ErrorCode != 0 {
		err = code.Error(answer.ErrorCode)
	}
	if err != nil {
		if ctx.Err() == nil {
			r.s.log.Warn("the controller did not change in-sync replicas; trying again", "event", "alter_partition_failed", "partitions", len(list), "error", err)
		}
		for _, c := range list {
			again = append(again, c.partition)
		}
		return again
	}
	results := make(map[partKey]code.Error)
	for i := range answer.Topics {
		t := &answer.Topics[i]
		for k := range t.Partitions {
			results[partKey{t.TopicId, t.Partitions[k].PartitionIndex}] = code.Error(t.Partitions[k].ErrorCode)
		}
	}
	var stuck []proposal
	for _, c := range list {
		e, answered := results[partKey{c.partition.id, c.partition.index}]
		if !answered || e == code.NotController {
			again = append(again, c.partition)
			continue
		}
		if c.partition.answered(c.change, e, now) >= reportedRefusals {
			stuck = append(stuck, c)
		}
	}

	if len(stuck) > 0 {
		p := stuck[0].partition
		r.s.log.Warn("the controller keeps refusing changes of in-sync replicas; run klamm cluster health to find the broker",
			"event", "isr_change_refused", "partitions", len(stuck), "topic", p.topic, "partition", p.index,
			"error", results[partKey{p.id, p.index}])
	}
	return again
}

// alterRequest returns a request with all changes. The brokers' epochs let the controller refuse a
// replica that has restarted since it was in sync (KIP-903).
func alterRequest(self int32, epoch int64, list []proposal) *wire.AlterPartitionRequest {
	q := &wire.AlterPartitionRequest{BrokerId: self, BrokerEpoch: epoch}
	topics := make(map[wire.UUID]int)
	for _, c := range list {
		i, known := topics[c.partition.id]
		if !known {
			i = len(q.Topics)
			topics[c.partition.id] = i
			q.Topics = append(q.Topics, wire.AlterPartitionRequestTopicData{TopicId: c.partition.id, TopicName: c.partition.topic})
		}
		d := wire.AlterPartitionRequestPartitionData{PartitionIndex: c.partition.index, LeaderEpoch: c.change.LeaderEpoch, PartitionEpoch: c.change.PartitionEpoch}
		for _, m := range c.change.ISR {
			d.NewIsr = append(d.NewIsr, m.ID)
			d.NewIsrWithEpochs = append(d.NewIsrWithEpochs, wire.AlterPartitionRequestBrokerState{BrokerId: m.ID, BrokerEpoch: m.BrokerEpoch})
		}
		q.Topics[i].Partitions = append(q.Topics[i].Partitions, d)
	}
	return q
}

// propose returns the change of the partition that is due or not yet decided, or nil.
func (p *Partition) propose(s *Set, epoch int64, now time.Time) *isr.Change {
	if p.Log().Failed() != nil {
		return nil // its followers lag because they cannot read from it
	}
	image := s.latestImage()
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.state.Pending(); c != nil {
		return c
	}
	m, known := p.in(image)
	p.state.Admit(func(id int32, epoch int64) bool {
		if known && m.Spares(s.SlowDisks(), id, p.state.EffectiveMinISR()) {
			return false
		}
		b := image.Broker(id)
		return b != nil && b.Active() && (epoch == -1 || epoch == b.Epoch)
	})
	p.state.NoteUnreachable(s.proposer.links.isDown)
	return p.state.Propose(epoch, now)
}

// answered applies the controller's answer to a change. If that is a refusal, it returns how many there were in a row.
func (p *Partition) answered(c *isr.Change, e code.Error, now time.Time) (refusals int) {
	switch e {
	case code.IneligibleReplica, code.OperationNotAttempted, code.InvalidRequest:
		p.mu.Lock()
		p.state.Refused(c)
		p.refused = now
		refusals = p.state.Refusals()
		moved := p.advance()
		p.mu.Unlock()
		if moved {
			p.wake(OnWatermark, nil)
		}
		time.AfterFunc(isr.RefusalPause, func() { p.proposer.look(p) })
	}
	// After any other answer, the metadata has the change or will have something newer.
	return refusals
}
