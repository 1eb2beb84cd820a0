package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

const name = "move"

// fixture is two clusters in virtual time. The old one has the nodes from 11 on.
type fixture struct {
	t        *testing.T
	ctx      context.Context
	old, new *cluster
	store    *mirrors.Store
	log      testcluster.Log
	memory   *budget.Pool
	held     atomic.Pointer[hold]
	vendor   *vendorMock // stands before the old cluster, or is nil
	// losesAppends breaks each connection on which the service sends the record with the key doomed record.
	losesAppends atomic.Bool
}

type cluster struct {
	*testcluster.Cluster
	f        *fixture
	cl       *client.Client
	producer *kgo.Client
	sent     atomic.Int64 // the bytes of its responses to the service
}

func inBubble(t *testing.T, oldNodes int, test func(*testing.T, *fixture), config ...string) {
	t.Parallel()
	aloneInBubble(t, oldNodes, test, config...)
}

// aloneInBubble is inBubble for a test that sets variables of the process.
func aloneInBubble(t *testing.T, oldNodes int, test func(*testing.T, *fixture), config ...string) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, ctx: t.Context(), memory: budget.New(64 << 20)}
		config = append(config, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
			"share.coordinator.state.topic.num.partitions=1")
		f.old, f.new = f.startCluster(11, oldNodes, config), f.startCluster(1, 1, config)

		f.store = mirrors.Open(f.new.cl)
		t.Cleanup(f.store.Close)
		t.Cleanup(func() {
			if t.Failed() {
				t.Log("the service said:\n", f.log.String())
			}
		})

		test(t, f)
	})
}

