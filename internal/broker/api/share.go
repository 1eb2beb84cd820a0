package api

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/share"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// shareAPIs serves the APIs by which members of share groups get records and acknowledge them (KIP-932).
type shareAPIs struct {
	permissions
	failures
	endpoints
	shares    *delivery.Set
	sessions  *shareSessions
	errors    *errorCounts
	maxBytes  int // fetch.max.bytes
	throttles *throttles
}

// storeTimeout is how long a member waits until its acknowledgements are stored.
const storeTimeout = 10 * time.Second

// longestMember limits the ids of members. Clients use UUIDs.
const longestMember = 36

// shareFetch stores the acknowledgements in the request, and returns records, or parks the reply until there are some.
func (api *shareAPIs) shareFetch(c *rpc.Call, q *wire.ShareFetchRequest, r *rpc.Reply) wire.Message {
	f := api.begin(c, q.GroupId, q.MemberId)
	renew := c.Header.Version >= 2 && q.IsRenewAck
	acks := slices.ContainsFunc(q.Topics, func(t wire.ShareFetchRequestFetchTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p wire.ShareFetchRequestFetchPartition) bool { return len(p.AcknowledgementBatches) > 0 })
	})
	err := api.check(c, f, renew)
	if err == nil && renew && (q.MaxBytes != 0 || q.MinBytes != 0 || q.MaxRecords != 0 || q.MaxWaitMs != 0) {
		err = code.Errorf(code.InvalidRequest, "a request that renews locks gets no records; set its maximum bytes, minimum bytes, maximum records and maximum wait to 0")
	}
	if err == nil {
		err = api.sessions.fetch(c, f, q, acks)
	}
	if err != nil {
		return f.refused(err)
	}
	f.fetches = !renew && q.ShareSessionEpoch != finalFetchEpoch
	f.want = share.Want{Member: f.member, Records: int(q.MaxRecords), BatchSize: int(q.BatchSize), Exact: q.ShareAcquireMode == 1}
	f.minBytes, f.maxBytes = int(q.MinBytes), min(int(q.MaxBytes), api.maxBytes)
	f.wait = time.Duration(max(q.MaxWaitMs, 0)) * time.Millisecond
	f.until = c.Arrived.Add(f.wait)
	if f.deadline = f.until; acks {
		f.deadline = c.Arrived.Add(storeTimeout)
		for i := range q.Topics {
			t := &q.Topics[i]
			for k := range t.Partitions {
				batches := make(share.Acks, len(t.Partitions[k].AcknowledgementBatches))
				for n, b := range t.Partitions[k].AcknowledgementBatches {
					batches[n] = wire.ShareAcknowledgeRequestAcknowledgementBatch(b)
				}
				if len(batches) > 0 {
					f.acknowledge(c, t.TopicId, t.Partitions[k].PartitionIndex, batches, renew)
				}
			}
		}
	}
	return f.submit(c, r)
}

// shareAcknowledge stores acknowledgements.
func (api *shareAPIs) shareAcknowledge(c *rpc.Call, q *wire.ShareAcknowledgeRequest, r *rpc.Reply) wire.Message {
	f := api.begin(c, q.GroupId, q.MemberId)
	f.acknowledges = true
	renew := c.Header.Version >= 2 && q.IsRenewAck
	err := api.check(c, f, renew)
	if err == nil {
		err = api.sessions.acknowledge(c, f, q.ShareSessionEpoch)
	}
	if err != nil {
		return f.refused(err)
	}
	f.deadline = c.Arrived.Add(storeTimeout)
	for i := range q.Topics {
		for _, p := range q.Topics[i].Partitions {
			if len(p.AcknowledgementBatches) > 0 {
				f.acknowledge(c, q.Topics[i].TopicId, p.PartitionIndex, p.AcknowledgementBatches, renew)
			}
		}
	}
	return f.submit(c, r)
}

// begin returns a shareCall for a request. The request's memory is reused before a parked reply is sent.
func (api *shareAPIs) begin(c *rpc.Call, group, member *string) *shareCall {
	f := &shareCall{api: api, version: c.Header.Version, conn: c.Conn, waiter: replica.NewWaiter()}
	if f.nameless = group == nil; !f.nameless {
		f.group = strings.Clone(*group)
	}
	if member != nil {
		f.member = strings.Clone(*member)
	}
	return f
}

