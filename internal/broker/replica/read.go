package replica

import (
	"errors"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// ReadQuery is what a Fetch asks of one partition.
type ReadQuery struct {
	Offset        int64
	MaxBytes      int
	MinOne        bool  // at least one whole batch, even if it exceeds MaxBytes (KIP-74)
	Committed     bool  // read_committed: stop at the last stable offset
	InOrder       bool  // a held partition shows no record; see Partition.Hides
	LeaderEpoch   int32 // the leader epoch that the reader knows; -1 for unknown (KIP-320)
	FetchedEpoch  int32 // epoch of the last record that the reader has, to detect divergence; -1 for unknown (KIP-595)
	FileRanges    bool  // large results may be ranges of a file, for sendfile
	SmallRanges   bool  // with FileRanges: small ones too, because the response is already large
	Follower      bool  // the reader is a replica, which may read up to the log's end
	FollowerID    int32 // its broker id
	FollowerEpoch int64 // its broker epoch (KIP-903)
	FollowerStart int64 // where its log starts

	// Class is how the read is scheduled if it needs the disk. With the zero value, it does not wait for a turn.
	Class iosched.Class
}

// ReadResult is the result of one read. It can be reused after Data.Release.
type ReadResult struct {
	HighWatermark, LastStable, LogStart int64
	Data                                commitlog.Slice
	// Aborted are the transactions in Data that a reader of committed records has to leave out.
	Aborted []commitlog.AbortedTxn
	// Remote says that the records are in the store, and Loading that they have yet to arrive. Readers are woken then.
	Remote, Loading bool
	// Held says that the partition shows this reader no record yet. Readers are woken when it does.
	Held bool
	// CompactedTo comes with the records for a follower; see commitlog.LogCompactor.CompactedTo.
	CompactedTo int64
	// Floor is for the follower of a standby, and otherwise 0; see commitlog.LogCompactor.Floor.
	Floor int64
	// Seed comes with the errors that tell a follower to start anew.
	Seed commitlog.Seed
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
//	code.KafkaStorageError   the log directory has failed, or the store
//	code.CorruptMessage      the records are damaged, and no other replica has them; until that is known, NotLeaderOrFollower
//	code.OffsetMovedToTieredStorage  the follower has to continue at out.LogStart, with out.Seed
func (p *Partition) Read(q *ReadQuery, out *ReadResult) error {
	out.Diverging, out.Remote = false, false
	out.Loading, out.Floor = false, 0
	out.Aborted, out.Seed = nil, nil
	out.Held = false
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
	status := p.tier.status() // after the bounds, so that it covers what the log has deleted
	tier := status.entry
	switch {
	case q.Follower && q.Offset < b.Start,
		q.Follower && tier != nil && q.empty() && q.Offset < tier.End && p.tier.skipsUploaded(q.FollowerID, tier):
		return p.tier.orderRestart(l, q, b, tier, out)
	case q.Follower:
	case q.Offset < startOf(b, tier):
		return code.OffsetOutOfRange
	case q.InOrder && p.Hides(q.Offset):
		out.Held = true
		out.setOffsets(b, tier)
		return nil
	case q.Offset < b.Start:
		return p.readRemote(q, b, tier, out)
	case status.phase == tierRestoring || tier != nil && b.End < tier.End: // a follower that has yet to catch up
		return code.NotLeaderOrFollower
	}
	if q.FetchedEpoch >= 0 {
		epoch, end := l.EndOffsetFor(q.FetchedEpoch)
		if epoch < 0 || end < 0 {
			if tier != nil && leader != p.self { // a follower without records knows no epochs
				return code.NotLeaderOrFollower
			}
			return p.beyondEnd(q)
		}

		// The store can vouch for a log that ends where this one begins. Starting anew would cost it all its records.
		verifiable := false
		if q.Follower && q.FollowerStart < b.Start && q.Offset == b.Start && q.FetchedEpoch < l.EpochAt(b.Start) {
			if before := p.tier.epochBefore(tier, b.Start); before >= 0 && before <= q.FetchedEpoch {
				epoch, end = before, b.Start
				verifiable = true
			}
		}

		diverging := epoch < q.FetchedEpoch || end < q.Offset
		switch {
		case !q.Follower || verifiable:
		case b.Start > 0 && end <= b.Start && q.FetchedEpoch < l.EpochAt(b.Start) && !p.inSync(q.FollowerID):
			// Its log may diverge before the start of this one. Truncating would leave the transactions there open.
			return p.tier.orderRestart(l, q, b, tier, out)
		case diverging && end < l.Compactor().Purged() && !p.inSync(q.FollowerID): // compaction may have removed whole epochs
			return orderResync(l, out)
		}
		if diverging {
			out.Diverging, out.DivergingEpoch, out.DivergingEnd = true, epoch, end
			out.setOffsets(b, tier)
			return nil
		}
	}
	if q.Offset > b.End {
		if q.Follower {
			return p.tier.orderRestart(l, q, b, tier, out)
		}
		return p.beyondEnd(q)
	}
	if q.Follower {
		// This comes after the checks for divergence, so the follower has no record that this log lacks.
		if status.phase == tierDisabled && p.recopies(q) {
			return orderRecopy(q, b, out)
		}
		if q.empty() {
			l.Compactor().PinEmpty(q.copy(), q.Offset, p.pinTTL())
		} else if err := p.pin(l, q, out); err != nil {
			return err
		}
		if l.Mirror() != "" {
			out.Floor = l.Compactor().Floor()
		}
	}
	return p.readLog(l, q, b, tier, out)
}

// readLog reads the records for a query that the log, with the bounds b, can answer.
func (p *Partition) readLog(l *commitlog.Log, q *ReadQuery, b commitlog.Bounds, tier *metadata.Tier, out *ReadResult) error {
	limit := q.limit(b)
	if q.InOrder { // after the bounds were read, so that it covers a delay of any record within them
		limit = min(limit, p.readHold.limit())
	}
	if q.Offset >= limit {
		if err := l.Failed(); err != nil {
			return p.unlessGone(err)
		}
		out.setOffsets(b, tier)
		return nil
	}

	err := q.readFrom(l, limit, &out.Data)
	switch {
	case err == nil:
	case p.Log() != l: // it has just moved to another log directory
		return p.Read(q, out)
	case errors.Is(err, code.OffsetOutOfRange) && l.Bounds().Start > q.Offset: // the store may have it now
		return p.Read(q, out)
	case errors.Is(err, code.CorruptMessage) && !q.Follower && tier != nil && q.Offset < tier.End:
		return p.readRemote(q, b, tier, out)
	default:
		return p.unlessGone(p.unlessRepairable(err))
	}

	if q.Follower {
		if err := p.pin(l, q, out); err != nil {
			out.Data.Release()
			return err
		}
		out.CompactedTo = l.Compactor().CompactedTo()
	}

	if q.Committed && out.Data.Len() > 0 {
		if out.Aborted, err = l.Txns().Aborted(out.Data.FirstOffset(), out.Data.EndOffset()); err != nil {
			out.Data.Release()
			return p.unlessGone(p.unlessRepairable(err))
		}

		// The log forgets aborted transactions when it deletes their segments.
		if l.Bounds().Start > q.Offset {
			out.Data.Release()
			return p.Read(q, out)
		}
	}

	out.setOffsets(b, tier)
	return nil
}

// readFrom reads the query's records below limit. A reader of committed records stops where damage has left their outcome unknown.
func (q *ReadQuery) readFrom(l *commitlog.Log, limit int64, into *commitlog.Slice) error {
	if q.Committed {
		switch d := l.Txns().Undecided(q.Offset, limit); {
		case d == nil:
		case d.From <= q.Offset:
			into.Release()
			return d
		default:
			limit = d.From
		}
	}

	return l.Read(into, q.Offset, limit, q.MaxBytes, q.MinOne, q.mode().As(q.Class))
}

// limit returns the offset below which the reader may read.
func (q *ReadQuery) limit(b commitlog.Bounds) int64 {
	switch {
	case q.Follower:
		return b.End
	case q.Committed:
		return lastStable(b)
	}
	return b.HighWatermark
}

func (q *ReadQuery) mode() commitlog.ReadMode {
	switch {
	case !q.FileRanges:
		return commitlog.ReadBytes
	case q.SmallRanges:
		return commitlog.ReadSmallRanges
	}
	return commitlog.ReadRanges
}

func (r *ReadResult) setOffsets(b commitlog.Bounds, tier *metadata.Tier) {
	r.HighWatermark = b.HighWatermark
	r.LastStable = lastStable(b)
	r.LogStart = startOf(b, tier)
}

// beyondEnd returns the error for a reader that is ahead of this log. A consumer resets its position after OFFSET_OUT_OF_RANGE, and
// then skips or repeats records, so a replica that may just be outdated sends it to the leader instead.
func (p *Partition) beyondEnd(q *ReadQuery) error {
	if !q.Follower && p.Outdated(time.Now()) {
		return code.NotLeaderOrFollower
	}
	return code.OffsetOutOfRange
}
