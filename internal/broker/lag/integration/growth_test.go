package integration_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/growth"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// The tests of package grow are here, because it relies on the lag of groups. Their time is virtual.

// grow adds partitions as Klamm's commands do.
func (f fixture) grow(topic string, to int) {
	f.Helper()
	if fail := topics.Grow(f.Context(), f.cl, []kadm.TopicDetail{{Topic: topic}}, to, false)[topic]; fail != nil {
		f.Fatal(fail)
	}
}

// write writes one record with a client of its own, which is gone afterwards.
func (f fixture) write(topic string, partitions ...int32) {
	f.Helper()

	time.Sleep(100 * time.Millisecond) // the client may ask any broker, so all have to know the partitions

	cl := f.connect(kgo.ClientID("once"))
	defer cl.Client.Close()
	for _, partition := range partitions {
		f.must(cl.ProduceSync(f.Context(), &kgo.Record{Topic: topic, Partition: partition}).FirstErr())
	}
}

// statusAfter returns what the partitions of a topic wait for, after some time.
func (f fixture) statusAfter(wait time.Duration, topic string) (s growth.Status) {
	f.Helper()
	time.Sleep(wait)

	all, err := topics.Growths(f.Context(), f.cl, topic)
	f.must(err)
	if len(all) > 0 {
		s = all[0]
	}
	return s
}

func (f fixture) expectHeld(wait time.Duration, topic string, held []int32, awaited string) {
	f.Helper()

	s := f.statusAfter(wait, topic)
	if !slices.Equal(s.Held, held) || held != nil && !strings.Contains(topics.HeldText(s), awaited) {
		f.Fatalf("the status is %+v (%s), want %v held for %q", s, topics.HeldText(s), held, awaited)
	}
}

// visible returns the partitions of t in which a plain consumer gets records.
func (f fixture) visible(options ...kgo.Opt) (partitions []int32) {
	cl := f.cluster.Client(f, append(options, kgo.ConsumeTopics("t"), kgo.ClientID("reader"), testcluster.ShortFetches())...)
	defer cl.Close()

	ctx, cancel := context.WithTimeout(f.Context(), 5*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { partitions = append(partitions, r.Partition) })
	}

	slices.Sort(partitions)
	return slices.Compact(partitions)
}

func (f fixture) expectVisible(want ...int32) {
	f.Helper()
	if got := f.visible(); !slices.Equal(got, want) {
		f.Fatalf("a consumer gets records of the partitions %v, want %v", got, want)
	}
}

func (f fixture) committed(group string) map[int32]int64 {
	f.Helper()

	fetched, err := f.cl.Admin.FetchOffsets(f.Context(), group)
	f.must(err)

	offsets := map[int32]int64{}
	fetched.Each(func(o kadm.OffsetResponse) { offsets[o.Partition] = o.At })
	return offsets
}

// member returns a member of a group that starts at the end, once it has joined.
func (f fixture) member(group string, options ...kgo.Opt) *kgo.Client {
	cl := f.cluster.Client(f, append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.ClientID(group))...)
	f.cluster.Until(f, "the member has joined", func(context.Context) bool {
		_, generation := cl.GroupMetadata()
		return generation > 0
	})
	return cl
}

func TestGroupsThatReadATopicBeginKafkasNewPartitionsAtTheStart(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.commit("stopped", 0, 0)
		members := []*kgo.Client{f.member("classic"), f.member("modern", kgo.ServerSideBalancer())}

		_, err := f.cl.Admin.UpdatePartitions(f.Context(), 4, "t")
		f.must(err)
		f.cluster.InSync(f, "t")
		f.write("t", 3)
		f.expectHeld(time.Second, "t", nil, "")

		if got := fmt.Sprint(f.committed("stopped")); got != "map[0:0 1:0 3:0]" {
			f.Errorf("a group without members has the offsets %s", got)
		}
		for _, member := range members {
			ctx, cancel := context.WithTimeout(f.Context(), 2*growth.RefreshTime)
			if got := member.PollFetches(ctx).Records(); len(got) != 1 {
				f.Errorf("group %s got %d records", member.OptValue(kgo.ConsumerGroup), len(got))
			}
			cancel()
		}

		f.commit("later", 0)
		f.cluster.Stop(1)
		f.cluster.Start(1)
		if got := fmt.Sprint(f.committed("later")); got != "map[0:0]" {
			f.Errorf("a group that began after the growth has the offsets %s", got)
		}
	})
}

