package streams_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/testing/testcluster"
	"github.com/klamm/klamm/streams"
)

// bubble is a cluster and an application in a synctest bubble. Node 1 has all topics except those that a test moves.
type bubble struct {
	*testing.T
	cluster *testcluster.Cluster
	admin   *kadm.Client
	config  streams.Config
	log     *testcluster.Log
	app     *streams.App
	ended   chan error
	output  *kgo.Client
	got     map[string]int
	cutOff  atomic.Bool // the application can only connect to node 1
}

func inBubble(t *testing.T, test func(*bubble), settings ...string) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 1, append(settings, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")...)
		c.CreateTopic(t, "in", 2, 1, "unclean.leader.election.enable=true", "min.insync.replicas=1")
		c.CreateTopic(t, "out", 1, 1, "retention.ms=-1")

		b := &bubble{T: t, cluster: c, admin: kadm.NewClient(c.Client(t)), log: &testcluster.Log{}, got: map[string]int{}}
		b.output = c.Client(t, kgo.ConsumeTopics("out"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		b.config = streams.Config{
			ApplicationID: "app",
			Brokers:       []string{c.Nodes[1].Addr},
			Dial:          b.dial,
			StateDir:      t.TempDir(),
			MemoryBytes:   8 << 20,
			Logger:        slog.New(b.log),
			Registerer:    prometheus.NewRegistry(),
		}
		test(b)
	})
}

func (b *bubble) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatalf("%v\n%s", err, b.log)
	}
}

func (b *bubble) start(builder *streams.Builder) {
	var err error
	b.app, err = streams.New(builder, b.config)
	b.must(err)

	app, ended := b.app, make(chan error, 1)
	b.ended = ended
	go func() {
		ended <- app.Run(b.Context())
		close(ended)
	}()
	b.Cleanup(func() { <-ended })
}

func (b *bubble) startCopying() {
	builder := streams.NewBuilder()
	streams.From[string, string](builder, "in").To("out")
	b.start(builder)
}

// write uses each value as its own key.
func (b *bubble) write(topic string, partition int32, values ...string) {
	b.Helper()
	cl := b.cluster.Client(b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer cl.Close()

	for _, v := range values {
		r := &kgo.Record{Topic: topic, Partition: partition, Key: []byte(v), Value: []byte(v)}
		b.must(cl.ProduceSync(b.Context(), r).FirstErr())
	}
}

// expect waits until the output has each value once.
func (b *bubble) expect(values ...string) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), patience)
	defer cancel()

	for _, v := range values {
		for b.got[v] == 0 && ctx.Err() == nil {
			b.output.PollFetches(ctx).EachRecord(func(r *kgo.Record) { b.got[string(r.Value)]++ })
		}
		if b.got[v] != 1 {
			b.must(fmt.Errorf("the output is %v, and should have %s once", b.got, v))
		}
	}
}

func (b *bubble) expectEvent(event, metric string) {
	b.Helper()
	if !strings.Contains(b.log.String(), event) || counter(b.T, b.config, "klamm_streams_"+metric) < 1 {
		b.must(fmt.Errorf("%s was not logged, or not counted in %s", event, metric))
	}
}

// moveInput puts both partitions of the input on some nodes.
func (b *bubble) moveInput(nodes ...int32) {
	for _, id := range nodes {
		b.cluster.Add(id, "process.roles=broker", "controller.quorum.bootstrap.servers=node1:9093")
	}
	b.cluster.Start()
	b.move("in", 2, nodes...)
}

func (b *bubble) move(topic string, partitions int32, nodes ...int32) {
	var move kadm.AlterPartitionAssignmentsReq
	for p := range partitions {
		move.Assign(topic, p, nodes)
	}
	_, err := b.admin.AlterPartitionAssignments(b.Context(), move)
	b.must(err)

	b.cluster.Until(b, topic+" has moved", func(ctx context.Context) bool {
		topics, err := b.admin.ListTopics(ctx, topic)
		elsewhere := func(p kadm.PartitionDetail) bool { return !slices.Equal(p.Replicas, nodes) }
		return err == nil && !slices.ContainsFunc(topics[topic].Partitions.Sorted(), elsewhere)
	})
}

func (b *bubble) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if b.cutOff.Load() && addr != b.config.Brokers[0] {
		return nil, net.ErrClosed
	}

	return b.cluster.Dial(ctx, network, addr)
}

