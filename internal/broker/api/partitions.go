package api

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Special timestamps of ListOffsets.
const (
	latestTimestamp         = -1
	earliestTimestamp       = -2
	maxTimestamp            = -3 // the record with the latest timestamp (KIP-734)
	earliestLocalTimestamp  = -4 // the first offset on this broker's disk (KIP-405)
	latestTieredTimestamp   = -5 // the last offset in tiered storage (KIP-1005)
	earliestPendingUploadTs = -6 // the first offset that is not in tiered storage yet (KIP-1023)
)

// presizedPartitions limits the room that is made in advance for the partitions of a request, which may all be the same.
const presizedPartitions = 1 << 14

// partitionAPIs serves the APIs about partition logs: offsets, epochs, producers and the deletion of records.
type partitionAPIs struct {
	permissions
	failures
	replicas *replica.Set
	lag      *lagAPI
	erasures *erasureAPI
	growths  growthAPI
	lookup   *lookupAPI
}

// flushTimeout is how long a reader waits for the disk to have what producers with
// acks=1 were told is written. A disk that takes longer must not block readers too.
const flushTimeout = 5 * time.Second

// followerTimeout is how long a reader waits for the followers of new leaders. They fetch within moments, unless they hang.
const followerTimeout = time.Second

// tierTimeout is how long a request waits for tiered storage. Clients give up after 30 seconds.
const tierTimeout = 25 * time.Second

// waits limits how long all partitions of a request wait together.
type waits struct{ followers, flush, store context.Context }

func newWaits(ctx context.Context) (waits, context.CancelFunc) {
	flush, cancel := context.WithTimeout(ctx, flushTimeout)
	followers, end := context.WithTimeout(flush, followerTimeout)
	store, stop := context.WithTimeout(ctx, tierTimeout)
	return waits{followers, flush, store}, func() { stop(); end(); cancel() }
}

// listOffsets returns the start and end of logs, and offsets by timestamp.
func (api *partitionAPIs) listOffsets(ctx context.Context, c *rpc.Call, q *wire.ListOffsetsRequest, r *rpc.Reply) wire.Message {
	if query, asked := q.Tags.Field(tagged.Lag); asked && api.lag.surveyor != nil && api.isNode(c) {
		return api.lag.answer(ctx, query, r)
	}
	if query, asked := q.Tags.Field(tagged.Growth); asked && api.growths.engine != nil && api.isNode(c) {
		return api.growths.answer(ctx, query, r)
	}
	if query, asked := q.Tags.Field(tagged.Lookup); asked && api.lookup.indexes != nil {
		return api.lookup.answer(ctx, c, query, r)
	}

	w, cancel := newWaits(ctx)
	defer cancel()
	a := &wire.ListOffsetsResponse{}

	digests := digester{api: api, call: c}
	defer digests.charge(r)

	total := 0
	for i := range q.Topics {
		total += len(q.Topics[i].Partitions)
	}
	asked := make(map[tp]int, min(total, presizedPartitions))
	for i := range q.Topics {
		for k := range q.Topics[i].Partitions {
			asked[tp{q.Topics[i].Name, q.Topics[i].Partitions[k].PartitionIndex}]++
		}
	}

	answered := make(map[tp]bool) // only those that were asked for twice
	for i := range q.Topics {
		t := &q.Topics[i]
		r := wire.ListOffsetsResponseListOffsetsTopicResponse{Name: t.Name}
		r.Partitions = slices.Grow(r.Partitions, min(len(t.Partitions), len(asked)))
		for k := range t.Partitions {
			p := &t.Partitions[k]
			key := tp{t.Name, p.PartitionIndex}
			twice := c.Header.Version >= 1 && asked[key] > 1
			if twice && answered[key] {
				continue
			}
			if twice {
				answered[key] = true
			}

			d := wire.ListOffsetsResponseListOffsetsPartitionResponse{}
			d.Default()
			d.PartitionIndex = p.PartitionIndex
			err := api.listOffset(w, c, q, t.Name, p, &d, twice)
			if err != nil {
				d.ErrorCode, _ = api.failure(err)
				d.ErrorCode = olderStorageError(d.ErrorCode, c.Header.Version, 3)
				d.Offset, d.Timestamp, d.LeaderEpoch = -1, -1, -1
			} else {
				d.Tags = digests.answer(t.Name, p)
			}
			r.Partitions = append(r.Partitions, d)
		}
		if len(r.Partitions) > 0 {
			a.Topics = append(a.Topics, r)
		}
	}
	return a
}

// tp is a topic and partition.
type tp struct {
	topic string
	index int32
}