func TestANewPartitionOpensWhenActiveGroupsHavePassedTheLineInItsParent(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.write("t", 0, 0, 1, 2)
		f.commit("abandoned", 0, 0, 0)
		f.commit("connect-sink", 1, 1, 0)

		f.grow("t", 6)
		f.expectHeld(2*time.Second, "t", []int32{3, 5}, "group connect-sink, which has no members and a lag of 2")
		f.write("t", 0, 3, 4, 5)
		f.expectVisible(0, 1, 2, 4)
		f.expectSeries("klamm_topic_held_partitions", map[string]float64{"t": 2})

		spans, err := records.Resolve(f.Context(), f.cl, []string{"t"}, []int32{3}, records.Whole(), true)
		f.must(err)
		read := 0
		f.must(records.Read(f.Context(), f.cl, spans, records.ReadOptions{}, func(*kgo.Record) error { read++; return nil }))
		if read != 1 {
			f.Errorf("a search finds %d records in a held partition, want 1", read)
		}

		if fail := topics.Grow(f.Context(), f.cl, []kadm.TopicDetail{{Topic: "t"}}, 12, false)["t"]; fail == nil {
			f.Error("the topic grows again while it holds partitions")
		}

		for _, id := range []int32{1, 2, 3} {
			f.cluster.Kill(id)
			f.cluster.Start(id)
			f.cluster.InSync(f, "t")
		}
		f.expectVisible(0, 1, 2, 4)

		f.commit("connect-sink", 2, 1, 0) // the record after the line does not count
		f.expectHeld(time.Minute, "t", []int32{5}, "a lag of 1")
		f.expectVisible(0, 1, 2, 3, 4)

		report, err := health.Check(f.Context(), f.cl, health.Options{})
		f.must(err)
		isNamed := func(r health.Result) bool {
			return r.Check == health.HeldPartitions && r.Status == health.StatusWarning && strings.Contains(r.Detail, "connect-sink")
		}
		if !slices.ContainsFunc(report, isNamed) {
			f.Errorf("health does not name the group: %+v", report)
		}
		for _, name := range []string{"t", "t:5", "abandoned"} {
			causes, err := explain.Name(f.Context(), f.cl, "", name)
			f.must(err)
			if !strings.Contains(fmt.Sprint(causes), "for group connect-sink") {
				f.Errorf("explain %s does not name the group: %+v", name, causes)
			}
		}

		if fail := topics.OpenPartitions(f.Context(), f.cl, "t"); fail != nil {
			f.Fatal(fail)
		}
		f.expectVisible(0, 1, 2, 3, 4, 5)
	})
}

func TestRetentionWaitsForHeldPartitions(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.cluster.CreateTopic(f, "short", 1, 3, "retention.ms=60000", "segment.ms=60000")
		f.write("short", 0)

		var offsets kadm.Offsets
		offsets.AddOffset("short", 0, 0, -1)
		f.must(f.cl.Admin.CommitAllOffsets(f.Context(), "connect-sink", offsets))

		startAfter := func(wait time.Duration) int64 {
			time.Sleep(wait)
			starts, err := f.cl.Admin.ListStartOffsets(f.Context(), "short")
			f.must(err)
			return starts["short"][1].Offset
		}

		f.grow("short", 2)
		f.write("short", 1)
		if start := startAfter(12 * time.Minute); start != 0 {
			f.Errorf("retention has moved the start of a held partition to %d", start)
		}

		_, err := f.cl.Admin.DeleteGroup(f.Context(), "connect-sink")
		f.must(err)
		if start := startAfter(12 * time.Minute); start != 1 {
			f.Errorf("after the opening, the partition starts at %d", start)
		}
	})
}

