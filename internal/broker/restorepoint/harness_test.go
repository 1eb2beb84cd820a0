package restorepoint_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// store is a store in memory in which a test can hold up requests.
type store struct {
	*objectstore.Memory
	gate atomic.Pointer[gate]
	// archived has the keys that a lifecycle rule has moved away.
	archived sync.Map
}

// gate holds up the requests for the keys with one of its suffixes.
type gate struct {
	writes   bool
	suffixes []string
	reached  chan struct{}
	once     sync.Once
	open     chan struct{}
}

func newStore() *store { return &store{Memory: objectstore.NewMemory()} }

// holdUp closes a gate for reading or for writing the records of points.
func (s *store) holdUp(writes bool) *gate {
	g := &gate{writes: writes, reached: make(chan struct{}), open: make(chan struct{})}
	g.suffixes = []string{points.LogExtension, points.PackExtension}
	s.gate.Store(g)
	return g
}

func (s *store) pass(ctx context.Context, key string, writes bool) error {
	g := s.gate.Load()
	matches := func(suffix string) bool { return strings.HasSuffix(key, suffix) && strings.Contains(key, "/points/") }
	if g == nil || g.writes != writes || !slices.ContainsFunc(g.suffixes, matches) {
		return nil
	}

	g.once.Do(func() { close(g.reached) })
	select {
	case <-g.open:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *store) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if err := s.pass(ctx, key, true); err != nil {
		return err
	}
	return s.Memory.Put(ctx, key, body, size)
}

func (s *store) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	if err := s.pass(ctx, key, false); err != nil {
		return err
	}
	if _, is := s.archived.Load(key); is {
		return &objectstore.Error{Operation: objectstore.Read, Key: key, Reason: objectstore.ErrArchived}
	}
	return s.Memory.GetRange(ctx, key, offset, into)
}

func (s *store) List(ctx context.Context, prefix string, visit func(objectstore.Object) error) error {
	return s.Memory.List(ctx, prefix, func(o objectstore.Object) error {
		_, o.Archived = s.archived.Load(o.Key)
		return visit(o)
	})
}

func (s *store) archive(keys []string) {
	for _, key := range keys {
		s.archived.Store(key, true)
	}
}

func (s *store) objects() map[string][]byte {
	ctx, all := context.Background(), map[string][]byte{}
	_ = s.List(ctx, "", func(o objectstore.Object) error {
		if data, err := s.Get(ctx, o.Key, math.MaxInt32); err == nil {
			all[o.Key] = data
		}
		return nil
	})
	return all
}

// keys returns the keys that contain a text, sorted.
func (s *store) keys(text string) (keys []string) {
	_ = s.List(context.Background(), "", func(o objectstore.Object) error {
		if strings.Contains(o.Key, text) {
			keys = append(keys, o.Key)
		}
		return nil
	})
	return keys
}

