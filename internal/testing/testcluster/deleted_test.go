package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// restoreTopic brings a deleted topic back, as klamm topic restore does.
func restoreTopic(t *testing.T, c *testcluster.Cluster, from, name string) {
	t.Helper()
	client := c.Client(t)
	c.Until(t, from+" is restored", func(ctx context.Context) bool {
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic = name
		topic.UnknownTags.Set(tagged.RestoreFrom, []byte(from))
		q := kmsg.NewPtrCreateTopicsRequest()
		q.TimeoutMillis, q.Topics = 5000, append(q.Topics, topic)
		a, err := q.RequestWith(ctx, client)
		if err != nil || len(a.Topics) != 1 {
			return false
		}
		err = kerr.ErrorForCode(a.Topics[0].ErrorCode)
		return err == nil || errors.Is(err, kerr.TopicAlreadyExists) // the response to an earlier attempt was lost
	})
}

// A topic is deleted while producers write to it, a transaction is open and a node is dead. Another topic gets its name. Restored under
// a new name, it has everything that was acknowledged, and the offsets of its consumers.
func TestADeletedTopicIsRestoredWithRecordsAndOffsets(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			c := testcluster.Start(t, nodes)
			c.CreateTopic(t, "orders", 3, int16(nodes), "retention.ms=7200000")
			ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
			defer cancel()
			admin := kadm.NewClient(c.Client(t))
			open := c.Client(t, kgo.TransactionalID("open"), kgo.DefaultProduceTopic("orders"))
			if err := open.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			if err := open.ProduceSync(ctx, kgo.StringRecord("never committed")).FirstErr(); err != nil {
				t.Fatal(err)
			}
			committed := kadm.Offsets{}
			for p := range int32(3) {
				committed.Add(kadm.Offset{Topic: "orders", Partition: p, At: 5 + int64(p), LeaderEpoch: -1})
			}
			if _, err := admin.CommitOffsets(ctx, "billing", committed); err != nil {
				t.Fatal(err)
			}

			var acked []string
			enough, ended := make(chan struct{}), make(chan struct{})
			producer := c.Client(t, kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
			go func() {
				defer close(ended)
				for i := 0; ; i++ {
					if producer.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i))).FirstErr() != nil {
						return
					}
					if acked = append(acked, fmt.Sprint(i)); i == 200 {
						close(enough)
					}
				}
			}()
			select {
			case <-enough:
			case <-ended:
				t.Fatal("the producer failed too early")
			}
			dead := c.Leader(t, "orders", 0)
			if nodes > 1 {
				c.Kill(dead)
			}
			c.Until(t, "the topic is deleted", func(ctx context.Context) bool {
				r, err := admin.DeleteTopic(ctx, "orders")
				return err == nil && (r.Err == nil || errors.Is(r.Err, kerr.UnknownTopicOrPartition))
			})
			producer.Close() // it would try for ever
			<-ended
			c.CreateTopic(t, "orders", 1, 1)
			restoreTopic(t, c, "orders", "restored")
			if nodes > 1 {
				c.Start(dead)
			}
			c.InSync(t, "restored")
			verify(t, c, "restored", acked)
			committedValues := c.Client(t, kgo.ConsumeTopics("restored"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			for n := 0; n < len(acked) && ctx.Err() == nil; {
				committedValues.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
					if n++; string(r.Value) == "never committed" {
						t.Error("a record of the open transaction is committed")
					}
				})
			}
			if ctx.Err() != nil {
				t.Error("the open transaction holds readers up")
			}
			c.Until(t, "the restored topic has the group's offsets, and the new one has none", func(ctx context.Context) bool {
				offsets, err := admin.FetchOffsets(ctx, "billing")
				for p := range int32(3) {
					o, ok := offsets.Lookup("restored", p)
					_, other := offsets.Lookup("orders", p)
					if err != nil || !ok || o.At != 5+int64(p) || other {
						return false
					}
				}
				return true
			})
			configs, err := admin.DescribeTopicConfigs(ctx, "restored")
			if err != nil || len(configs) != 1 {
				t.Fatal(err)
			}
			for _, kv := range configs[0].Configs {
				if kv.Key == "retention.ms" && kv.MaybeValue() != "7200000" {
					t.Errorf("retention.ms is %s", kv.MaybeValue())
				}
			}
		})
	}
}

// A marker ends all open records of its producer, so those from before the deletion have to get their own first.
func TestAProducersNextTransactionDoesNotDecideForARestoredTopic(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	admin := kadm.NewClient(c.Client(t))

	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}

	for i, versions := range []*kversion.Versions{kversion.Stable(), kversion.V3_9_0()} {
		for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			topic := fmt.Sprintf("orders-%d-%t", i, commit)
			c.CreateTopic(t, topic, 1, 3)
			write := func(value string) *kgo.Client {
				cl := c.Client(t, kgo.TransactionalID(topic), kgo.DefaultProduceTopic(topic), kgo.MaxVersions(versions))
				check(cl.BeginTransaction(), cl.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
				return cl
			}

			before := write("before")
			_, err := admin.DeleteTopic(ctx, topic)
			check(err, before.EndTransaction(ctx, commit))
			c.Until(t, "the transaction is complete", func(ctx context.Context) bool {
				ending, err := admin.ListTransactions(ctx, nil, []string{"PrepareCommit", "PrepareAbort"})
				return err == nil && len(ending) == 0
			})

			// After a restart, the replicas are compared first. So the watchdog finds no leader when the topic is restored.
			c.KillAll()
			c.Start()
			restoreTopic(t, c, topic, topic)
			check(write("next").EndTransaction(ctx, !commit))
			check(write("last").EndTransaction(ctx, kgo.TryCommit))

			var got []string
			reader := c.Client(t, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			for !slices.Contains(got, "last") && ctx.Err() == nil {
				reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
			}

			want := []string{"next", "last"}
			if commit {
				want[0] = "before"
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s has %q, want %q", topic, got, want)
			}
		}
	}
}

