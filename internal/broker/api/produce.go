package api

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/team"
)

// produceAPI answers Produce.
type produceAPI struct {
	auditor *auditor
	permissions
	failures
	endpoints
	replicas     *replica.Set
	transactions *transactionAPIs
	errors       *errorCounts
	metrics      *metrics
	throttles    *throttles
	teams        *team.Meters
	schemas      *SchemaChecks
	delays       *DelayTopics
	growths      growthAPI
	parked       sync.Pool // *parkedProduce
}

// scratch is working memory for the requests of a connection. It moves between connections, so what has to outlast a
// request belongs in connState. It grows with the runs of Produce
// requests that the client sends, and is released after an unusually large one.
type scratch struct {
	member        *memberCall // the last one, or nil
	reader        wire.ProduceReader
	writer        wire.ProduceResponseWriter
	answer        wire.ProduceResponsePartitionProduceResponse
	heads         []produceHead
	slots         []slot
	pieces        []*replica.Produced
	groups        map[*replica.Partition]int32
	mirrored      []mirroredSlot
	transactional bool      // a request of the run has transactional records
	began         time.Time // when the time began that the next response is charged for; zero if it is not measured
}

func scratchOf(c *rpc.Conn) *scratch {
	s, _ := c.Scratch.(*scratch)
	if s == nil {
		s = &scratch{groups: make(map[*replica.Partition]int32)}
		c.Scratch = s
	}
	return s
}

// produceHead holds the fields before the topics of a request.
type produceHead struct {
	acks            int16
	transactionalID string
	topics          int
	timeout         time.Duration
}

// slot is one partition of one request of a run.
type slot struct {
	call      int32
	next      int32 // the next slot of the same partition, -1 at the end
	last      int32 // in the first slot of a partition: the last one
	index     int32
	first     bool // of its topic
	mirrored  bool // it is in scratch.mirrored
	count     int  // partitions of its topic
	topic     string
	id        wire.UUID
	partition *replica.Partition
	produced  replica.Produced
	err       error
}

// pending reports whether the slot has a producer's records that nothing has refused so far.
func (l *slot) pending() bool { return l.err == nil && !l.mirrored }

// keepSlots limits the scratch that a connection keeps between requests.
const keepSlots = 256

// produce handles a run of Produce requests. All records that arrived together for
// a partition are appended with a single write.
func (api *produceAPI) produce(ctx context.Context, calls []rpc.Call, replies []*rpc.Reply) {
	s := scratchOf(calls[0].Conn)
	s.slots, s.heads, s.transactional, s.began = s.slots[:0], s.heads[:0], false, api.throttles.now()
	for i := range calls {
		api.readProduce(ctx, s, int32(i), &calls[i], replies[i])
	}
	if s.transactional {
		api.transactions.enlistSlots(ctx, s, calls)
	}
	if len(s.mirrored) > 0 {
		api.appendMirrored(ctx, s, calls)
	}
	if api.growths.engine.Watching() {
		api.growths.noteWrites(s, calls)
	}
	api.appendAll(s, &calls[0])
	s.produced(calls[0].Conn)
	next := 0
	for i := range calls {
		end := next
		for end < len(s.slots) && s.slots[end].call == int32(i) {
			end++
		}
		if !replies[i].Close {
			api.answerProduce(s, &s.heads[i], s.slots[next:end], &calls[i], replies[i])
		}
		next = end
	}
	s.release()
}

// release drops all references to the requests.
func (s *scratch) release() {
	clear(s.slots)
	clear(s.pieces)
	s.pieces, s.mirrored = s.pieces[:0], nil
	if cap(s.slots) > keepSlots {
		s.slots, s.pieces = nil, nil
	}
	s.reader, s.writer = wire.ProduceReader{}, wire.ProduceResponseWriter{}
}

