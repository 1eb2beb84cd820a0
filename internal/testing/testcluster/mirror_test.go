package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/team"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// far is beyond what a segment's 32-bit offsets can reach.
const far = 5_000_000_000

// mirrorTopic is a topic that the mirror "west" writes, with one partition on all nodes.
type mirrorTopic struct {
	*testcluster.Cluster
	t      *testing.T
	ctx    context.Context
	name   string
	client *kgo.Client
	admin  *kadm.Client
}

func startMirror(t *testing.T, nodes int, configs ...string) *mirrorTopic {
	t.Parallel()
	c := testcluster.Start(t, nodes, "log.retention.check.interval.ms=10", "log.cleaner.backoff.ms=10",
		"transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1")
	c.CreateTopic(t, "orders", 1, int16(nodes), append(configs, mirroring.KeyName+"=west")...)

	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	t.Cleanup(cancel)
	client := c.Client(t, kgo.MetadataMinAge(10*time.Millisecond))
	return &mirrorTopic{Cluster: c, t: t, ctx: ctx, name: "orders", client: client, admin: kadm.NewClient(client)}
}

func batchAt(offsets ...int64) []byte { return testcluster.Batch(-1, offsets...) }

func (m *mirrorTopic) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *mirrorTopic) refused(err, want error, reason string) {
	m.t.Helper()
	if !errors.Is(err, want) || !strings.Contains(err.Error(), reason) {
		m.t.Errorf("got %v, want %v with %q", err, want, reason)
	}
}

func (m *mirrorTopic) try(end, start int64, batches ...[]byte) error {
	m.t.Helper()
	return m.AppendMirrored(m.t, m.client, m.name, mirroring.Append{Mirror: "west", End: end, Start: start}, batches...)
}

func (m *mirrorTopic) append(end, start int64, batches ...[]byte) {
	m.t.Helper()
	m.must(m.try(end, start, batches...))
}

// set changes a key of the topic, or removes it, and waits until the leader knows.
func (m *mirrorTopic) set(key, value string) {
	m.t.Helper()
	change := kadm.AlterConfig{Name: key, Value: &value}
	if value == "" {
		change.Op = kadm.DeleteConfig
	}

	// A broker answers once it has applied the change.
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: m.name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: key, Value: change.Value, Op: kmsg.IncrementalAlterConfigOp(change.Op)},
		},
	}}
	a, err := q.RequestWith(m.ctx, m.client.Broker(int(m.Leader(m.t, m.name, 0))))
	m.must(err)
	m.must(kerr.ErrorForCode(a.Resources[0].ErrorCode))
}

// bounds waits for a start, a last stable offset and an end.
func (m *mirrorTopic) bounds(start, stable, end int64) {
	m.t.Helper()
	m.Until(m.t, fmt.Sprintf("the bounds are %d, %d and %d", start, stable, end), func(ctx context.Context) bool {
		is := func(list func(context.Context, ...string) (kadm.ListedOffsets, error), want int64) bool {
			all, _ := list(ctx, m.name)
			got, ok := all.Lookup(m.name, 0)
			return ok && got.Err == nil && got.Offset == want
		}
		return is(m.admin.ListStartOffsets, start) && is(m.admin.ListCommittedOffsets, stable) && is(m.admin.ListEndOffsets, end)
	})
}

