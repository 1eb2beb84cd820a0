package api

import (
	"context"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// transactionAPIs serves the APIs about transactions. Some ask the coordinator of a transaction, and the coordinator asks the
// leaders of partitions for markers.
type transactionAPIs struct {
	*groupAPIs
	producers *producerAPIs
}

// Versions from which on a request comes from a client of the newer protocol of transactions (KIP-890).
const (
	newerAddPartitions   = 4 // only brokers send it
	newerEndTxn          = 5
	newerTxnOffsetCommit = 5
	newerProduce         = 12
)

func protocol(newer bool) int16 {
	if newer {
		return txn.EpochPerTransaction
	}
	return txn.Classic
}

// fenced replaces PRODUCER_FENCED for versions that predate it (KIP-360).
func fenced(e int16, version, since int16) int16 {
	if e == int16(code.ProducerFenced) && version < since {
		return int16(code.InvalidProducerEpoch)
	}
	return e
}

// initProducerID returns the id and the next epoch of a transactional producer.
func (api *transactionAPIs) initProducerID(ctx context.Context, c *rpc.Call, q *wire.InitProducerIdRequest) *wire.InitProducerIdResponse {
	a := wire.NewInitProducerIdResponse()
	a.ProducerId, a.ProducerEpoch = -1, -1
	if !api.allowed(c, auth.Write, auth.TransactionalID, *q.TransactionalId) {
		a.ErrorCode = int16(code.TransactionalIdAuthorizationFailed)
		return a
	}
	api.transactions.AfterMarkers(ctx, *q.TransactionalId, func() code.Error {
		reply, err := api.withID(ctx, c, *q.TransactionalId, func(spare int64) txn.Decision { return txn.Init(q, spare) })
		if err != nil {
			a.ErrorCode = int16(code.Of(err))
		} else {
			a = reply.(*wire.InitProducerIdResponse)
		}
		return code.Error(a.ErrorCode)
	})
	a.ErrorCode = fenced(a.ErrorCode, c.Header.Version, 4)
	return a
}

// withID makes a decision that may need an unused producer id.
func (api *transactionAPIs) withID(ctx context.Context, c *rpc.Call, id string, decide func(spare int64) txn.Decision) (any, error) {
	return api.transactions.WithID(ctx, id, func() (int64, error) { return api.producers.newProducerID(ctx, c) }, decide)
}

// addPartitionsToTxn adds partitions to transactions, or checks that they are part of them. Version 4 and later are for brokers.
func (api *transactionAPIs) addPartitionsToTxn(ctx context.Context, c *rpc.Call, q *wire.AddPartitionsToTxnRequest, r *rpc.Reply) wire.Message {
	a := &wire.AddPartitionsToTxnResponse{}
	if c.Header.Version < newerAddPartitions {
		p := txn.Producer{TransactionalID: q.V3AndBelowTransactionalId, ID: q.V3AndBelowProducerId, Epoch: q.V3AndBelowProducerEpoch}
		parts, errs := api.mayWrite(c, p, q.V3AndBelowTopics)
		if errs == nil {
			errs = api.transactions.Add(ctx, p, txn.Classic, parts)
		}
		a.ResultsByTopicV3AndBelow = topicResults(parts, errs, c.Header.Version, 2)
		return a
	}
	if len(q.Transactions) > mostTransactions {
		refuse(r, code.Errorf(code.InvalidRequest, "the request names %d transactions, and one request may name at most %d; split it", len(q.Transactions), mostTransactions))
		return nil
	}
	if !api.isNode(c) {
		a.ErrorCode = int16(code.ClusterAuthorizationFailed)
		return a
	}
	for i := range q.Transactions {
		t := &q.Transactions[i]
		p, parts := txn.Producer{TransactionalID: t.TransactionalId, ID: t.ProducerId, Epoch: t.ProducerEpoch}, partitionsOf(t.Topics)
		errs := api.unknown(parts)
		if errs == nil {
			errs = api.transactions.Enlist(ctx, p, !t.VerifyOnly, parts)
		}
		a.ResultsByTransaction = append(a.ResultsByTransaction, wire.AddPartitionsToTxnResponseAddPartitionsToTxnResult{
			TransactionalId: t.TransactionalId, TopicResults: topicResults(parts, errs, c.Header.Version, 2)})
	}
	return a
}

// mostTransactions is how many transactions a broker may ask about at a time.
const mostTransactions = 1000

func partitionsOf(topics []wire.AddPartitionsToTxnRequestAddPartitionsToTxnTopic) (parts []txn.Partition) {
	for i := range topics {
		for _, index := range topics[i].Partitions {
			parts = append(parts, txn.Partition{Topic: topics[i].Name, Index: index})
		}
	}
	return parts
}

// unknown returns nil if all partitions exist. Otherwise, none can be added, and the result has the reasons.
func (api *transactionAPIs) unknown(parts []txn.Partition) (errs []code.Error) {
	image := api.feed.Image()
	for i, p := range parts {
		if t := image.Topic(p.Topic); t != nil && p.Index >= 0 && int(p.Index) < len(t.Partitions) {
			continue
		}
		if errs == nil {
			errs = slices.Repeat([]code.Error{code.OperationNotAttempted}, len(parts))
		}
		errs[i] = code.UnknownTopicOrPartition
	}
	return errs
}

// mayWrite returns the partitions that a client wants to add to its transaction. If it may not write to one of them, none is
// added, and errs has the reasons.
func (api *transactionAPIs) mayWrite(c *rpc.Call, p txn.Producer, topics []wire.AddPartitionsToTxnRequestAddPartitionsToTxnTopic) (parts []txn.Partition, errs []code.Error) {
	parts = partitionsOf(topics)
	errs = api.unknown(parts)
	failed := errs != nil
	if !failed {
		errs = slices.Repeat([]code.Error{code.OperationNotAttempted}, len(parts))
	}
	for i := range parts {
		switch {
		case !api.allowed(c, auth.Write, auth.TransactionalID, p.TransactionalID):
			errs[i] = code.TransactionalIdAuthorizationFailed
		case !api.allowed(c, auth.Write, auth.Topic, parts[i].Topic), isInternal(parts[i].Topic):
			errs[i] = code.TopicAuthorizationFailed
		default:
			continue
		}
		failed = true
	}
	if !failed {
		return parts, nil
	}
	return parts, errs
}

// topicResults returns the results of partitions, which are grouped by topic. Versions before since have no PRODUCER_FENCED.
func topicResults(parts []txn.Partition, errs []code.Error, version, since int16) (list []wire.AddPartitionsToTxnResponseAddPartitionsToTxnTopicResult) {
	for i, p := range parts {
		if n := len(list); n == 0 || list[n-1].Name != p.Topic {
			list = append(list, wire.AddPartitionsToTxnResponseAddPartitionsToTxnTopicResult{Name: p.Topic})
		}
		last := &list[len(list)-1]
		last.ResultsByPartition = append(last.ResultsByPartition, wire.AddPartitionsToTxnResponseAddPartitionsToTxnPartitionResult{
			PartitionIndex: p.Index, PartitionErrorCode: fenced(int16(errs[i]), version, since)})
	}
	return list
}

// addOffsetsToTxn adds a group's offsets to a transaction.
func (api *transactionAPIs) addOffsetsToTxn(ctx context.Context, c *rpc.Call, q *wire.AddOffsetsToTxnRequest, _ *rpc.Reply) wire.Message {
	a := &wire.AddOffsetsToTxnResponse{}
	switch {
	case !api.allowed(c, auth.Write, auth.TransactionalID, q.TransactionalId):
		a.ErrorCode = int16(code.TransactionalIdAuthorizationFailed)
	case !api.allowed(c, auth.Read, auth.Group, q.GroupId):
		a.ErrorCode = int16(code.GroupAuthorizationFailed)
	default:
		if _, err := api.router.Topic(ctx, offsetsTopic); err != nil {
			a.ErrorCode = int16(code.Of(err))
			return a
		}
		p := txn.Producer{TransactionalID: q.TransactionalId, ID: q.ProducerId, Epoch: q.ProducerEpoch}
		a.ErrorCode = fenced(int16(api.transactions.Add(ctx, p, txn.Classic, []txn.Partition{api.partitionOfGroup(q.GroupId)})[0]), c.Header.Version, 2)
	}
	return a
}

func (api *transactionAPIs) partitionOfGroup(id string) txn.Partition {
	return txn.Partition{Topic: offsetsTopic, Index: api.groups.PartitionFor(id)}
}

// txnOffsetCommit stores a group's offsets, which count when the transaction is committed.
func (api *transactionAPIs) txnOffsetCommit(ctx context.Context, c *rpc.Call, q *wire.TxnOffsetCommitRequest, _ *rpc.Reply) wire.Message {
	byID := c.Header.Version >= 6
	plain := wire.NewOffsetCommitRequest()
	plain.GroupId, plain.GenerationIdOrMemberEpoch, plain.MemberId, plain.GroupInstanceId = q.GroupId, q.GenerationIdOrMemberEpoch, q.MemberId, q.GroupInstanceId
	for i := range q.Topics {
		from := &q.Topics[i]
		to := wire.OffsetCommitRequestOffsetCommitRequestTopic{Name: from.Name, TopicId: from.TopicId}
		for _, p := range from.Partitions {
			to.Partitions = append(to.Partitions, wire.OffsetCommitRequestOffsetCommitRequestPartition{PartitionIndex: p.PartitionIndex, CommittedOffset: p.CommittedOffset,
				CommittedLeaderEpoch: p.CommittedLeaderEpoch, CommittedMetadata: p.CommittedMetadata, CommitTimestamp: -1})
		}
		plain.Topics = append(plain.Topics, to)
	}
	refuse := func(e code.Error) wire.Message {
		return committedInTxn(mergeCommit(commitShape(plain), nil, e))
	}
	switch {
	case !api.allowed(c, auth.Write, auth.TransactionalID, q.TransactionalId):
		return refuse(code.TransactionalIdAuthorizationFailed)
	case !api.allowed(c, auth.Read, auth.Group, q.GroupId):
		return refuse(code.GroupAuthorizationFailed)
	}
	ask, refused := api.checkCommit(c, plain, byID)
	all := code.None
	switch {
	case q.GroupId == "":
		all = code.InvalidGroupId
	case len(ask.Topics) > 0:
		since := c.Conn.Clock.Now()
		newer := c.Header.Version >= newerTxnOffsetCommit
		all = api.router.Enlist(ctx, txn.Producer{TransactionalID: q.TransactionalId, ID: q.ProducerId, Epoch: q.ProducerEpoch}, newer, []txn.Partition{api.partitionOfGroup(q.GroupId)})[0]
		switch {
		case all == code.TransactionAbortable && c.Header.Version < 4:
			all = code.InvalidTxnState
		case all == code.ProducerFenced:
			all = code.InvalidProducerEpoch
		}
		if all != code.None {
			break
		}
		version := int16(0)
		if byID {
			version = c.Header.Version + 4 // OffsetCommit has ids from version 10 on
		}
		reply, err := api.groups.Call(ctx, q.GroupId, group.CommitInTransaction(machine.Producer{ID: q.ProducerId, Epoch: q.ProducerEpoch}, ask, version, since))
		if err != nil {
			all = code.Of(err)
			break
		}
		return committedInTxn(mergeCommit(commitShape(plain), refused, reply))
	}
	return committedInTxn(mergeCommit(commitShape(plain), refused, all))
}

// committedInTxn makes the response to a TxnOffsetCommit of one to an OffsetCommit.
func committedInTxn(m *wire.OffsetCommitResponse) wire.Message {
	a := &wire.TxnOffsetCommitResponse{}
	for _, from := range m.Topics {
		to := wire.TxnOffsetCommitResponseTxnOffsetCommitResponseTopic{Name: from.Name, TopicId: from.TopicId}
		for _, p := range from.Partitions {
			to.Partitions = append(to.Partitions, wire.TxnOffsetCommitResponseTxnOffsetCommitResponsePartition{PartitionIndex: p.PartitionIndex, ErrorCode: p.ErrorCode})
		}
		a.Topics = append(a.Topics, to)
	}
	return a
}

// endTxn commits or aborts a transaction.
func (api *transactionAPIs) endTxn(ctx context.Context, c *rpc.Call, q *wire.EndTxnRequest, _ *rpc.Reply) wire.Message {
	a := wire.NewEndTxnResponse()
	if !api.allowed(c, auth.Write, auth.TransactionalID, q.TransactionalId) {
		a.ErrorCode = int16(code.TransactionalIdAuthorizationFailed)
		return a
	}
	version := protocol(c.Header.Version >= newerEndTxn)
	reply, err := api.withID(ctx, c, q.TransactionalId, func(spare int64) txn.Decision { return txn.End(q, version, spare) })
	if err != nil {
		a.ErrorCode = int16(code.Of(err))
		return a
	}
	a = reply.(*wire.EndTxnResponse)
	a.ErrorCode = fenced(a.ErrorCode, c.Header.Version, 2)
	return a
}

// writeTxnMarkers ends transactions in partitions that this broker leads.
func (api *transactionAPIs) writeTxnMarkers(ctx context.Context, c *rpc.Call, q *wire.WriteTxnMarkersRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.Markers)) {
		return nil
	}
	refused := code.None
	if !api.isNode(c) && !api.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName) { // operators end hanging transactions (KIP-664)
		refused = code.ClusterAuthorizationFailed
	}
	return api.router.WriteMarkers(ctx, q, refused)
}