// holding returns the keys of the objects that have a text, sorted.
func (s *store) holding(text string) (keys []string) {
	for key, data := range s.objects() {
		if bytes.Contains(data, []byte(text)) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

func (s *store) set(key string, data []byte) {
	_ = s.Memory.Put(context.Background(), key, bytes.NewReader(data), int64(len(data)))
}

// world is a cluster with a store. It takes points only on request, and its objects are small.
type world struct {
	*testcluster.Cluster
	t      *testing.T
	ctx    context.Context
	store  *store
	client *kgo.Client
	admin  *kadm.Client
	last   *metadata.Image
}

// often makes a cluster take points, and look for expired ones, all the time.
const often = "klamm.remote.snapshot.interval.ms=100"

func newWorld(t *testing.T, s *store, nodes int, config ...string) *world {
	c := testcluster.New(t, nodes, append([]string{
		"remote.log.storage.system.enable=true", "remote.log.manager.task.interval.ms=20",
		"klamm.remote.object.bytes=16384", "klamm.remote.snapshot.interval.ms=86400000",
		"klamm.remote.upload.interval.ms=86400000", "klamm.backup.scope=all", "offsets.topic.num.partitions=2",
		"transaction.state.log.num.partitions=2", "share.coordinator.state.topic.num.partitions=1",
		"log.retention.check.interval.ms=50", "log.cleaner.backoff.ms=10", "log.segment.delete.delay.ms=0",
	}, config...)...)
	c.Store = s

	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	t.Cleanup(cancel)
	return &world{Cluster: c, t: t, ctx: ctx, store: s}
}

func (w *world) begin() *world {
	w.Start()
	w.client = w.Client(w.t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	w.admin = kadm.NewClient(w.client)
	return w
}

func start(t *testing.T, nodes int, config ...string) *world {
	t.Parallel()
	return newWorld(t, newStore(), nodes, config...).begin()
}

// second starts another cluster on the same store.
func (w *world) second(nodes int, config ...string) *world {
	return newWorld(w.t, w.store, nodes, config...).begin()
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) until(what string, holds func() bool) {
	w.t.Helper()
	w.Until(w.t, what, func(context.Context) bool { return holds() })
}

// image returns the metadata of node 1, also after its end.
func (w *world) image() *metadata.Image {
	if n := w.Nodes[1].Run(); n != nil {
		w.last = n.Metadata()
	}
	return w.last
}

// Stop remembers the metadata first.
func (w *world) Stop(ids ...int32) {
	w.image()
	w.Cluster.Stop(ids...)
}

func (w *world) id() string { return w.image().ClusterID() }

func (w *world) create(topic string, partitions int32, configs ...string) {
	w.t.Helper()
	w.CreateTopic(w.t, topic, partitions, int16(len(w.Nodes)), configs...)
}

// tiered are the keys of a topic that keeps nothing on the disks which the tier can upload.
var tiered = []string{"remote.storage.enable=true", "local.retention.ms=1", "segment.bytes=1048576"}

// write sends each value in a batch of its own, with its first letter as the key. "k-" deletes the key k.
func (w *world) write(topic string, partition int32, values ...string) {
	w.t.Helper()
	for _, value := range values {
		r := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(value[:1]), Value: []byte(value)}
		if value[1:] == "-" {
			r.Value = nil
		}
		w.must(w.client.ProduceSync(w.ctx, r).FirstErr())
	}
}

// numbered returns n values of about that size.
func numbered(name string, n, size int) (values []string) {
	for i := range n {
		values = append(values, fmt.Sprintf("%s%0*d", name, size, i))
	}
	return values
}

func (w *world) bounds(topic string, partition int32) (start, stable int64) {
	w.t.Helper()
	w.until("the partition is served", func() bool {
		starts, err := w.admin.ListStartOffsets(w.ctx, topic)
		ends, err2 := w.admin.ListEndOffsets(w.ctx, topic)
		stables, err3 := w.admin.ListCommittedOffsets(w.ctx, topic)
		start, stable = starts[topic][partition].Offset, stables[topic][partition].Offset
		served := errors.Join(err, err2, err3, starts.Error(), ends.Error(), stables.Error()) == nil
		return served && len(ends[topic]) > 0 && stable == ends[topic][partition].Offset
	})
	return start, stable
}

// read returns the committed records as OFFSET=VALUE, once no transaction is open.
func (w *world) read(topic string, partition int32) (all []string) {
	w.t.Helper()
	start, end := w.bounds(topic, partition)
	span := records.Span{Topic: topic, Partition: partition, Start: start, End: end}

	w.must(records.Read(w.ctx, w.commands(), []records.Span{span}, records.ReadOptions{Committed: true}, func(r *kgo.Record) error {
		all = append(all, fmt.Sprintf("%d=%s", r.Offset, r.Value))
		return nil
	}))
	return all
}

// commands returns the client for package client and those below it.
func (w *world) commands() *client.Client {
	return &client.Client{Client: w.client, Admin: w.admin, Timeout: testcluster.Patience, Now: time.Now}
}

func (w *world) expect(topic string, partition int32, want []string) {
	w.t.Helper()
	if got := w.read(topic, partition); !slices.Equal(got, want) {
		w.t.Errorf("%s:%d has %d records, want %d:\n%.300s\n%.300s", topic, partition, len(got), len(want),
			fmt.Sprint(got), fmt.Sprint(want))
	}
}

func (w *world) trim(topic string, partition int32, offset int64) {
	w.t.Helper()
	var to kadm.Offsets
	to.AddOffset(topic, partition, offset, -1)
	responses, err := w.admin.DeleteRecords(w.ctx, to)
	w.must(errors.Join(err, responses.Error()))
}

// set changes a key of all brokers, or of a topic.
func (w *world) set(topic, key, value string) {
	w.t.Helper()
	change := []kadm.AlterConfig{{Name: key, Value: &value}}
	responses, err := w.admin.AlterTopicConfigs(w.ctx, change, topic)
	if topic == "" {
		responses, err = w.admin.AlterBrokerConfigs(w.ctx, change)
	}
	w.must(err)
	w.must(responses[0].Err)
}

func (w *world) delete(topic string) {
	w.t.Helper()
	_, err := w.admin.DeleteTopic(w.ctx, topic)
	w.must(err)
}

func (w *world) undelete(topic string) {
	w.t.Helper()
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: topic}}
	q.Topics[0].UnknownTags.Set(tagged.RestoreFrom, []byte(topic))
	r, err := q.RequestWith(w.ctx, w.client)
	w.must(err)
	w.must(kerr.ErrorForCode(r.Topics[0].ErrorCode))
}

