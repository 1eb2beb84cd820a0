package delivery

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/queue"
)

const (
	// heartbeatsTimeout limits a question to a group's coordinator, and heartbeatsPause is the time until the next attempt.
	heartbeatsTimeout = 3 * time.Second
	heartbeatsPause   = 500 * time.Millisecond
	// missedHeartbeats is after how many intervals without a heartbeat a worker no longer counts as living.
	missedHeartbeats = 2
)

// Worker is a member of a share group that has a session with this broker. It is safe for concurrent use.
type Worker struct {
	group, member string
	// ownLocks says that the member renews its own locks. It may stand in for workers that can die without it.
	ownLocks bool

	mu     sync.Mutex // guards the rest; taken after all other locks
	pace   share.Pace
	latest share.Finished
	// heard is when its coordinator had the last heartbeat, as far as this broker has asked, and interval how often one is due.
	heard    time.Time
	interval time.Duration
}

// Join returns the Worker for a member that begins a session. Release ends it.
func (s *Set) Join(group, member string, ownLocks bool) *Worker {
	w := &Worker{group: group, member: member, ownLocks: ownLocks}

	s.mu.Lock()
	if s.members[group] == nil {
		s.members[group] = map[string]*Worker{}
	}
	rejoins := s.members[group][member] != nil
	s.members[group][member] = w
	s.mu.Unlock()

	if rejoins {
		for _, p := range s.ofGroup(group) {
			p.withState(func(state *share.Partition) { state.Fix(member) })
		}
	}
	return w
}

// Leases reports whether a worker's locks last as long as it lives, in a group with some settings.
func (w *Worker) Leases(s *Settings) bool { return s.MaxRun > 0 && !w.ownLocks }

// RenewsLocks reports whether the member has said that it renews its own locks.
func (w *Worker) RenewsLocks() bool { return w.ownLocks }

// HasLeases reports whether a worker holds jobs that it keeps for as long as it lives. It then needs its session even if it
// is silent or has no connection: libraries close idle connections while a long job runs.
func (s *Set) HasLeases(w *Worker) (holds bool) {
	if settings := s.Settings(w.group); !w.Leases(&settings) {
		return false
	}

	for _, p := range s.ofGroup(w.group) {
		p.withState(func(state *share.Partition) { holds = holds || p.settings.Queue && state.Holds(w.member) })
	}
	return holds
}

// Prefetch returns how many jobs a worker may hold without having begun them. wait is how long its fetches wait for jobs.
func (s *Set) Prefetch(w *Worker, now time.Time, wait time.Duration) int {
	var otherLeaders int // at most
	if image := s.latest(); image.Topic(w.group) != nil {
		otherLeaders = max(min(len(image.Topic(w.group).Partitions), image.NumActive())-1, 0)
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	w.pace.Away = wait * time.Duration(otherLeaders)
	return w.pace.Prefetch(now)
}

// AddPrefetched adds the jobs that a worker holds here, and may not have begun, to a sum.
func (p *Partition) AddPrefetched(sum *share.Prefetched, w *Worker) {
	p.withState(func(state *share.Partition) { state.AddPrefetched(sum, w.member, &p.settings.Options) })
}

// FairShare returns how many of a queue's jobs one worker should take at most.
//
// A worker's pace says nothing about the jobs ahead, which may be slow. So none takes more than half of its equal part of the
// backlog. The batches then shrink towards the backlog's end, where one worker would otherwise hold all slow jobs while the
// others are idle.
func (p *Partition) FairShare(now time.Time) int {
	p.set.mu.Lock()
	workers := int64(len(p.set.members[p.key.Group]))
	p.set.mu.Unlock()

	if workers <= 1 {
		return math.MaxInt32
	}

	var backlog int64
	p.withState(func(state *share.Partition) {
		b := state.Backlog(now)
		backlog = b.Waiting + p.replica.HighWatermark() - b.Next
	})
	return int(min(max(backlog/(2*workers), 1), math.MaxInt32))
}

func (w *Worker) finish(f share.Finished) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.pace.Add(f)
	w.latest = f
}