// describeTransactions describes transactional ids (KIP-664).
func (api *transactionAPIs) describeTransactions(ctx context.Context, c *rpc.Call, q *wire.DescribeTransactionsRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.TransactionalIds)) {
		return nil
	}
	a := &wire.DescribeTransactionsResponse{TransactionStates: make([]wire.DescribeTransactionsResponseTransactionState, len(q.TransactionalIds))}
	at := make(map[int32][]int) // the ids that each shard keeps
	for i, id := range q.TransactionalIds {
		s := &a.TransactionStates[i]
		s.TransactionalId = id
		if !api.allowed(c, auth.Describe, auth.TransactionalID, id) {
			s.ErrorCode = int16(code.TransactionalIdAuthorizationFailed)
			continue
		}
		shard := api.transactions.PartitionFor(id)
		at[shard] = append(at[shard], i)
	}
	for shard, which := range at {
		ids := make([]string, len(which))
		for k, i := range which {
			ids[k] = q.TransactionalIds[i]
		}
		reply, err := api.transactions.CallAt(ctx, shard, txn.Describe(ids))
		for k, i := range which {
			s := &a.TransactionStates[i]
			if err != nil {
				s.ErrorCode = int16(code.Of(err))
				continue
			}
			*s = reply.([]wire.DescribeTransactionsResponseTransactionState)[k]
			s.Topics = slices.DeleteFunc(s.Topics, func(t wire.DescribeTransactionsResponseTopicData) bool {
				return !api.sees(c, auth.Describe, auth.Topic, t.Topic)
			})
		}
	}
	return a
}

