package api

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// shareStates keeps the state of share partitions in memory.
type shareStates struct {
	mu     sync.Mutex
	states map[delivery.Key]*wire.ReadShareGroupStateResponsePartitionResult
	down   bool
	failed int // requests while it was down
}

func (s *shareStates) fail(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = down
}

func (s *shareStates) refusals() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failed
}

// persist is delivery.Config's Persist.
func (s *shareStates) persist(_ context.Context, m wire.Message) wire.Message {
	var k delivery.Key
	switch m := m.(type) {
	case *wire.ReadShareGroupStateRequest:
		k = delivery.Key{Group: m.GroupId, Topic: m.Topics[0].TopicId, Index: m.Topics[0].Partitions[0].Partition}
	case *wire.WriteShareGroupStateRequest:
		k = delivery.Key{Group: m.GroupId, Topic: m.Topics[0].TopicId, Index: m.Topics[0].Partitions[0].Partition}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down {
		s.failed++
		return nil
	}
	state := s.states[k]
	if state == nil {
		state = &wire.ReadShareGroupStateResponsePartitionResult{Partition: k.Index, StartOffset: -1}
		s.states[k] = state
	}
	switch m := m.(type) {
	case *wire.ReadShareGroupStateRequest:
		return &wire.ReadShareGroupStateResponse{Results: []wire.ReadShareGroupStateResponseReadStateResult{{TopicId: k.Topic, Partitions: []wire.ReadShareGroupStateResponsePartitionResult{*state}}}}
	case *wire.WriteShareGroupStateRequest:
		w := m.Topics[0].Partitions[0]
		a := wire.WriteShareGroupStateResponsePartitionResult{Partition: k.Index}
		if w.StateEpoch != state.StateEpoch {
			a.ErrorCode = int16(code.FencedStateEpoch)
		} else {
			state.StartOffset = w.StartOffset
			batches := map[int64]wire.ReadShareGroupStateResponseStateBatch{}
			for _, b := range state.StateBatches {
				batches[b.FirstOffset] = b
			}
			for _, b := range w.StateBatches {
				for at := b.FirstOffset; at <= b.LastOffset; at++ {
					batches[at] = wire.ReadShareGroupStateResponseStateBatch{FirstOffset: at, LastOffset: at, DeliveryState: b.DeliveryState, DeliveryCount: b.DeliveryCount}
				}
			}
			state.StateBatches = nil
			for at, b := range batches {
				if at >= w.StartOffset {
					state.StateBatches = append(state.StateBatches, b)
				}
			}
			slices.SortFunc(state.StateBatches, func(a, b wire.ReadShareGroupStateResponseStateBatch) int { return int(a.FirstOffset - b.FirstOffset) })
		}
		return &wire.WriteShareGroupStateResponse{Results: []wire.WriteShareGroupStateResponseWriteStateResult{{TopicId: k.Topic, Partitions: []wire.WriteShareGroupStateResponsePartitionResult{a}}}}
	}
	return nil
}

// shareBench is a broker with share groups. Topic t has partition 0 here.
type shareBench struct {
	*bench
	coordinator *shareStates
	shares      *delivery.Set
	lookups     atomic.Int64
}

func newShareBench(t *testing.T, static map[string]string) *shareBench {
	t.Helper()
	b := &shareBench{bench: newBench(t, nil), coordinator: &shareStates{states: map[delivery.Key]*wire.ReadShareGroupStateResponsePartitionResult{}}}
	keys, err := config.NewSet(ConfigKeys(), group.ConfigKeys(), delivery.ConfigKeys())
	if err != nil {
		t.Fatal(err)
	}
	b.shares = delivery.New(delivery.Config{NodeID: 1, Replicas: b.replicas, Persist: b.coordinator.persist, Send: b.send, Keys: keys, Static: static, Codecs: b.codecs, Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = b.shares.Run(ctx)
	}()
	t.Cleanup(func() { cancel(); <-done })
	b.Broker = New(Deps{NodeID: 1, ClusterID: "c", Nodes: nodesOfBench, Feed: b, Replicas: b.replicas, Codecs: b.codecs, Keys: keys, Static: static, Delivery: b.shares,
		Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()})
	b.configure("share.auto.offset.reset", "earliest")
	return b
}

// configure sets a configuration of group g.
func (b *shareBench) configure(key, value string) {
	b.apply(&wire.ConfigRecord{ResourceType: metadata.GroupResource, ResourceName: "g", Name: key, Value: &value})
}

// apply lets the broker learn of changes.
func (b *shareBench) apply(records ...metadata.Record) {
	b.t.Helper()
	at, epoch := b.image.Offset()
	image, delta, err := b.image.Apply(records, at+int64(len(records)), max(epoch, 1))
	if err != nil {
		b.t.Fatal(err)
	}
	b.image = image
	b.replicas.Observe(delta, image)
	b.shares.Observe(delta, image)
}

// send hands a request to the broker itself.
func (b *shareBench) send(ctx context.Context, _ int32, q wire.Message) (wire.Message, error) {
	const version = 13
	r := &rpc.Reply{}
	b.apis[keyProduce].Run(ctx, []rpc.Call{{Conn: &rpc.Conn{}, Header: wire.Header{Key: keyProduce, Version: version}, Body: q.Append(nil, version), Arrived: time.Now()}}, []*rpc.Reply{r})
	a, d := wire.NewProduceResponse(), wire.NewDecoder(r.Buf)
	a.Decode(&d, version)
	return a, d.Done()
}

func (b *shareBench) put(values ...string) {
	b.t.Helper()
	h := &holder{bench: b.bench}
	for _, v := range values {
		h.append("t", h.batchOf([]byte(v)))
	}
}

// call makes a request and waits for its response.
func (b *shareBench) call(q, a wire.Message, version int16, conn *rpc.Conn) {
	b.t.Helper()
	r := &rpc.Reply{}
	b.apis[q.Key()].Handle(b.t.Context(), &rpc.Call{Conn: conn, Header: wire.Header{Key: q.Key(), Version: version}, Body: q.Append(nil, version), Arrived: time.Now()}, r)
	if p := r.Parked(); p != nil {
		woken := make(bell, 1)
		for p.Await(woken); !p.Finish(r, time.Now()); {
			select {
			case <-woken:
			case <-time.After(time.Until(p.Deadline())):
			}
		}
	}
	d := wire.NewDecoder(r.Buf)
	if a.Decode(&d, version); d.Done() != nil {
		b.t.Fatal(d.Done())
	}
}

// member is a member of the share group g.
type member struct {
	*shareBench
	id    string
	conn  *rpc.Conn
	epoch int32
	acks  []wire.ShareFetchRequestAcknowledgementBatch
}

func (b *shareBench) join(id string) *member {
	return &member{shareBench: b, id: id, conn: &rpc.Conn{ID: uint64(len(id)) + uint64(id[0])}}
}

// fetch gets records, and returns first-last(deliveries) of each acquisition.
func (m *member) fetch(wait time.Duration) string {
	m.t.Helper()
	q := wire.NewShareFetchRequest()
	g := "g"
	q.GroupId, q.MemberId, q.ShareSessionEpoch, q.MaxWaitMs, q.MinBytes, q.MaxRecords, q.BatchSize = &g, &m.id, m.epoch, int32(wait.Milliseconds()), 1, 500, 500
	if m.epoch == 0 || m.acks != nil {
		q.Topics = []wire.ShareFetchRequestFetchTopic{{TopicId: wire.UUID{1}, Partitions: []wire.ShareFetchRequestFetchPartition{{AcknowledgementBatches: m.acks}}}}
	}
	m.acks = nil
	a := wire.NewShareFetchResponse()
	m.call(q, a, 2, m.conn)
	if a.ErrorCode != 0 {
		return code.Error(a.ErrorCode).Error()
	}
	m.epoch++
	var s []string
	for _, t := range a.Responses {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 || p.AcknowledgeErrorCode != 0 {
				s = append(s, code.Error(p.ErrorCode).Error(), code.Error(p.AcknowledgeErrorCode).Error())
			}
			for _, r := range p.AcquiredRecords {
				s = append(s, fmt.Sprintf("%d-%d(%d)", r.FirstOffset, r.LastOffset, r.DeliveryCount))
			}
			if len(p.AcquiredRecords) > 0 && len(p.Records) == 0 {
				m.t.Error("records are acquired and not returned")
			}
		}
	}
	return strings.Join(s, " ")
}

// acknowledge answers for records with a request of its own.
func (m *member) acknowledge(epoch int32, t int8, first, last int64) code.Error {
	m.t.Helper()
	q := wire.NewShareAcknowledgeRequest()
	g := "g"
	q.GroupId, q.MemberId, q.ShareSessionEpoch, q.IsRenewAck = &g, &m.id, epoch, t == 4
	if last >= first {
		q.Topics = []wire.ShareAcknowledgeRequestAcknowledgeTopic{{TopicId: wire.UUID{1}, Partitions: []wire.ShareAcknowledgeRequestAcknowledgePartition{{
			AcknowledgementBatches: []wire.ShareAcknowledgeRequestAcknowledgementBatch{{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{t}}}}}}}
	}
	a := wire.NewShareAcknowledgeResponse()
	m.call(q, a, 2, m.conn)
	if a.ErrorCode != 0 {
		return code.Error(a.ErrorCode)
	}
	m.epoch++
	if len(a.Responses) == 0 {
		return 0
	}
	return code.Error(a.Responses[0].Partitions[0].ErrorCode)
}

func (m *member) wants(got, want string) {
	m.t.Helper()
	if got != want {
		m.t.Fatalf("%s got %q, want %q", m.id, got, want)
	}
}

const long = 30 * time.Second

func TestMembersOfAShareGroupShareAPartition(t *testing.T) {
	b := newShareBench(t, nil)
	one, two := b.join("one"), b.join("second")
	b.put("a", "b", "c")
	one.wants(one.fetch(long), "0-2(1)")
	two.wants(two.fetch(0), "")
	b.put("d")
	two.wants(two.fetch(long), "3-3(1)")
	all := b.shares.Survey(t.Context(), "g", func(topic string) bool { return topic == "t" })
	none := b.shares.Survey(t.Context(), "g", func(string) bool { return false })
	if len(all.Records) == 0 || len(none.Records) > 0 {
		t.Errorf("who may see the topic learns %v, and who may not %v", all, none)
	}
	one.acks = []wire.ShareFetchRequestAcknowledgementBatch{{FirstOffset: 0, LastOffset: 2, AcknowledgeTypes: []int8{1, 2, 1}}}
	got := one.fetch(0) // which has the released record only if that was stored at once
	if got == "" {
		got = one.fetch(long)
	}
	one.wants(got, "1-1(2)")
	if e := one.acknowledge(one.epoch, 2, 1, 1); e != code.None {
		t.Errorf("releasing a record: %v", e)
	}
	two.wants(two.fetch(long), "1-1(3)")
	if e := one.acknowledge(one.epoch, 1, 3, 3); e != code.InvalidRecordState {
		t.Errorf("acknowledging somebody else's record: %v", e)
	}
	if e := two.acknowledge(two.epoch, 4, 3, 3); e != code.None {
		t.Errorf("renewing a lock: %v", e)
	}
	if e := two.acknowledge(finalFetchEpoch, 1, 3, 3); e != code.None {
		t.Errorf("the last acknowledgement: %v", e)
	}
	one.wants(one.fetch(long), "1-1(4)") // the session's end releases it
	two.wants(two.fetch(0), "SHARE_SESSION_NOT_FOUND")
	_ = one.conn.Attach.(*connState).Close()
	three := b.join("three")
	three.wants(three.fetch(long), "1-1(5)")
	if e := three.acknowledge(three.epoch, 1, 1, 1); e != code.None {
		t.Error(e)
	}
	b.coordinator.mu.Lock()
	defer b.coordinator.mu.Unlock()
	if s := b.coordinator.states[delivery.Key{Group: "g", Topic: wire.UUID{1}}]; s.StartOffset != 4 || len(s.StateBatches) != 0 {
		t.Errorf("the coordinator has %+v", s)
	}
}

func TestWhatAShareGroupGetsCountsAsOutgoingTraffic(t *testing.T) {
	b := newShareBench(t, nil)
	one := b.join("one")
	b.put("a", "b", "c")
	one.wants(one.fetch(long), "0-2(1)")
	one.wants(one.fetch(0), "")

	p, err := b.replicas.Partition("t", 0)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := p.Stats().Totals().BytesOut, p.Log().Size(); got != want {
		t.Errorf("%d of %d bytes are counted", got, want)
	}
}

func TestAShareSessionHasOneRequestAfterTheOther(t *testing.T) {
	b := newShareBench(t, map[string]string{"group.share.max.share.sessions": "1"})
	one, two := b.join("one"), b.join("second")
	if e := one.acknowledge(1, 1, 0, -1); e != code.ShareSessionNotFound {
		t.Errorf("an acknowledgement without a session: %v", e)
	}
	one.wants(one.fetch(0), "")
	two.wants(two.fetch(0), "SHARE_SESSION_LIMIT_REACHED")
	for epoch, want := range map[int32]code.Error{0: code.InvalidShareSessionEpoch, 2: code.InvalidShareSessionEpoch} {
		if e := one.acknowledge(epoch, 1, 0, -1); e != want {
			t.Errorf("epoch %d: %v, want %v", epoch, e, want)
		}
	}
	if e := one.acknowledge(1, 1, 0, -1); e != code.None {
		t.Error(e)
	}
	one.epoch = 1
	one.wants(one.fetch(0), "INVALID_SHARE_SESSION_EPOCH")
	one.epoch = 0
	one.acks = []wire.ShareFetchRequestAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}
	one.wants(one.fetch(0), "INVALID_REQUEST")
	if e := one.acknowledge(finalFetchEpoch, 1, 0, -1); e != code.None {
		t.Error(e)
	}
	two.wants(two.fetch(0), "")
}

