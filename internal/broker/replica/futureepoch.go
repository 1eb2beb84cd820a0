package replica

import (
	"bytes"
	"context"
	"errors"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// A batch's CRC leaves out its leader epoch, and no neighbor can contradict that of a log's last batch. So recovery takes a
// raised epoch there for an election. Only the metadata shows that there was none, and the leader refuses such a follower.

var errFutureEpoch = errors.New("the log ends in a leader epoch that the partition has not reached, with records that the leader lacks")

// endsInFutureEpoch reports whether the replica follows in an earlier leader epoch than its log ends in.
func (p *Partition) endsInFutureEpoch() bool {
	leader, epoch := p.Leader()
	return leader >= 0 && leader != p.self && p.Log().LastEpoch() > epoch
}

// dropFutureEpoch removes the last batch of such a follower, which then fetches it again. It may be committed, so the leader
// must have the same records there, unless its cleaner has removed them.
func (s *Set) dropFutureEpoch(ctx context.Context, p *Partition) error {
	others, err := s.sourcesOf(p)
	if err != nil || others.leader == nil {
		return errors.Join(err, errNoRole)
	}

	l := p.Log()
	bounds := l.Bounds()
	_, from := l.EndOffsetFor(others.epoch)
	if l.LastEpoch() <= others.epoch { // the caller has seen an earlier role
		return errMoved
	}

	own, err := l.Excerpt(from, bounds.End)
	if err != nil {
		return err
	}
	theirs, err := others.leader(ctx, from, bounds.End)
	if err != nil {
		return err
	}

	if theirs.Next < bounds.End || len(theirs.Batches) > 0 && !differsOnlyInEpoch(own, theirs) {
		return errFutureEpoch
	}
	if !p.dropEnd(from, others.epoch, func() bool { return p.Log() == l && l.Bounds().End == bounds.End }) {
		return errMoved
	}
	return nil
}

// differsOnlyInEpoch reports whether two excerpts are equal apart from the leader epoch of their first batch.
func differsOnlyInEpoch(own, theirs commitlog.Excerpt) bool {
	if len(own.Batches) != len(theirs.Batches) {
		return false
	}

	corrected := record.Batch(bytes.Clone(own.Batches))
	corrected.SetLeaderEpoch(record.Batch(theirs.Batches).LeaderEpoch())
	return bytes.Equal(corrected, theirs.Batches)
}