// expect reads committed records up to the last of the offsets, and compares theirs.
func (m *mirrorTopic) expect(offsets ...int64) {
	m.t.Helper()
	reader := m.Client(m.t, kgo.ConsumeTopics(m.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer reader.Close()

	var got []int64
	for len(got) == 0 || got[len(got)-1] < offsets[len(offsets)-1] {
		fetches := reader.PollFetches(m.ctx)
		m.must(fetches.Err())
		for r := range fetches.RecordsAll() {
			got = append(got, r.Offset)
			if value := string(r.Value); value != fmt.Sprint(r.Offset) && value != "native" {
				m.t.Errorf("offset %d has the value %s", r.Offset, value)
			}
		}
	}
	if !slices.Equal(got, offsets) {
		m.t.Errorf("got the offsets %v, want %v", got, offsets)
	}
}

func (m *mirrorTopic) produce(cl *kgo.Client) (offset int64, err error) {
	r, err := cl.ProduceSync(m.ctx, &kgo.Record{Topic: m.name, Key: []byte("k"), Value: []byte("native")}).First()
	return r.Offset, err
}

// send is a producer's request to node 1 that fails.
func (m *mirrorTopic) send(batch []byte) error {
	known, err := m.admin.ListTopics(m.ctx, m.name)
	m.must(err)

	q := kmsg.NewPtrProduceRequest()
	q.Topics = []kmsg.ProduceRequestTopic{
		{Topic: m.name, TopicID: known[m.name].ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}
	a, err := q.RequestWith(m.ctx, m.client.Broker(1))
	m.must(err)

	answer := a.Topics[0].Partitions[0]
	if answer.ErrorMessage == nil {
		m.t.Fatalf("the answer gives no reason: %+v", answer)
	}
	return fmt.Errorf("%w: %s", kerr.ErrorForCode(answer.ErrorCode), *answer.ErrorMessage)
}

// rotate kills the leader, and brings it back once another one leads.
func (m *mirrorTopic) rotate() {
	m.t.Helper()
	old := m.Leader(m.t, m.name, 0)
	m.Kill(old)
	m.Until(m.t, "another broker leads", func(context.Context) bool { return m.Leader(m.t, m.name, 0) != old })
	m.Start(old)
	m.InSync(m.t, m.name)
}

func (m *mirrorTopic) logged(event string) (n int) {
	for _, node := range m.Nodes {
		n += strings.Count(node.Log.String(), event)
	}
	return n
}

func TestAMirrorTopicKeepsOffsetsGapsAndCodecs(t *testing.T) {
	m := startMirror(t, 3, "max.message.bytes=70", "compression.type=gzip", "message.timestamp.type=LogAppendTime")
	b := record.NewBuilder(record.NewCodecs(1), record.BuilderOptions{
		BaseOffset: 20, Codec: record.Zstd, DeleteHorizon: 5, Producer: &record.Producer{ID: 0, Sequence: 9},
	})
	b.AppendRecord(record.Record{Offset: 22, Timestamp: 1234, Value: []byte("22")})
	b.SetLastOffset(25)
	packed, err := b.Finish()
	m.must(err)
	empty, _ := record.NewBuilder(nil, record.BuilderOptions{BaseOffset: 26}).Finish()

	m.append(0, 0, batchAt(3, 4, 7), batchAt(10), packed, empty)
	m.bounds(0, 27, 27)
	m.rotate()
	m.append(27, 0, batchAt(30), batchAt(far), batchAt(2*far, 2*far+1))
	m.rotate()
	m.expect(3, 4, 7, 10, 22, 30, far, 2*far, 2*far+1)

	m.KillAll()
	m.Start()
	m.expect(3, 4, 7, 10, 22, 30, far, 2*far, 2*far+1)

	from := map[string]map[int32]kgo.Offset{m.name: {0: kgo.NewOffset().At(22)}}
	r := m.Client(t, kgo.ConsumePartitions(from)).PollFetches(m.ctx).Records()[0]
	if r.ProducerID != mirroring.ProducerBit || r.Timestamp.UnixMilli() != 1234 ||
		r.Attrs.CompressionType() != 4 || r.LeaderEpoch != 0 {
		t.Errorf("the record has changed in other ways than its producer and leader epoch: %+v", r)
	}
}

func TestARefusedMirroredAppendChangesNothing(t *testing.T) {
	m := startMirror(t, 1)
	m.append(0, 0, batchAt(0, 1))

	damaged := batchAt(3)
	damaged[len(damaged)-2]++
	m.refused(m.try(0, 1, batchAt(0, 1)), kerr.OffsetOutOfRange, "ends at offset 2")
	m.refused(m.try(3, 1, batchAt(3)), kerr.OffsetOutOfRange, "ends at offset 2")
	m.refused(m.try(2, 1, batchAt(1, 2)), kerr.InvalidRecord, "offsets must increase")
	m.refused(m.try(2, 1, batchAt(5), batchAt(4)), kerr.InvalidRecord, "offsets must increase")
	m.refused(m.try(2, 1, batchAt(2), batchAt(1<<60)), kerr.InvalidRecord, "too far")
	m.refused(m.try(2, 1, batchAt(2), damaged), kerr.CorruptMessage, "checksum")
	m.refused(m.try(2, 1, batchAt(2), batchAt(3)[:40]), kerr.CorruptMessage, "inside a batch")

	other := mirroring.Append{Mirror: "east", End: 2}
	m.refused(m.AppendMirrored(t, m.client, m.name, other, batchAt(2)), kerr.PolicyViolation, `belongs to mirror "west"`)
	m.refused(m.AppendMirrored(t, m.client, m.name, mirroring.Append{}, batchAt(2)), kerr.InvalidRequest, "damaged")
	m.set(mirroring.KeyName, "")
	m.refused(m.try(2, 1, batchAt(2)), kerr.PolicyViolation, "has no klamm.mirror.name")
	m.bounds(0, 2, 2)
}

func TestAMirrorTopicStartsWhereItsSourceDoes(t *testing.T) {
	for name, c := range map[string]struct {
		start, end int64
		batches    [][]byte
	}{
		"at the first batch":     {far, far + 3, [][]byte{batchAt(far, far+2)}},
		"inside the first batch": {far + 2, far + 3, [][]byte{batchAt(far, far+2)}},
		"before the first batch": {far - 9, far + 3, [][]byte{batchAt(far + 2)}},
		"without records":        {1 << 60, 1 << 60, nil},
	} {
		t.Run(name, func(t *testing.T) {
			m := startMirror(t, 3, "cleanup.policy=compact")
			m.append(0, c.start, c.batches...)
			m.rotate()
			m.bounds(c.start, c.end, c.end)

			m.KillAll()
			m.Start()
			m.InSync(t, m.name)
			m.bounds(c.start, c.end, c.end)
			m.append(c.end, c.start, batchAt(c.end), batchAt(c.end+1))

			m.append(c.end+2, c.end+1)
			m.rotate()
			m.expect(c.end + 1)
			m.append(c.end+2, c.end+50)
			m.bounds(c.end+2, c.end+2, c.end+2)
		})
	}
}

func TestRetentionDeletesNothingOfAMirrorTopic(t *testing.T) {
	m := startMirror(t, 1, "retention.ms=1")
	m.append(0, 0, batchAt(0, 1))

	// Each of these shows a pass of retention.
	for _, name := range []string{"first", "second"} {
		witness := *m
		witness.name = name
		m.CreateTopic(t, name, 1, 1, "retention.ms=1")
		_, err := witness.produce(m.client)
		m.must(err)
		witness.bounds(1, 1, 1)
	}
	m.expect(0, 1)

	m.set(mirroring.KeyName, "")
	m.bounds(2, 2, 2)
}

func TestProducersWaitForThePromotionOfAMirror(t *testing.T) {
	m := startMirror(t, 1)
	m.append(0, 0, batchAt(0, 5))
	m.refused(m.send(batchAt(0)), kerr.PolicyViolation, "klamm mirror promote west")

	m.set(mirroring.KeyPromoting, "true")
	m.refused(m.send(batchAt(0)), kerr.NotEnoughReplicas, "is being promoted")

	written := make(chan int64)
	go func() {
		offset, _ := m.produce(m.client)
		written <- offset
	}()
	m.append(6, 0, batchAt(6))
	m.set(mirroring.KeyName, "")
	if offset := <-written; offset != 7 {
		t.Errorf("the first record has offset %d, want 7", offset)
	}

	// It can become a mirror again.
	m.set(mirroring.KeyName, "west")
	m.append(8, 0, batchAt(8))
	m.expect(0, 5, 6, 7, 8)
}

func TestNoMirroredBatchFollowsAProducersRecord(t *testing.T) {
	m := startMirror(t, 1, mirroring.KeyPromoting+"=true")
	written := make(chan int64)
	go func() {
		offset, _ := m.produce(m.Client(t, kgo.MetadataMinAge(10*time.Millisecond)))
		written <- offset
	}()
	go func() {
		_, _ = m.admin.AlterTopicConfigs(m.ctx, []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: mirroring.KeyName}}, m.name)
	}()

	end := int64(0)
	err := m.try(end, 0, batchAt(end))
	for ; err == nil; err = m.try(end, 0, batchAt(end)) {
		end++
	}
	m.refused(err, kerr.PolicyViolation, "promoted")
	if offset := <-written; offset != end {
		t.Errorf("the first record has offset %d, and the mirror ends at %d", offset, end)
	}
}

func TestMirroredTransactionsEndWithTheirMarkersOrThePromotion(t *testing.T) {
	m := startMirror(t, 3)
	m.append(0, 0,
		testcluster.Batch(0, 0), testcluster.Batch(1, 1), testcluster.Marker(1, 2, record.ControlAbort),
		testcluster.Marker(0, 3, record.ControlCommit), testcluster.Batch(0, 4), batchAt(5))
	m.rotate()
	m.bounds(0, 4, 6)
	m.expect(0)

	described, err := m.admin.DescribeProducers(m.ctx, kadm.TopicsSet{m.name: {0: {}}})
	m.must(err)
	if p := described[m.name].Partitions[0].ActiveProducers[mirroring.ProducerBit]; p.CurrentTxnStartOffset != 4 {
		t.Errorf("the open transaction is described as %+v", p)
	}

	// The markers of this cluster shift no offsets.
	m.must(m.writeMarker(0))
	m.refused(m.writeMarker(mirroring.ProducerBit), kerr.PolicyViolation, "")
	m.bounds(0, 4, 6)

	m.set(mirroring.KeyName, "")
	m.bounds(0, 7, 7)
	m.rotate()

	// This cluster's first producer has the id 0 too.
	offset, err := m.produce(m.client)
	m.must(err)
	m.expect(0, 5, offset)
	if n := m.logged("mirrored_transaction_aborted"); offset != 7 || n != 1 {
		t.Errorf("the first record has offset %d, after %d aborts; want 7 and 1", offset, n)
	}
}

func (m *mirrorTopic) writeMarker(producer int64) error {
	q := kmsg.NewPtrWriteTxnMarkersRequest()
	q.Markers = []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: producer, ProducerEpoch: 3, CoordinatorEpoch: 9,
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: m.name, Partitions: []int32{0}}},
	}}
	a, err := q.RequestWith(m.ctx, m.client.Broker(int(m.Leader(m.t, m.name, 0))))
	m.must(err)
	return kerr.ErrorForCode(a.Markers[0].Topics[0].Partitions[0].ErrorCode)
}