// readProduce adds a slot for each partition of a request.
func (api *produceAPI) readProduce(ctx context.Context, s *scratch, i int32, c *rpc.Call, r *rpc.Reply) {
	err := s.reader.Open(c.Body, c.Header.Version)
	s.heads = append(s.heads, produceHead{s.reader.Acks, s.reader.TransactionalID, s.reader.Topics(), time.Duration(s.reader.TimeoutMs) * time.Millisecond})
	if err != nil {
		refuse(r, err)
		return
	}
	var all error // an error for every partition
	switch acks := s.reader.Acks; {
	case acks != 0 && acks != 1 && acks != -1:
		all = code.Errorf(code.InvalidRequiredAcks, "invalid acks=%d; use 0, 1 or -1 (all)", acks)
	}
	for {
		topic, id, index, records, ok := s.reader.Next()
		if !ok {
			return
		}
		s.slots = append(s.slots, slot{call: i, next: -1, index: index, first: s.reader.First(), count: s.reader.TopicPartitions(), topic: topic, id: id, err: all})
		l := &s.slots[len(s.slots)-1]
		l.produced.Records, l.produced.Multi = records, c.Header.Version < 3
		if field, ok := s.reader.Tags().Field(tagged.MirrorAppend); ok {
			api.admitMirrored(s, c, field)
			continue
		}

		s.transactional = s.transactional || l.produced.Transactional()
		if l.err == nil {
			l.err = api.admit(c, l, s.reader.TransactionalID)
		}
		if l.err == nil {
			l.err = api.checkRecords(ctx, c, l, s.reader.TransactionalID)
		}
		if l.err != nil {
			noteRefusal(c, l)
		} else {
			l.produced.Entry.FromZero = followsRefusal(c, l)
		}
	}
}

// checkRecords makes the checks that a topic asks for. A record in a delay topic must pass its target's validation too.
func (api *produceAPI) checkRecords(ctx context.Context, c *rpc.Call, l *slot, transactionalID string) error {
	validations := api.schemas.Validations(l.partition.Topic())
	if t, ok := api.delays.find(l.partition.Topic()); ok {
		if err := api.mayDelay(c, t); err != nil {
			return err
		}

		// The scheduler appends accepted records again, whatever the rules have become. The target still checks them.
		if l.produced.Transactional() && transactionalID == delay.Group(t.Name) {
			return nil
		}

		if err := api.delays.checkDelayed(t, l.partition, &l.produced, c.Wall().UnixMilli()); err != nil {
			return err
		}
		validations = slices.Concat(validations, api.schemas.Validations(t.Target))
	}

	if err := api.delays.checkJobs(l.partition, &l.produced, c, transactionalID); err != nil {
		return err
	}

	if len(validations) == 0 {
		return nil
	}
	return api.schemas.check(ctx, l.partition, &l.produced, validations)
}

// admit looks up the slot's partition and makes all checks that do not need its log.
func (api *produceAPI) admit(c *rpc.Call, l *slot, transactionalID string) (err error) {
	if c.Header.Version >= 13 {
		l.partition, err = api.replicas.PartitionByID(l.id, l.index)
	} else {
		l.partition, err = api.replicas.Partition(l.topic, l.index)
	}
	name := l.topic
	if l.partition != nil {
		name = l.partition.Topic()
	} else if c.Header.Version >= 13 {
		t := api.feed.Image().TopicByID(l.id)
		if t == nil {
			return code.UnknownTopicId
		}
		name = t.Name
	}
	if !api.allowed(c, auth.Write, auth.Topic, name) {
		return code.TopicAuthorizationFailed
	}
	if l.mirrored && !api.allowed(c, auth.Alter, auth.Topic, name) {
		return code.Errorf(code.TopicAuthorizationFailed, "not allowed to alter topic %s, and so not to choose its offsets", name)
	}
	if err != nil {
		return err
	}
	if isInternal(name) && c.Header.ClientID != "__admin_client" {
		return code.Errorf(code.InvalidTopicException, "topic %s is internal, and clients cannot write to it", name)
	}
	if !l.mirrored {
		if err := l.partition.CheckWritable(); err != nil { // before a coordinator learns of the partition
			return err
		}
	} else if len(l.produced.Records) == 0 { // it can only free storage
		return nil
	}
	if owner := api.teams.OfTopic(name); owner != nil {
		// Brokers write dead letters, which would be lost if they were refused.
		if exempt(api.nodes, c.Conn) || api.movesWithinTeam(l, transactionalID) {
			owner.Touch()
		} else if err := owner.Admit(); err != nil {
			return err
		}
	}
	return zstdAllowed(c.Header.Version, l.produced.Records)
}