// led returns a partition that this broker leads, if the client knows the leader's epoch or names none.
func (api *partitionAPIs) led(topic string, index, epoch int32) (*replica.Partition, error) {
	p, err := api.replicas.Partition(topic, index)
	if err != nil {
		return nil, err
	}
	if _, ok := p.Leading(); !ok {
		return nil, code.NotLeaderOrFollower
	}
	return p, checkEpoch(p, epoch)
}

func (api *partitionAPIs) listOffset(w waits, c *rpc.Call, q *wire.ListOffsetsRequest, topic string, asked *wire.ListOffsetsRequestListOffsetsPartition, d *wire.ListOffsetsResponseListOffsetsPartitionResponse, twice bool) error {
	if !api.allowed(c, auth.Describe, auth.Topic, topic) {
		return code.TopicAuthorizationFailed
	}
	switch {
	case twice:
		return code.InvalidRequest
	case tooNew(asked.Timestamp, c.Header.Version):
		return code.UnsupportedVersion
	}
	p, err := api.led(topic, asked.PartitionIndex, asked.CurrentLeaderEpoch)
	if err != nil {
		return err
	}
	epoch, _ := p.Leading()
	beyond := q.ReplicaId >= 0 && api.isNode(c) || q.ReplicaId == debugReplica // some clients send a replica id, and are consumers all the same
	needsEnd := !beyond && (asked.Timestamp >= 0 || asked.Timestamp == latestTimestamp || asked.Timestamp == maxTimestamp)
	if needsEnd {
		p.CatchUp(w.followers)
	}
	p.AwaitFlush(w.flush)
	behind := needsEnd && !p.CaughtUp()
	limit := p.HighWatermark()
	switch {
	case beyond:
		limit = p.Log().Bounds().End
	case q.IsolationLevel == 1:
		limit = p.LastStable()
	}
	if now, leads := p.Leading(); !leads || now != epoch { // while this waited for the disk or the followers
		return code.NotLeaderOrFollower
	}
	unknown := code.OffsetNotAvailable
	if c.Header.Version < 5 {
		unknown = code.LeaderNotAvailable
	}
	switch {
	case c.Header.Version == 0 && behind:
		return unknown
	case c.Header.Version == 0:
		d.OldStyleOffsets = segmentOffsets(p, asked.Timestamp, limit, int(asked.MaxNumOffsets))
		return nil
	case !behind:
		return place(w.store, p, epoch, asked.Timestamp, limit, d)
	}
	// The last leader may have told clients of a later end (KIP-207). Only what lies below the high watermark is certain.
	err = place(w.store, p, epoch, asked.Timestamp, p.Log().Bounds().End, d)
	if err == nil && (d.Offset < 0 || d.Offset >= limit) {
		err = unknown
	}
	return err
}

// checkEpoch compares a client's leader epoch with the partition's. A client that does not know the epoch sends -1;
// anything less is fenced.
func checkEpoch(p *replica.Partition, client int32) error {
	if client < -1 {
		return code.FencedLeaderEpoch
	}
	return p.CheckEpoch(client)
}

// debugReplica is the replica id with which tools read beyond the high watermark.
const debugReplica = -2

// tooNew reports whether a version does not support a special timestamp yet.
func tooNew(timestamp int64, version int16) bool {
	switch timestamp {
	case maxTimestamp:
		return version < 7
	case earliestLocalTimestamp:
		return version < 8
	case latestTieredTimestamp:
		return version < 9
	case earliestPendingUploadTs:
		return version < 11
	}
	return timestamp < earliestPendingUploadTs
}

// place fills in the offset for a timestamp. Offset and timestamp remain -1 if there is none.
func place(ctx context.Context, p *replica.Partition, epoch int32, timestamp, limit int64,
	d *wire.ListOffsetsResponseListOffsetsPartitionResponse) (err error) {
	at := func(offset int64) replica.Found {
		if offset >= p.Log().Bounds().End { // use the epoch of the next record
			return replica.Found{Offset: offset, Timestamp: -1, Epoch: epoch}
		}
		return replica.Found{Offset: offset, Timestamp: -1, Epoch: p.EpochAt(offset)}
	}

	found := replica.NotFound
	switch timestamp {
	case latestTimestamp:
		found.Offset, found.Epoch = limit, epoch
	case earliestTimestamp:
		found = at(p.Start())
	case earliestLocalTimestamp:
		found = at(max(p.Start(), p.Log().Bounds().Start))
	case latestTieredTimestamp:
		if tier := p.Tier(); tier != nil && tier.End > tier.Start {
			found.Offset, found.Epoch = tier.End-1, tier.EndEpoch
		}
	case earliestPendingUploadTs:
		if tier := p.Tier(); tier != nil {
			found = at(tier.End)
		} else if p.Log().Options().Tiered {
			found = at(p.Start())
		}
	case maxTimestamp:
		found, err = p.MaxTimestamp(ctx, limit)
	default:
		found, err = p.OffsetForTime(ctx, timestamp, limit)
	}

	d.Offset, d.Timestamp = found.Offset, found.Timestamp
	d.LeaderEpoch = found.Epoch
	return err
}

