package replica

import (
	"time"

	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// ReadQuery is what a Fetch asks of one partition.
type ReadQuery struct {
	Offset        int64
	MaxBytes      int
	MinOne        bool  // at least one whole batch, even if it exceeds MaxBytes (KIP-74)
	Committed     bool  // read_committed: stop at the last stable offset
	LeaderEpoch   int32 // the leader epoch that the reader knows; -1 for unknown (KIP-320)
	FetchedEpoch  int32 // epoch of the last record that the reader has, to detect divergence; -1 for unknown (KIP-595)
	FileRanges    bool  // large results may be ranges of a file, for sendfile
	SmallRanges   bool  // with FileRanges: small ones too, because the response is already large
	Follower      bool  // the reader is a replica, which may read up to the log's end
	FollowerID    int32 // its broker id
	FollowerEpoch int64 // its broker epoch (KIP-903)
	FollowerStart int64 // where its log starts
}

// ReadResult is the result of one read. It can be reused after Data.Release.
type ReadResult struct {
	HighWatermark, LastStable, LogStart int64
	Data                                commitlog.Slice
	// Diverging reports that the reader's log is not a prefix of this one. It must
	// truncate to DivergingEnd, where DivergingEpoch ends here.
	Diverging      bool
	DivergingEpoch int32
	DivergingEnd   int64
}

// Read reads what q asks for, without waiting. The offsets in out belong to one
// moment, and Data never goes beyond them (KAFKA-9807); after an error they are
// -1, except that a follower learns the log's start when it is out of range. Consumers may read from a follower too (KIP-392), replicas only from the
// leader.
//
//	code.NotLeaderOrFollower, code.FencedLeaderEpoch, code.UnknownLeaderEpoch
//	code.OffsetOutOfRange    before the log's start, beyond its end, FetchedEpoch is unknown here, or the follower has to resync
//	code.ReplicaNotAvailable the follower has to resync, but is still in the ISR
//	code.KafkaStorageError   the log directory has failed
func (p *Partition) Read(q *ReadQuery, out *ReadResult) error {
	out.Diverging = false
	out.HighWatermark, out.LastStable, out.LogStart = -1, -1, -1
	leader, epoch := p.Leader()
	switch {
	case leader < 0, q.Follower && leader != p.self:
		return code.NotLeaderOrFollower
	case q.LeaderEpoch >= 0 && q.LeaderEpoch < epoch:
		return code.FencedLeaderEpoch
	case q.LeaderEpoch > epoch:
		return code.UnknownLeaderEpoch
	}
	l := p.Log()
	b := l.Bounds()
	if q.Offset < b.Start {
		out.tellStart(q, b)
		return code.OffsetOutOfRange
	}
	if q.FetchedEpoch >= 0 {
		epoch, end := l.EndOffsetFor(q.FetchedEpoch)
		if epoch < 0 || end < 0 {
			return p.beyondEnd(q)
		}
		diverging := epoch < q.FetchedEpoch || end < q.Offset
		switch {
		case !q.Follower:
		case b.Start > 0 && end <= b.Start && q.FetchedEpoch < l.EpochAt(b.Start) && !p.inSync(q.FollowerID):
			// Its log may diverge before the start of this one. Truncating would leave the transactions there open.
			out.tellStart(q, b)
			return code.OffsetOutOfRange
		case diverging && end < l.Purged() && !p.inSync(q.FollowerID): // compaction may have removed whole epochs
			return orderResync(l, out)
		}
		if diverging {
			out.Diverging, out.DivergingEpoch, out.DivergingEnd = true, epoch, end
			out.setOffsets(b)
			return nil
		}
	}
	if q.Offset > b.End {
		out.tellStart(q, b)
		return p.beyondEnd(q)
	}
	limit := b.HighWatermark
	switch {
	case q.Follower:
		limit = b.End
		if q.empty() {
			l.PinEmpty(q.copy(), q.Offset, p.pinTTL())
		} else if err := p.pin(l, q, out); err != nil {
			return err
		}
	case q.Committed:
		limit = lastStable(b)
	}
	if q.Offset < limit {
		mode := commitlog.ReadBytes
		if q.FileRanges {
			mode = commitlog.ReadRanges
			if q.SmallRanges {
				mode = commitlog.ReadSmallRanges
			}
		}
		if err := l.Read(&out.Data, q.Offset, limit, q.MaxBytes, q.MinOne, mode); err != nil {
			if p.Log() != l { // it has just moved to another log directory
				return p.Read(q, out)
			}
			return p.unlessGone(err)
		}
		if q.Follower {
			if err := p.pin(l, q, out); err != nil {
				out.Data.Release()
				return err
			}
		}
	} else if err := l.Failed(); err != nil {
		return p.unlessGone(err)
	}
	out.setOffsets(b)
	return nil
}

// tellStart tells a follower whose offset this log does not have where it starts, which saves it a request.
func (r *ReadResult) tellStart(q *ReadQuery, b commitlog.Bounds) {
	if q.Follower {
		r.LogStart = b.Start
	}
}

func (r *ReadResult) setOffsets(b commitlog.Bounds) {
	r.HighWatermark, r.LastStable, r.LogStart = b.HighWatermark, lastStable(b), b.Start
}

// beyondEnd returns the error for a reader that is ahead of this log. A consumer resets its position after OFFSET_OUT_OF_RANGE, and
// then skips or repeats records, so a replica that may just be outdated sends it to the leader instead.
func (p *Partition) beyondEnd(q *ReadQuery) error {
	if !q.Follower && p.Outdated(time.Now()) {
		return code.NotLeaderOrFollower
	}
	return code.OffsetOutOfRange
}
