package replica

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Link is a connection to another broker.
type Link = link

// SlowDisk is a disk whose fsyncs wait while Stall is locked.
type SlowDisk = slowDisk

// Connect has s reach other brokers by dial instead of the network.
func Connect(s *Set, dial func(ctx context.Context, addr string) (Link, error)) {
	s.replicator.dial = dial
}

// Dirs returns the log directories of s.
func Dirs(s *Set) []*commitlog.Dir { return s.cfg.Dirs }

// ShareFetcher reports whether two partitions of s come over one connection.
func ShareFetcher(s *Set, p, q *Partition) bool {
	s.replicator.mu.Lock()
	defer s.replicator.mu.Unlock()
	return p.fetcher == q.fetcher
}

// LockedBuffer collects log lines.
type LockedBuffer = lockedBuffer

// PauseLoads keeps s from reading windows until resume is called.
func PauseLoads(s *Set) (resume func()) {
	for range parallelLoads {
		s.windows.localLoads <- struct{}{}
	}

	return func() {
		for range parallelLoads {
			<-s.windows.localLoads
		}
	}
}

// LimitIDs sets how many ids all windows of s may have.
func LimitIDs(s *Set, ids int64) { s.windows.capacity = ids }

// WindowMetrics returns the collector of the metrics of deduplication.
func WindowMetrics(s *Set) prometheus.Collector { return newWindowCollector(s.windows) }
