package replica

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/isr"
)

const (
	// drainTimeout is how long a leader that hands over waits for its followers.
	drainTimeout = 2 * time.Second
	// handoverTimeout is how long it refuses records if no successor is elected, for example without a controller.
	handoverTimeout = 6 * time.Second
	// drainPoll is how often Drain looks at the followers.
	drainPoll = time.Millisecond
)

// handover is the state of a leader that is about to be replaced on purpose. It refuses records with acks=1, which its
// successor might not get, and waits until the in-sync replicas have the earlier ones. Records with acks=all need no
// such care, and refusing those with acks=0 would lose them for certain. The partition's mu guards it.
//
// While the partition's queue holds the handover, it does not begin: all records are accepted, and the controller is told
// that the leader is busy.
type handover struct {
	// acked is the end of the last records in this leader epoch whose producer did not wait for the followers.
	acked int64
	// began is zero unless a handover is under way.
	began time.Time
	// waiting says that the reporter has to be woken when the followers have caught up.
	waiting bool
	// held says that the partition's queue may have running jobs, or has yet to store who holds them.
	held bool
	// declining says that the queue would rather keep this leader.
	declining bool
}

// postponed reports whether the controller has asked for a handover that waits for the queue.
func (h *handover) postponed(state *isr.State) bool {
	return h.held && h.began.IsZero() && state.Leading() && state.Handover()
}

// active reports whether a handover is under way, and has not been given up.
func (h *handover) active() bool { return !h.began.IsZero() && time.Since(h.began) < handoverTimeout }

// update starts or ends a handover after a decision of the controller.
func (h *handover) update(state *isr.State, r *proposer) {
	stopping := r != nil && r.stopping.Load()
	if !state.Leading() || !state.Handover() && !(stopping && len(state.ISR()) > 1) {
		h.began = time.Time{}
		h.waiting, h.declining = false, false
		return
	}

	if h.postponed(state) && !stopping {
		r.reportSoon()
		return
	}

	if h.began.IsZero() {
		h.began = time.Now()
	}
	if !state.Handover() {
		return
	}

	h.waiting = !h.drained(state)
	if h.waiting {
		time.AfterFunc(drainTimeout-time.Since(h.began), r.reportSoon)
	}
	r.reportSoon()
}

// noteFetch wakes the reporter if a fetch has ended the wait for the followers.
func (h *handover) noteFetch(state *isr.State, r *proposer) {
	if h.waiting && h.drained(state) {
		h.waiting = false
		r.reportSoon()
	}
}

// drained reports whether a leader that hands over has nothing left to wait for.
func (h *handover) drained(state *isr.State) bool {
	return state.Replicated(h.acked) || time.Since(h.began) >= drainTimeout
}

// HoldHandover makes the next planned election wait for ReleaseHandover, which the caller has to call within a limited time. It
// returns false, and does nothing, if one is already under way or the leader epoch has ended.
func (p *Partition) HoldHandover(epoch int32) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if !p.state.Leading() || p.state.LeaderEpoch() != epoch || p.handingOver() {
		return false
	}

	p.handover.held = true
	return true
}

// ReleaseHandover undoes the calls of HoldHandover in a leader epoch.
func (p *Partition) ReleaseHandover(epoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.state.LeaderEpoch() == epoch && p.handover.held {
		p.handover.held = false
		p.handover.update(p.state, p.proposer)
	}
}

// DeclineHandover asks the controller to give up the election that is being held, unless this leader has to be replaced.
func (p *Partition) DeclineHandover(epoch int32) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.state.LeaderEpoch() == epoch && p.handover.postponed(p.state) && !p.handover.declining {
		p.handover.declining = true
		p.proposer.reportSoon()
	}
}

// HandingOver reports whether this leader is about to be replaced on purpose.
func (p *Partition) HandingOver() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.handingOver()
}

func (p *Partition) handingOver() bool { return p.handover.active() || p.handover.postponed(p.state) }

// Leave asks the controller to hand over all partitions that this broker leads, and to elect it no more. A broker does that if
// it takes a while before it can stop.
func (s *Set) Leave() {
	s.proposer.leaving.Store(true)
	s.proposer.reportSoon()
}

// Drain prepares a clean stop. The partitions that this broker leads refuse records with acks=1 from now on, unless
// nobody could take over. Drain returns when their in-sync replicas have the earlier ones, or after two seconds.
func (s *Set) Drain(ctx context.Context) {
	s.proposer.stopping.Store(true)
	poll := time.NewTicker(drainPoll)
	defer poll.Stop()
	done := func(p *Partition) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.handover.began.IsZero() {
			p.handover.update(p.state, p.proposer)
		}
		return p.handover.began.IsZero() || p.handover.drained(p.state)
	}
	for left := slices.DeleteFunc(s.unsorted(), done); len(left) > 0; left = slices.DeleteFunc(left, done) {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
	}
}