// movesWithinTeam reports whether a scheduler writes records that the topic's team has stored in a delay topic already. If they
// were refused, that topic could never shrink. The permission on the transactional id is checked with the transaction.
func (api *produceAPI) movesWithinTeam(l *slot, transactionalID string) bool {
	source, isScheduler := delay.TopicOf(transactionalID)
	if !isScheduler || !l.produced.Transactional() {
		return false
	}

	topic := l.partition.Topic()
	return api.delays.feeds(source, topic) && api.teams.OfTopic(source) == api.teams.OfTopic(topic)
}

// zstdAllowed returns an error if a version that predates zstd uses it (KIP-110).
func zstdAllowed(version int16, records []byte) error {
	if version >= 7 || record.Magic(records) != 2 || len(records) < record.HeaderSize {
		return nil
	}
	if record.Batch(records).Codec() == record.Zstd {
		return code.Errorf(code.UnsupportedCompressionType, "Produce version %d does not support zstd; use version 7 or later", version)
	}
	return nil
}

// appendAll groups the slots by partition, in order, and appends each group at once. c is the run's first call.
func (api *produceAPI) appendAll(s *scratch, c *rpc.Call) {
	if len(s.slots) == 1 {
		if s.slots[0].pending() {
			api.appendGroup(s, 0, c, true)
		}
		return
	}
	clear(s.groups)
	for i := range s.slots {
		l := &s.slots[i]
		if !l.pending() {
			continue
		}
		head, seen := s.groups[l.partition]
		if !seen {
			s.groups[l.partition] = int32(i)
			l.last = int32(i)
			continue
		}
		s.slots[s.slots[head].last].next = int32(i)
		s.slots[head].last = int32(i)
	}
	for i := range s.slots {
		if l := &s.slots[i]; l.pending() && s.groups[l.partition] == int32(i) {
			api.appendGroup(s, int32(i), c, len(s.groups) == 1)
		}
	}
}

// appendGroup appends the records of all slots that are linked from head, which belong to one partition.
// Requests with different acks need separate appends, because only acks=all requires enough in-sync
// replicas. alone means that the run has no other group.
func (api *produceAPI) appendGroup(s *scratch, head int32, c *rpc.Call, alone bool) {
	for i := head; i >= 0; {
		acks := s.heads[s.slots[i].call].acks
		s.pieces = s.pieces[:0]
		from := i
		for ; i >= 0 && s.heads[s.slots[i].call].acks == acks; i = s.slots[i].next {
			s.pieces = append(s.pieces, &s.slots[i].produced)
		}
		err := s.slots[from].partition.Append(s.pieces, replica.AppendOptions{Acks: acks, Epoch: -1, Now: c.Wall(), FlushAlone: alone && i < 0, Woken: &c.Conn.Woken})
		for k := from; k != i; k = s.slots[k].next {
			l := &s.slots[k]
			if l.err = err; err == nil {
				l.err = l.produced.Entry.Err
			}
			api.metrics.appended(l)
			if l.err == nil {
				api.auditor.appended(c, l)
			}
		}
	}
}

// answerProduce writes the response to one request, and parks it until the records are committed.
func (api *produceAPI) answerProduce(s *scratch, h *produceHead, slots []slot, c *rpc.Call, r *rpc.Reply) {
	if r.Throttle = api.throttles.bytes(c); h.acks != 0 {
		r.Throttle = max(r.Throttle, api.throttles.time(c, s.began, false))
		s.began = api.throttles.now()
	}
	if h.acks == 0 {
		r.Silent = true
		for i := range slots {
			if err := slots[i].err; err != nil && code.Of(err) != code.DuplicateSequenceNumber {
				r.Close, r.Reason = true, "a Produce with acks=0 failed: "+err.Error()
				return
			}
		}
		return
	}
	var park *parkedProduce
	var endpoints []wire.ProduceResponseNodeEndpoint
	w, a, body := &s.writer, &s.answer, len(r.Buf)
	w.Begin(r.Buf, c.Header.Version, h.topics)
	for i := range slots {
		l := &slots[i]
		if l.first {
			w.Topic(l.topic, l.id, l.count)
		}
		a.Default()
		a.Index = l.index
		e := &l.produced.Entry
		if l.err == nil {
			a.BaseOffset, a.LogAppendTimeMs = e.BaseOffset, e.AppendTime
			a.LogStartOffset = l.partition.Start()
			if !committed(l.partition, h.acks, e.LastOffset, l.produced.Truncations) {
				if park == nil {
					park = api.newParked()
				}
				park.waits = append(park.waits, produceWait{
					partition: l.partition, last: e.LastOffset, truncations: l.produced.Truncations, place: i, code: w.Len() + 4,
				})
			}
		} else {
			if !l.mirrored {
				noteRefusal(c, l)
			}
			endpoints = api.failProduce(a, l, c, endpoints)
		}
		w.Partition(a)
		a.RecordErrors, a.ErrorMessage = nil, nil
	}
	r.Buf = w.End(int32(r.Throttle.Milliseconds()), endpoints)
	if park != nil {
		park.acks, park.version, park.conn, park.body = h.acks, c.Header.Version, c.Conn, body
		park.deadline = c.Arrived.Add(h.timeout)
		r.Park(park)
	}
}