// listTransactions lists the transactional ids that this broker coordinates (KIP-664, KIP-994, KIP-1152).
func (api *transactionAPIs) listTransactions(ctx context.Context, c *rpc.Call, q *wire.ListTransactionsRequest, _ *rpc.Reply) wire.Message {
	a := &wire.ListTransactionsResponse{}
	f := txn.Everything()
	f.Producers = q.ProducerIdFilters
	if len(f.Producers) == 0 {
		f.Producers = nil
	}
	if c.Header.Version >= 1 {
		f.Longer = q.DurationFilter
	}
	if q.TransactionalIdPattern != nil && *q.TransactionalIdPattern != "" {
		var err error
		if f.Pattern, _, err = config.Pattern(*q.TransactionalIdPattern); err != nil {
			a.ErrorCode = int16(code.InvalidRegularExpression)
			return a
		}
	}
	for _, name := range q.StateFilters {
		if s, ok := txn.ParseState(name); ok {
			f.States = append(f.States, s)
		} else {
			a.UnknownStateFilters = append(a.UnknownStateFilters, name)
		}
	}
	if len(q.StateFilters) > 0 && f.States == nil {
		return a
	}
	replies, err := api.transactions.Each(ctx, txn.List(f))
	if err != nil {
		a.ErrorCode = int16(code.Of(err))
		return a
	}
	for _, reply := range replies {
		for _, s := range reply.([]wire.ListTransactionsResponseTransactionState) {
			if api.sees(c, auth.Describe, auth.TransactionalID, s.TransactionalId) {
				a.TransactionStates = append(a.TransactionStates, s)
			}
		}
	}
	return a
}

