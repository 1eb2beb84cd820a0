package replica

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// reportInterval is how often reports are repeated, for a new controller and for one that waits for a timeout.
	reportInterval = time.Second
	// reportRetry is the pause after a report that the controller did not get.
	reportRetry = 50 * time.Millisecond
	// reportTimeout is how long the controller may take to answer.
	reportTimeout = 3 * time.Second
)

// reporter tells the controller about the logs of partitions that need an election, so that it can compare the
// replicas, about leaders that hand over, and about replicas that are damaged or were checked.
type reporter struct {
	s    *Set
	wake chan struct{}

	// status is that of replicas that have not been in sync since the broker started.
	status wire.ReplicaStatus
	// verified is called once when none of these can be elected any more. It may be nil.
	verified func()
}

func newReporter(s *Set) *reporter { return &reporter{s: s, wake: make(chan struct{}, 1)} }

// Distrust gives all replicas a status other than wire.ReplicaIntact until they are in sync again. verified is called
// when every replica either has been in sync or is no candidate for an election. Call Distrust before Replicate.
func (s *Set) Distrust(status wire.ReplicaStatus, verified func()) {
	s.proposer.reporter.status, s.proposer.reporter.verified = status, verified
}

// reportSoon makes the reporter look at all partitions.
func (r *proposer) reportSoon() {
	if r == nil {
		return
	}
	select {
	case r.reporter.wake <- struct{}{}:
	default:
	}
}

// run sends reports until ctx ends.
func (r *reporter) run(ctx context.Context) {
	defer r.checkVerified()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for reported := false; ; {
		woken := false // a partition that was just opened may not be in the Set yet, so it takes another look
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
			woken = true
		case <-timer.C:
		}
		r.checkVerified()
		reports, conditions := r.collect(), r.conditions()
		due := len(reports)+len(conditions) > 0 || r.s.proposer.leaving.Load()
		if (due || reported) && !r.send(ctx, reports, conditions) {
			timer.Reset(reportRetry)
			continue
		}
		if reported = due; reported || woken || r.verified != nil {
			timer.Reset(reportInterval)
		}
	}
}

func (r *reporter) collect() (reports []wire.ReplicaReport) {
	for _, p := range r.s.unsorted() {
		if report, due := p.report(r.status); due {
			reports = append(reports, report)
		}
	}

	return reports
}

func (r *reporter) conditions() (conditions []wire.ReplicaCondition) {
	if image := r.s.latestImage(); image == nil || !image.RepairsReplicas() {
		return nil
	}

	for _, p := range r.s.unsorted() {
		if c, due := p.condition(); due {
			conditions = append(conditions, c)
		}
	}
	return conditions
}

// send reports whether the controller has answered. Heartbeats already log that it cannot be reached.
func (r *reporter) send(ctx context.Context, reports []wire.ReplicaReport, conditions []wire.ReplicaCondition) bool {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()

	q := wire.NewReplicaReports(r.s.cfg.NodeID, r.s.cfg.Epoch(), reports)
	q.AddReplicaConditions(conditions)
	if r.s.proposer.leaving.Load() {
		q.SetLeaving()
	}

	_, err := r.s.cfg.Ask(ctx, q)
	return err == nil
}

func (r *reporter) checkVerified() {
	if r.verified == nil {
		return
	}
	image := r.s.latestImage()
	for _, p := range r.s.unsorted() {
		m, ok := p.in(image)
		if ok && !p.verified.Load() && len(m.Replicas) > 1 && slices.Contains(slices.Concat(m.ISR, m.ELR, m.LastKnownELR), p.self) {
			return
		}
	}
	r.verified()
	r.verified = nil
}

// report describes the replica, and says whether the controller needs to know. unverified is its status if it has not
// been in sync since the broker started.
func (p *Partition) report(unverified wire.ReplicaStatus) (r wire.ReplicaReport, due bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r = wire.ReplicaReport{Topic: p.id, Partition: p.index, LeaderEpoch: p.state.LeaderEpoch(), PartitionEpoch: p.state.PartitionEpoch()}
	switch {
	case p.life.State().Busy() || r.LeaderEpoch < 0 || p.state.Replicas() < 2:
		return r, false
	case p.state.Handover() && p.handover.active() && p.handover.drained(p.state):
		r.Status = wire.ReplicaDrained
	case p.handover.postponed(p.state) && p.handover.declining:
		r.Status = wire.ReplicaDeclining
	case p.handover.postponed(p.state):
		r.Status = wire.ReplicaBusy
	case p.life.State() == lifecycle.Diverged:
		r.Status = wire.ReplicaDiverged
	case p.state.Leader() != metadata.NoLeader:
		return r, false
	case !p.verified.Load():
		r.Status = unverified
	}
	r.LastEpoch, r.End, r.HighWatermark = p.Log().LastEpoch(), p.Log().Bounds().End, p.state.Watermark()

	// Its end is a guess, and so is its last epoch. Any replica that has those records has to win the election.
	if d := p.Log().DamagedEnd(); d != nil {
		r.End, r.Status = d.From, max(r.Status, wire.ReplicaUnverified)
	}
	return r, p.Log().Failed() == nil
}

// noteInSync marks the replica as verified if it is in the ISR. Before the broker has registered, the ISR is about its
// previous process. mu is held.
func (p *Partition) noteInSync() {
	if p.proposer == nil || !slices.Contains(p.state.ISR(), p.self) {
		return
	}
	if epoch := p.proposer.s.cfg.Epoch; epoch != nil && epoch() >= 0 {
		p.verified.Store(true)
	}
}

// in returns the partition's state in an image.
func (p *Partition) in(image *metadata.Image) (m metadata.Partition, ok bool) {
	if t := image.TopicByID(p.id); t != nil && int(p.index) < len(t.Partitions) {
		return t.Partitions[p.index], true
	}
	return m, false
}

func (s *Set) latestImage() *metadata.Image {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.image
}