func TestATransactionFromBeforeTheMirrorGetsItsMarker(t *testing.T) {
	m := startMirror(t, 1)
	m.set(mirroring.KeyName, "")
	producer := m.Client(t, kgo.TransactionalID("late"))
	m.must(producer.BeginTransaction())
	_, err := m.produce(producer)
	m.must(err)

	m.set(mirroring.KeyName, "west")
	m.must(producer.EndTransaction(m.ctx, kgo.TryCommit))
	m.bounds(0, 2, 2)
}

func TestMirroredProducersOfSeveralOriginsMayShareAnID(t *testing.T) {
	m := startMirror(t, 1)
	build := func(offset int64, p record.Producer, transactional bool) []byte {
		b := record.NewBuilder(nil, record.BuilderOptions{BaseOffset: offset, Producer: &p, Transactional: transactional})
		b.Append(1, nil, fmt.Append(nil, offset))
		batch, _ := b.Finish()
		return batch
	}
	m.append(0, 0,
		testcluster.Batch(7|mirroring.ProducerBit, 0), testcluster.Marker(7|mirroring.ProducerBit, 1, record.ControlCommit),
		build(2, record.Producer{ID: 8}, false), build(3, record.Producer{ID: 8}, false), build(4, record.Producer{ID: 7}, true))
	m.bounds(0, 4, 5)

	described, err := m.admin.DescribeProducers(m.ctx, kadm.TopicsSet{m.name: {0: {}}})
	m.must(err)
	if all := described.SortedProducers(); len(all) != 1 || all[0].ProducerEpoch != 0 {
		t.Errorf("got %+v, want only the transactional producer, with its latest epoch", all)
	}

	m.set(mirroring.KeyName, "")
	m.bounds(0, 6, 6)
	m.expect(0, 2, 3)

	// No client may use such an id.
	m.refused(m.send(build(0, record.Producer{ID: mirroring.ProducerBit}, false)), kerr.InvalidRecord, "reserved for mirrors")
}