func TestAcknowledgementsSurviveAFailureOfTheirCoordinator(t *testing.T) {
	b := newShareBench(t, nil)
	b.put("a", "b")
	one := b.join("one")
	one.wants(one.fetch(long), "0-1(1)")
	b.coordinator.fail(true)
	answered := make(chan code.Error)
	go func() { answered <- one.acknowledge(one.epoch, 1, 0, 1) }()
	for b.coordinator.refusals() < 2 {
		time.Sleep(time.Millisecond) // until the write has been tried twice
	}
	select {
	case e := <-answered:
		t.Fatalf("answered with %v before anything is stored", e)
	default:
	}
	b.coordinator.fail(false)
	if e := <-answered; e != code.None {
		t.Error(e)
	}
}

// Another broker leads for a moment. What was acknowledged stays so, and the rest is delivered again.
func TestANewLeaderContinuesWhereTheOldOneStopped(t *testing.T) {
	b := newShareBench(t, nil)
	b.put("a", "b", "c", "d")
	one := b.join("one")
	one.wants(one.fetch(long), "0-3(1)")
	if e := one.acknowledge(one.epoch, 1, 1, 2); e != code.None {
		t.Error(e)
	}
	if e := one.acknowledge(one.epoch, 2, 3, 3); e != code.None {
		t.Error(e)
	}
	lead := func(broker, epoch int32) {
		b.apply(&wire.PartitionChangeRecord{PartitionId: 0, TopicId: wire.UUID{1}, Leader: broker, Isr: []int32{1, 2}, Replicas: []int32{1, 2}})
	}
	lead(2, 1)
	one.wants(one.fetch(long), "NOT_LEADER_OR_FOLLOWER NONE")
	lead(1, 2)
	if e := one.acknowledge(one.epoch, 1, 0, 0); e != code.UnknownTopicOrPartition {
		t.Errorf("acknowledging a record that the old leader gave away: %v", e)
	}
	one.wants(one.fetch(long), "0-0(1) 3-3(2)")
}

