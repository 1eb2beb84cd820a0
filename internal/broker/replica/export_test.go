package replica

import (
	"context"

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