// writeFor writes to partition 0 every 100 ms for a while. age is how long each record seems to have waited.
func (f fixture) writeFor(cl *client.Client, length, age time.Duration) {
	for end := time.Now().Add(length); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		f.must(cl.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Timestamp: time.Now().Add(-age)}).FirstErr())
	}
}

func TestTheLineWaitsForAProducerAndItsWaitingBatches(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		all := []int32{3, 4, 5}
		shop := f.connect(kgo.ClientID("shop"), kgo.MetadataMinAge(10*time.Millisecond))
		f.writeFor(shop, time.Second, 0)

		f.grow("t", 6)
		f.writeFor(shop, 20*time.Second, 0)
		f.expectHeld(0, "t", all, `producer "shop"`)

		// Another client of that name proves nothing about one that goes on writing.
		_, err := f.connect(kgo.ClientID("shop")).Admin.ListTopics(f.Context(), "t")
		f.must(err)
		f.writeFor(shop, 20*time.Second, 0)
		f.expectHeld(0, "t", all, "has not shown that it knows")

		shop.ForceMetadataRefresh()
		time.Sleep(time.Second)
		f.must(shop.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Partition: 4}).FirstErr())
		f.writeFor(shop, 20*time.Second, time.Minute)
		f.expectHeld(0, "t", all, "may still have batches")

		f.writeFor(shop, 2*time.Second, 0)
		f.expectHeld(0, "t", nil, "")
	})
}

func TestAProducerThatReturnsWithTheOldNumberHoldsThePartitionsAgain(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		shop := f.connect(kgo.ClientID("shop"), kgo.MetadataMinAge(10*time.Millisecond))
		f.writeFor(shop, time.Second, 0)
		time.Sleep(70 * time.Second) // it closes its idle connections

		f.grow("t", 6)
		f.expectHeld(2*time.Second, "t", nil, "")

		f.writeFor(shop, 2*time.Second, 0)
		f.expectHeld(0, "t", []int32{3, 4, 5}, `producer "shop"`)

		shop.ForceMetadataRefresh()
		f.writeFor(shop, 3*time.Second, 0)
		f.expectHeld(10*time.Second, "t", nil, "")

		time.Sleep(2 * growth.RefreshTime)
		if g := f.cluster.Nodes[1].Run().Metadata().Topic("t").Growth; g != nil {
			f.Errorf("the growth has not ended: %+v", g)
		}
	})
}

func TestMarkersAndAbortedRecordsDoNotKeepAGroupBeforeTheLine(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		job := f.connect(kgo.TransactionalID("job"), kgo.TransactionTimeout(10*time.Minute), kgo.MetadataMaxAge(5*time.Second))
		f.must(job.BeginTransaction(), job.ProduceSync(f.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		f.commit("reader", 0, 0, 0)
		f.member("reader", kgo.MetadataMaxAge(5*time.Second))

		f.grow("t", 6)
		time.Sleep(10 * time.Second)
		f.must(job.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Partition: 3}).FirstErr())
		f.expectHeld(10*time.Second, "t", []int32{3}, "group reader, which waits for an open transaction")
		f.expectHeld(time.Minute, "t", []int32{3}, "an open transaction that also spans the new partitions")

		f.must(job.EndTransaction(f.Context(), kgo.TryAbort))
		f.expectHeld(2*time.Second, "t", nil, "")
	})
}

func TestAnErasedRecordAtTheEndOfABatchDoesNotKeepAGroupBeforeTheLine(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		writer := f.connect(kgo.ManualFlushing())
		for _, key := range []string{"stays", "goes"} {
			writer.Produce(f.Context(), &kgo.Record{Topic: "t", Key: []byte(key)}, nil)
		}
		f.must(writer.Flush(f.Context()))
		writer.Close()

		topic, err := topics.FindOne(f.Context(), f.cl, "t")
		f.must(err)
		plan, err := erasures.Find(f.Context(), f.cl, topic, erasures.Selection{Keys: []string{"goes"}})
		f.must(err)
		_, err = plan.Apply(f.Context(), f.cl, "request")
		f.must(err)

		f.commit("reader", 1, 0, 0) // librdkafka commits after the last record that it has got
		f.member("reader", kgo.MetadataMaxAge(5*time.Second))
		f.grow("t", 6)
		f.expectHeld(20*time.Second, "t", nil, "")
	})
}

