package group

import (
	"unicode/utf16"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Versions of OffsetCommit in which errors change.
const (
	commitGroupIDNotFound = 9  // GROUP_ID_NOT_FOUND (KIP-848)
	commitTopicIDs        = 10 // topics have ids instead of names
)

// CommitOffsets returns the decision on an OffsetCommit. The reply is a
// *wire.OffsetCommitResponse. Topics need their name in every version, and their id if
// it is known. The names in the response may be those of req.
func CommitOffsets(req *wire.OffsetCommitRequest, version int16) Decision {
	return new(Commit).Decision(req, version)
}

// Commit makes decisions on OffsetCommits, one after another, and uses its memory again for each.
type Commit struct {
	req      *wire.OffsetCommitRequest
	version  int16
	response commitResponse
	decision Decision
}

// Decision is CommitOffsets for the next request, after the reply to the last one was received and used.
func (c *Commit) Decision(req *wire.OffsetCommitRequest, version int16) Decision {
	if c.decision.Decide == nil {
		c.decision = decide(c.decide)
		c.decision.Keep = func() { c.req = ownedCommit(c.req) }
	}
	c.req, c.version = req, version
	return c.decision
}

func (c *Commit) decide(r *run) {
	stale, e := r.mayCommit(c.req, c.version, false)
	if e != code.None {
		r.reply(c.response.of(c.req, e))
		return
	}
	r.reply(r.commit(c.req, c.version, stale, &c.response))
}

// CommitError returns the response to req that reports c for every partition. It
// shares the strings of req.
func CommitError(req *wire.OffsetCommitRequest, c code.Error) *wire.OffsetCommitResponse {
	return new(commitResponse).of(req, c)
}

// commitResponse is the memory of responses to OffsetCommits.
type commitResponse struct {
	wire.OffsetCommitResponse
	partitions []wire.OffsetCommitResponseOffsetCommitResponsePartition // of all topics
}

// of makes it CommitError.
func (a *commitResponse) of(req *wire.OffsetCommitRequest, c code.Error) *wire.OffsetCommitResponse {
	if cap(a.partitions) > mostReused || cap(a.Topics) > mostReused {
		*a = commitResponse{}
	}
	topics := a.Topics[:0]
	a.partitions = a.partitions[:0]
	for i := range req.Topics {
		t, from := &req.Topics[i], len(a.partitions)
		for j := range t.Partitions {
			a.partitions = append(a.partitions, wire.OffsetCommitResponseOffsetCommitResponsePartition{PartitionIndex: t.Partitions[j].PartitionIndex, ErrorCode: int16(c)})
		}
		topics = append(topics, wire.OffsetCommitResponseOffsetCommitResponseTopic{Name: t.Name, TopicId: t.TopicId, Partitions: a.partitions[from:len(a.partitions):len(a.partitions)]})
	}
	a.OffsetCommitResponse = wire.OffsetCommitResponse{Topics: topics}
	return &a.OffsetCommitResponse
}

// mayCommit is anyGroup.mayCommit. Without a generation the group need not exist.
func (r *run) mayCommit(q *wire.OffsetCommitRequest, version int16, transaction bool) (stalePartitions, code.Error) {
	g := r.m.groups[q.GroupId]
	switch {
	case g != nil:
		return g.mayCommit(r, q, version, transaction)
	case q.GenerationIdOrMemberEpoch < 0:
		return nil, code.Of(r.checkNotQueue(q.GroupId, code.GroupIdNotFound))
	case version >= commitGroupIDNotFound:
		return nil, code.GroupIdNotFound
	}
	return nil, code.IllegalGeneration
}

func (g *classic) mayCommit(r *run, q *wire.OffsetCommitRequest, _ int16, transaction bool) (stalePartitions, code.Error) {
	generation := q.GenerationIdOrMemberEpoch
	if generation < 0 && g.state == Empty {
		return nil, code.None // a tool, or a consumer that chooses its own partitions
	}
	if generation < 0 && q.MemberId == "" && q.GroupInstanceId == nil {
		if transaction {
			return nil, code.None
		}
		return nil, code.UnknownMemberId
	}
	if c := g.check(q.MemberId, q.GroupInstanceId); c != code.None {
		return nil, c
	}
	switch {
	case generation != g.generation:
		return nil, code.IllegalGeneration
	case g.state == CompletingRebalance && !transaction:
		return nil, code.RebalanceInProgress
	}
	if mem := g.byID[q.MemberId]; mem != nil {
		r.m.keepAlive(mem, r.env.Now)
	}
	return nil, code.None
}

func (g *classic) mayFetch(*string, int32) code.Error { return code.None }

// commit writes the offsets of q, except those that fail individually. As in Kafka, one partition that the member may not commit
// any more fails all.
func (r *run) commit(q *wire.OffsetCommitRequest, version int16, stale stalePartitions, a *commitResponse) *wire.OffsetCommitResponse {
	for i := 0; i < len(q.Topics) && stale != nil; i++ {
		for _, p := range q.Topics[i].Partitions {
			if c := stale(q.Topics[i].TopicId, p.PartitionIndex); c != code.None {
				return a.of(q, c)
			}
		}
	}
	now := r.nowMs()
	resp := a.of(q, code.None)
	for i := range q.Topics {
		t := &q.Topics[i]
		gone := !t.TopicId.IsZero() && r.env.Image.TopicByID(t.TopicId) == nil
		for j := range t.Partitions {
			p := &t.Partitions[j]
			o := offset{
				offset: p.CommittedOffset, leaderEpoch: p.CommittedLeaderEpoch, topicID: t.TopicId,
				committed: now, expires: -1,
			}
			if p.CommittedMetadata != nil {
				o.metadata = *p.CommittedMetadata
			}
			c := code.None
			switch {
			case gone && version >= commitTopicIDs: // deleted since the request was checked
				c = code.UnknownTopicId
			case gone:
				c = code.UnknownTopicOrPartition
			case tooLong(o.metadata, r.m.o.MaxMetadata):
				c = code.OffsetMetadataTooLarge
			}
			if c != code.None {
				resp.Topics[i].Partitions[j].ErrorCode = int16(c)
				continue
			}
			if p.CommitTimestamp != -1 { // version 1
				o.committed = p.CommitTimestamp
			}
			if q.RetentionTimeMs != -1 { // versions 2 to 4
				o.expires = now + q.RetentionTimeMs
			}
			r.record(r.m.offsetRecord(q.GroupId, t.Name, p.PartitionIndex, &o))
			r.m.stats.OffsetCommits++
		}
	}
	return resp
}

// tooLong counts in Java's characters, as offset.metadata.max.bytes does despite its name.
func tooLong(s string, limit int) bool {
	if len(s) <= limit {
		return false
	}
	n := 0
	for _, c := range s {
		if c == utf8.RuneError {
			n++
			continue
		}
		n += utf16.RuneLen(c)
	}
	return n > limit
}

func ownedCommit(req *wire.OffsetCommitRequest) *wire.OffsetCommitRequest {
	q := &wire.OffsetCommitRequest{
		GroupId: owned(req.GroupId), GenerationIdOrMemberEpoch: req.GenerationIdOrMemberEpoch,
		MemberId: owned(req.MemberId), GroupInstanceId: ownedPtr(req.GroupInstanceId), RetentionTimeMs: req.RetentionTimeMs,
		Topics: make([]wire.OffsetCommitRequestOffsetCommitRequestTopic, len(req.Topics)),
	}
	for i := range req.Topics {
		from, to := &req.Topics[i], &q.Topics[i]
		to.Name, to.TopicId = owned(from.Name), from.TopicId
		to.Partitions = append(to.Partitions, from.Partitions...)
		for j := range to.Partitions {
			to.Partitions[j].CommittedMetadata = ownedPtr(to.Partitions[j].CommittedMetadata)
		}
	}
	return q
}
