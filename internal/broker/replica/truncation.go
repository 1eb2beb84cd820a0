package replica

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/isr"
	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
)

// A failover truncates a partition through the metadata; see metadata.Truncation. Each replica compares its own log with that
// whenever it gets a role, and has none until the log agrees. So it does not matter whether it leads, follows, was offline or is
// elected later, and a crash at any point only repeats the work.
//
// A replica need not remember what it has done. It takes no role in a truncation's epoch before its log is truncated durably,
// and only a role gives the log that epoch or a later one. So a log with such an epoch is done. Any other is done if it ends at
// the truncation's offset or before, since the partition has no records of earlier epochs beyond that.

// dueTruncation returns the offset at which the log has to be truncated before it takes a role. mu is held.
func (p *Partition) dueTruncation() (to int64, due bool) {
	if p.truncations == "" {
		return 0, false
	}

	// A log without epochs has no records. It may have been emptied after the truncation, and must keep its offset then.
	last := p.Log().LastEpoch()
	if last < 0 {
		return 0, false
	}

	to = math.MaxInt64
	for t := range p.truncations.All() {
		if last < t.LeaderEpoch {
			to = min(to, t.From)
		}
	}
	return to, to < p.Log().Bounds().End
}

// observeTruncations passes new truncations on. It comes before the configuration and the tiers, because a change of those
// can make a replica lead, or let its cleaner go on.
func (s *Set) observeTruncations(delta *metadata.Delta) {
	for _, c := range delta.Changed {
		for _, i := range c.Partitions {
			if all := c.After.Partitions[i].Truncations; all != "" {
				if p, err := s.PartitionByID(c.After.ID, i); err == nil {
					p.setTruncations(all)
				}
			}
		}
	}
}

// setTruncations takes over the partition's truncations. It comes before the decision of the same metadata.
func (p *Partition) setTruncations(all metadata.Truncations) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.truncations = all
	if _, due := p.dueTruncation(); due {
		p.Log().Compactor().Hold()
	}
}

// beginTruncation takes the replica's role away, and postpones a decision until the truncator has done its work. mu is held.
func (p *Partition) beginTruncation(d isr.Partition, to int64) {
	p.life.Apply(lifecycle.Follow)
	p.resign(d.LeaderEpoch)
	p.life.Apply(lifecycle.Truncate)
	p.life.Admit(d)

	p.Log().Compactor().Hold()
	p.log.detach() // a move begins anew
	p.proposer.s.truncator.add(truncationJob{p, to, slices.Contains(d.ISR, p.self)})
}

// fillTruncatedGap lets a leader's log end where the latest truncation has asked, if that is in a gap. Nothing else is appended
// before this has succeeded, so a log that ends within the gap has nothing but empty batches there. mu is held.
func (p *Partition) fillTruncatedGap() error {
	if p.truncations == "" || !p.life.State().Accepts() {
		return nil
	}

	log, latest := p.Log(), p.truncations.Latest()
	if end := log.Bounds().End; end < latest.From || end >= latest.End || p.state.LeaderEpoch() < latest.LeaderEpoch {
		return nil
	}

	p.log.detach()
	defer log.RequestFlush()
	return log.AppendCopied(log.Adopt(record.EmptyBatch(latest.End-1, record.NoLeaderEpoch), p.state.LeaderEpoch()), 0)
}

// truncationJob is the work for a replica in the state Truncating.
type truncationJob struct {
	partition *Partition
	to        int64
	inSync    bool
}

// truncator carries out the truncations of failovers. Each takes several fsyncs, and there may be thousands, so Observe does not
// wait for them.
type truncator struct {
	s    *Set
	wake chan struct{}

	mu   sync.Mutex // guards jobs; locked after Partition.mu
	jobs []truncationJob
}

const (
	// truncationsAtOnce is how many logs are truncated concurrently.
	truncationsAtOnce = 8
	// truncationRetry is the pause before the truncations that have failed are tried again.
	truncationRetry = time.Second
)

func (t *truncator) add(jobs ...truncationJob) {
	t.mu.Lock()
	t.jobs = append(t.jobs, jobs...)
	t.mu.Unlock()

	cadence.Wake(t.wake)
}

// run works until ctx ends.
func (t *truncator) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()

	slots := make(chan struct{}, truncationsAtOnce)
	for {
		select {
		case <-ctx.Done():
			return
		case <-t.wake:
		}

		t.mu.Lock()
		jobs := t.jobs
		t.jobs = nil
		t.mu.Unlock()

		for _, job := range jobs {
			running.Go(func() { t.persist(ctx, job, slots) })
		}
	}
}

// persist tries a job until it succeeds. Meanwhile the replica has no role, because it would serve records that are removed.
func (t *truncator) persist(ctx context.Context, job truncationJob, slots chan struct{}) {
	p := job.partition
	for attempt := 0; p.phase() != lifecycle.Closed; attempt++ {
		select {
		case <-ctx.Done():
			return
		case slots <- struct{}{}:
		}
		err := t.truncate(job)
		<-slots

		if err == nil {
			p.mu.Lock()
			if err := p.resumeAndUnlock(); err != nil {
				t.s.log.Error("partition cannot be led from here", "event", "leadership_failed",
					"topic", p.topic, "partition", p.index, "error", err)
			}
			t.s.replicator.assign(p)
			return
		}

		if attempt%60 == 0 && p.phase() != lifecycle.Closed {
			t.s.log.Error("a failover cannot truncate this replica, which serves nobody and keeps trying",
				"event", "failover_truncation_failed", "topic", p.topic, "partition", p.index, "to", job.to, "error", err)
		}
		if !backoff.Sleep(ctx, truncationRetry) {
			return
		}
	}
}

// truncate makes one attempt.
func (t *truncator) truncate(job truncationJob) error {
	p := job.partition
	log := p.Log()
	before := log.Bounds()
	logger := t.s.log.With("topic", p.topic, "partition", p.index, "from", before.End, "to", job.to)

	prefix, err := log.Prefix(job.to)
	if err != nil {
		return err
	}

	// The replicas in sync were inspected, and have held everything back since. Any other may have compacted its log while it
	// did not know that the topic is a standby.
	passed := before.Start > job.to || prefix.Compacted > prefix.Stable
	if passed && !job.inSync {
		logger.Info("this replica has compacted or deleted records that a failover needs; copying the leader's log again",
			"event", "replica_resync")
		return log.ResetTo(0)
	}

	// After an unclean election, the partition has nothing better than this log.
	if passed {
		logger.Error("this replica has compacted or deleted records that a failover needs, so keys may be missing",
			"event", "failover_truncation_incomplete", "start", before.Start, "compacted_to", prefix.Compacted)
	}

	if before.Start > job.to {
		err = log.ResetTo(job.to)
	} else {
		err = log.Rewind(job.to)
	}
	if err == nil {
		logger.Info("truncated for a failover", "event", "failover_truncated")
	}
	return err
}