// check returns an error if the caller may not do this, or is no member.
func (api *shareAPIs) check(c *rpc.Call, f *shareCall, renew bool) error {
	switch {
	case f.nameless:
		return code.Errorf(code.InvalidRequest, "the request names no group")
	case !api.allowed(c, auth.Read, auth.Group, f.group):
		return code.GroupAuthorizationFailed
	case f.member == "" || len(f.member) > longestMember:
		return code.Errorf(code.InvalidRequest, "the request has no valid member id")
	}

	f.settings = api.shares.Settings(f.group)
	if renew && !f.settings.Renew {
		return code.Errorf(code.InvalidRequest, "the group does not let its members renew locks; see share.renew.acknowledge.enable")
	}
	if err := api.mayCauseLetters(c, api.feed.Image(), f.group); err != nil {
		return err
	}

	c.Conn.Did.Member(f.group)
	return nil
}

// shareCall is a ShareFetch or ShareAcknowledge request. It is parked until its acknowledgements are stored, and until
// there are records.
type shareCall struct {
	api           *shareAPIs
	version       int16
	conn          *rpc.Conn
	group, member string
	settings      delivery.Settings
	worker        *delivery.Worker
	nameless      bool // it names no group
	acknowledges  bool // it is a ShareAcknowledge
	fetches       bool
	last          bool // it ends the session
	want          share.Want
	minBytes      int
	maxBytes      int
	room          int           // how many bytes the response may keep in memory
	wait          time.Duration // how long the member wants to wait for records
	until         time.Time     // when that wait ends
	deadline      time.Time
	polled        bool // for records
	filled        bool // there are some, or an error
	failed        bool // a partition has an error that the member has to know at once
	parts         *shareParts
	number        uint32 // among the fetches of its session
	results       []shareResult
	acks          []shareAck
	settled       int // how many of the first acks have an outcome
	waiter        *replica.Waiter
	bytes         account       // that the response is charged to
	owes          time.Duration // how long the client still has to wait for records that it got before
}

// shareAck is the outcome of the acknowledgements for one partition.
type shareAck struct {
	topic     wire.UUID
	index     int32
	partition *delivery.Partition // nil once there is an outcome
	write     uint64
	err       error
}

// acknowledge hands the acknowledgements for one partition to its share partition.
func (f *shareCall) acknowledge(c *rpc.Call, topic wire.UUID, index int32, batches share.Acks, renew bool) {
	a := shareAck{topic: topic, index: index}
	t := f.api.feed.Image().TopicByID(topic)
	switch {
	case t == nil:
		a.err = code.UnknownTopicId
	case !f.api.allowed(c, auth.Read, auth.Topic, t.Name):
		a.err = code.TopicAuthorizationFailed
	case index < 0 || int(index) >= len(t.Partitions):
		a.err = code.UnknownTopicOrPartition
	default:
		a.err = share.Check(batches, renew)
	}
	if a.err == nil {
		if p := f.api.shares.Find(delivery.Key{Group: f.group, Topic: topic, Index: index}); p == nil {
			a.err = code.UnknownTopicOrPartition
		} else if a.write, a.err = p.Acknowledge(c.Arrived, f.worker, batches); a.err == nil && a.write > 0 {
			a.partition = p
		}
	}
	f.acks = append(f.acks, a)
}

// submit answers a request, or parks it.
func (f *shareCall) submit(c *rpc.Call, r *rpc.Reply) wire.Message {
	f.room = cmp.Or(r.Room, math.MaxInt)
	if f.fetches {
		f.bytes, f.owes = f.api.throttles.fetched.open(c)
		f.fetches = f.owes == 0
		if f.bytes.team != nil {
			f.maxBytes = min(f.maxBytes, f.bytes.team.Most())
			f.minBytes = min(f.minBytes, f.maxBytes)
		}
	}
	if f.ready(c.Arrived) || f.await(c.Arrived) {
		f.send(r)
	} else {
		r.Park(f)
	}
	return nil
}

// await registers the request with everything that it waits for, and reports whether it is ready by now.
func (f *shareCall) await(now time.Time) bool {
	for i := range f.acks {
		if p := f.acks[i].partition; p != nil {
			p.Watch(delivery.OnStored, f.waiter)
		}
	}
	if f.fetches {
		f.parts.park(f.waiter)
	}
	return f.ready(now)
}

