package kafka_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/kafka/transact"
)

// oneBroker is a broker in a bubble, with the topics t and other.
type oneBroker struct {
	*testing.T
	broker *klamm.Broker
}

func run(t *testing.T, test func(oneBroker)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := klamm.Options{DialerOnly: true, Topics: []klamm.Topic{{Name: "t"}, {Name: "other"}}}
		broker, err := klamm.Start(context.Background(), o)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = broker.Close() })

		test(oneBroker{t, broker})
	})
}

func (c oneBroker) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c oneBroker) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.broker.Addr()), kgo.Dialer(c.broker.Dialer()))...)
	c.must(err)
	c.Cleanup(cl.Close)
	return cl
}

func (c oneBroker) producer() *transact.Producer {
	p := transact.NewProducer(c.client(transact.Options("id", time.Minute)...))
	c.must(p.Fence(c.Context()))
	return p
}

func (c oneBroker) send(p *transact.Producer, topic, value string) {
	p.Send(c.Context(), &kgo.Record{Topic: topic, Value: []byte(value)})
}

// expect checks the committed records of topic t.
func (c oneBroker) expect(want ...string) {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
	defer cancel()

	cl := c.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var got []string
	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}

	if !slices.Equal(got, want) {
		c.Errorf("got %q, want %q", got, want)
	}
}

func TestAFencedProducerCannotCommit(t *testing.T) {
	run(t, func(c oneBroker) {
		zombie := c.producer()
		c.send(zombie, "t", "old")
		c.must(zombie.Flush(c.Context()))

		p := c.producer()
		if err := zombie.Commit(c.Context()); err == nil {
			c.Error("the fenced producer has committed")
		}

		c.send(p, "t", "new")
		c.must(p.Commit(c.Context()))
		c.expect("new")
	})
}

func TestAProducerThatHasLostARecordDoesNotCommit(t *testing.T) {
	run(t, func(c oneBroker) {
		_, err := c.broker.Inject(klamm.Fault{API: "Produce", Topic: "other", Error: "POLICY_VIOLATION"})
		c.must(err)

		p := c.producer()
		c.send(p, "t", "half")
		c.must(p.Flush(c.Context()))
		c.send(p, "other", "refused")

		err = p.Commit(c.Context())
		failed, ok := errors.AsType[*transact.WriteError](err)
		if !ok || failed.Topic != "other" || !errors.Is(err, kerr.PolicyViolation) {
			c.Fatalf("got %v", err)
		}

		c.must(p.Abort(c.Context()))
		c.must(c.client().ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: []byte("later")}).FirstErr())
		c.expect("later")
	})
}

func TestOffsetsCommitWithEachTransaction(t *testing.T) {
	run(t, func(c oneBroker) {
		admin := kadm.NewClient(c.client())
		topics, err := admin.ListTopics(c.Context(), "other")
		c.must(err)

		p := c.producer()
		for _, offset := range []int64{7, 9} {
			partition := kmsg.NewTxnOffsetCommitRequestTopicPartition()
			partition.Offset = offset
			topic := kmsg.TxnOffsetCommitRequestTopic{Topic: "other", TopicID: topics["other"].ID}
			topic.Partitions = append(topic.Partitions, partition)
			offsets := transact.Offsets{Group: "g", Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{topic}}

			if err := p.AddOffsets(c.Context(), offsets); err == nil {
				c.Fatal("offsets were accepted without a transaction")
			}

			c.send(p, "t", "result")
			c.must(p.Flush(c.Context()))
			c.must(p.AddOffsets(c.Context(), offsets))
			c.must(p.Commit(c.Context()))

			if got := c.stableOffset(admin, "g", "other"); got != offset {
				c.Errorf("the group's offset is %d, want %d", got, offset)
			}
		}
	})
}

// stableOffset returns a group's offset in partition 0 once a commit's marker has arrived, which follows its answer.
func (c oneBroker) stableOffset(admin *kadm.Client, group, topic string) int64 {
	for {
		committed, err := admin.FetchOffsets(kadm.RequireStable(c.Context()), group)
		c.must(err)

		offset, _ := committed.Lookup(topic, 0)
		if !errors.Is(offset.Err, kerr.UnstableOffsetCommit) {
			c.must(offset.Err)
			return offset.At
		}
		time.Sleep(time.Millisecond)
	}
}

func TestAProducerWithoutAnIDWritesAtOnce(t *testing.T) {
	run(t, func(c oneBroker) {
		p := transact.NewProducer(c.client())
		c.send(p, "t", "plain")
		c.must(p.Flush(c.Context()))
		c.must(p.Abort(c.Context()))
		c.expect("plain")
	})
}