// failProduce fills in the response for a slot that failed.
func (api *produceAPI) failProduce(a *wire.ProduceResponsePartitionProduceResponse, l *slot, c *rpc.Call, endpoints []wire.ProduceResponseNodeEndpoint) []wire.ProduceResponseNodeEndpoint {
	a.ErrorCode, a.ErrorMessage = api.failure(l.err)
	a.ErrorCode = olderStorageError(a.ErrorCode, c.Header.Version, 4)
	api.errors.count(keyProduce, a.ErrorCode)
	a.BaseOffset = -1
	switch code.Error(a.ErrorCode) { // Kafka includes the log start offset if the log refused the records
	case code.OutOfOrderSequenceNumber, code.InvalidProducerEpoch, code.InvalidTimestamp:
		a.LogStartOffset = l.partition.Start()
	}
	for _, e := range l.produced.RecordErrors {
		m := strings.Clone(e.Message)
		a.RecordErrors = append(a.RecordErrors, wire.ProduceResponseBatchIndexAndErrorMessage{BatchIndex: e.Index, BatchIndexErrorMessage: &m})
	}
	if c.Header.Version >= leaderHints && l.partition != nil && a.ErrorCode == int16(code.NotLeaderOrFollower) {
		endpoints = api.redirect(a, l.partition, c.Conn, endpoints)
	}
	return endpoints
}

// leaderHints is the first version whose responses say who leads a partition instead (KIP-951).
const leaderHints = 10

// redirect adds the leader of a partition to a response and its endpoints, so that the client need not look for it.
func (api *produceAPI) redirect(a *wire.ProduceResponsePartitionProduceResponse, p *replica.Partition, conn *rpc.Conn, endpoints []wire.ProduceResponseNodeEndpoint) []wire.ProduceResponseNodeEndpoint {
	id, epoch := nextLeader(p)
	a.CurrentLeader.LeaderId, a.CurrentLeader.LeaderEpoch = id, epoch
	if e, ok := api.leaderEndpoint(id, conn); ok {
		endpoints = addEndpoint(endpoints, id, e)
	}
	return endpoints
}

// olderStorageError replaces KAFKA_STORAGE_ERROR for versions that predate it (KIP-112).
func olderStorageError(c int16, version, since int16) int16 {
	if c == int16(code.KafkaStorageError) && version < since {
		return int16(code.NotLeaderOrFollower)
	}
	return c
}

// parkedProduce is a complete Produce response that waits for its records to be
// committed. It registers with a partition only once it is the next response to
// send: by then, the records of those behind it have mostly been committed too.
//
// It waits for one partition at a time, from the last to the first. The last was appended last, so a
// response is mostly woken once, however many partitions it has.
type parkedProduce struct {
	api      *produceAPI
	waiter   *replica.Waiter
	watch    replica.Watch
	waits    []produceWait
	settled  int  // waits, from the end
	lost     bool // one of them is
	conn     *rpc.Conn
	body     int // where the response begins in the reply's buffer
	moved    []int32
	acks     int16
	version  int16
	deadline time.Time
}