// ready reports whether the response can be sent. Records are acquired while acknowledgements are being stored. A member
// that has acknowledged something learns how that ended at once, even if there are no new records; Apache Kafka lets it
// wait for them.
func (f *shareCall) ready(now time.Time) bool {
	late := !now.Before(f.deadline)
	stored := f.stored(late)
	if f.fetches && !f.filled && (!f.polled || now.Before(f.until)) {
		f.filled = f.poll(now)
	}
	return stored && (!f.fetches || f.filled || len(f.acks) > 0 || late)
}

// stored reports whether all acknowledgements have an outcome. If it is late, they get one.
func (f *shareCall) stored(late bool) bool {
	for ; f.settled < len(f.acks); f.settled++ {
		a := &f.acks[f.settled]
		if a.partition == nil {
			continue
		}
		stored, err := a.partition.Stored(a.write)
		if !stored && !late {
			return false
		}
		if a.err = err; !stored {
			a.err = code.Errorf(code.CoordinatorNotAvailable, "the share coordinator has not stored the acknowledgements in time")
		}
		a.partition.Unwatch(f.waiter)
		a.partition = nil
	}
	return true
}

// refused responds to a request that fails as a whole.
func (f *shareCall) refused(err error) wire.Message {
	if f.acknowledges {
		a := wire.NewShareAcknowledgeResponse()
		a.ErrorCode, a.ErrorMessage = f.api.failure(err)
		return a
	}
	a := wire.NewShareFetchResponse()
	a.ErrorCode, a.ErrorMessage = f.api.failure(err)
	return a
}

// answer ends the request and returns the response.
func (f *shareCall) answer() wire.Message {
	if f.last {
		f.api.sessions.end(f.group, f.member, 0)
	}
	if f.acknowledges {
		return f.acknowledged()
	}
	return f.fetched()
}

// acknowledged returns the response to ShareAcknowledge.
func (f *shareCall) acknowledged() *wire.ShareAcknowledgeResponse {
	a := wire.NewShareAcknowledgeResponse()
	a.AcquisitionLockTimeoutMs = int32(f.api.shares.Settings(f.group).Lock.Milliseconds())
	for i := range f.acks {
		k := &f.acks[i]
		if n := len(a.Responses); n == 0 || a.Responses[n-1].TopicId != k.topic {
			a.Responses = append(a.Responses, wire.ShareAcknowledgeResponseShareAcknowledgeTopicResponse{TopicId: k.topic})
		}
		p := wire.ShareAcknowledgeResponsePartitionData{}
		p.Default()
		p.PartitionIndex = k.index
		if k.err != nil {
			p.ErrorCode, p.ErrorMessage = f.api.failure(k.err)
			e, id, epoch := f.leader(k.err, k.topic, k.index)
			p.CurrentLeader.LeaderId, p.CurrentLeader.LeaderEpoch = id, epoch
			if id >= 0 {
				a.NodeEndpoints = addEndpoint(a.NodeEndpoints, id, e)
			}
		}
		t := &a.Responses[len(a.Responses)-1]
		t.Partitions = append(t.Partitions, p)
	}
	return a
}