func TestAJobThatStandsStillBeforeTheLineIsReportedAsACycle(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.write("t", 1)
		f.commit("connect-join", 0, 0, 0)
		f.member("connect-join", kgo.MetadataMaxAge(5*time.Second))

		f.grow("t", 6)
		f.expectHeld(time.Minute, "t", []int32{4}, "a lag of 1 before the line")
		f.write("t", 4)
		f.expectHeld(time.Second, "t", []int32{4}, "seems to need the new partitions")
	})
}

func TestAnOrderedQueueGrowsOnlyInOrder(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		spec := queues.Spec{Partitions: 1, Replicas: 3, Group: map[string]string{queues.KeyOrdering: "key_strict"}}
		_, err := queues.Create(f.Context(), f.cl, "q", spec)
		f.must(err)
		f.cluster.InSync(f, "q")
		f.write("q", 0, 0, 0)

		grown, err := f.cl.Admin.UpdatePartitions(f.Context(), 2, "q")
		f.must(err)
		if r := grown["q"]; !errors.Is(r.Err, kerr.PolicyViolation) || !strings.Contains(r.ErrMessage, "3 unfinished") {
			f.Fatalf("Kafka's request ends with %v: %s", r.Err, r.ErrMessage)
		}

		f.grow("q", 2)
		f.cluster.InSync(f, "q")
		f.write("q", 1)
		f.expectHeld(10*time.Second, "q", []int32{1}, "group q, which has no members and a lag of 3")

		later, err := topics.FindOne(f.Context(), f.cl, queues.DelayTopic("q"))
		if err != nil || len(later.Partitions) != 2 {
			f.Errorf("the delay topic has %d partitions (%v)", len(later.Partitions), err)
		}

		var order []int32
		_, err = queues.Work(f.Context(), f.connect(sharemember.ClientOption()), "q", queues.WorkOptions{
			Parallel: 1,
			Limit:    4,
			Note:     f.Logf,
			Handle: func(r *kgo.Record) (sharemember.Verdict, error) {
				time.Sleep(3 * time.Second)
				order = append(order, r.Partition)
				return sharemember.Accept, nil
			},
		})
		if err != nil || !slices.Equal(order, []int32{0, 0, 0, 1}) {
			f.Errorf("the jobs came from the partitions %v (%v)", order, err)
		}
	})
}

func TestFollowersHoldPartitionsToo(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.write("t", 0)
		f.commit("connect-sink", 0, 0, 0)
		f.grow("t", 6)
		f.cluster.InSync(f, "t")
		f.write("t", 3)

		expectOnAllReplicas := func(shown bool) {
			f.Helper()
			time.Sleep(15 * time.Second) // an idle follower learns the high watermark late

			detail, err := topics.FindOne(f.Context(), f.cl, "t")
			f.must(err)
			wanted := kmsg.NewFetchRequestTopicPartition()
			wanted.Partition, wanted.PartitionMaxBytes = 3, 1<<20

			for _, broker := range detail.Partitions[3].Replicas {
				q := kmsg.NewPtrFetchRequest()
				q.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: detail.ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
				a, err := q.RequestWith(f.Context(), f.cl.Broker(int(broker)))
				f.must(err)

				if p := a.Topics[0].Partitions[0]; p.ErrorCode != 0 || p.HighWatermark != 1 || len(p.RecordBatches) > 0 != shown {
					f.Errorf("broker %d answers %+v, want records: %t", broker, p, shown)
				}
			}
		}

		expectOnAllReplicas(false)
		f.commit("connect-sink", 1)
		expectOnAllReplicas(true)
	})
}