func TestAGroupThatWantsCommittedRecordsGetsNoOthers(t *testing.T) {
	b := newShareBench(t, nil)
	b.configure("share.isolation.level", "read_committed")
	p, err := b.replicas.Partition("t", 0)
	if err != nil {
		t.Fatal(err)
	}
	h := &holder{bench: b.bench}
	write := func(producer int64, sequence int32) {
		w := record.NewBuilder(b.codecs, record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch, Transactional: true, Producer: &record.Producer{ID: producer, Sequence: sequence}})
		w.Append(time.Now().UnixMilli(), nil, []byte("v"))
		batch, err := w.Finish()
		if err != nil {
			t.Fatal(err)
		}
		h.append("t", slices.Clone(batch))
	}
	end := func(producer int64, commit bool) {
		if err := p.EndTransaction(t.Context(), replica.Marker{ProducerID: producer, Commit: commit}); err != nil {
			t.Fatal(err)
		}
	}
	write(1, 0)
	write(2, 0)
	end(1, false)
	write(1, 1)
	end(1, true)
	one := b.join("one")
	one.wants(one.fetch(0), "") // producer 2 is not done
	end(2, true)
	b.put("after")
	one.wants(one.fetch(long), "1-1(1) 3-3(1) 6-6(1)")
}

