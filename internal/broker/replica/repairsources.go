package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// This file has both ends of ReadReplica, by which a repair gets records from the other replicas, and its reads of the store.

const (
	// excerptTimeout is how long a source may take for an excerpt.
	excerptTimeout = 30 * time.Second
	// storePoll is how often a repair looks whether the store has answered.
	storePoll = 20 * time.Millisecond
)

var (
	errOldRelease = errors.New("replicas repair each other once the cluster's upgrade is complete")
	errNoRole     = errors.New("the replica is waiting for a leader")
)

// sources are the other copies of a replica's records.
type sources struct {
	// all has the followers first, whose disks serve fewer clients, then the leader, and then the store.
	all []commitlog.Source
	// leader is nil on the leader itself.
	leader commitlog.Source
	// epoch is the leader epoch in which the replicas are asked.
	epoch int32
}

// sourcesOf returns where a replica can get damaged records from.
func (s *Set) sourcesOf(p *Partition) (sources, error) {
	image := s.latestImage()
	m, ok := p.in(image)
	leader, epoch := p.Leader()
	switch {
	case !ok || leader < 0: // without a role, it may have a truncation or a restore ahead
		return sources{}, errNoRole
	case len(m.Replicas) > 1 && !image.RepairsReplicas():
		return sources{}, errOldRelease
	}

	found := sources{epoch: epoch}
	for _, id := range m.Replicas {
		switch id {
		case p.self:
		case leader:
			found.leader = s.replicaSource(p, id, epoch)
		default:
			found.all = append(found.all, s.replicaSource(p, id, epoch))
		}
	}

	if found.leader != nil {
		found.all = append(found.all, found.leader)
	}
	if p.Tier() != nil {
		found.all = append(found.all, p.readUploaded)
	}
	return found, nil
}

// replicaSource returns the source that another broker's replica is.
func (s *Set) replicaSource(p *Partition, broker, epoch int32) commitlog.Source {
	return func(ctx context.Context, from, to int64) (commitlog.Excerpt, error) {
		q := &wire.ReadReplicaRequest{TopicId: p.id, PartitionIndex: p.index, LeaderEpoch: epoch, FromOffset: from, ToOffset: to}
		a, err := s.askReplica(ctx, broker, q)
		if err != nil {
			return commitlog.Excerpt{}, fmt.Errorf("broker %d may have them: %w", broker, err)
		}

		// A log that refuses appends does not learn of a trim from its fetches.
		if l := p.Log(); a.StartOffset > from {
			if err := l.AdvanceStart(min(a.StartOffset, l.HighWatermark())); err != nil {
				return commitlog.Excerpt{}, err
			}
		}
		return excerptOf(a), nil
	}
}

func (s *Set) askReplica(ctx context.Context, broker int32, q *wire.ReadReplicaRequest) (*wire.ReadReplicaResponse, error) {
	if b := s.Broker(broker); b == nil || b.Fenced {
		return nil, errors.New("it is down")
	}

	addr, err := s.address(broker)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, excerptTimeout)
	defer cancel()
	response, err := s.cfg.Peers.Call(ctx, addr, q)
	if err != nil {
		return nil, err
	}

	a := response.(*wire.ReadReplicaResponse)
	if a.ErrorCode != 0 {
		return nil, code.Error(a.ErrorCode)
	}
	return a, nil
}

// ReadReplica answers another replica that repairs its log.
func (s *Set) ReadReplica(q *wire.ReadReplicaRequest) *wire.ReadReplicaResponse {
	p, err := s.PartitionByID(q.TopicId, q.PartitionIndex)
	var e commitlog.Excerpt
	if err == nil {
		e, err = p.excerpt(q)
	}
	if err != nil {
		return &wire.ReadReplicaResponse{ErrorCode: int16(code.Of(err))}
	}

	a := &wire.ReadReplicaResponse{
		StartOffset:    p.Start(),
		NextOffset:     e.Next,
		EpochBefore:    e.EpochBefore,
		CleanedLeast:   e.Progress.Least,
		CleanedMost:    e.Progress.Most,
		CleanedPurged:  e.Progress.Purged,
		CleanedVersion: e.Progress.Version,
		Batches:        e.Batches,
	}
	for _, t := range e.Aborted {
		txn := wire.ReadReplicaResponseAborted{ProducerId: t.Producer, FirstOffset: t.First, MarkerOffset: t.Marker}
		a.Aborted = append(a.Aborted, txn)
	}
	return a
}

func excerptOf(a *wire.ReadReplicaResponse) commitlog.Excerpt {
	e := commitlog.Excerpt{
		Batches:     a.Batches,
		Next:        a.NextOffset,
		EpochBefore: a.EpochBefore,
		Progress:    commitlog.Progress{Least: a.CleanedLeast, Most: a.CleanedMost, Purged: a.CleanedPurged, Version: a.CleanedVersion},
	}
	for _, t := range a.Aborted {
		txn := commitlog.AbortedTxn{Producer: t.ProducerId, First: t.FirstOffset}
		e.Aborted = append(e.Aborted, commitlog.AbortedSpan{AbortedTxn: txn, Marker: t.MarkerOffset})
	}
	return e
}

// excerpt reads records for a repair. A follower gives only committed ones, because its others may yet be truncated. The leader
// gives all: a follower whose log refuses appends may be needed to commit them.
func (p *Partition) excerpt(q *wire.ReadReplicaRequest) (commitlog.Excerpt, error) {
	if !p.hasRole(q.LeaderEpoch) { // it may have a failover's truncation ahead
		return commitlog.Excerpt{}, code.ReplicaNotAvailable
	}

	l, truncations := p.Log(), p.Truncations()
	b := l.Bounds()
	limit := b.HighWatermark
	if epoch, leads := p.Leading(); leads && epoch == q.LeaderEpoch {
		limit = b.End
	}
	if limit <= q.FromOffset && q.FromOffset < min(b.End, q.ToOffset) {
		return commitlog.Excerpt{}, code.OffsetNotAvailable
	}

	e, err := l.Excerpt(q.FromOffset, min(q.ToOffset, limit))
	if p.Truncations() != truncations || p.phase().Busy() {
		return commitlog.Excerpt{}, code.ReplicaNotAvailable
	}
	return e, err
}

// readUploaded is the source that the store is.
func (p *Partition) readUploaded(ctx context.Context, from, to int64) (commitlog.Excerpt, error) {
	none := commitlog.Excerpt{Next: from, EpochBefore: -1}
	entry := p.Tier()
	if entry == nil || from < entry.Start || from >= entry.End {
		return none, nil
	}

	ctx, cancel := context.WithTimeout(ctx, excerptTimeout)
	defer cancel()

	q := ReadQuery{Offset: from, MaxBytes: chunk, MinOne: true, LeaderEpoch: -1, FetchedEpoch: -1}
	for {
		var out ReadResult
		err := p.tier.store.read(entry, &q, min(to, entry.End), &out)
		e := commitlog.Excerpt{Batches: bytes.Clone(out.Data.Bytes()), Next: out.Data.NextOffset(), EpochBefore: -1}
		out.Data.Release()

		switch {
		case errors.Is(err, code.CorruptMessage):
			return none, nil
		case err != nil:
			return none, fmt.Errorf("the store may have them: %w", err)
		case !out.Loading:
			return e, nil
		case !backoff.Sleep(ctx, storePoll):
			return none, fmt.Errorf("the store may have them: %w", ctx.Err())
		}
	}
}
