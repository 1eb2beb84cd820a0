package replica

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/broker/replica/lifecycle"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// errMoved ends what a fetcher does with a partition that has had another leader epoch, another
// role or another fetcher since. It begins anew, if the partition is still its own.
var errMoved = errors.New("the partition has another leader epoch or another fetcher")

// followsIn reports whether this broker follows another one in that leader epoch, and the
// log may be changed. mu is held. Whatever a fetcher does to a partition has to check this,
// as the response may be older than the latest decision (KAFKA-13207).
func (p *Partition) followsIn(epoch int32) bool {
	return p.life.State().Follows() && p.state.Leader() >= 0 && p.state.LeaderEpoch() == epoch
}

// stands reports whether a response to a fetch from at can still be applied. A partition gets another fetcher
// when it moves to another log directory, and for a moment both have asked: without this, records that one of them
// appends could leave a gap behind what the other one truncates. mu is held.
func (p *Partition) stands(at position) bool {
	return p.followsIn(at.leaderEpoch) && p.Log().Bounds().End == at.end && p.Truncations() == at.truncations
}

// position is what a follower tells its leader about its log, and in which leader epoch.
type position struct {
	end       int64 // where it continues
	flushed   int64
	start     int64
	watermark int64
	epoch     int32 // the latest one in its log, or -1

	leaderEpoch int32
	truncations uint32 // see replicaLog.truncations
}

// position returns where to continue to fetch in a leader epoch.
func (p *Partition) position(epoch int32) (position, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.followsIn(epoch) {
		return position{}, errMoved
	}
	if err := p.Log().Failed(); err != nil {
		return position{}, err
	}
	if p.Log().DamagedEnd() != nil && p.Log().Refusal() != nil {
		return position{}, errDamagedEnd
	}

	b := p.Log().Bounds()
	return position{
		end: b.End, flushed: p.log.flushedEnd(b), start: b.Start, watermark: p.state.Watermark(), epoch: p.Log().LastEpoch(),
		leaderEpoch: epoch, truncations: p.Truncations(),
	}, nil
}

// receive appends the records that a fetch from at has returned, exactly as the
// leader has them, and follows the leader's high watermark and log start. It reports whether
// there were any records, or the start has moved.
func (p *Partition) receive(at position, d *wire.FetchResponsePartitionData) (changed bool, err error) {
	batches, err := wholeBatches(d.Records)
	if err != nil {
		return false, fmt.Errorf("records from the leader of %s-%d: %w", p.topic, p.index, err)
	}
	if len(batches) > 0 {
		if at, err = p.makeStart(at, record.Batch(batches)); err != nil {
			return false, err
		}
	}
	compacted := compactedTo(d)
	p.mu.Lock()
	if !p.stands(at) {
		p.mu.Unlock()
		return false, errMoved
	}

	// A full disk refuses the records. The high watermark and the start count all the same, because deleting records is what
	// makes room, and neither a trim nor retention goes beyond the high watermark.
	refused := p.Log().AppendCopied(batches, compacted)
	if refused == nil {
		p.tier.trustLog()
		p.log.repeat(func(l *commitlog.Log) error { return l.AppendCopied(batches, compacted) })
		if value, _ := d.Tags.Field(tagged.MirrorFloor); len(value) == 8 {
			p.Log().Compactor().RaiseFloor(int64(binary.BigEndian.Uint64(value)))
		}
	} else if !p.dir().Full() || p.Log().Failed() != nil {
		p.mu.Unlock()
		return false, refused
	}
	moved := p.state.Follow(d.HighWatermark, p.Log().Bounds().End)
	if moved {
		p.setHighWatermark()
	}
	p.mu.Unlock()
	switch {
	case moved:
		p.wake(OnEnd|OnWatermark, nil)
	case len(batches) > 0:
		p.wake(OnEnd, nil)
	}
	changed = len(batches) > 0
	if b := p.Log().Bounds(); d.LogStartOffset > b.Start && b.HighWatermark > b.Start {
		changed, err = true, p.Log().AdvanceStart(min(d.LogStartOffset, b.HighWatermark))
	}
	return changed, cmp.Or(refused, err)
}

// compactedTo returns what the leader says about the gaps in its records; see commitlog.LogCompactor.CompactedTo.
func compactedTo(d *wire.FetchResponsePartitionData) int64 {
	if value, _ := d.Tags.Field(tagged.CompactedTo); len(value) == 8 {
		return int64(binary.BigEndian.Uint64(value))
	}
	return commitlog.AnyGap
}

// wholeBatches checks the batches in records, and leaves out an incomplete one at the end.
func wholeBatches(records []byte) ([]byte, error) {
	for rest := records; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if errors.Is(err, record.ErrShort) {
			return records[:len(records)-len(rest)], nil
		}
		if err != nil {
			return nil, code.Errorf(code.CorruptMessage, "%v", err)
		}
		if err := b.Check(); err != nil {
			return nil, err
		}
		rest = after
	}
	return records, nil
}

// makeStart lets an empty log begin with a batch that contains its start. The leader's log
// starts within a batch after DeleteRecords. receive moves the start back. The position that it
// returns is the one where the records belong.
func (p *Partition) makeStart(at position, first record.Batch) (position, error) {
	b := p.Log().Bounds()
	if b.Start < b.End || first.BaseOffset() >= b.End || first.LastOffset() < b.End {
		return at, nil
	}
	seed := p.Log().Producers().SeedAt(first.BaseOffset())
	if err := p.shorten(at, func(l *commitlog.Log) error { return l.ResetWith(first.BaseOffset(), seed) }); err != nil {
		return at, err
	}
	return p.position(at.leaderEpoch)
}

// diverged removes what the leader does not have. It has nothing of this log's latest epoch
// beyond end, where its epoch e ends, the greatest one up to this log's latest. The next fetch
// tells whether the logs agree now. If several epochs diverge, it takes several fetches
// (KIP-101, KIP-279, KIP-595).
func (p *Partition) diverged(at position, e int32, end int64) error {
	common := end
	// Compaction can remove a whole epoch from the leader's log. What is cut for that reason is fetched again.
	if _, own := p.Log().EndOffsetFor(e); own >= 0 && !p.Log().Options().Compact {
		common = min(end, own)
	}
	if err := p.checkTruncation(at, common); err != nil {
		return err
	}
	return p.shorten(at, func(l *commitlog.Log) error {
		if _, own := l.EndOffsetFor(e); own >= 0 {
			end = min(end, own)
		}
		b := l.Bounds()
		if end < b.Start {
			return l.ResetWith(end, l.Producers().SeedAt(end))
		}
		return l.Truncate(min(end, b.End))
	})
}

// restart empties the log, which continues at the leader's start: it ends before that, or
// has no records in common with the leader.
func (p *Partition) restart(at position, start int64, seed commitlog.Seed) error {
	if err := p.checkTruncation(at, start); err != nil {
		return err
	}
	return p.resync(at, start, seed)
}

// shorten lets f remove records from a follower's log, unless the response to the fetch from at no longer applies.
func (p *Partition) shorten(at position, f func(l *commitlog.Log) error) error {
	p.mu.Lock()
	if !p.stands(at) {
		p.mu.Unlock()
		return errMoved
	}
	return p.shortenAndUnlock(lifecycle.Truncate, f)
}
