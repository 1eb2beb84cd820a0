package api

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/broker/telemetry"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/storage/keyindex"
)

// checks is an authorizer that notes what it is asked. It allows what refuses does not name.
type checks struct {
	refuses []auth.ResourceType
	mu      sync.Mutex
	made    map[access]bool
}

// Enabled implements auth.Authorizer.
func (*checks) Enabled() bool { return true }

// Allowed implements auth.Authorizer. What a response lists as the caller's operations (KIP-430) is no check.
func (c *checks) Allowed(_ auth.Subject, _ net.Addr, op auth.Operation, resource auth.ResourceType, _ string) bool {
	callers := make([]uintptr, 1)
	runtime.Callers(2, callers)
	if by, _ := runtime.CallersFrames(callers).Next(); !strings.HasSuffix(by.Function, "auth.AuthorizedOperations") {
		c.mu.Lock()
		c.made[access{op, resource}] = true
		c.mu.Unlock()
	}
	return !slices.Contains(c.refuses, resource)
}

// Changes implements auth.Authorizer.
func (*checks) Changes() int64 { return 0 }

// AllowedSomewhere implements auth.Authorizer.
func (c *checks) AllowedSomewhere(_ auth.Subject, _ net.Addr, op auth.Operation, resource auth.ResourceType) bool {
	return c.Allowed(auth.Subject{}, nil, op, resource, "")
}

// filler sets the fields of a request: text in strings, kind in types of resources, one element in lists.
type filler struct {
	text string
	null bool // leave what may be null
	kind int8
}

func (f filler) fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(f.text)
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Array:
		v.Index(0).SetUint(1) // the id of topic t
	case reflect.Pointer:
		v.SetZero()
		if !f.null {
			v.Set(reflect.New(v.Type().Elem()))
			f.fill(v.Elem())
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			f.fill(v.Index(0))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			switch name := v.Type().Field(i).Name; name {
			case "Tags", "Assignments", "Configs", "Cursor":
			case "ResourceType":
				v.Field(i).SetInt(int64(f.kind))
			case "ReplicaId": // once as a broker, and once as a consumer
				v.Field(i).SetInt(2)
				if f.null {
					v.Field(i).SetInt(-1)
				}
			case "ResourceTypeFilter", "PatternTypeFilter", "ResourcePatternType", "Operation", "PermissionType": // of ACLs
				v.Field(i).SetInt(3)
			case "NumPartitions", "ReplicationFactor":
				v.Field(i).SetInt(1)
			default:
				f.fill(v.Field(i))
			}
		}
	}
}

// withErasureInCopy makes the topic t a mirror's copy, and erases a record in it.
func withErasureInCopy(t *testing.T, image *metadata.Image) *metadata.Image {
	parts := []erasure.Part{{Records: erasure.NewSet(erasure.Record{})}}
	changed, _, err := image.Apply([]metadata.Record{
		&wire.ConfigRecord{ResourceType: metadata.TopicResource, ResourceName: "t", Name: mirroring.KeyName, Value: new("m")},
		metadata.ErasureRecord(erasing.Change{Add: &erasing.Erasure{ID: 1, Topic: "t", TopicIDs: []points.UUID{{1}}, Parts: parts}}),
	}, 1000, 1)
	if err != nil {
		t.Fatal(err)
	}
	return changed
}

