package api

import (
	"context"
	"log/slog"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/testing/race"
)

// After the first few, heartbeats and commits allocate nothing, from reading the request to writing the response.
func TestHeartbeatsAndCommitsDoNotAllocate(t *testing.T) {
	sendMemberCalls(t, coordinator.OffsetsTopic, !race.Enabled)
}

// Calls that wait for the disk use the same memory, and must get the same responses.
func TestCommitsThatWaitUseTheirMemoryAgain(t *testing.T) { sendMemberCalls(t, durable.name, false) }

// sendMemberCalls sends each of the requests many times, to groups that are kept in a partition of the topic log.
func sendMemberCalls(t *testing.T, log string, counts bool) {
	b := newBench(t, auth.Open{})
	b.apply(append(topicRecords(log, 2, 1), &wire.FeatureLevelRecord{Name: metadata.GroupFeature, FeatureLevel: metadata.MaxGroup})...)
	keys, err := config.NewSet(ConfigKeys(), group.ConfigKeys())
	if err != nil {
		t.Fatal(err)
	}
	groups := coordinator.NewGroups(group.Options{MaxSessionTimeout: time.Hour, MaxSize: 9, MaxConsumers: 9, Assignors: "uniform", MaxMetadata: 4096, MaxRecordBytes: 1 << 20, Retention: time.Hour, CheckInterval: time.Hour},
		coordinator.Config{NodeID: 1, Partitions: 1, Source: coordinator.Replicas(b.replicas, log), Codecs: b.codecs, Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- groups.Run(ctx) }()
	defer func() { cancel(); <-ended }()
	_, whole, err := metadata.New("c").Apply(topicRecords(coordinator.OffsetsTopic, 2, 1), 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	groups.Observe(whole, b.image)

	deps := Deps{NodeID: 1, Authorizer: auth.Open{}, Feed: b, Replicas: b.replicas, Codecs: b.codecs, Keys: keys, Groups: groups, Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()}
	errors := newErrorCounts(deps.Registerer)
	rows := newDomains(&deps, b.Broker, errors).rows(errors)
	partition, err := b.replicas.Partition(log, 0)
	if err != nil {
		t.Fatal(err)
	}
	r, call := new(rpc.Reply), rpc.Call{Conn: &rpc.Conn{}}
	send := func(key, version int16, body []byte) {
		row := &rows[slices.IndexFunc(rows, func(r row) bool { return r.Key == key })]
		r.Reset()
		call.Header, call.Body = wire.Header{Key: key, Version: version, ClientID: "c"}, body
		row.Handle(ctx, &call, r)
		for p := r.Parked(); p != nil && !p.Finish(r, time.Now()); runtime.Gosched() {
			if log == durable.name {
				if err := partition.Log().Sync(); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	answer := func(q, a wire.Message, version int16) {
		t.Helper()
		send(q.Key(), version, q.Append(nil, version))
		d := wire.NewDecoder(r.Buf)
		if a.Decode(&d, version); d.Done() != nil {
			t.Fatal(d.Done())
		}
	}

	join, joined := wire.NewJoinGroupRequest(), wire.NewJoinGroupResponse()
	join.GroupId, join.ProtocolType, join.SessionTimeoutMs, join.RebalanceTimeoutMs = "classic", "consumer", 3_600_000, 3_600_000
	join.Protocols = []wire.JoinGroupRequestJoinGroupRequestProtocol{{Name: "range"}}
	answer(join, joined, 3)
	synced := wire.NewSyncGroupResponse()
	answer(&wire.SyncGroupRequest{GroupId: "classic", MemberId: joined.MemberId, GenerationId: joined.GenerationId}, synced, 3)
	enter, entered := wire.NewConsumerGroupHeartbeatRequest(), wire.NewConsumerGroupHeartbeatResponse()
	enter.GroupId, enter.MemberId, enter.RebalanceTimeoutMs, enter.SubscribedTopicNames, enter.TopicPartitions = "consumer", "m", 1000, []string{"t"}, []wire.ConsumerGroupHeartbeatRequestTopicPartitions{}
	answer(enter, entered, 1)
	if joined.ErrorCode != 0 || synced.ErrorCode != 0 || entered.ErrorCode != 0 {
		t.Fatal(joined.ErrorCode, synced.ErrorCode, entered.ErrorCode)
	}

	beat, text := wire.NewConsumerGroupHeartbeatRequest(), "metadata"
	beat.GroupId, beat.MemberId, beat.MemberEpoch = "consumer", "m", entered.MemberEpoch
	commit := wire.NewOffsetCommitRequest()
	commit.GroupId, commit.MemberId, commit.GenerationIdOrMemberEpoch = "classic", joined.MemberId, joined.GenerationId
	commit.Topics = []wire.OffsetCommitRequestOffsetCommitRequestTopic{{Name: "t", Partitions: []wire.OffsetCommitRequestOffsetCommitRequestPartition{{PartitionIndex: 0, CommittedMetadata: &text}, {PartitionIndex: 1, CommittedMetadata: &text}}}}
	committed := wire.NewOffsetCommitResponse()
	answer(commit, committed, 9)
	if len(committed.Topics) != 1 || committed.Topics[0].Name != "t" || len(committed.Topics[0].Partitions) != 2 || committed.Topics[0].Partitions[1].ErrorCode != 0 {
		t.Fatalf("%+v", committed)
	}
	for _, q := range []wire.Message{&wire.HeartbeatRequest{GroupId: "classic", MemberId: joined.MemberId, GenerationId: joined.GenerationId}, beat, commit} {
		_, version := q.Versions()
		if q == wire.Message(commit) {
			version = 9 // with names
		}
		body, before := q.Append(nil, version), []byte(nil)
		for range 3 {
			send(q.Key(), version, body)
			if before != nil && string(before) != string(r.Buf) {
				t.Errorf("%T: answered %x, and then %x", q, before, r.Buf)
			}
			before = slices.Clone(r.Buf)
		}
		if counts {
			if n := testing.AllocsPerRun(200, func() { send(q.Key(), version, body) }); n != 0 {
				t.Errorf("%T: %v allocations", q, n)
			}
		}
		if errors.apis[q.Key()].Load() != nil {
			t.Errorf("%T: a response has an error: %x", q, r.Buf)
		}
	}
}
