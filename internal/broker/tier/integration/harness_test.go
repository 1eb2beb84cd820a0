package integration_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

const topic = "events"

// The special timestamps of ListOffsets.
const (
	latest        = -1
	earliest      = -2
	maxTimestamp  = -3
	earliestLocal = -4
	latestTiered  = -5
	firstPending  = -6
)

// flakyStore is a store in memory that can be switched off.
type flakyStore struct {
	*objectstore.Memory
	down atomic.Bool
}

var errDown = errors.New("the test has switched the store off")

func (s *flakyStore) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if s.down.Load() {
		return errDown
	}
	return s.Memory.Put(ctx, key, body, size)
}

func (s *flakyStore) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	if s.down.Load() {
		return errDown
	}
	return s.Memory.GetRange(ctx, key, offset, into)
}

func (s *flakyStore) Get(ctx context.Context, key string, limit int64) ([]byte, error) {
	if s.down.Load() {
		return nil, errDown
	}
	return s.Memory.Get(ctx, key, limit)
}

func (s *flakyStore) List(ctx context.Context, prefix string, visit func(objectstore.Object) error) error {
	if s.down.Load() {
		return errDown
	}
	return s.Memory.List(ctx, prefix, visit)
}

// keys returns the objects of partitions whose keys end with suffix.
func (s *flakyStore) keys(suffix string) (keys []string) {
	_ = s.Memory.List(context.Background(), "", func(o objectstore.Object) error {
		if _, ok := tiering.ParseName(o.Key); ok && strings.HasSuffix(o.Key, suffix) {
			keys = append(keys, o.Key)
		}
		return nil
	})
	return keys
}

// world is a cluster with a store. Its objects are so small that a hundred records fill several pages.
type world struct {
	*testcluster.Cluster
	t      *testing.T
	ctx    context.Context
	store  *flakyStore
	client *kgo.Client
	admin  *kadm.Client
	clock  time.Time // of the last record
	count  int       // of the records so far
}

func start(t *testing.T, nodes int) *world {
	t.Parallel()
	return startOn(t, &flakyStore{Memory: objectstore.NewMemory()}, nodes)
}

func startOn(t *testing.T, store *flakyStore, nodes int) *world {
	c := testcluster.New(t, nodes, "remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=20",
		"klamm.remote.object.bytes=2048", "klamm.remote.upload.interval.ms=20", "offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		tiering.KeySnapshotInterval+"=100", "log.retention.check.interval.ms=100",
		points.KeyRetention+"=0") // so garbage passes through the trash, and does not stay there
	c.Store = store
	c.Start()

	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	t.Cleanup(cancel)
	w := &world{Cluster: c, t: t, ctx: ctx, store: store, clock: time.Now().Add(-time.Hour)}
	w.client = c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	w.admin = kadm.NewClient(w.client)
	return w
}

// create creates the topic, which keeps nothing on the disks that is uploaded.
func (w *world) create(partitions int32, replicas int16, configs ...string) {
	w.t.Helper()
	defaults := []string{"remote.storage.enable=true", "local.retention.ms=1", "file.delete.delay.ms=0"}
	w.CreateTopic(w.t, topic, partitions, replicas, append(defaults, configs...)...)
}

// alter sets keys of the topic, given as key=value.
func (w *world) alter(configs ...string) error {
	responses, err := w.admin.AlterTopicConfigs(w.ctx, changes(configs), topic)
	if err != nil || responses[0].Err == nil {
		return err
	}
	return fmt.Errorf("%w: %s", responses[0].Err, responses[0].ErrMessage)
}

func changes(configs []string) (list []kadm.AlterConfig) {
	for _, kv := range configs {
		key, value, _ := strings.Cut(kv, "=")
		list = append(list, kadm.AlterConfig{Name: key, Value: &value})
	}
	return list
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// write produces n records to a partition, each as a batch of about 200 bytes. Every third goes back in time.
func (w *world) write(cl *kgo.Client, partition int32, n int) (records []*kgo.Record) {
	w.t.Helper()
	for range n {
		w.count++
		w.clock = w.clock.Add([]time.Duration{-3, 4, 2}[w.count%3] * time.Second)
		r := &kgo.Record{Topic: topic, Partition: partition, Timestamp: w.clock, Value: fmt.Appendf(nil, "%0130d", w.count)}
		w.must(cl.ProduceSync(w.ctx, r).FirstErr())
		records = append(records, r)
	}
	return records
}

// offset asks the leader of a partition for the offset at a timestamp.
func (w *world) offset(partition int32, timestamp int64) (offset int64) {
	w.t.Helper()
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition, asked.Timestamp = partition, timestamp
	q := kmsg.NewPtrListOffsetsRequest()
	q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}

	w.Until(w.t, "the leader lists an offset", func(ctx context.Context) bool {
		a, err := q.RequestWith(ctx, w.client.Broker(int(w.Leader(w.t, topic, partition))))
		if err != nil {
			return false
		}
		offset = a.Topics[0].Partitions[0].Offset
		return a.Topics[0].Partitions[0].ErrorCode == 0
	})
	return offset
}