// The access column of the table is what handlers really ask the authorizer, over all versions, resources and refusals.
func TestTheTableNamesEveryCheckThatHandlersMake(t *testing.T) {
	asked := &checks{}
	b := newBench(t, asked)
	c, _ := newCluster(t, nil)
	records := []metadata.Record{&wire.RegisterBrokerRecord{BrokerId: 1, BrokerEpoch: 1}, &wire.RegisterBrokerRecord{BrokerId: 2, BrokerEpoch: -1}}
	records = append(records, &wire.FeatureLevelRecord{Name: metadata.GroupFeature, FeatureLevel: metadata.MaxGroup}, &wire.FeatureLevelRecord{Name: metadata.StreamsFeature, FeatureLevel: metadata.MaxStreams},
		&wire.FeatureLevelRecord{Name: metadata.ShareFeature, FeatureLevel: metadata.MaxShare}, &wire.DelegationTokenRecord{TokenId: "token", Owner: "User:bob"})
	records = append(records, topicRecords("t", 1, 1)...)
	image, delta, err := metadata.New("cluster").Apply(append(append(records, topicRecords(coordinator.OffsetsTopic, 2, 1)...), append(topicRecords(coordinator.TransactionsTopic, 3, 1), topicRecords(coordinator.SharesTopic, 4, 1)...)...), 9, 1)
	if err != nil {
		t.Fatal(err)
	}
	b.replicas.Observe(delta, image)
	alice := auth.Principal{Type: "User", Name: "alice"}
	c.Replicas, c.Codecs, c.Authorizer, c.Nodes.Super = b.replicas, b.codecs, asked, []auth.Principal{alice}
	c.Telemetry = telemetry.NewManager(telemetry.Options{Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()})
	c.Groups = coordinator.NewGroups(group.Options{MaxShareSize: 1, MaxConsumers: 9, Assignors: "uniform", MaxMetadata: 4096, MaxRecordBytes: 1 << 20, Retention: time.Hour, CheckInterval: time.Hour}, coordinator.Config{NodeID: 1, Source: coordinator.Replicas(b.replicas, coordinator.OffsetsTopic), Codecs: b.codecs,
		Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(), Send: func(_ context.Context, _ int32, q wire.Message) (wire.Message, error) {
			if q, ok := q.(*wire.InitializeShareGroupStateRequest); ok {
				return &wire.InitializeShareGroupStateResponse{Results: []wire.InitializeShareGroupStateResponseInitializeStateResult{
					{TopicId: q.Topics[0].TopicId, Partitions: make([]wire.InitializeShareGroupStateResponsePartitionResult, 1)}}}, nil
			}
			return nil, code.CoordinatorNotAvailable
		}})
	c.Transactions = coordinator.NewTransactions(txn.Options{MaxTimeout: time.Hour, Expiration: time.Hour}, coordinator.Config{NodeID: 1, Partitions: 1, Source: coordinator.Replicas(b.replicas, coordinator.TransactionsTopic), Codecs: b.codecs,
		Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(), Send: func(context.Context, int32, wire.Message) (wire.Message, error) {
			return nil, code.CoordinatorNotAvailable
		}})
	c.Shares = coordinator.NewShares(sharestate.Options{}, coordinator.Config{NodeID: 1, Partitions: 1, Source: coordinator.Replicas(b.replicas, coordinator.SharesTopic), Codecs: b.codecs,
		Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()})
	keys, err := config.NewSet(ConfigKeys(), controller.ConfigKeys(), group.ConfigKeys(), delivery.ConfigKeys())
	if err != nil {
		t.Fatal(err)
	}
	c.Keys, c.Static = keys, map[string]string{"delegation.token.secret.key": "secret"}
	c.Delivery = delivery.New(delivery.Config{NodeID: 1, Replicas: b.replicas, Keys: keys, Codecs: b.codecs, Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()})
	c.Delivery.Observe(delta, image)
	c.Send = func(context.Context, int32, wire.Message) (wire.Message, error) {
		return nil, code.CoordinatorNotAvailable
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	ended := make(chan error, 3)
	go func() { ended <- c.Groups.Run(ctx) }()
	go func() { ended <- c.Transactions.Run(ctx) }()
	go func() { ended <- c.Shares.Run(ctx) }()
	defer func() { cancel(); <-ended; <-ended; <-ended }()
	c.Groups.Observe(delta, image)
	c.Transactions.Observe(delta, image)
	c.Shares.Observe(delta, image)
	commit := &wire.OffsetCommitRequest{GroupId: "t", GenerationIdOrMemberEpoch: -1, Topics: []wire.OffsetCommitRequestOffsetCommitRequestTopic{{Name: "t", Partitions: make([]wire.OffsetCommitRequestOffsetCommitRequestPartition, 1)}}}
	for { // until the group exists that ListGroups is to list
		if _, err := c.Groups.Call(ctx, "t", group.CommitOffsets(commit, 2)); err == nil {
			break
		} else if ctx.Err() != nil {
			t.Fatal(err)
		}
		runtime.Gosched()
	}

	if _, err := c.Groups.Call(ctx, "shared", group.ShareHeartbeat(&wire.ShareGroupHeartbeatRequest{GroupId: "shared", MemberId: "m", SubscribedTopicNames: []string{"t"}}, group.Client{})); err != nil {
		t.Fatal(err)
	}
	kept := "kept"
	join := &wire.ConsumerGroupHeartbeatRequest{GroupId: kept, MemberId: "m", RebalanceTimeoutMs: 60_000, SubscribedTopicNames: []string{"t"}, TopicPartitions: []wire.ConsumerGroupHeartbeatRequestTopicPartitions{}}
	if _, err := c.Groups.Call(ctx, kept, group.ConsumerHeartbeat(join, 1, group.Client{}, nil)); err != nil {
		t.Fatal(err)
	}
	started, err := c.Transactions.Call(ctx, kept, txn.Init(&wire.InitProducerIdRequest{TransactionalId: &kept, TransactionTimeoutMs: 60_000, ProducerId: -1, ProducerEpoch: -1}, 5))
	if err == nil {
		_, err = c.Transactions.Call(ctx, kept, txn.Add(txn.Producer{TransactionalID: kept, ID: 5}, txn.Classic, []txn.Partition{{Topic: "t"}}))
	}
	if err != nil {
		t.Fatal(started, err)
	}
	var batch record.Builder
	batch.Reset(nil, record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: 5}})
	batch.Append(1, nil, []byte("x"))
	batched, err := batch.Finish()
	if err != nil {
		t.Fatal(err)
	}
	// Requests that the filler does not think of.
	special := map[int16]wire.Message{
		keyProduce:         &wire.ProduceRequest{TransactionalId: &kept, Acks: 1, TopicData: []wire.ProduceRequestTopicProduceData{{Name: "t", PartitionData: []wire.ProduceRequestPartitionProduceData{{Records: batched}}}}},
		keyFindCoordinator: &wire.FindCoordinatorRequest{KeyType: transactionCoordinator, CoordinatorKeys: []string{kept}},
		keyShareFetch:      &wire.ShareFetchRequest{GroupId: &kept, MemberId: &kept, Topics: []wire.ShareFetchRequestFetchTopic{{TopicId: wire.UUID{1}, Partitions: make([]wire.ShareFetchRequestFetchPartition, 1)}}},
		keyShareAcknowledge: &wire.ShareAcknowledgeRequest{GroupId: &kept, MemberId: &kept, ShareSessionEpoch: 1,
			Topics: []wire.ShareAcknowledgeRequestAcknowledgeTopic{{TopicId: wire.UUID{1}, Partitions: []wire.ShareAcknowledgeRequestAcknowledgePartition{{AcknowledgementBatches: make([]wire.ShareAcknowledgeRequestAcknowledgementBatch, 1)}}}}},
		keyConsumerGroupDescribe: &wire.ConsumerGroupDescribeRequest{GroupIds: []string{kept}},
		keyShareGroupDescribe:    &wire.ShareGroupDescribeRequest{GroupIds: []string{"shared"}},
		keyListTransactions:      &wire.ListTransactionsRequest{DurationFilter: -1},
		keyDescribeTransactions:  &wire.DescribeTransactionsRequest{TransactionalIds: []string{kept}},
		keyStreamsGroupHeartbeat: &wire.StreamsGroupHeartbeatRequest{GroupId: "streams", MemberId: "m", Topology: &wire.StreamsGroupHeartbeatRequestTopology{Subtopologies: []wire.StreamsGroupHeartbeatRequestSubtopology{
			{SubtopologyId: "0", SourceTopics: []string{"t"}, StateChangelogTopics: []wire.StreamsGroupHeartbeatRequestTopicInfo{{Name: "missing"}}}}}},
		keyStreamsGroupDescribe: &wire.StreamsGroupDescribeRequest{GroupIds: []string{"streams"}},
	}

	c.KeyIndexes = keyindex.New(keyindex.Options{Codecs: b.codecs, Registerer: prometheus.NewRegistry()})
	c.ControllerListeners = []string{"CONTROLLER"}
	listener := ""
	call := func(row *row, version int16, q wire.Message) {
		c.seen, c.committed = image, image
		conn := &rpc.Conn{Principal: alice, Listener: listener}
		calls, r := []rpc.Call{{Conn: conn, Header: wire.Header{Key: row.Key, Version: version}, Body: q.Append(nil, version), Arrived: time.Now()}}, new(rpc.Reply)
		if row.Run != nil {
			row.Run(ctx, calls, []*rpc.Reply{r})
		} else {
			row.Handle(ctx, &calls[0], r)
		}
		if p := r.Parked(); p != nil {
			p.Drop()
		}
		r.Release()
	}
	c.Registerer = prometheus.NewRegistry()
	errors := newErrorCounts(c.Registerer)
	c.route()
	for _, row := range newDomains(&c.Deps, b.Broker, errors).rows(errors) {
		asked.made = map[access]bool{}
		n := 0
		for version := row.Min; version <= row.Max; version++ {
			for _, asked.refuses = range [][]auth.ResourceType{nil, {auth.Cluster}, {auth.Topic}, {auth.Cluster, auth.Topic, auth.Group}} {
				for _, kind := range []int8{metadata.TopicResource, metadata.BrokerResource, metadata.GroupResource} {
					for _, f := range []filler{{"t", false, kind}, {"t", true, kind}, {fmt.Sprint("new", n), false, kind}} {
						n++
						q := wire.NewRequest(row.Key)
						f.fill(reflect.ValueOf(q).Elem())
						call(&row, version, q)
					}
				}
			}
		}
		if row.Key == keyStreamsGroupHeartbeat { // who may create any topic is not asked about one
			asked.refuses = []auth.ResourceType{auth.Cluster}
			call(&row, row.Max, special[row.Key])
		}
		if row.Key == keyDescribeDelegationToken {
			asked.refuses = []auth.ResourceType{auth.DelegationToken}
			call(&row, row.Max, &wire.DescribeDelegationTokenRequest{})
		}
		if asked.refuses = nil; special[row.Key] != nil {
			call(&row, min(row.Max, 9), special[row.Key])
		}
		if row.Key == keyProduce {
			tags := wire.OneTag(tagged.MirrorAppend, mirroring.Append{Mirror: "m"}.Encode(nil))
			call(&row, 9, &wire.ProduceRequest{Acks: 1, TopicData: []wire.ProduceRequestTopicProduceData{
				{Name: "t", PartitionData: []wire.ProduceRequestPartitionProduceData{{Tags: tags}}},
			}})
		}
		if row.Key == keyDeleteRecords {
			plain := image
			image = withErasureInCopy(t, image)
			for _, asked.refuses = range [][]auth.ResourceType{{auth.Topic}, nil} {
				for _, q := range []erasing.Query{{List: &erasing.Filter{}}, {Check: &erasing.Check{TopicID: points.UUID{1}}}} {
					call(&row, row.Max, &wire.DeleteRecordsRequest{Tags: ownTag(tagged.Erasures, q)})
				}
			}
			image = plain
		}
		if row.Key == keyListOffsets {
			call(&row, row.Max, &wire.ListOffsetsRequest{Tags: wire.OneTag(tagged.Lookup, []byte(`{"topic":"t","partitions":[{}]}`))})
		}
		if row.Key == keyShareGroupDescribe {
			call(&row, row.Max, &wire.ShareGroupDescribeRequest{
				GroupIds: []string{"shared"},
				Tags:     wire.OneTag(tagged.Heartbeats, nil),
			})
		}
		if row.Key == keyDescribeCluster {
			listener = "CONTROLLER"
			call(&row, row.Max, &wire.DescribeClusterRequest{EndpointType: controllerEndpoints})
			listener = ""
		}
		if row.Key == keyFindCoordinator {
			call(&row, row.Max, &wire.FindCoordinatorRequest{KeyType: shareCoordinator, CoordinatorKeys: []string{kept}})
		}
		text := func(list []access) string {
			slices.SortFunc(list, func(a, b access) int { return 100*int(a.resource-b.resource) + int(a.op-b.op) })
			return fmt.Sprint(list)
		}
		var made []access
		for a := range asked.made {
			made = append(made, a)
		}
		if got, want := text(made), text(slices.Clone(row.access)); got != want {
			t.Errorf("%s checks %s, and the table has %s (numbers of auth's operations and resource types)", row.Name, got, want)
		}
	}
}
