package tier

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Status describes the tiered partitions that this broker leads, and its disks. It does not wait for the store.
func (e *Engine) Status() tiering.Status {
	e.mu.RLock()
	partitions := e.partitions // replaced, never changed
	e.mu.RUnlock()

	s := tiering.Status{
		Partitions: []tiering.PartitionStatus{},
		Disks:      e.disks.status(),
		Cleanup:    e.cleaner.failure.status(),
	}
	for _, p := range partitions {
		if l := p.leader.Load(); l != nil {
			s.Partitions = append(s.Partitions, l.status())
		}
		s.Problems = append(s.Problems, p.problems()...)
	}
	e.marker.describe(&s)

	slices.SortFunc(s.Problems, func(a, b tiering.Problem) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Partition, b.Partition))
	})
	s.Problems = slices.CompactFunc(s.Problems, func(a, b tiering.Problem) bool {
		return a.Topic == b.Topic && a.Kind == b.Kind
	})

	slices.SortFunc(s.Partitions, func(a, b tiering.PartitionStatus) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return s
}

func (p *partition) problems() (all []tiering.Problem) {
	add := func(kind tiering.ProblemKind, f *failure, after time.Duration) {
		if s := f.status(); s != nil && time.Since(s.Since) >= after {
			all = append(all, tiering.Problem{
				Kind:      kind,
				Topic:     p.replica.Topic(),
				Partition: p.replica.Index(),
				Error:     s.Error,
			})
		}
	}

	add(tiering.OtherOwner, &p.disowned, 0)
	for _, c := range []*check{&p.confirmed, &p.verified, &p.scrubbed} {
		add(tiering.NotInStore, &c.failure, confirmTimeout)
	}
	if l := p.leader.Load(); l != nil {
		add(tiering.DisablingStalled, &l.stalled, 0)
		if l.topicOptions().takeOver {
			add(tiering.TakeOverRefused, &l.refused, 0)
		}
	}
	return all
}

func (l *leader) status() tiering.PartitionStatus {
	l.reads.clear(func(_ error, last time.Time) bool { return time.Since(last) >= failureLinger })

	log := l.replica.Log()
	b := log.Bounds()
	_, unsettled := l.replica.Unsettled()
	s := tiering.PartitionStatus{
		Topic:      l.replica.Topic(),
		Partition:  l.replica.Index(),
		Start:      b.Start,
		TieredEnd:  b.Start,
		LocalStart: b.Start,
		End:        b.HighWatermark,
		LocalBytes: log.Size(),
		Restoring:  unsettled,
		Paused:     l.topicOptions().paused,
		Upload:     l.failure.status(),
		Read:       l.reads.status(),
	}
	if tier := l.replica.Tier(); tier != nil {
		s.Start, s.TieredEnd = tier.Start, tier.End
		s.RemoteBytes = tier.Bytes
		s.Disabling = tier.Disabling()
		s.TakenOver = l.takenOver(tier)
		s.TakingOver = l.wantsTakeOver(tier)
	}
	if c := l.committed.Load(); c != nil {
		s.RestoredEnd = c.manifest.RestoredEnd
	}

	if s.End > s.TieredEnd && !s.Disabling {
		s.PendingBytes = log.SizeFrom(s.TieredEnd)

		pending := time.Duration(0)
		if since := l.pendingSince.Load(); since != nil {
			pending = time.Since(*since)
		}
		s.PendingSince = l.engine.cfg.Clock.Now().Add(-pending).Truncate(time.Millisecond)
	}
	return s
}
