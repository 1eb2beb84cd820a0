package delivery

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/broker/share"
)

// Before a planned change of its leader, a partition of a queue stops delivering jobs, stores who holds the running ones,
// and gives those a moment to finish. The replica delays the election until then. The next leader reads the state only once it
// leads, so it finds every holder, and no job is delivered twice. The moment is for libraries, which drop their answers when
// the leader changes.
const (
	// finishTime is that moment. It covers a worker's prefetch, and ends before the replica stops waiting.
	finishTime = 1500 * time.Millisecond
	// drainTimeout limits the whole wait of a broker that stops.
	drainTimeout = 3 * time.Second
)

// handover is a planned change of the leader that a partition is preparing.
type handover struct {
	deadline time.Time
	timer    *time.Timer
	ready    chan struct{} // closed when the leader can change
	isReady  bool
}

// Drain prepares a clean stop: queues deliver no more jobs, and the end of a session no longer fails its jobs. It returns
// when their holders are stored.
func (s *Set) Drain(ctx context.Context) {
	s.draining.Store(true)

	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()

	ready := map[*Partition]<-chan struct{}{}
	for _, p := range s.matching(func(*Partition) bool { return true }) {
		if signal := p.handOver(); signal != nil {
			ready[p] = signal
		}
	}

	for p, signal := range ready {
		select {
		case <-signal:
		case <-p.life.Done():
		case <-ctx.Done():
		}
	}
}

// mayDeliver reports whether members can get records now. If so, a planned election waits for this partition from now on.
// mu is held, so handOver sees whatever the caller then delivers.
func (p *Partition) mayDeliver() bool {
	if !p.settings.Queue {
		return true
	}
	if p.settings.Paused || p.set.draining.Load() || !p.replica.HoldHandover(p.epoch) {
		return false
	}

	p.cancelHandover() // the controller has kept this leader after all
	return true
}

// handOver begins to prepare a change of the leader, and returns what is closed when that is done. It returns nil if there is
// nothing to prepare.
func (p *Partition) handOver() (ready <-chan struct{}) {
	p.withState(func(state *share.Partition) {
		if !p.settings.Queue {
			p.replica.ReleaseHandover(p.epoch) // it may have been a queue
			return
		}

		if p.handover == nil {
			p.handover = &handover{deadline: time.Now().Add(finishTime), ready: make(chan struct{})}
			p.handover.timer = time.AfterFunc(finishTime, p.expire)
			state.NameHolders(&p.settings.Options)
			p.changed()
		}
		ready = p.handover.ready
	})

	return ready
}

// checkHandover lets the election go on once everything is stored. mu is held.
func (p *Partition) checkHandover() {
	h := p.handover
	if h == nil || h.isReady || p.writing || time.Now().Before(h.deadline) && p.state.Held() > 0 {
		return
	}

	h.isReady = true
	close(h.ready)
	p.replica.ReleaseHandover(p.epoch)
}

// cancelHandover forgets a handover. mu is held.
func (p *Partition) cancelHandover() {
	if p.handover != nil {
		p.handover.timer.Stop()
		p.handover = nil
	}
}