func TestARecreatedInputEndsTheApplication(t *testing.T) {
	// After a few seconds, the group has taken the tasks away, and no cursor is left to notice.
	for _, absence := range []time.Duration{0, 8 * time.Second} {
		t.Run(absence.String(), func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				b.startCopying()
				b.write("in", 1, "old")
				b.expect("old")

				_, err := b.admin.DeleteTopic(b.Context(), "in")
				b.must(err)
				time.Sleep(absence)
				b.cluster.CreateTopic(b, "in", 2, 1)

				select {
				case err := <-b.ended:
					if err == nil || !strings.Contains(err.Error(), "topic in: the topic was deleted and created again") {
						b.Errorf("got %v", err)
					}
				case <-time.After(patience):
					b.Errorf("it is still running:\n%s", b.log)
				}
			})
		})
	}
}

func TestATaskReadsTheRecordsThatReplaceLostOnes(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.moveInput(2, 3)
		b.startCopying()
		b.write("in", 0, "kept")
		b.cluster.Stop(3)
		b.write("in", 0, "lost1", "lost2")
		b.expect("kept", "lost1", "lost2")

		b.cluster.Stop(2)
		b.cluster.Until(b, "the tasks show their stall", func(context.Context) bool {
			tasks := b.app.Tasks()
			return len(tasks) == 2 && strings.Contains(tasks[0].Stall, "partition 0 of topic in")
		})
		b.expectEvent("streams_fetch_stalled", "fetch_stalls_total")

		b.cluster.Start(3)
		b.write("in", 0, "x", "y", "z")
		b.write("in", 1, "other")
		b.expect("x", "y", "z", "other", "kept")
		b.expectEvent("streams_offset_reset", "offset_resets_total")

		b.cluster.Until(b, "the stall has ended", func(context.Context) bool { return b.app.Tasks()[0].Stall == "" })
	})
}

func TestAGlobalTableReadsAddedPartitions(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.cluster.CreateTopic(b, "names", 1, 1)
		b.write("names", 0, "a")

		builder := streams.NewBuilder()
		names := streams.FromGlobalTable[string, string](builder, "names")
		keyOf := func(key, _ string) string { return key }
		join := func(_, _, name string) string { return name }
		streams.JoinGlobal(streams.From[string, string](builder, "in"), names, keyOf, join).To("out")
		b.start(builder)
		b.write("in", 0, "a")
		b.expect("a")

		_, err := b.admin.CreatePartitions(b.Context(), 1, "names")
		b.must(err)
		b.write("names", 1, "b")
		time.Sleep(15 * time.Second)

		b.write("in", 1, "b")
		b.expect("b", "a")
		b.expectEvent("grown from 1 to 2 partitions", "restarts_total")
	})
}

func TestAPolicyViolationEndsTheApplication(t *testing.T) {
	c := startCluster(t)
	if _, err := c.broker.Inject(klamm.Fault{API: "Produce", Topic: "word-counts", Error: "POLICY_VIOLATION"}); err != nil {
		t.Fatal(err)
	}
	c.write(10)

	config := c.config()
	app, err := streams.New(wordCount(), config)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()

	if err := app.Run(ctx); !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(err.Error(), "write to topic") {
		t.Errorf("got %v", err)
	}
}

func TestAStoreForgetsRecordsThatItsTopicHasLost(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.moveInput(2, 3)
		b.cluster.CreateTopic(b, "keys", 1, 1)
		b.move("keys", 1, 1)

		builder := streams.NewBuilder()
		table := streams.FromGlobalTable[string, string](builder, "in")
		keyOf := func(key, _ string) string { return key }
		join := func(key, _ string, found *string) string { return fmt.Sprint(key, " ", found != nil) }
		streams.LeftJoinGlobal(streams.From[string, string](builder, "keys"), table, keyOf, join).To("out")

		b.write("in", 0, "kept")
		b.write("in", 1, "other")
		b.cluster.Stop(3)
		b.write("in", 0, "lost")
		b.start(builder)
		b.write("keys", 0, "lost")
		b.expect("lost true")

		// With two records for the lost one, the local copy's offset is in the partition again when the instance restarts.
		b.cluster.Stop(2)
		b.cutOff.Store(true)
		b.cluster.Start(3)
		b.write("in", 0, "x", "y")
		b.cutOff.Store(false)
		time.Sleep(time.Minute)

		b.write("keys", 0, "lost", "x", "kept", "other")
		b.expect("lost false", "x true", "kept true", "other true")
		b.expectEvent("has lost offsets 1 to 1", "restarts_total")
	})
}
