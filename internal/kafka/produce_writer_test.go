package kafka_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/kafka/produce"
)

func (c *cluster) expectFailure(err error, topic string, cause error) {
	c.Helper()
	failed, ok := errors.AsType[*produce.WriteError](err)
	if !ok || failed.Topic != topic || !errors.Is(err, cause) {
		c.Fatalf("got %v; want %v for topic %s", err, cause, topic)
	}
}

func TestRecordsLeaveWithoutAFlush(t *testing.T) {
	withBroker(t, []protocol{idempotent}, func(c *cluster) {
		w := c.open()
		w.send("a", "one")
		w.send("a", "two")
		c.expect("one", "two")

		c.must(w.Flush(c.Context()))
		if end := w.topics["a"].End(0); end != 2 {
			c.Errorf("the partition ends at %d", end)
		}
	})
}

func TestAFencedWriterCannotCommit(t *testing.T) {
	withBroker(t, transactional, func(c *cluster) {
		zombie := c.open()
		zombie.send("a", "old")
		c.must(zombie.Flush(c.Context()))

		w := c.open()
		for range 2 {
			if err := zombie.Commit(c.Context()); err == nil {
				c.Error("the fenced writer has committed")
			}
		}

		w.send("a", "new")
		c.must(w.Commit(c.Context()))
		c.expect("new")
	})
}

func TestTheClusterDecidesWhetherEachTransactionHasAnEpoch(t *testing.T) {
	withBroker(t, transactional, func(c *cluster) {
		w := c.open()
		for range 2 {
			w.send("a", "")
			c.must(w.Commit(c.Context()))
		}

		records := c.committed("a")
		if raised := records[1].ProducerEpoch > records[0].ProducerEpoch; raised != (c.protocol == 2) {
			c.Errorf("the epochs are %d and %d", records[0].ProducerEpoch, records[1].ProducerEpoch)
		}
	})
}

func TestATransactionThatHasLostARecordDoesNotCommit(t *testing.T) {
	for cause, lose := range map[*kerr.Error]func(*cluster, *writer){
		kerr.PolicyViolation: func(c *cluster, _ *writer) {
			c.inject(klamm.Fault{API: "Produce", Topic: "b", Error: "POLICY_VIOLATION", Times: 1})
		},
		kerr.MessageTooLarge: func(_ *cluster, w *writer) { w.send("b", strings.Repeat("x", batchBytes)) },
		kerr.UnknownTopicOrPartition: func(c *cluster, _ *writer) {
			_, err := c.admin().DeleteTopic(c.Context(), "b")
			c.must(err)
		},
	} {
		t.Run(cause.Message, func(t *testing.T) {
			withBroker(t, transactional, func(c *cluster) {
				w := c.open()
				w.send("a", "half")
				c.must(w.Flush(c.Context()))

				lose(c, w)
				w.send("b", "lost")
				c.expectFailure(w.Commit(c.Context()), "b", cause)
				c.expectFailure(w.Commit(c.Context()), "b", cause)

				c.must(w.Abort(c.Context()))
				other := c.client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
				c.must(other.ProduceSync(c.Context(), &kgo.Record{Topic: "a", Value: []byte("later")}).FirstErr())
				c.expect("later")
			})
		})
	}
}

func TestAWriterDoesNotContinueInARecreatedTopic(t *testing.T) {
	withBroker(t, []protocol{idempotent, 2}, func(c *cluster) {
		w := c.open()
		w.send("a", "old")
		c.must(w.Commit(c.Context()))

		_, err := c.admin().DeleteTopic(c.Context(), "a")
		c.must(err)
		_, err = c.admin().CreateTopic(c.Context(), writtenPartitions, 1, nil, "a")
		c.must(err)

		w.send("a", "new")
		c.expectFailure(w.Commit(c.Context()), "a", kerr.UnknownTopicID)
		c.expect()
	})
}

func TestAStallEndsWithItsCause(t *testing.T) {
	withBroker(t, []protocol{idempotent}, func(c *cluster) {
		c.inject(klamm.Fault{API: "Produce", Error: "NOT_ENOUGH_REPLICAS"})
		w := c.open()
		w.send("a", "stuck")

		ctx, cancel := context.WithTimeout(c.Context(), time.Second)
		defer cancel()
		if err := w.Flush(ctx); !errors.Is(err, ctx.Err()) || !strings.Contains(err.Error(), "NOT_ENOUGH_REPLICAS") {
			c.Errorf("got %v", err)
		}

		appendRandom(w, rand.New(rand.NewPCG(1, 1)))
		c.expectFailure(w.Flush(c.Context()), "a", kerr.NotEnoughReplicas)
	})
}