// holder returns what is known of a worker, which may be nil. It keeps its jobs for a lock after its last heartbeat, but not
// for so short a time that a healthy worker could miss it.
func (w *Worker) holder(lock time.Duration) share.Holder {
	if w == nil {
		return share.Holder{}
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	return share.Holder{AliveUntil: w.heard.Add(max(lock, missedHeartbeats*w.interval)), Latest: w.latest}
}

func (s *Set) worker(group, member string) *Worker {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.members[group][member]
}

// hearWorkers asks a group's coordinator about the heartbeats of all its members. Partitions that ask at the same time share
// one request.
func (s *Set) hearWorkers(ctx context.Context, group string) error {
	_, err, _ := s.hearing.Do(group, func() (any, error) {
		ctx, cancel := context.WithTimeout(ctx, heartbeatsTimeout)
		defer cancel()

		heartbeats, err := s.cfg.Heartbeats(ctx, group)
		if err == nil {
			s.noteHeartbeats(group, heartbeats, time.Now())
		}
		return nil, err
	})

	return err
}

func (s *Set) noteHeartbeats(group string, heartbeats queue.Heartbeats, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for member, w := range s.members[group] {
		w.mu.Lock()
		w.heard = time.Time{}
		if silent, known := heartbeats.SilentMs[member]; known {
			w.heard = now.Add(-time.Duration(silent) * time.Millisecond)
		}
		w.interval = time.Duration(heartbeats.IntervalMs) * time.Millisecond
		w.mu.Unlock()
	}
}

// checkHolders extends the overdue locks of living workers, and counts the jobs that living workers have lost. It returns
// when there are no more of either.
func (p *Partition) checkHolders(ctx context.Context) {
	for {
		overdue, lapsed, lock := p.takeQuestions()
		if len(overdue)+len(lapsed) == 0 {
			return
		}

		// An earlier answer can show that a worker lives, but only a new one that it does not.
		isStale := func(member string) bool {
			return time.Until(p.set.worker(p.key.Group, member).holder(lock).AliveUntil) < lock/2
		}
		if len(lapsed) > 0 || slices.ContainsFunc(overdue, isStale) {
			if err := p.set.hearWorkers(ctx, p.key.Group); err != nil {
				if !backoff.Sleep(p.life, heartbeatsPause) {
					return
				}
				continue // the locks end by themselves if this goes on
			}
		}

		p.countExpired(lapsed)
		p.extend(overdue, lock)
	}
}

// takeQuestions returns the members that checkHolders has to ask about. If there are none, it marks that as ended.
func (p *Partition) takeQuestions() (overdue []string, lapsed map[string]int64, lock time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.state != nil {
		overdue, lapsed = p.state.Overdue(), p.state.TakeLapsed()
	}

	p.checking = len(overdue)+len(lapsed) > 0
	return overdue, lapsed, p.settings.Lock
}

func (p *Partition) extend(members []string, lock time.Duration) {
	holders := map[string]share.Holder{}
	for _, member := range members {
		holders[member] = p.set.worker(p.key.Group, member).holder(lock)
	}

	p.withState(func(state *share.Partition) {
		if state.Extend(time.Now(), &p.settings.Options, holders) {
			p.wake(OnRecords)
		}
		p.changed()
	})
}

// countExpired counts the jobs that members have lost although they send heartbeats.
func (p *Partition) countExpired(lapsed map[string]int64) {
	s := p.set
	for member, jobs := range lapsed {
		w := s.worker(p.key.Group, member)
		if w == nil || w.ownLocks || w.holder(0).AliveUntil.Before(time.Now()) {
			continue
		}

		s.metrics.expired.Add(float64(jobs))
		s.mu.Lock()
		s.expired[p.key] += jobs
		s.mu.Unlock()
	}
}