// awaitOffset waits until ListOffsets gives an offset for a timestamp.
func (w *world) awaitOffset(partition int32, timestamp, want int64) {
	w.t.Helper()
	w.Until(w.t, fmt.Sprintf("timestamp %d is at offset %d", timestamp, want), func(context.Context) bool {
		return w.offset(partition, timestamp) == want
	})
}

// evict waits until only the store has the records of a partition.
func (w *world) evict(partition int32) {
	w.t.Helper()
	w.Until(w.t, "the leader's disk has no records", func(context.Context) bool {
		return w.offset(partition, earliestLocal) == w.offset(partition, latest)
	})
}

// fetch sends one Fetch for partition 0 to a broker, and returns its error.
func (w *world) fetch(broker int32, offset int64) error {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.FetchOffset, asked.PartitionMaxBytes = offset, 1<<20
	q := kmsg.NewPtrFetchRequest()
	q.MinBytes, q.MaxWaitMillis = 1, 50
	q.Topics = []kmsg.FetchRequestTopic{{
		Topic: topic, TopicID: w.image().Topic(topic).ID, Partitions: []kmsg.FetchRequestTopicPartition{asked},
	}}

	a, err := q.RequestWith(w.ctx, w.client.Broker(int(broker)))
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(a.Topics[0].Partitions[0].ErrorCode)
}

// expect reads the committed records of a partition from its start, and compares them with want.
func (w *world) expect(partition int32, want []*kgo.Record) {
	w.t.Helper()
	from := map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}
	cl := w.Client(w.t, kgo.ConsumePartitions(from), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchMaxWait(100*time.Millisecond))
	defer cl.Close()

	var got []*kgo.Record
	for len(got) < len(want) {
		fetches := cl.PollFetches(w.ctx)
		w.must(fetches.Err())
		got = append(got, fetches.Records()...)
	}
	if !slices.Equal(describe(got), describe(want)) {
		w.t.Fatalf("partition %d has\n%v\nand should have\n%v", partition, describe(got), describe(want))
	}
}

func describe(records []*kgo.Record) (all []string) {
	for _, r := range records {
		all = append(all, fmt.Sprintf("%s@%d", strings.TrimLeft(string(r.Value), "0"), r.Offset))
	}
	return all
}

// image returns the metadata of a running node.
func (w *world) image() *metadata.Image {
	for id := range int32(len(w.Nodes)) {
		if n := w.Nodes[id+1].Run(); n != nil {
			return n.Metadata()
		}
	}
	return nil
}

// extents returns the extents of a manifest, oldest first, with its pages unfolded.
func (w *world) extents(manifestKey string) (all []tiering.Extent) {
	w.t.Helper()
	get := func(key string) []byte {
		data, err := w.store.Get(w.ctx, key, tiering.MaxDocumentBytes)
		w.must(err)
		return data
	}

	var manifest tiering.Manifest
	w.must(tiering.Decode(get(manifestKey), &manifest))
	for _, folded := range manifest.Pages {
		var page tiering.Page
		w.must(tiering.Decode(get(folded.Object), &page))
		all = append(all, page.Extents...)
	}
	return append(all, manifest.Extents...)
}

func (w *world) home() tiering.Home {
	return tiering.HomeOf(w.image().ClusterID(), w.image().Topic(topic).ID)
}

// awaitLog waits until a node has logged a line with all these parts.
func (w *world) awaitLog(parts ...string) {
	w.t.Helper()
	w.Until(w.t, fmt.Sprint("a node logs ", parts), func(context.Context) bool {
		for _, n := range w.Nodes {
			for line := range strings.Lines(n.Log.String()) {
				if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
					return true
				}
			}
		}
		return false
	})
}

// logs returns what all nodes have logged.
func (w *world) logs() (text string) {
	for _, n := range w.Nodes {
		text += n.Log.String()
	}
	return text
}

// awaitEmptyStore waits until no partition has an object or an entry.
func (w *world) awaitEmptyStore() {
	w.t.Helper()
	w.Until(w.t, "the store is empty", func(context.Context) bool {
		return len(w.store.keys("")) == 0 && len(slices.Collect(w.image().Tiers())) == 0
	})
}

// metric returns the value of one of the engine's metrics on node 1.
func (w *world) metric(name string) (sum float64) {
	families, err := w.Nodes[1].Metrics.Gather()
	w.must(err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "klamm_tier_"+name {
				sum += m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	return sum
}

// expectPositive fails unless all these metrics are above zero.
func (w *world) expectPositive(names ...string) {
	w.t.Helper()
	for _, name := range names {
		w.Until(w.t, "klamm_tier_"+name+" is above zero", func(context.Context) bool { return w.metric(name) > 0 })
	}
}