// segmentStart is what ListOffsets v0 needs of a segment.
type segmentStart struct{ offset, lastWritten int64 }

// segmentOffsets returns the result of ListOffsets v0 for a partition.
func segmentOffsets(p *replica.Partition, timestamp, limit int64, most int) []int64 {
	start, now := p.Start(), p.Log().Now().UnixMilli()
	var segments []segmentStart
	if tier := p.Tier(); tier != nil && start < p.Log().Bounds().Start { // the store counts as one segment
		segments = append(segments, segmentStart{start, tier.MaxTimestamp})
	}
	for _, s := range p.Log().Segments() {
		segments = append(segments, segmentStart{max(s.Base, start), s.MaxTimestamp})
	}
	if segments == nil { // Kafka has an empty segment here, created just now
		segments = []segmentStart{{start, now}}
	}
	return offsetsBefore(segments, timestamp, limit, most, now)
}

// offsetsBefore returns the base offsets of the segments that were last written at or
// before the timestamp: newest first, at most most of them, and none beyond limit. For
// the latest offset and for future timestamps, limit itself comes first.
func offsetsBefore(segments []segmentStart, timestamp, limit int64, most int, now int64) []int64 {
	offsets := []int64{}
	add := func(o int64) {
		if o <= limit && len(offsets) < most && (len(offsets) == 0 || offsets[len(offsets)-1] > o) {
			offsets = append(offsets, o)
		}
	}
	switch timestamp {
	case latestTimestamp:
		add(limit)
		for i := len(segments) - 1; i >= 0; i-- {
			add(segments[i].offset)
		}
	case earliestTimestamp:
		add(segments[0].offset)
	default:
		if timestamp >= now {
			add(limit)
		}
		for i := len(segments) - 1; i >= 0; i-- {
			if segments[i].lastWritten <= timestamp {
				add(segments[i].offset)
			}
		}
	}
	return offsets
}

// offsetForLeaderEpoch returns where an epoch ended, which shows a client whether the log was truncated (KIP-320).
func (api *partitionAPIs) offsetForLeaderEpoch(c *rpc.Call, q *wire.OffsetForLeaderEpochRequest, _ *rpc.Reply) wire.Message {
	a := &wire.OffsetForLeaderEpochResponse{}
	for i := range q.Topics {
		t := &q.Topics[i]
		r := wire.OffsetForLeaderEpochResponseOffsetForLeaderTopicResult{Topic: t.Topic}
		for k := range t.Partitions {
			asked := &t.Partitions[k]
			d := wire.OffsetForLeaderEpochResponseEpochEndOffset{}
			d.Default()
			d.Partition = asked.Partition
			if err := api.endOfEpoch(c, t.Topic, asked, &d); err != nil {
				d.ErrorCode, _ = api.failure(err)
			}
			r.Partitions = append(r.Partitions, d)
		}
		a.Topics = append(a.Topics, r)
	}
	return a
}

func (api *partitionAPIs) endOfEpoch(c *rpc.Call, topic string, asked *wire.OffsetForLeaderEpochRequestOffsetForLeaderPartition, d *wire.OffsetForLeaderEpochResponseEpochEndOffset) error {
	if !api.sees(c, auth.Describe, auth.Topic, topic) && !api.allowed(c, auth.ClusterAction, auth.Cluster, auth.ClusterName) {
		return code.TopicAuthorizationFailed
	}
	p, err := api.led(topic, asked.Partition, asked.CurrentLeaderEpoch)
	if err != nil {
		return err
	}
	_, epoch := p.Leader()
	if asked.LeaderEpoch > epoch && p.Outdated(c.Arrived) { // the consumer has read from the next leader, and must not reset its position
		return code.NotLeaderOrFollower
	}
	if asked.LeaderEpoch == epoch {
		d.LeaderEpoch, d.EndOffset = epoch, p.Log().Bounds().End
		return nil
	}
	if asked.LeaderEpoch < -1 { // before all epochs
		d.LeaderEpoch, d.EndOffset = asked.LeaderEpoch, p.Start()
		return nil
	}
	d.LeaderEpoch, d.EndOffset = p.EndOffsetFor(asked.LeaderEpoch)
	return nil
}