func TestRejectedRecordsGoToTheDeadLetterTopic(t *testing.T) {
	b := newShareBench(t, nil)
	b.apply(topicRecords("dlq.g", 9, 1)...)
	enabled := "true"
	b.apply(&wire.ConfigRecord{ResourceType: metadata.TopicResource, ResourceName: "dlq.g", Name: "errors.deadletterqueue.group.enable", Value: &enabled})
	b.configure("errors.deadletterqueue.topic.name", "dlq.g")
	b.configure("errors.deadletterqueue.copy.record.enable", "true")
	b.put("a", "bad", "c")
	one := b.join("one")
	one.wants(one.fetch(long), "0-2(1)")
	one.acks = []wire.ShareFetchRequestAcknowledgementBatch{{FirstOffset: 0, LastOffset: 2, AcknowledgeTypes: []int8{1, 3, 1}}}
	one.wants(one.fetch(0), "")
	letters, err := b.replicas.Partition("dlq.g", 0)
	if err != nil {
		t.Fatal(err)
	}
	w := replica.NewWaiter()
	var watch replica.Watch
	watch.Start(letters, w, 0, replica.OnWatermark)
	defer watch.Stop()
	for letters.HighWatermark() == 0 {
		<-w.Ready()
	}
	var read replica.ReadResult
	defer read.Data.Release()
	if err := letters.Read(&replica.ReadQuery{MaxBytes: 1 << 20, LeaderEpoch: -1, FetchedEpoch: -1}, &read); err != nil {
		t.Fatal(err)
	}
	batch, _, err := record.Next(read.Data.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	err = batch.Each(b.codecs, 1<<20, func(r record.Record) error {
		got = append(got, string(r.Value))
		for it := r.Headers.Iter(); ; {
			h, ok := it.Next()
			if !ok {
				return nil
			}
			got = append(got, string(h.Key)+"="+string(h.Value))
		}
	})
	want := []string{"bad", "__dlq.errors.topic=t", "__dlq.errors.partition=0", "__dlq.errors.offset=1", "__dlq.errors.group=g", "__dlq.errors.delivery.count=1", "__dlq.errors.message=Offset rejected by client."}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the dead letter is %q, want %q; %v", got, want, err)
	}
}

