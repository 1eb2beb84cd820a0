package nodes_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/kafka/smallcluster"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// world is a cluster in virtual time, with a client.
type world struct {
	*testcluster.Cluster
	t  *testing.T
	cl *client.Client
}

func inBubble(t *testing.T, size int, test func(*world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := &world{Cluster: testcluster.Start(t, size, balancing.KeyInterval+"=200"), t: t}

		config, err := client.NewConfig(map[string]string{"bootstrap.servers": w.Nodes[1].Addr}, nil)
		w.must(err)
		config.UseDialer(w.Dial)
		w.cl, err = config.Connect(t.Context())
		w.must(err)
		t.Cleanup(w.cl.Close)

		test(w)
	})
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) join(ids ...int32) {
	for _, id := range ids {
		w.Add(id, "controller.quorum.bootstrap.servers=node1:9093", balancing.KeyInterval+"=200")
	}
	w.Start(ids...)
}

func (w *world) set(key, value string) {
	w.t.Helper()
	results, err := w.cl.Admin.AlterBrokerConfigs(w.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}})
	w.must(err)
	w.must(results[0].Err)
}

func (w *world) look() *reassign.State {
	w.t.Helper()
	s, err := reassign.Look(w.t.Context(), w.cl)
	w.must(err)
	return s
}

func (w *world) move(moves ...placement.Move) {
	w.t.Helper()
	if _, fails := reassign.Start(w.t.Context(), w.cl, moves); fails != nil {
		w.t.Fatal(fails)
	}
}

// awaitReplicas waits until each partition of a topic has so many replicas, all in sync.
func (w *world) awaitReplicas(topic string, count int) {
	w.t.Helper()
	w.Until(w.t, fmt.Sprintf("%s has %d replicas", topic, count), func(context.Context) bool {
		differs := func(p kadm.PartitionDetail) bool { return len(p.Replicas) != count || len(p.ISR) != count }
		partitions := w.look().Topics[topic].Partitions.Sorted()
		return len(partitions) > 0 && !slices.ContainsFunc(partitions, differs)
	})
}

// awaitShortage waits until health says that about missing replicas. The status is empty for nothing.
func (w *world) awaitShortage(status, detail string) {
	w.t.Helper()
	w.Until(w.t, "the check of missing replicas is "+status, func(ctx context.Context) bool {
		var found health.Result
		report, _ := health.Check(ctx, w.cl, health.Options{})
		for _, r := range report {
			if r.Check == health.MissingReplicas {
				found = r
			}
		}
		return report != nil && string(found.Status) == status && strings.Contains(found.Detail, detail)
	})
}

func (w *world) write(topic string, bytes int) {
	w.t.Helper()
	producer := w.Client(w.t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	w.must(producer.ProduceSync(w.t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, bytes)}).FirstErr())
}

// drain makes the moves of a drain itself, as the command does with options.
func (w *world) drain(id int32, o nodes.DrainOptions, rate int64) {
	w.t.Helper()
	ctx := w.t.Context()
	d, err := nodes.PlanDrain(w.look(), id, o)
	w.must(err)
	w.must(d.Prepare(ctx, w.cl, func(string) {}))

	_, fails, err := reassign.Begin(ctx, w.cl, d.Moves, rate)
	if err != nil || fails != nil {
		w.t.Fatal(err, fails)
	}
	w.must(d.KeepEmpty(ctx, w.cl))
}

// wantWarnings checks how each warning of a drain begins.
func (w *world) wantWarnings(id int32, o nodes.DrainOptions, want ...string) {
	w.t.Helper()
	d, err := nodes.PlanDrain(w.look(), id, o)
	w.must(err)

	if got := d.Warnings(w.t.Context(), w.cl); !slices.EqualFunc(got, want, strings.HasPrefix) {
		w.t.Errorf("the warnings are %q, want %q", got, want)
	}
}

func (w *world) undrain(id int32) {
	w.t.Helper()
	w.must(nodes.Undrain(w.t.Context(), w.cl, w.look(), id, func(string) {}))
}