func (f *fixture) startCluster(first int32, nodes int, config []string) *cluster {
	c := &cluster{Cluster: testcluster.New(f.t, 0), f: f}
	var servers []string
	for i := range int32(nodes) {
		servers = append(servers, fmt.Sprintf("node%d:9093", first+i))
	}
	for i := range int32(nodes) {
		c.Add(first+i, append(slices.Clone(config), "controller.quorum.bootstrap.servers="+strings.Join(servers, ","))...)
	}
	c.Start()

	connection, err := client.NewConfig(c.properties(), nil)
	f.check(err)
	connection.UseDialer(c.Dial)
	c.cl, err = connection.Connect(f.ctx)
	f.check(err)
	f.t.Cleanup(c.cl.Close)

	c.producer = c.Client(f.t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	return c
}

func (c *cluster) properties() map[string]string {
	var brokers []string
	for _, id := range slices.Sorted(maps.Keys(c.Nodes)) {
		brokers = append(brokers, c.Nodes[id].Addr)
	}
	return map[string]string{"bootstrap.servers": strings.Join(brokers, ",")}
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// instance is a running Service.
type instance struct {
	*Service
	metrics *prometheus.Registry
	stop    func()

	mu    sync.Mutex
	conns []net.Conn
	dead  bool
}

func (f *fixture) start() *instance { return f.startIn(f.new) }

func (f *fixture) startIn(home *cluster) *instance {
	s := &instance{metrics: prometheus.NewRegistry()}
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		in := f.new
		if len(addr) > len("node1:9092") {
			in = f.old
		}
		conn, err := in.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		if in == f.old && f.vendor != nil {
			conn = f.vendor.serve(conn)
		}

		s.mu.Lock()
		defer s.mu.Unlock()
		if s.dead {
			return nil, errors.Join(net.ErrClosed, conn.Close())
		}
		s.conns = append(s.conns, conn)
		return heldConn{lossy{conn, f}, in}, nil
	}

	var err error
	env := service.Env{Client: home.properties(), Dial: dial, Logger: slog.New(&f.log), Metrics: s.metrics, Memory: f.memory}
	s.Service, err = New(Options{}, env)
	f.check(err)

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	s.stop = func() {
		cancel()
		running.Wait()
	}
	f.t.Cleanup(s.stop)
	return s
}

type lossy struct {
	net.Conn
	f *fixture
}

func (c lossy) Write(p []byte) (int, error) {
	if c.f.losesAppends.Load() && bytes.Contains(p, []byte("doomed record")) {
		return 0, errors.Join(net.ErrClosed, c.Close())
	}
	return c.Conn.Write(p)
}

func (s *instance) kill() {
	s.mu.Lock()
	s.dead = true
	for _, conn := range s.conns {
		_ = conn.Close()
	}
	s.mu.Unlock()
	s.stop()
}

// definition describes a plain mirror, unless more says otherwise.
func (f *fixture) definition(more ...string) *mirrors.Definition {
	values := f.old.properties()
	values[mirrors.KeyStandby] = "false"
	for _, pair := range more {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = value
	}

	d, err := mirrors.Parse(name, values)
	f.check(err)
	return d
}

func (f *fixture) create(more ...string) {
	f.t.Helper()
	_, err := f.store.Create(f.ctx, f.definition(more...))
	f.check(err)
}

func (f *fixture) describe() *mirrors.Description {
	f.t.Helper()
	d, err := f.store.Describe(f.ctx, name)
	f.check(err)
	return d
}

// await waits for a description, and shows the last one if it never comes.
func (f *fixture) await(what string, holds func(*mirrors.Description) bool) *mirrors.Description {
	f.t.Helper()
	for deadline := time.Now().Add(2 * testcluster.Patience); ; time.Sleep(100 * time.Millisecond) {
		d := f.describe()
		if holds(d) {
			return d
		}
		if time.Now().After(deadline) {
			f.t.Fatalf("never: %s\n%+v", what, *d)
		}
	}
}

// caughtUp waits for a status from after the call that shows no lag.
func (f *fixture) caughtUp() *mirrors.Description {
	f.t.Helper()
	since := time.Now()
	return f.await("no lag", func(d *mirrors.Description) bool {
		return d.State == mirrors.StateCopying && d.Checked.After(since) && d.Offsets != nil && *d.Offsets == 0
	})
}

func (f *fixture) awaitGroup(group, state string) {
	f.t.Helper()
	since := time.Now()
	f.await("group "+group+" is "+state, func(d *mirrors.Description) bool {
		is := func(g mirrors.GroupDescription) bool { return g.Name == group && g.State == state }
		return slices.ContainsFunc(d.Groups, is) && d.Checked.After(since.Add(time.Second))
	})
}

func (f *fixture) awaitProblem(part string) *mirrors.Description {
	f.t.Helper()
	return f.await("a problem: "+part, func(d *mirrors.Description) bool {
		return slices.ContainsFunc(d.Problems(), func(n mirrors.Note) bool { return strings.Contains(n.What, part) })
	})
}

func (f *fixture) try(step mirrors.Step, names ...string) ([]mirrors.TopicDescription, error) {
	ctx, cancel := context.WithTimeout(f.ctx, testcluster.Patience)
	defer cancel()

	topics, err := f.store.Begin(ctx, name, step, names)
	if err != nil {
		return nil, err
	}
	return f.store.Await(ctx, name, step, topics, nil)
}

func (f *fixture) take(step mirrors.Step, names ...string) []mirrors.TopicDescription {
	f.t.Helper()
	topics, err := f.try(step, names...)
	if err != nil || len(topics) == 0 {
		f.t.Fatalf("%s: %v\n%+v", step.Verb, err, topics)
	}
	return topics
}

func (c *cluster) write(topic string, partition int32, values ...string) error {
	records := client.Map(values, func(v string) *kgo.Record {
		key, value, _ := strings.Cut(v, "=")
		r := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key), Value: []byte(value)}
		if value == "null" {
			r.Value = nil
		}
		r.Headers = []kgo.RecordHeader{{Key: "h", Value: []byte(key)}}
		return r
	})
	return c.producer.ProduceSync(c.f.ctx, records...).FirstErr()
}

