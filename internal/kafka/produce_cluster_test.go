package kafka_test

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/kafka/produce"
)

const (
	writtenPartitions = 3
	batchBytes        = 4 << 10
)

// protocol is a level of transaction.version, or one of the constants.
type protocol int16

const (
	idempotent protocol = -1
	// pipelined is idempotent, with several batches of a partition in flight.
	pipelined protocol = -2
)

func (p protocol) isTransactional() bool { return p > 0 }

var (
	transactional = []protocol{1, 2}
	allProtocols  = []protocol{idempotent, 1, 2}
	// modelProtocols are compared with the model.
	modelProtocols = []protocol{pipelined, idempotent, 1, 2}
)

// cluster is in a bubble, and has the topics a and b.
type cluster struct {
	*testing.T
	protocol protocol
	access   []kgo.Opt
	broker   *klamm.Broker // nil if it has several nodes

	// These are for the next writer.
	maxBatchBytes int
	bufferBytes   int
}

func withEach(t *testing.T, protocols []protocol, test func(*cluster)) {
	t.Parallel()
	for _, p := range protocols {
		t.Run(fmt.Sprint("protocol=", p), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(&cluster{T: t, protocol: p, maxBatchBytes: batchBytes, bufferBytes: 16 * batchBytes})
			})
		})
	}
}

func withBroker(t *testing.T, protocols []protocol, test func(*cluster)) {
	withEach(t, protocols, func(c *cluster) {
		topics := []klamm.Topic{{Name: "a", Partitions: writtenPartitions}, {Name: "b", Partitions: writtenPartitions}}
		broker, err := klamm.Start(context.Background(), klamm.Options{DialerOnly: true, Topics: topics})
		c.must(err)
		c.Cleanup(func() { _ = broker.Close() })

		c.broker = broker
		c.access = []kgo.Opt{kgo.SeedBrokers(broker.Addr()), kgo.Dialer(broker.Dialer())}
		c.setLevel()
		test(c)
	})
}

func (c *cluster) setLevel() {
	if c.protocol != 1 {
		return
	}

	const safeDowngrade = 2
	q := kmsg.NewPtrUpdateFeaturesRequest()
	q.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: "transaction.version", MaxVersionLevel: 1, UpgradeType: safeDowngrade},
	}
	resp, err := q.RequestWith(c.Context(), c.client())
	c.must(err)
	c.must(kerr.ErrorForCode(resp.ErrorCode))
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) inject(f klamm.Fault) (remove func()) {
	remove, err := c.broker.Inject(f)
	c.must(err)
	return remove
}

func (c *cluster) connect(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat(c.access, opts)...)
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := c.connect(opts...)
	c.must(err)
	c.Cleanup(cl.Close)
	return cl
}

func (c *cluster) admin() *kadm.Client { return kadm.NewClient(c.client()) }

func partitionByKey(r *kgo.Record, partitions int32) int32 {
	if r.Key == nil {
		return -1
	}
	return int32(crc32.ChecksumIEEE(r.Key) % uint32(partitions))
}

// writer has the topics a and b.
type writer struct {
	*produce.Writer
	ctx    context.Context
	topics map[string]*produce.Topic
	// told has the timestamp that OnWritten has reported for each place.
	told map[place]int64
}

type place struct {
	topic     string
	partition int32
	offset    int64
}

func (c *cluster) open() *writer { return c.openWith(kgo.NoCompression()) }

func (c *cluster) openWith(codec kgo.CompressionCodec) *writer {
	o := produce.Options{
		Connect: func(opts ...kgo.Opt) (*kgo.Client, error) {
			return c.connect(append(opts, kgo.ProducerBatchCompression(codec))...)
		},
		Timeout:     5 * time.Minute,
		BufferBytes: c.bufferBytes,
		Partitioner: partitionByKey,
	}
	if c.protocol.isTransactional() {
		o.TransactionalID = "id"
	}
	if c.protocol == pipelined {
		o.Bulk = true
		o.BufferBytes *= 4
	}

	opened, err := produce.Open(c.Context(), o)
	c.must(err)
	c.Cleanup(opened.Close)

	w := &writer{Writer: opened, ctx: c.Context(), topics: map[string]*produce.Topic{}, told: map[place]int64{}}
	for _, name := range []string{"a", "b"} {
		w.topics[name] = w.Topic(name, c.maxBatchBytes, func(partition int32, offset int64, timestamps []int64) {
			for i, timestamp := range timestamps {
				w.told[place{name, partition, offset + int64(i)}] = timestamp
			}
		})
	}
	return w
}

// send appends to partition 0.
func (w *writer) send(topic, value string) {
	w.Append(w.ctx, w.topics[topic], &kgo.Record{Value: []byte(value)})
}

// committed reads with the library's consumer.
func (c *cluster) committed(topics ...string) (records []*kgo.Record) {
	ctx, cancel := context.WithTimeout(c.Context(), 20*time.Second)
	defer cancel()

	cl := c.client(kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for ctx.Err() == nil {
		records = append(records, cl.PollFetches(ctx).Records()...)
	}
	return records
}

// expect checks the committed values of topic a.
func (c *cluster) expect(want ...string) {
	c.Helper()
	var got []string
	for _, r := range c.committed("a") {
		got = append(got, string(r.Value))
	}

	if !slices.Equal(got, want) {
		c.Errorf("got %.40q, want %.40q", got, want)
	}
}