// franz-go moves to whichever leader an error names, and 0 is a node's id, so it would wait for that node for ever.
func TestShareErrorsNameNoLeaderUnlessThereIsOne(t *testing.T) {
	b := newShareBench(t, nil)
	one := b.join("one")
	b.apply(&wire.PartitionChangeRecord{PartitionId: 0, TopicId: wire.UUID{1}, Leader: -1, Isr: []int32{1}, Replicas: []int32{1}})
	g := "g"
	for _, topic := range []wire.UUID{{1}, {99}} {
		fetch, fetched := wire.NewShareFetchRequest(), wire.NewShareFetchResponse()
		fetch.GroupId, fetch.MemberId, fetch.MaxRecords = &g, &one.id, 1
		fetch.Topics = []wire.ShareFetchRequestFetchTopic{{TopicId: topic, Partitions: []wire.ShareFetchRequestFetchPartition{{}}}}
		b.call(fetch, fetched, 2, one.conn)
		if p := fetched.Responses[0].Partitions[0]; p.ErrorCode == 0 || p.CurrentLeader.LeaderId != -1 || p.CurrentLeader.LeaderEpoch != -1 {
			t.Errorf("fetch from %v: error %d with the leader %+v", topic, p.ErrorCode, p.CurrentLeader)
		}

		ack, acked := wire.NewShareAcknowledgeRequest(), wire.NewShareAcknowledgeResponse()
		ack.GroupId, ack.MemberId, ack.ShareSessionEpoch = &g, &one.id, 1
		batches := []wire.ShareAcknowledgeRequestAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}}
		ack.Topics = []wire.ShareAcknowledgeRequestAcknowledgeTopic{
			{TopicId: topic, Partitions: []wire.ShareAcknowledgeRequestAcknowledgePartition{{AcknowledgementBatches: batches}}},
		}
		b.call(ack, acked, 2, one.conn)
		if p := acked.Responses[0].Partitions[0]; p.ErrorCode == 0 || p.CurrentLeader.LeaderId != -1 || p.CurrentLeader.LeaderEpoch != -1 {
			t.Errorf("acknowledgement for %v: error %d with the leader %+v", topic, p.ErrorCode, p.CurrentLeader)
		}
	}
}