func (c *cluster) mustWrite(topic string, partition int32, values ...string) {
	c.f.t.Helper()
	c.f.check(c.write(topic, partition, values...))
}

// begin leaves a transaction with some records open.
func (c *cluster) begin(id, topic string, values ...string) (end func(commit bool)) {
	cl := c.Client(c.f.t, kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	c.f.check(cl.BeginTransaction())
	for _, v := range values {
		c.f.check(cl.ProduceSync(c.f.ctx, &kgo.Record{Topic: topic, Key: []byte(v), Value: []byte(v)}).FirstErr())
	}

	return func(commit bool) {
		c.f.check(cl.EndTransaction(c.f.ctx, kgo.TransactionEndTry(commit)))
		cl.Close()
	}
}

type entry struct {
	offset int64
	text   string
}

// read returns the records of a partition that a consumer gets now.
func (c *cluster) read(topic string, partition int32, committed bool) (entries []entry) {
	c.f.t.Helper()
	level, list := kgo.ReadUncommitted(), c.cl.Admin.ListEndOffsets
	if committed {
		level, list = kgo.ReadCommitted(), c.cl.Admin.ListCommittedOffsets
	}

	ends, err := list(c.f.ctx, topic)
	c.f.check(err)
	end, _ := ends.Lookup(topic, partition)

	cl := c.Client(c.f.t, kgo.FetchIsolationLevel(level), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	defer cl.Close()

	for {
		ctx, cancel := context.WithTimeout(c.f.ctx, time.Second)
		records := cl.PollFetches(ctx).Records()
		cancel()

		for _, r := range records {
			if r.Offset < end.Offset {
				entries = append(entries, entry{r.Offset,
					fmt.Sprintf("%s=%s %v at %d", r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli())})
			}
		}
		if len(records) == 0 {
			return entries
		}
	}
}

func texts(entries []entry) []string {
	return client.Map(entries, func(e entry) string { return e.text })
}

// same checks that both clusters have the same records at the same offsets, and returns how many are committed.
func (f *fixture) same(topic string, partitions int32) (count int) {
	f.t.Helper()
	for p := range partitions {
		for _, committed := range []bool{false, true} {
			want, got := f.old.read(topic, p, committed), f.new.read(topic, p, committed)
			if !slices.Equal(want, got) {
				f.t.Fatalf("%s/%d, committed %t: the old cluster has\n%v\nand the new one\n%v", topic, p, committed, want, got)
			}
			if committed {
				count += len(want)
			}
		}
	}
	return count
}

func (c *cluster) commit(group, topic string, offset int64) {
	c.f.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: 0, Metadata: "of " + group})
	c.f.check(c.cl.Admin.CommitAllOffsets(c.f.ctx, group, offsets))
}

// offset returns a group's offset in partition 0, or -1.
func (c *cluster) offset(group, topic string) int64 {
	c.f.t.Helper()
	fetched, err := c.cl.Admin.FetchOffsets(c.f.ctx, group)
	if !errors.Is(err, kerr.GroupIDNotFound) {
		c.f.check(err)
	}

	if o, ok := fetched.Lookup(topic, 0); ok {
		return o.At
	}
	return -1
}

func (c *cluster) trim(topic string, offset int64) {
	c.f.t.Helper()
	results, err := c.cl.Admin.DeleteRecords(c.f.ctx, at(topic, offset))
	c.f.check(errors.Join(err, results.Error()))
}

// likeKafka hides the feature, so that the cluster seems unable to keep offsets.
func (c *cluster) likeKafka() { c.Levels.Set(mirroring.Feature, 0) }

func numbered(prefix string, n int) (values []string) {
	for i := range n {
		values = append(values, fmt.Sprintf("%s%d=%d", prefix, i, i))
	}
	return values
}

// at returns an offset in partition 0.
func at(topic string, offset int64) (offsets kadm.Offsets) {
	offsets.Add(kadm.Offset{Topic: topic, At: offset})
	return offsets
}
