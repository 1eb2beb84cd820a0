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
	}

	slices.SortFunc(s.Partitions, func(a, b tiering.PartitionStatus) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return s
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
	}

	if s.End > s.TieredEnd {
		s.PendingBytes = log.SizeFrom(s.TieredEnd)
		s.PendingSince = time.UnixMilli(cmp.Or(l.pendingSince.Load(), time.Now().UnixMilli()))
	}
	return s
}