// The other partitions of a transaction have its outcome, so the restored ones must get the same.
func TestATransactionEndsInARestoredTopicAsItsProducerDecided(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "orders", 1, 3)
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()

	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	write := func(value string) *kgo.Client {
		producer := c.Client(t, kgo.TransactionalID(value), kgo.DefaultProduceTopic("orders"))
		check(producer.BeginTransaction(), producer.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
		return producer
	}
	aborted, meanwhile, afterward := write("aborted"), write("committed meanwhile"), write("committed afterward")

	admin := kadm.NewClient(c.Client(t))
	_, err := admin.DeleteTopic(ctx, "orders")
	check(err, aborted.EndTransaction(ctx, kgo.TryAbort), meanwhile.EndTransaction(ctx, kgo.TryCommit))
	c.Until(t, "both transactions are complete", func(ctx context.Context) bool {
		ending, err := admin.ListTransactions(ctx, nil, []string{"PrepareCommit", "PrepareAbort"})
		return err == nil && len(ending) == 0
	})

	restoreTopic(t, c, "orders", "orders")
	c.InSync(t, "orders")
	check(afterward.EndTransaction(ctx, kgo.TryCommit), write("last").EndTransaction(ctx, kgo.TryCommit))

	var got []string
	reader := c.Client(t, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for !slices.Contains(got, "last") && ctx.Err() == nil {
		reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if want := []string{"committed meanwhile", "committed afterward", "last"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A broker cannot read the logs of a topic when it is restored. The others lead it, until the broker has restarted and can.
func TestARestoredLogThatCannotBeReadIsLedElsewhere(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "t", 3, 3)
	acked, stop := load(t, c, "t")
	more(t, c, acked, 30)
	all := stop()
	admin := kadm.NewClient(c.Client(t))
	if _, err := admin.DeleteTopic(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}
	const victim = 2
	c.Nodes[victim].Disk.Fail(func(op disk.Op, path string) error {
		if op == disk.OpRead && strings.Contains(path, "/t-") {
			return disk.ErrIO
		}
		return nil
	})
	restoreTopic(t, c, "t", "t")
	for n := range int32(3) {
		partition(t, c, "t", n, "the others lead", func(p kadm.PartitionDetail) bool { return p.Leader >= 0 && !slices.Contains(p.ISR, victim) })
	}
	c.Nodes[victim].Disk.Fail(nil)
	c.Stop(victim)
	c.Start(victim)
	c.InSync(t, "t")
	verify(t, c, "t", all)
}

// Records that were deleted do not come back when the leader dies at once.
func TestDeletedRecordsStayDeletedWhenTheLeaderDies(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "t", 1, 3, "min.insync.replicas=2")
	client := c.Client(t, kgo.DefaultProduceTopic("t"))
	for range 10 {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Value: []byte("x")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	adm, old := kadm.NewClient(client), c.Leader(t, "t", 0)
	before := kadm.Offsets{}
	before.AddOffset("t", 0, 7, -1)
	r, err := adm.DeleteRecords(t.Context(), before)
	if err = errors.Join(err, r.Error()); err != nil {
		t.Fatal(err)
	}
	c.Kill(old)
	c.Until(t, "another node leads", func(ctx context.Context) bool {
		starts, err := adm.ListStartOffsets(ctx, "t")
		o, ok := starts.Lookup("t", 0)
		if err != nil || !ok || o.Err != nil {
			return false
		}
		if o.Offset != 7 {
			t.Errorf("the log starts at %d again", o.Offset)
		}
		return true
	})
}

// A share group has processed some records, and others out of turn, when its topic is deleted. It continues there once the topic is restored.
func TestAShareGroupGoesOnWhereItWasInARestoredTopic(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 1)
	c.CreateTopic(t, "jobs", 1, 1)
	const group = "workers"
	configureGroup(t, c, group, "share.auto.offset.reset", "earliest")
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	producer := c.Client(t, kgo.DefaultProduceTopic("jobs"))
	for i := range 6 {
		if err := producer.ProduceSync(ctx, kgo.StringRecord(fmt.Sprint(i))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	// work polls until a member has got n different records. It processes those for which do returns true, and gives back the others.
	work := func(topic string, n int, do func(r *kgo.Record) bool) []string {
		member := c.Client(t, kgo.ConsumeTopics(topic), kgo.ShareGroup(group))
		defer member.Close()
		seen := map[string]bool{}
		for len(seen) < n && ctx.Err() == nil {
			member.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				seen[string(r.Value)] = true
				if do(r) {
					r.Ack(kgo.AckAccept)
				} else {
					r.Ack(kgo.AckRelease)
				}
			})
			_ = member.FlushAcks(ctx)
		}
		return slices.Sorted(maps.Keys(seen))
	}
	work("jobs", 6, func(r *kgo.Record) bool { return r.Offset < 2 || r.Offset == 4 })
	if _, err := kadm.NewClient(c.Client(t)).DeleteTopic(ctx, "jobs"); err != nil {
		t.Fatal(err)
	}
	restoreTopic(t, c, "jobs", "again")
	if got := work("again", 3, func(*kgo.Record) bool { return true }); !slices.Equal(got, []string{"2", "3", "5"}) {
		t.Errorf("the group gets %v, want [2 3 5]", got)
	}
}
