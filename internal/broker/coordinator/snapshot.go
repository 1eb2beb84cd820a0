package coordinator

import (
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
)

// snapshot is the shard's live state, written to the log again so that the segments
// before it can be deleted. Compacted topics need it only after a loss. Records of
// open transactions are part of it, so no transaction needs what is deleted.
type snapshot struct {
	due   bool
	size  int64 // bytes of the last one
	start int64 // offset of the one that is not replicated yet
	end   int64 // the offset after it; 0 if there is none
}

func (n *snapshot) pending() bool { return n.due || n.end != 0 }

// snapshotDue asks for a snapshot after the log has started a segment. A snapshot
// larger than what was written since the last one is not worth it: if the state fills
// more than a segment, each snapshot would start the next one.
func (s *shard[M]) snapshotDue() {
	n := &s.snapshot
	n.due = n.due || n.end == 0 && s.written > n.size
}

// shorten writes a snapshot if one is due, and deletes the segments before the last
// one once it is replicated.
func (s *shard[M]) shorten(now time.Time) error {
	n := &s.snapshot
	if n.due {
		n.due = false
		if err := s.writeSnapshot(now); err != nil {
			return err
		}
	}
	if n.end == 0 || s.p.HighWatermark() < n.end {
		return nil
	}
	start := n.start
	n.start, n.end = 0, 0
	return s.p.AdvanceStart(start)
}

func (s *shard[M]) writeSnapshot(now time.Time) error {
	start := s.end
	s.written = 0
	var failed error
	s.m.Snapshot(func(r machine.Record) {
		if failed == nil {
			failed = s.encode(&r, now)
		}
		// A megabyte at a time, so that a large state is not in memory twice.
		if failed == nil && len(s.batch.buf) >= 1<<20 {
			failed = s.flush(now)
		}
	})
	if failed == nil {
		failed = s.flush(now)
	}
	if failed != nil {
		return failed
	}
	s.rolled.Store(false)
	s.snapshot = snapshot{size: s.written, start: start, end: s.end}
	s.written = 0
	s.logger().Info("wrote a snapshot, to shorten the log", "event", "coordinator_snapshot", "from_offset", start, "end_offset", s.end, "bytes", s.snapshot.size)
	return nil
}
