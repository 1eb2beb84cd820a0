package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

const (
	topicName  = "t"
	partitions = 3
	// timeout is the Fetcher's, and is given to the Reader.
	timeout = 5 * time.Second
)

// world is a cluster in a bubble, and what a reader has got from its topic. Node 1 is the controller, and nodes 2 and 3 have
// the replicas.
type world struct {
	*testing.T
	cluster *testcluster.Cluster
	writer  *kgo.Client
	admin   *kadm.Client

	// The reader's link.
	rack string
	down atomic.Bool
	rate atomic.Int64 // in bytes per second, or 0

	poll   func() // reads for a moment
	seek   func(partition int32, offset int64)
	values [partitions][]string
	ended  [partitions]error

	mu     sync.Mutex // guards stalls
	stalls []error
}

// withBothReaders runs a test with a Fetcher and with a Reader.
func withBothReaders(t *testing.T, test func(*world)) {
	t.Parallel()
	for name, start := range map[string]func(*world, *kgo.Client){"Fetcher": startFetcher, "Reader": startReader} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				start(w, w.cluster.Client(t, kgo.Dialer(w.dial), kgo.RequestTimeoutOverhead(timeout)))
				test(w)
			})
		})
	}
}

func newWorld(t *testing.T) *world {
	c := testcluster.New(t, 1)
	for _, id := range []int32{2, 3} {
		c.Add(id, "process.roles=broker", "controller.quorum.bootstrap.servers=node1:9093")
	}
	c.Start()

	w := &world{T: t, cluster: c, admin: kadm.NewClient(c.Client(t))}
	w.createTopic()
	return w
}

func (w *world) createTopic() {
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic = topicName
	topic.NumPartitions = -1
	topic.ReplicationFactor = -1
	topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "unclean.leader.election.enable", Value: new("true")},
		{Name: "min.insync.replicas", Value: new("1")},
	}
	for p := range int32(partitions) {
		replicas := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{2 + p%2, 3 - p%2}}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, replicas)
	}

	w.writer = w.cluster.Client(w, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = append(q.Topics, topic)
	resp, err := q.RequestWith(w.Context(), w.writer)
	w.must(err)
	w.must(kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	w.cluster.InSync(w, topicName)
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// write gives each value a batch of its own.
func (w *world) write(partition int32, values ...string) {
	w.Helper()
	for _, value := range values {
		r := &kgo.Record{Topic: topicName, Partition: partition, Value: []byte(value)}
		w.must(w.writer.ProduceSync(w.Context(), r).FirstErr())
	}
}

func (w *world) writeAll(values ...string) {
	w.Helper()
	for p := range int32(partitions) {
		w.write(p, values...)
	}
}

// until reads until a condition holds. The limit is in the bubble's time.
func (w *world) until(what string, holds func() bool) {
	w.Helper()
	for began := time.Now(); !holds(); w.poll() {
		if time.Since(began) > 10*time.Minute {
			w.Fatalf("waited in vain until %s; values: %.10q; errors: %v; stalls: %v", what, w.values, w.ended, w.reported())
		}
	}
}

func (w *world) expect(partition int32, values ...string) {
	w.Helper()
	what := fmt.Sprintf("partition %d has %.10q", partition, values)
	w.until(what, func() bool { return slices.Equal(w.values[partition], values) })
	w.must(w.ended[partition])
}

func (w *world) expectAll(values ...string) {
	w.Helper()
	for p := range int32(partitions) {
		w.expect(p, values...)
	}
}

// awaitEnd returns the error that ends a partition.
func (w *world) awaitEnd(partition int32) error {
	w.Helper()
	w.until(fmt.Sprintf("partition %d ends", partition), func() bool { return w.ended[partition] != nil })
	return w.ended[partition]
}

func (w *world) report(stall error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stalls = append(w.stalls, stall)
}

func (w *world) reported() []error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.stalls)
}

func (w *world) take(partition int32, batch fetch.Batch) {
	for _, r := range batch.Records {
		w.values[partition] = append(w.values[partition], string(r.Value))
	}
}

// reopen starts again at an offset of each partition, and reads for a while.
func (w *world) reopen(offsets ...int64) {
	for p, offset := range offsets {
		w.seek(int32(p), offset)
	}

	for began := time.Now(); time.Since(began) < 2*time.Second; {
		w.poll()
	}
}

// unseen runs f while the reader is cut off.
func (w *world) unseen(f func()) {
	w.down.Store(true)
	time.Sleep(time.Second) // for the fetches that wait at a broker
	f()
	w.down.Store(false)
}

func describe(ctx context.Context, cl *kgo.Client) (*kmsg.MetadataResponseTopic, error) {
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: new(topicName)}}
	resp, err := q.RequestWith(ctx, cl)
	if err != nil {
		return nil, err
	}

	return &resp.Topics[0], kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

func startFetcher(w *world, cl *kgo.Client) {
	topic, err := describe(w.Context(), cl)
	w.must(err)

	f := fetch.New(cl, fetch.Options{PartitionBytes: 1 << 20, MemoryBytes: 16 << 20, OnStall: w.report, Rack: w.rack})
	var running sync.WaitGroup
	running.Go(func() { f.Run(w.Context()) })
	w.Cleanup(running.Wait)

	known := fetch.Topic{Name: topicName, ID: topic.TopicID, Partitions: partitions}
	ready := make(chan struct{}, 1)
	var cursors []*fetch.Cursor
	for p := range int32(partitions) {
		cursors = append(cursors, f.Open(known, p, 0, ready))
	}

	w.seek = func(p int32, offset int64) {
		cursors[p].Close()
		cursors[p] = f.Open(known, p, offset, ready)
	}
	w.poll = func() {
		select {
		case <-ready:
		case <-time.After(time.Second):
		}

		for p, c := range cursors {
			batch := c.Take(1000)
			w.take(int32(p), batch)
			w.ended[p] = batch.Err
		}
	}
}

func startReader(w *world, cl *kgo.Client) {
	r := fetch.NewReader(timeout)
	read := func(p int32) error {
		topic, err := describe(w.Context(), cl)
		if err != nil {
			return err
		}
		if err := r.Update(topic); err != nil {
			return err
		}

		return r.Fetch(w.Context(), cl, []int32{p}, 0, w.take)
	}
	w.must(read(0))

	w.seek = r.Seek
	w.poll = func() {
		time.Sleep(100 * time.Millisecond)
		for p := range int32(partitions) {
			err := read(p)
			switch {
			case errors.Is(err, fetch.ErrRecreated), as[*fetch.GrownError](err) != nil,
				as[*fetch.TrimmedError](err) != nil, as[*fetch.TruncatedError](err) != nil:
				w.ended[p] = err
			case err != nil:
				w.report(err)
			}
		}
	}
}

func as[E error](err error) E {
	found, _ := errors.AsType[E](err)
	return found
}

func (w *world) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := w.cluster.Dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}

	return readerConn{conn, w}, nil
}

// readerConn is as slow as the world says, or broken.
type readerConn struct {
	net.Conn
	w *world
}

func (c readerConn) Write(p []byte) (int, error) {
	if c.w.down.Load() {
		return 0, net.ErrClosed
	}

	return c.Conn.Write(p)
}

func (c readerConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 4<<10)])
	if rate := c.w.rate.Load(); rate > 0 {
		backoff.Sleep(c.w.Context(), time.Duration(n)*time.Second/time.Duration(rate)) // the bubble ends with the test
	}

	return n, err
}