// produceWait is one partition of a parked response.
type produceWait struct {
	partition   *replica.Partition
	last        int64
	truncations uint32 // of the partition when the records were appended
	place       int    // among the partitions of the response
	code        int    // position of the error code in the reply's buffer
	lost        bool   // another broker leads by now
}

// newParked returns a parkedProduce from the pool, which Drop gives back.
func (api *produceAPI) newParked() *parkedProduce {
	if p, ok := api.parked.Get().(*parkedProduce); ok {
		return p
	}
	return &parkedProduce{api: api, waiter: replica.NewWaiter()}
}

// committed reports whether a producer may get its response. Records that were cut off while another broker led never
// are, even if the high watermark has passed what replaced them.
func committed(p *replica.Partition, acks int16, last int64, truncations uint32) bool {
	return p.Committed(acks, last) && p.Truncations() == truncations
}

// Await implements rpc.Parked.
func (p *parkedProduce) Await(w rpc.Waker) { p.waiter.Await(w) }

// Deadline implements rpc.Parked.
func (p *parkedProduce) Deadline() time.Time { return p.deadline }

// Finish implements rpc.Parked.
func (p *parkedProduce) Finish(r *rpc.Reply, now time.Time) bool {
	// Changes from here on wake it again, so it looks at a partition only after this, and after it has begun to watch it.
	p.moved = p.waiter.Moved(p.moved[:0], p.watchOf)

	for p.settled < len(p.waits) {
		w := &p.waits[len(p.waits)-1-p.settled]
		switch {
		case p.settle(w, r, now):
			p.settled++
		case p.watch.Partition() == w.partition:
			return false
		default:
			p.watch.Start(w.partition, p.waiter, 0, replica.OnWatermark|replica.OnFlush)
		}
	}

	if p.lost && p.version >= leaderHints {
		p.redirect(r)
	}
	p.Drop()
	return true
}

func (p *parkedProduce) watchOf(int32) *replica.Watch { return &p.watch }

// settle reports whether a partition has its outcome. It writes an error if the partition will not commit the records.
func (p *parkedProduce) settle(w *produceWait, r *rpc.Reply, now time.Time) bool {
	if committed(w.partition, p.acks, w.last, w.truncations) {
		return true
	}

	late := !now.Before(p.deadline)
	_, leading := w.partition.Leading()

	var err code.Error
	switch {
	// This comes first, because the log of a deleted topic fails too.
	case !leading, w.partition.Truncations() != w.truncations, w.partition.CutOff(now):
		err = code.NotLeaderOrFollower
	case w.partition.Log().Failed() != nil:
		err = code.Error(olderStorageError(int16(code.KafkaStorageError), p.version, 4))
	case late && p.acks == -1 && w.partition.UnderMinISR():
		err = code.NotEnoughReplicasAfterAppend
	case late:
		err = code.RequestTimedOut
	default:
		return false
	}

	p.api.errors.count(keyProduce, int16(err))
	binary.BigEndian.PutUint16(r.Buf[w.code:], uint16(err))
	w.lost = err == code.NotLeaderOrFollower
	p.lost = p.lost || w.lost
	return true
}

// redirect adds to a complete response which brokers lead the partitions now.
func (p *parkedProduce) redirect(r *rpc.Reply) {
	var m wire.ProduceResponse
	d := wire.NewDecoder(bytes.Clone(r.Buf[p.body:]))
	if m.Decode(&d, p.version); d.Err() != nil {
		return // too large for a decoder; the client asks for metadata
	}
	place, waits := 0, p.waits
	for i := range m.Responses {
		for j := range m.Responses[i].PartitionResponses {
			if len(waits) > 0 && waits[0].place == place {
				if waits[0].lost {
					m.NodeEndpoints = p.api.redirect(&m.Responses[i].PartitionResponses[j], waits[0].partition, p.conn, m.NodeEndpoints)
				}
				waits = waits[1:]
			}
			place++
		}
	}
	r.Buf = m.Append(r.Buf[:p.body], p.version)
}

// Drop implements rpc.Parked.
func (p *parkedProduce) Drop() {
	p.watch.Stop()
	p.waiter.Reset()

	clear(p.waits)
	*p = parkedProduce{api: p.api, waiter: p.waiter, waits: p.waits[:0], moved: p.moved}
	p.api.parked.Put(p)
}