func TestTopicsGetTheirReplicasAsTheClusterGrowsUnlessTheirNumberWasChosen(t *testing.T) {
	inBubble(t, 1, func(w *world) {
		ctx := w.t.Context()
		w.CreateTopic(w.t, "default", 3, -1)
		w.CreateTopic(w.t, "chosen", 3, 1)
		w.CreateTopic(w.t, "lowered", 1, -1)
		w.must(smallcluster.CreateTopic(ctx, w.cl.Client, 1, 3, nil, "service"))
		_, err := w.cl.Admin.CreatePartitions(ctx, 3, "default")
		w.must(err)
		w.write("default", 1)

		// The wish survives a restart, and health tells the truth while the balancer is paused.
		w.set(balancing.KeyEnable, "false")
		w.Stop(1)
		w.Start(1)
		w.join(2, 3)
		w.awaitShortage("warning", "8 partitions have fewer replicas than wanted")

		w.move(placement.Move{Topic: "lowered", To: []int32{1, 2}})
		w.set(balancing.KeyEnable, "true")
		w.awaitReplicas("default", 3)
		w.awaitReplicas("service", 3)
		w.awaitShortage("", "")
		w.awaitReplicas("chosen", 1)
		w.awaitReplicas("lowered", 2)

		leaders := map[int32]bool{}
		for _, p := range w.look().Topics["default"].Partitions {
			leaders[p.Replicas[0]] = true
		}
		if len(leaders) < 2 {
			w.t.Errorf("only %v lead", leaders)
		}
	})
}

func TestUndoingADrainBringsBackTheCopiesThatItDropped(t *testing.T) {
	inBubble(t, 3, func(w *world) {
		w.CreateTopic(w.t, "orders", 3, 3)
		w.CreateTopic(w.t, "pairs", 3, 2)
		w.write("orders", 1)

		w.wantWarnings(3, nodes.DrainOptions{FewerReplicas: true},
			"3 partitions lose a replica: orders/0, orders/1 and orders/2; the balancer brings it back",
			"3 partitions are left with no more replicas than min.insync.replicas")

		w.drain(3, nodes.DrainOptions{FewerReplicas: true}, 0)
		w.awaitReplicas("orders", 2)
		w.awaitShortage("warning", "one more failure stops writes to 3")

		w.set(balancing.KeyEnable, "false")
		w.undrain(3)
		w.awaitShortage("bad", "one more failure stops writes to 3")

		w.set(balancing.KeyEnable, "true")
		w.awaitReplicas("orders", 3)
		w.awaitReplicas("pairs", 2)
		w.awaitShortage("", "")

		w.Kill(2)
		w.write("orders", 1)
	})
}

func TestUndoingADrainCancelsItsMovesAndRemovesTheirLimits(t *testing.T) {
	inBubble(t, 3, func(w *world) {
		w.set(balancing.KeyEnable, "false")
		w.CreateTopic(w.t, "orders", 1, 2)
		for range 20 {
			w.write("orders", 500_000)
		}

		before := w.look().Partitions[0].Replicas
		w.drain(before[1], nodes.DrainOptions{Throttled: true}, 1024)
		w.Until(w.t, "it moves", func(context.Context) bool { return len(w.look().Moving) == 1 })

		cluster, err := health.Describe(w.t.Context(), w.cl, true)
		w.must(err)
		cluster.AskMoves(w.t.Context(), w.cl)
		if all := cluster.Nodes(nil); slices.ContainsFunc(all, func(n health.Node) bool { return n.OutOfSync > 0 }) {
			w.t.Errorf("the target of a move counts as out of sync: %+v", all)
		}
		if limits, err := reassign.Limits(w.t.Context(), w.cl, before); err != nil || len(limits) != 2 || limits[0].Rate != 1024 {
			w.t.Errorf("the limits are %v: %v", limits, err)
		}

		w.undrain(before[1])
		w.awaitReplicas("orders", 2)
		if after := w.look().Partitions[0].Replicas; !slices.Equal(after, before) {
			w.t.Errorf("the replicas are %v instead of %v", after, before)
		}

		limits, err := reassign.Unthrottle(w.t.Context(), w.cl, []int32{1, 2, 3}, []string{"orders"})
		if err != nil || limits > 0 {
			w.t.Errorf("%d limits are left: %v", limits, err)
		}
	})
}

func TestNothingIsPromisedForTheReplicasOfADeadNodeThatCannotMove(t *testing.T) {
	inBubble(t, 3, func(w *world) {
		w.CreateTopic(w.t, "logs", 1, 1)
		w.move(placement.Move{Topic: "logs", To: []int32{3}})
		w.Until(w.t, "logs is on node 3", func(context.Context) bool {
			return slices.Equal(w.look().Topics["logs"].Partitions[0].Replicas, []int32{3})
		})
		w.Kill(3)

		w.Until(w.t, "health warns of the stranded replica", func(ctx context.Context) bool {
			findings, _ := health.Diagnose(ctx, w.cl, health.Options{})
			return slices.ContainsFunc(findings, func(f health.Finding) bool {
				return f.Check == health.Balancer && f.Status == health.StatusWarning && f.Cause == health.Brokers &&
					strings.Contains(f.Detail, "of node 3 cannot be rebuilt, because there is no leader")
			})
		})
		w.wantWarnings(3, nodes.DrainOptions{}, "1 partition has no leader to copy from")
	})
}