// deleteRecords deletes the records before an offset (KIP-107). The response comes when the in-sync replicas have deleted them too, so that
// they do not come back with the next leader.
func (api *partitionAPIs) deleteRecords(ctx context.Context, c *rpc.Call, q *wire.DeleteRecordsRequest, _ *rpc.Reply) wire.Message {
	if query, ok := q.Tags.Field(tagged.Erasures); ok {
		return api.erasures.answer(ctx, c, query, q.TimeoutMs)
	}

	a := &wire.DeleteRecordsResponse{}
	w, cancel := newWaits(ctx)
	defer cancel()
	for i := range q.Topics {
		t := &q.Topics[i]
		r := wire.DeleteRecordsResponseDeleteRecordsTopicResult{Name: t.Name}
		for _, asked := range t.Partitions {
			d := wire.DeleteRecordsResponseDeleteRecordsPartitionResult{PartitionIndex: asked.PartitionIndex, LowWatermark: -1}
			low, err := api.deleteRecordsOf(w, c, t.Name, asked.PartitionIndex, asked.Offset)
			if err != nil {
				d.ErrorCode, _ = api.failure(err)
			} else {
				d.LowWatermark = low
			}
			r.Partitions = append(r.Partitions, d)
		}
		a.Topics = append(a.Topics, r)
	}
	ctx, cancel = context.WithTimeout(ctx, time.Duration(q.TimeoutMs)*time.Millisecond)
	defer cancel()
	for i := range a.Topics {
		for k := range a.Topics[i].Partitions {
			d := &a.Topics[i].Partitions[k]
			if d.ErrorCode != 0 {
				continue
			}
			before := q.Topics[i].Partitions[k].Offset
			if before < 0 { // everything
				before = d.LowWatermark
			}
			p, err := api.replicas.Partition(a.Topics[i].Name, d.PartitionIndex)
			if err == nil {
				err = p.AwaitStart(ctx, before)
			}
			if err != nil {
				d.ErrorCode, _ = api.failure(err)
			}
		}
	}
	return a
}

func (api *partitionAPIs) deleteRecordsOf(w waits, c *rpc.Call, topic string, index int32, offset int64) (int64, error) {
	if !api.allowed(c, auth.Delete, auth.Topic, topic) {
		return -1, code.TopicAuthorizationFailed
	}
	if isInternal(topic) {
		return -1, code.InvalidTopicException
	}
	p, err := api.replicas.Partition(topic, index)
	if err != nil {
		return -1, err
	}
	p.CatchUp(w.followers)
	p.AwaitFlush(w.flush)
	return p.DeleteRecords(w.store, offset)
}

// describeProducers lists the active producers of partitions (KIP-664).
func (api *partitionAPIs) describeProducers(c *rpc.Call, q *wire.DescribeProducersRequest, _ *rpc.Reply) wire.Message {
	_, onlyOpen := q.Tags.Field(tagged.OnlyOpen)

	a := &wire.DescribeProducersResponse{}
	for i := range q.Topics {
		t := &q.Topics[i]
		r := wire.DescribeProducersResponseTopicResponse{Name: t.Name}
		for _, index := range t.PartitionIndexes {
			d := wire.DescribeProducersResponsePartitionResponse{PartitionIndex: index}
			if err := api.producersOf(c, t.Name, index, onlyOpen, &d); err != nil {
				d.ErrorCode, d.ErrorMessage = api.failure(err)
			}
			r.Partitions = append(r.Partitions, d)
		}
		a.Topics = append(a.Topics, r)
	}
	return a
}

func (api *partitionAPIs) producersOf(
	c *rpc.Call, topic string, index int32, onlyOpen bool, d *wire.DescribeProducersResponsePartitionResponse,
) error {
	// Kafka demands Read, so that only those who may see all records could look for hanging transactions.
	isObserver := api.sees(c, auth.DescribeConfigs, auth.Cluster, auth.ClusterName) && api.sees(c, auth.Describe, auth.Topic, topic)
	if !isObserver && !api.allowed(c, auth.Read, auth.Topic, topic) {
		return code.TopicAuthorizationFailed
	}
	if err := controller.ValidateTopicName(topic); err != nil {
		return err
	}
	p, err := api.replicas.Partition(topic, index)
	if err != nil {
		return err
	}
	if _, ok := p.Leading(); !ok {
		return code.NotLeaderOrFollower
	}

	var producers []commitlog.ProducerState
	if onlyOpen {
		producers = p.Log().Producers().WithOpenTransaction()
	} else if producers, err = p.Log().Producers().All(); err != nil {
		return err
	}

	for _, s := range producers {
		d.ActiveProducers = append(d.ActiveProducers, wire.DescribeProducersResponseProducerState{
			ProducerId: s.ID, ProducerEpoch: int32(s.Epoch), LastSequence: s.LastSequence, LastTimestamp: s.LastTimestamp,
			CoordinatorEpoch: s.CoordinatorEpoch, CurrentTxnStartOffset: s.TxnStart,
		})
	}
	return nil
}