// enlisting are the partitions that get the first records of their producers' transactions in a run of Produce requests.
type enlisting struct {
	producer txn.Producer
	newer    bool
	slots    []int
}

// enlistSlots makes sure that transactions have the partitions of a run of Produce requests before these get records. It asks
// nobody about those that have got some already.
func (api *transactionAPIs) enlistSlots(ctx context.Context, s *scratch, calls []rpc.Call) {
	var all []enlisting
	for i := range s.slots {
		l := &s.slots[i]
		if !l.pending() || !l.produced.Transactional() {
			continue
		}
		c, h := &calls[l.call], &s.heads[l.call]
		id, epoch := l.produced.Producer()
		if h.transactionalID == "" || !api.allowed(c, auth.Write, auth.TransactionalID, h.transactionalID) {
			l.err = code.TransactionalIdAuthorizationFailed
			continue
		}
		if txn.PredatesRestore(api.feed.Image(), id) { // also if the coordinator is not asked below
			l.err = code.InvalidProducerEpoch
			continue
		}
		if err := api.router.BeforeAppend(ctx, l.partition, id, epoch); err != nil {
			l.err = err
			continue
		}
		open, guard := l.partition.Log().Producers().Transaction(id, epoch)
		if open {
			continue
		}
		want := enlisting{producer: txn.Producer{TransactionalID: h.transactionalID, ID: id, Epoch: epoch}, newer: c.Header.Version >= newerProduce}
		if !want.newer && !api.verifies() {
			continue
		}
		if want.newer {
			l.produced.Entry.FromZero = true
		} else { // with the newer protocol, the marker brings another epoch, and that is enough
			l.produced.Entry.Guard = guard
		}
		k := slices.IndexFunc(all, func(e enlisting) bool { return e.producer == want.producer && e.newer == want.newer })
		if k < 0 {
			k = len(all)
			all = append(all, want)
		}
		all[k].slots = append(all[k].slots, i)
	}
	one := func(e enlisting) {
		parts := make([]txn.Partition, len(e.slots))
		for i, k := range e.slots {
			parts[i] = txn.Partition{Topic: s.slots[k].partition.Topic(), Index: s.slots[k].partition.Index()}
		}
		for i, err := range api.router.Enlist(ctx, e.producer, e.newer, parts) {
			if err != code.None {
				s.slots[e.slots[i]].err = notEnlisted(err, calls[s.slots[e.slots[i]].call].Header.Version)
			}
		}
	}
	if len(all) == 1 { // as usual, and a goroutine would cost more than the rest
		one(all[0])
		return
	}
	var each sync.WaitGroup
	for _, e := range all {
		each.Go(func() { one(e) })
	}
	each.Wait()
}

// verifies reports whether producers of the older protocol are checked. The brokers always add the partitions of others.
func (api *transactionAPIs) verifies() bool {
	return api.keys.String(config.Broker, txn.KeyVerify, api.layers(api.feed.Image())) != "false"
}

// notEnlisted returns the error that a producer gets because its transaction does not have a partition. Not every client tries
// again after the errors of a coordinator; all do after NOT_ENOUGH_REPLICAS.
func notEnlisted(e code.Error, version int16) error {
	switch e {
	case code.ConcurrentTransactions, code.CoordinatorLoadInProgress, code.CoordinatorNotAvailable, code.NotCoordinator, code.RequestTimedOut:
		return code.Errorf(code.NotEnoughReplicas, "the coordinator of the transaction could not say whether it has the partition: %v", e)
	case code.ProducerFenced:
		return code.InvalidProducerEpoch
	case code.TransactionAbortable:
		if version < 11 {
			e = code.InvalidTxnState
		}
		return code.Errorf(e, "the partition was not added to the transaction, or the transaction has ended")
	}
	return e
}