// purge deletes topics for good.
func (w *world) purge(topics ...string) {
	w.t.Helper()
	q := kmsg.NewPtrDeleteTopicsRequest()
	for _, topic := range topics {
		q.Topics = append(q.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &topic})
	}
	q.UnknownTags.Set(tagged.Restorable, []byte("now"))
	_, err := q.RequestWith(w.ctx, w.client)
	w.must(err)
}

func (w *world) tier(topic string, partition int32) *metadata.Tier {
	image := w.image()
	if t := image.Topic(topic); t != nil {
		if tier := image.Tier(metadata.PartitionID{Topic: t.ID, Index: partition}); tier != nil {
			return tier
		}
	}
	return new(metadata.Tier)
}

// upload has the tier upload all records of a partition, and then stop.
func (w *world) upload(topic string, partition int32) {
	w.t.Helper()
	_, end := w.bounds(topic, partition)
	w.set(topic, "klamm.remote.upload.interval.ms", "1")
	w.until("the records are uploaded", func() bool { return w.tier(topic, partition).End == end })
	w.set(topic, "klamm.remote.upload.interval.ms", "86400000")
}

func (w *world) topicID(topic string) wire.UUID { return w.image().Topic(topic).ID }

func (w *world) try(q points.Query) (*points.Answer, error) {
	return testcluster.AskPoints(w.ctx, w.client.Broker(1), q)
}

func (w *world) ask(q points.Query) *points.Answer {
	w.t.Helper()
	answer, err := w.try(q)
	w.must(err)
	return answer
}

func (w *world) status() *points.Status { return w.ask(points.Query{Status: true}).Status }

func (w *world) list() []points.Summary {
	return w.ask(points.Query{List: &points.Choice{}}).Listing.Points
}

// await repeats a query for a point until that is stored.
func (w *world) await(q *points.CreateQuery) *points.Summary {
	w.t.Helper()
	for {
		c := w.ask(points.Query{Create: q}).Creation
		if c.Point != nil {
			return c.Point
		}
		q.Ticket = &c.Ticket
	}
}

// point takes a complete point.
func (w *world) point() *points.Summary {
	w.t.Helper()
	p := w.await(&points.CreateQuery{})
	if !p.Complete() {
		w.t.Fatalf("the point lacks %+v", p.Gaps)
	}
	return p
}

// verify returns what a point has lost.
func (w *world) verify(id points.ID) (damage []points.Damage) {
	w.t.Helper()
	for q := (&points.VerifyQuery{Choice: points.Choice{Point: id}}); ; {
		v := w.ask(points.Query{Verify: q}).Verification
		if v.Point == nil {
			w.t.Fatalf("point %s does not exist", id)
		}
		if damage, q.Cursor = append(damage, v.Damage...), v.Cursor; q.Cursor == 0 {
			return damage
		}
	}
}

func (w *world) beginRestore(q points.RestoreQuery) *points.Plan {
	w.t.Helper()
	q.Begin = true
	plan := w.ask(points.Query{Restore: &q}).Plan
	if !plan.Begun {
		w.t.Fatalf("the restore has not begun: %+v", plan)
	}
	return plan
}

func (w *world) awaitRestore() {
	w.t.Helper()
	w.until("the restore has ended", func() bool { return w.image().Backup().Job == nil })
}

// restored returns a new cluster with a point of this one.
func (w *world) restored(id points.ID, nodes int, config ...string) *world {
	w.t.Helper()
	next := w.second(nodes, config...)
	next.beginRestore(points.RestoreQuery{Choice: points.Choice{Cluster: w.id(), Point: id}})
	next.awaitRestore()
	return next
}

// transact writes values to the partitions 0, 1 and so on, and leaves the transaction open.
func (w *world) transact(id, topic string, values ...string) *kgo.Client {
	w.t.Helper()
	producer := w.Client(w.t, kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.TransactionTimeout(2*testcluster.Patience))
	w.must(producer.BeginTransaction())
	for i, value := range values {
		w.must(producer.ProduceSync(w.ctx, &kgo.Record{Topic: topic, Partition: int32(i), Value: []byte(value)}).FirstErr())
	}
	return producer
}