func TestGapsOfAMirrorCauseNoResync(t *testing.T) {
	m := startMirror(t, 3, "cleanup.policy=compact")
	m.append(0, 0, batchAt(0))

	// The next leader has got the gaps as a follower, and the last node is behind them.
	leader := m.Leader(t, m.name, 0)
	behind := leader%3 + 1
	m.Stop(behind)
	m.append(1, 0, batchAt(5, 9), batchAt(20))
	m.Stop(leader)
	m.Start()
	m.InSync(t, m.name)

	if m.logged("replica_resync") > 0 {
		t.Error("a follower has copied the whole log again")
	}
	m.expect(0, 5, 9, 20)
}

func TestAMirrorTopicIsCompacted(t *testing.T) {
	m := startMirror(t, 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0")
	b := record.NewBuilder(nil, record.BuilderOptions{BaseOffset: far})
	b.Append(1, []byte("1"), fmt.Append(nil, far))
	newer, _ := b.Finish()

	// Gaps of this size begin new segments.
	m.append(0, 0, batchAt(1, 2), newer, batchAt(2*far))
	m.Until(t, "the first record is gone", func(ctx context.Context) bool {
		reader := m.Client(t, kgo.ConsumeTopics(m.name))
		defer reader.Close()
		records := reader.PollFetches(ctx).Records()
		return len(records) > 0 && records[0].Offset == 2
	})

	m.Kill(1)
	m.Start()
	m.expect(2, far, 2*far)
}

func TestAnUndeletedTopicIsAMirrorOnlyUnderItsName(t *testing.T) {
	m := startMirror(t, 1, mirroring.KeySourceIDs+"=abc")
	m.append(0, far, testcluster.Batch(1, far))
	undelete := func(as string) {
		_, err := m.admin.DeleteTopic(m.ctx, m.name)
		m.must(err)

		q := kmsg.NewPtrCreateTopicsRequest()
		q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: as}}
		q.Topics[0].UnknownTags.Set(tagged.RestoreFrom, []byte(m.name))
		a, err := q.RequestWith(m.ctx, m.client)
		m.must(err)
		m.must(kerr.ErrorForCode(a.Topics[0].ErrorCode))
		m.name = as
		m.InSync(t, as)
	}

	undelete("orders")
	m.append(far+1, far, batchAt(far+1))
	m.bounds(far, far, far+2)

	undelete("copy")
	m.bounds(far, far+3, far+3)
	m.expect(far + 1)
}