// fetched returns the response to ShareFetch: partitions with records, errors or acknowledgements.
func (f *shareCall) fetched() *wire.ShareFetchResponse {
	a := wire.NewShareFetchResponse()
	a.AcquisitionLockTimeoutMs = int32(f.api.shares.Settings(f.group).Lock.Milliseconds())
	if f.settings.Notes && f.worker.RenewsLocks() {
		a.Tags = wire.OneTag(tagged.OwnLocks, binary.BigEndian.AppendUint64(nil, uint64(f.settings.MaxRun.Milliseconds())))
	}

	// The positions of the topics in the response, and of the partitions in their topics.
	topics, partitions := map[wire.UUID]int{}, map[sharePartID]int{}
	partition := func(topic wire.UUID, index int32) *wire.ShareFetchResponsePartitionData {
		i, listed := topics[topic]
		if !listed {
			i = len(a.Responses)
			topics[topic] = i
			a.Responses = append(a.Responses, wire.ShareFetchResponseShareFetchableTopicResponse{TopicId: topic})
		}

		t := &a.Responses[i]
		k, listed := partitions[sharePartID{topic, index}]
		if !listed {
			k = len(t.Partitions)
			partitions[sharePartID{topic, index}] = k
			p := wire.ShareFetchResponsePartitionData{}
			p.Default()
			p.PartitionIndex, p.Records = index, noRecords
			t.Partitions = append(t.Partitions, p)
		}
		return &t.Partitions[k]
	}

	for i := range f.acks {
		p := partition(f.acks[i].topic, f.acks[i].index)
		p.AcknowledgeErrorCode, p.AcknowledgeErrorMessage = f.api.failure(f.acks[i].err)
		if f.acks[i].err != nil {
			p.CurrentLeader.LeaderId, p.CurrentLeader.LeaderEpoch = -1, -1
		}
	}
	for _, part := range f.results {
		p := partition(part.topic, part.index)
		if part.err != nil {
			p.ErrorCode, p.ErrorMessage = f.api.failure(part.err)
			e, id, epoch := f.leader(part.err, part.topic, part.index)
			p.CurrentLeader.LeaderId, p.CurrentLeader.LeaderEpoch = id, epoch
			if id >= 0 {
				a.NodeEndpoints = addEndpoint(a.NodeEndpoints, id, e)
			}
			continue
		}
		p.Records = part.acquired.data
		for _, g := range part.acquired.got {
			p.AcquiredRecords = append(p.AcquiredRecords, wire.ShareFetchResponseAcquiredRecords{FirstOffset: g.First, LastOffset: g.Last, DeliveryCount: g.Deliveries})
		}
	}
	return a
}

// leader returns where a client should go that came to the wrong broker (KIP-951), and otherwise -1 as id and epoch. Unlike in
// Produce and Fetch, these fields default to 0, which clients take for node 0.
func (f *shareCall) leader(err error, topic wire.UUID, index int32) (e endpoint, id, epoch int32) {
	if c := code.Of(err); c != code.NotLeaderOrFollower && c != code.FencedLeaderEpoch {
		return e, -1, -1
	}
	t := f.api.feed.Image().TopicByID(topic)
	if t == nil || index < 0 || int(index) >= len(t.Partitions) {
		return e, -1, -1
	}
	p := &t.Partitions[index]
	e, ok := f.api.leaderEndpoint(p.Leader, f.conn)
	if !ok {
		return e, -1, -1
	}
	return e, p.Leader, p.LeaderEpoch
}

// Await implements rpc.Parked.
func (f *shareCall) Await(w rpc.Waker) { f.waiter.Await(w) }

// Deadline implements rpc.Parked.
func (f *shareCall) Deadline() time.Time { return f.deadline }

// Finish implements rpc.Parked.
func (f *shareCall) Finish(r *rpc.Reply, now time.Time) bool {
	if f.room = cmp.Or(r.Room, math.MaxInt); !f.ready(now) {
		return false
	}
	f.send(r)
	return true
}

// End implements rpc.Ending: it responds without records, but not before acknowledgements are stored.
func (f *shareCall) End(r *rpc.Reply) bool {
	if !f.stored(false) {
		return false
	}
	return f.Finish(r, f.deadline)
}

// send writes the response of a parked request.
func (f *shareCall) send(r *rpc.Reply) {
	key := int16(keyShareFetch)
	if f.acknowledges {
		key = keyShareAcknowledge
	}
	size := 0
	for _, result := range f.results {
		if p := result.acquired; p != nil {
			size += len(p.data)
			p.partition.Replica().Consumed(len(p.data))
		}
	}
	response := f.answer()
	throttled(r, response, max(f.owes, f.api.throttles.fetched.charge(f.bytes, float64(size))))
	f.api.errors.answered(key, response)
	r.Buf = response.Append(r.Buf, f.version)
	f.Drop()
}

// Drop implements rpc.Parked. What was acquired and not sent is released when the session ends, or its lock.
func (f *shareCall) Drop() {
	for i := range f.acks {
		if p := f.acks[i].partition; p != nil {
			p.Unwatch(f.waiter)
		}
	}
	for _, result := range f.results {
		if result.acquired != nil {
			result.acquired.read.Release()
		}
	}
	if f.parts != nil {
		f.parts.unpark(f.waiter)
	}
}
