package delivery

import (
	"time"

	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/releases"
)

// Kafka's libraries drop their answer for a job once they know that its partition has another leader, or that their session
// has ended. No broker ever sees that answer, so the job runs again. A planned change of the leader therefore has these steps
// in a queue, and the replica holds back the election until the last:
//
//  1. The partition delivers no more jobs, and stores who holds the running ones. The next leader reads the state only once it
//     leads, and keeps those jobs for their holders. That is enough for members that renew their own locks, because they give
//     their answers to the next leader.
//  2. It waits until the other members have answered, for KeyHandoverTimeout at most. If a job is so old that this is likely
//     to fail, it asks the controller to keep the leader, which the controller does unless the leader has to go.
//  3. It waits until everything is stored, for storeTimeout at most.

// KeyHandoverTimeout limits the wait for running jobs before a planned change of the leader.
const KeyHandoverTimeout = "klamm.queue.handover.timeout.ms"

const (
	storeTimeout = 2 * time.Second
	// timeout07 replaces KeyHandoverTimeout in an election while the controller may run release 0.7, which elects after four
	// seconds whatever the leader reports.
	timeout07 = 1500 * time.Millisecond
)

func handoverKey() config.Key {
	// The service file, the compose file and the chart kill a node a minute after they have told it to stop.
	return config.Key{
		Name: KeyHandoverTimeout, Scope: config.Broker, Kind: config.Int, Default: "45000", Update: config.ClusterWide,
		Since: "0.8", Check: config.NotNegative(),
		Doc: "How long a partition of a queue waits for the running jobs of Kafka's libraries before its broker stops or its " +
			"leader changes as planned, in milliseconds. It delivers no jobs meanwhile. Jobs that take longer run again. " +
			"Keep it 15 seconds below the time after which a stopping node is killed.",
	}
}

// handover is a planned change of the leader that a partition is preparing.
type handover struct {
	step     handoverStep
	deadline time.Time     // of the step
	longJob  time.Duration // the age at which a job is a reason to keep the leader
	timer    *time.Timer
	done     chan struct{} // closed when it is ready or canceled
}

type handoverStep int

const (
	awaitingJobs handoverStep = iota
	awaitingStore
	ready // the leader can change
)

// Drain prepares a clean stop: queues deliver no more jobs, and the end of a session no longer fails its jobs. It returns
// when all their partitions are ready for another leader, or when abort is closed.
func (s *Set) Drain(abort <-chan struct{}) {
	s.draining.Store(true)

	timeout := s.HandoverTimeout()
	var handovers []*handover
	jobs := 0
	for _, p := range s.matching(func(*Partition) bool { return true }) {
		p.withState(func(*share.Partition) {
			p.handOver(timeout)
			if p.handover != nil {
				handovers = append(handovers, p.handover)
				jobs += p.running().Jobs
			}
		})
	}

	if jobs > 0 {
		s.log.Info("waiting for running jobs before the node stops", "event", "queue_stop_waiting",
			"jobs", jobs, "timeout", timeout)
		if awaitsBusyLeaders(s.latest()) {
			s.cfg.Replicas.Leave()
		}
	}

	for _, h := range handovers {
		select {
		case <-h.done:
		case <-abort:
		}
	}
}

// HandoverTimeout returns the value of KeyHandoverTimeout.
func (s *Set) HandoverTimeout() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.image == nil {
		return 0
	}
	return time.Duration(s.cfg.Keys.Int64(config.Broker, KeyHandoverTimeout, s.layers())) * time.Millisecond
}

// awaitsBusyLeaders reports whether every controller lets an election wait for running jobs.
func awaitsBusyLeaders(image *metadata.Image) bool {
	return image.Feature(releases.Feature) >= releases.Level08
}

// observeHandover prepares an election that the controller has announced, or delivers jobs again if it was given up.
func (p *Partition) observeHandover(image *metadata.Image) {
	p.withState(func(*share.Partition) {
		switch {
		case !p.replica.HandingOver():
			if p.handover != nil && p.holdHandover() {
				p.wake(OnRecords)
			}
		case awaitsBusyLeaders(image):
			p.handOver(p.set.HandoverTimeout())
		default:
			p.handOver(min(p.set.HandoverTimeout(), timeout07))
		}
	})
}

// mayDeliver reports whether members can get records now. If so, a planned election waits for this partition from now on.
// mu is held, so handOver sees whatever the caller then delivers.
func (p *Partition) mayDeliver() bool {
	return !p.settings.Queue || !p.settings.Paused && p.holdHandover()
}

// holdHandover makes the next planned election wait for this partition. It returns false if a change of the leader is already
// under way. mu is held.
func (p *Partition) holdHandover() bool {
	if p.set.draining.Load() || !p.replica.HoldHandover(p.epoch) {
		return false
	}

	p.cancelHandover() // the controller has kept this leader after all
	return true
}

// handOver begins to prepare a change of the leader, if there is anything to prepare. A further call can only shorten the wait.
// mu is held, and the state is loaded.
func (p *Partition) handOver(timeout time.Duration) {
	if !p.settings.Queue {
		p.cancelHandover()
		p.replica.ReleaseHandover(p.epoch) // it may have been a queue
		return
	}

	deadline := time.Now().Add(timeout)
	switch h := p.handover; {
	case h == nil:
		p.handover = &handover{
			deadline: deadline,
			longJob:  p.set.HandoverTimeout() * 3 / 4,
			timer:    time.AfterFunc(timeout, p.expire),
			done:     make(chan struct{}),
		}
		p.state.NameHolders(&p.settings.Options)
	case h.step == awaitingJobs && deadline.Before(h.deadline):
		h.deadline = deadline
	}

	p.changed()
}

// running returns the jobs whose answers would be lost with this leader. mu is held, and the state is loaded.
func (p *Partition) running() share.Running {
	return p.state.Running(func(member string) bool {
		w := p.set.worker(p.key.Group, member)
		return w != nil && !w.ownLocks
	})
}

// checkHandover takes the next steps of a handover, if there is one. mu is held, and the state is loaded.
func (p *Partition) checkHandover() {
	h := p.handover
	if h == nil {
		return
	}

	now := time.Now()
	if h.step == awaitingJobs && !p.awaitsJobs(now) {
		h.step = awaitingStore
		h.deadline = now.Add(storeTimeout)
		h.timer.Reset(storeTimeout)
	}

	if h.step == awaitingStore && (!p.writing || !now.Before(h.deadline)) {
		h.step = ready
		close(h.done)
		p.replica.ReleaseHandover(p.epoch)
	}
}

// awaitsJobs reports whether a handover still waits for running jobs, and if so sets its timer.
func (p *Partition) awaitsJobs(now time.Time) bool {
	h, running := p.handover, p.running()
	if running.Jobs == 0 {
		return false
	}
	if !now.Before(h.deadline) {
		p.log.Warn("jobs have not ended before the leader changes, and will run again; raise "+KeyHandoverTimeout,
			"event", "queue_handover_timeout", "jobs", running.Jobs)
		return false
	}

	wait := h.deadline.Sub(now)
	if untilLong := running.Oldest.Add(h.longJob).Sub(now); untilLong > 0 {
		wait = min(wait, untilLong)
	} else {
		p.replica.DeclineHandover(p.epoch)
	}

	h.timer.Reset(wait)
	return true
}

// cancelHandover forgets a handover. mu is held.
func (p *Partition) cancelHandover() {
	h := p.handover
	if h == nil {
		return
	}

	h.timer.Stop()
	if h.step != ready {
		close(h.done)
	}
	p.handover = nil
}