func TestARestoredTopicStillHoldsItsPartitions(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.write("t", 0)
		f.commit("connect-sink", 0, 0, 0)
		f.grow("t", 6)
		f.expectHeld(2*time.Second, "t", []int32{3}, "connect-sink")

		_, err := f.cl.Admin.DeleteTopic(f.Context(), "t")
		f.must(err)
		f.expectHeld(time.Second, "t", nil, "")

		q := kmsg.NewPtrCreateTopicsRequest()
		q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: -1, ReplicationFactor: -1}}
		q.Topics[0].UnknownTags.Set(tagged.RestoreFrom, []byte("t"))
		a, err := q.RequestWith(f.Context(), f.cl)
		f.must(err)
		f.must(kerr.ErrorForCode(a.Topics[0].ErrorCode))

		f.expectHeld(20*time.Second, "t", []int32{3}, "connect-sink")
	})
}

func TestAClientCannotTakeTheStepOfABroker(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.write("t", 0)
		f.commit("connect-sink", 0, 0, 0)
		f.grow("t", 6)
		f.expectHeld(2*time.Second, "t", []int32{3}, "connect-sink")

		step, _ := controller.GrowthStep(f.cluster.Nodes[1].Run().Metadata().Topic("t"), nil).Tags.Field(tagged.GrowthStep)
		q := kmsg.NewPtrCreatePartitionsRequest()
		q.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 6}}
		q.UnknownTags.Set(tagged.GrowthStep, step)
		_, err := q.RequestWith(f.Context(), f.cl)
		f.must(err)

		f.expectHeld(time.Second, "t", []int32{3}, "connect-sink")
	})
}

func TestABatchThatLingersUntilAfterTheOpeningKeepsItsPlace(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		shop := f.connect(kgo.ClientID("shop"), kgo.ManualFlushing(), kgo.MetadataMaxAge(5*time.Second))
		send := func(partition int32, value string) {
			shop.Produce(f.Context(), &kgo.Record{Topic: "t", Partition: partition, Value: []byte(value)}, nil)
		}
		f.commit("reader", 0, 0, 0)
		reader := f.member("reader", kgo.MetadataMaxAge(5*time.Second))

		var got []string
		readFor := func(length time.Duration) {
			ctx, cancel := context.WithTimeout(f.Context(), length)
			defer cancel()

			for ctx.Err() == nil {
				reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
				_ = reader.CommitUncommittedOffsets(ctx) // a rebalance may refuse it
			}
		}

		send(0, "first")
		f.must(shop.Flush(f.Context()))
		readFor(time.Second)

		send(0, "waiting")
		f.grow("t", 6)
		readFor(15 * time.Second)
		f.expectHeld(0, "t", nil, "")

		reader.PauseFetchPartitions(map[string][]int32{"t": {0}})
		send(3, "last")
		f.must(shop.Flush(f.Context()))
		readFor(20 * time.Second)

		reader.ResumeFetchPartitions(map[string][]int32{"t": {0}})
		readFor(2 * time.Minute)
		if want := []string{"first", "waiting", "last"}; !slices.Equal(got, want) {
			f.Errorf("the group got %q, want %q", got, want)
		}
	})
}

func TestBrokersThatWriteDeadLettersAreNotAwaited(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		spec := queues.Spec{Partitions: 3, Replicas: 3, Group: map[string]string{queues.KeyDeadTopic: "dlq.q"}}
		f.cluster.CreateTopic(f, "dlq.q", 1, 3, "errors.deadletterqueue.group.enable=true")
		_, err := queues.Create(f.Context(), f.cl, "q", spec)
		f.must(err)
		f.cluster.InSync(f, "q")
		f.write("q", 0, 1, 2)

		_, err = queues.Work(f.Context(), f.connect(sharemember.ClientOption()), "q", queues.WorkOptions{
			Parallel: 1,
			Limit:    3,
			Note:     f.Logf,
			Handle:   func(*kgo.Record) (sharemember.Verdict, error) { return sharemember.Reject, nil },
		})
		f.must(err)
		f.cluster.Until(f, "the dead letters are written", func(ctx context.Context) bool {
			ends, _ := f.cl.Admin.ListEndOffsets(ctx, "dlq.q")
			return ends["dlq.q"][0].Offset == 3
		})

		f.grow("dlq.q", 2)
		f.expectHeld(2*time.Second, "dlq.q", nil, "")
	})
}