func TestAddedPartitionsAreUsed(t *testing.T) {
	withBroker(t, []protocol{idempotent}, func(c *cluster) {
		w := c.open()
		w.send("a", "")
		w.send("b", "")
		c.must(w.Flush(c.Context()))

		_, err := c.admin().CreatePartitions(c.Context(), 1, "a", "b")
		c.must(err)

		w.Append(c.Context(), w.topics["a"], &kgo.Record{Partition: writtenPartitions})
		c.must(w.Flush(c.Context()))

		time.Sleep(6 * time.Minute) // of the bubble's time
		for range 100 {
			w.Append(c.Context(), w.topics["b"], &kgo.Record{Partition: -1})
			c.must(w.Flush(c.Context()))
		}

		for name, topic := range w.topics {
			if topic.End(writtenPartitions) == 0 {
				c.Errorf("the new partition of topic %s is empty", name)
			}
		}
	})
}

func TestALargeRecordThatDoesNotCompressIsSentAsItIs(t *testing.T) {
	withBroker(t, []protocol{2}, func(c *cluster) {
		const limit = 1<<20 + 12
		value := make([]byte, limit-75)
		_, _ = rand.NewChaCha8([32]byte{}).Read(value)

		c.maxBatchBytes = limit
		w := c.openWith(kgo.GzipCompression())
		values := []string{strings.Repeat("x", 1000), string(value), "after"}
		for _, v := range values {
			w.send("a", v)
		}
		c.must(w.Commit(c.Context()))

		c.expect(values...)
		if c.committed("a")[0].Attrs.CompressionType() != uint8(kgo.CodecGzip) {
			c.Error("the first record is not compressed")
		}
	})
}

func TestOffsetsCountOnlyWithTheirTransaction(t *testing.T) {
	withBroker(t, transactional, func(c *cluster) {
		topics, err := c.admin().ListTopics(c.Context(), "b")
		c.must(err)

		w := c.open()
		for offset, end := range []func(context.Context) error{w.Commit, w.Commit, w.Abort} {
			topic := kmsg.TxnOffsetCommitRequestTopic{Topic: "b", TopicID: topics["b"].ID}
			topic.Partitions = []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: int64(offset), LeaderEpoch: -1}}
			offsets := produce.Offsets{Group: "g", Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{topic}}

			w.send("a", "result")
			c.must(w.Flush(c.Context()))
			c.must(w.AddOffsets(c.Context(), offsets))
			c.must(end(c.Context()))

			// The group takes offsets that come at the very instant of a marker for late ones, and a bubble's clock stands still.
			time.Sleep(time.Millisecond)
		}
		c.expect("result", "result")

		committed, err := c.admin().FetchOffsets(c.Context(), "g")
		c.must(err)
		if got, _ := committed.Lookup("b", 0); got.At != 1 {
			c.Errorf("the group's offset is %d", got.At)
		}
	})
}

func TestNoAbortKeepsTheEpochOfABatchThatMayStillArrive(t *testing.T) {
	withBroker(t, []protocol{1}, func(c *cluster) {
		c.inject(klamm.Fault{API: "Produce", DropAnswer: true, Times: 1})
		c.inject(klamm.Fault{API: "Produce", Error: "POLICY_VIOLATION", Times: 1})

		w := c.open()
		w.send("a", "stray")
		c.expectFailure(w.Flush(c.Context()), "a", kerr.PolicyViolation)
		if err := w.Abort(c.Context()); err == nil {
			c.Error("the writer has ended the transaction itself")
		}

		w = c.open()
		w.send("a", "next")
		c.must(w.Commit(c.Context()))
		c.expect("next")
	})
}

func TestSmallRecordsDoNotPileUpBeforeASlowBroker(t *testing.T) {
	withBroker(t, []protocol{idempotent}, func(c *cluster) {
		c.inject(klamm.Fault{API: "Produce", Delay: time.Second})
		w := c.open()
		for range 3000 {
			w.send("a", "small")
		}

		ctx, cancel := context.WithTimeout(c.Context(), 3*time.Second)
		defer cancel()
		c.must(w.Flush(ctx))
	})
}

func TestATopicThatOnlyItsLeaderLacksIsNotMissing(t *testing.T) {
	withBroker(t, []protocol{2}, func(c *cluster) {
		c.inject(klamm.Fault{API: "Produce", Error: "UNKNOWN_TOPIC_OR_PARTITION", Times: 50})
		w := c.open()
		w.send("a", "late")
		c.must(w.Commit(c.Context()))
		c.expect("late")
	})
}