func TestAMirrorNeedsTheRightsToWriteAndToAlter(t *testing.T) {
	t.Parallel()
	c, as := mutualTLS(t, "authorizer.class.name="+acl.StandardAuthorizer,
		"super.users=User:node1;User:node2;User:node3;User:admin")
	admin := kadm.NewClient(c.Client(t, as("admin")))
	if _, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{mirroring.KeyName: new("west")}, "orders"); err != nil {
		t.Fatal(err)
	}

	// The last ACL works only after the earlier ones.
	allow := func(user string, op kadm.ACLOperation) {
		create(t, t.Context(), admin, kadm.NewACLs().Topics("orders").Allow("User:"+user).AllowHosts("*").
			Operations(op).ResourcePatternType(kadm.ACLPatternLiteral))
	}
	allow("alice", kadm.OpWrite)
	allow("bob", kadm.OpAlter)
	allow("carol", kadm.OpWrite)
	allow("carol", kadm.OpAlter)

	for _, user := range []string{"carol", "alice", "bob"} {
		cl := c.Client(t, as(user))
		c.Until(t, "the leader answers "+user+" as it should", func(context.Context) bool {
			err := c.AppendMirrored(t, cl, "orders", mirroring.Append{Mirror: "west"})
			return user == "carol" && err == nil || user != "carol" && errors.Is(err, kerr.TopicAuthorizationFailed)
		})
	}
}

func TestAMirrorStopsAtItsTeamsStorageLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startTeamCluster(t, team.Limits{Storage: 100_000})
		cl := c.as("payments")
		key := []kadm.AlterConfig{{Name: mirroring.KeyName, Value: new("west")}}
		_, err := kadm.NewClient(cl).AlterTopicConfigs(t.Context(), key, teamTopic)
		synctest.Wait()

		end := int64(0)
		for ; err == nil && end < 10_000; end += 100 {
			var batches [][]byte
			for n := range int64(100) {
				batches = append(batches, batchAt(end+n))
			}
			err = c.AppendMirrored(t, cl, teamTopic, mirroring.Append{Mirror: "west", End: end}, batches...)
			time.Sleep(time.Second)
		}
		if !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(err.Error(), "storage limit") {
			t.Fatalf("at offset %d: %v", end, err)
		}

		// The start can still move, which makes room.
		if err := c.AppendMirrored(t, cl, teamTopic, mirroring.Append{Mirror: "west", End: end - 100, Start: end}); err != nil {
			t.Error(err)
		}
	})
}

func TestAnInternalTopicCannotBeAMirror(t *testing.T) {
	m := startMirror(t, 1, mirroring.KeySourceIDs+"=abc")
	key := []kadm.AlterConfig{{Name: mirroring.KeyName, Value: new("west")}}
	refusesKey := func(topic, reason string) {
		t.Helper()
		altered, err := m.admin.AlterTopicConfigs(m.ctx, key, topic)
		m.must(err)
		m.refused(fmt.Errorf("%w: %s", altered[0].Err, altered[0].ErrMessage), kerr.InvalidConfig, reason)
	}

	m.must(m.admin.CommitAllOffsets(m.ctx, "billing", kadm.OffsetsList{{Topic: m.name}}.Offsets()))
	refusesKey("__consumer_offsets", "cannot be a mirror")
}
