package kafka_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// watchedConn tells of each request before it is sent.
type watchedConn struct {
	net.Conn
	before func(kmsg.Key)
}

func (c watchedConn) Write(request []byte) (int, error) {
	c.before(kmsg.Key(binary.BigEndian.Uint16(request[4:])))
	return c.Conn.Write(request)
}

// startNodes starts three nodes, each of which leads a partition of each topic.
func (c *cluster) startNodes(replicas int16, config ...string) *testcluster.Cluster {
	nodes := testcluster.Start(c, 3, config...)
	nodes.CreateTopic(c, "a", writtenPartitions, replicas)
	nodes.CreateTopic(c, "b", writtenPartitions, replicas)
	c.access = nodes.Options()
	c.setLevel()
	return nodes
}

// openWatched returns a writer that calls before for each request.
func (c *cluster) openWatched(nodes *testcluster.Cluster, before func(addr string, key kmsg.Key)) *writer {
	defer func() { c.access = nodes.Options() }() // other clients are not watched

	c.access = append(nodes.Options(), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := nodes.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return watchedConn{conn, func(key kmsg.Key) { before(addr, key) }}, nil
	}))
	return c.open()
}

func (c *cluster) limitBatches(bytes int) {
	limit := []kadm.AlterConfig{{Name: "max.message.bytes", Value: new(fmt.Sprint(bytes))}}
	_, err := c.admin().AlterTopicConfigs(c.Context(), limit, "a", "b")
	c.must(err)
	c.maxBatchBytes = produce.MaxBatchBytes
}

func (c *cluster) setQuota(bytesPerSecond float64) {
	_, err := c.admin().AlterClientQuotas(c.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: bytesPerSecond}},
	}})
	c.must(err)
}

func TestASlowLeaderHoldsUpNoOther(t *testing.T) {
	withEach(t, allProtocols, func(c *cluster) {
		nodes := c.startNodes(1)
		slow := nodes.Nodes[nodes.Leader(c, "a", 0)].Addr
		const delay = 4 * time.Second
		w := c.openWatched(nodes, func(addr string, key kmsg.Key) {
			if addr == slow && key == kmsg.Produce {
				time.Sleep(delay)
			}
		})

		const rounds = 20
		for range rounds {
			for partition := range int32(writtenPartitions) {
				w.Append(c.Context(), w.topics["a"], &kgo.Record{Partition: partition})
			}
			time.Sleep(delay / 2 / rounds)
		}

		ends, err := c.admin().ListEndOffsets(c.Context(), "a")
		c.must(err)
		for partition, want := range []int64{0, rounds, rounds} {
			if got := ends["a"][int32(partition)].Offset; got != want {
				c.Errorf("partition %d has %d records, want %d", partition, got, want)
			}
		}

		c.must(w.Commit(c.Context()))
		if got := len(c.committed("a")); got != rounds*writtenPartitions {
			c.Errorf("%d records are committed", got)
		}
	})
}

func TestARefusalLeadsToTheNewLeaderWithoutMetadata(t *testing.T) {
	withEach(t, allProtocols, func(c *cluster) {
		nodes := c.startNodes(3)
		var lookups atomic.Int32
		w := c.openWatched(nodes, func(_ string, key kmsg.Key) {
			if key == kmsg.Metadata {
				lookups.Add(1)
			}
		})
		w.send("a", "before")
		c.must(w.Flush(c.Context()))

		old := nodes.Leader(c, "a", 0)
		var move kadm.AlterPartitionAssignmentsReq
		move.Assign("a", 0, []int32{old%3 + 1, (old+1)%3 + 1, old})
		_, err := c.admin().AlterPartitionAssignments(c.Context(), move)
		c.must(err)
		nodes.Until(c, "the leader has changed", func(ctx context.Context) bool {
			_, _ = c.admin().ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{"a": {0: {}}})
			return nodes.Leader(c, "a", 0) != old
		})
		nodes.InSync(c, "a")

		lookups.Store(0)
		w.send("a", "after")
		c.must(w.Flush(c.Context()))
		if n := lookups.Load(); n > 0 {
			c.Errorf("the writer has asked for metadata %d times", n)
		}

		c.must(w.Commit(c.Context()))
		c.expect("before", "after")
	})
}

func TestRefusedBatchesAreSplitAndArriveOnceAndInOrder(t *testing.T) {
	withBroker(t, modelProtocols, func(c *cluster) {
		c.limitBatches(3000)
		faults := []klamm.Fault{
			{API: "Produce", DropAnswer: true, Times: 3},
			{API: "Produce", Delay: time.Second, Times: 3},
			{API: "Produce", DropRequest: true, Times: 3},
			{API: "Produce", Error: "NOT_LEADER_OR_FOLLOWER", Times: 3},
		}

		c.compareWithModel(passes()*8, func(step int) (undo func()) { return c.inject(faults[step%len(faults)]) })
	})
}

func TestCompressedBatchesAreSplit(t *testing.T) {
	withBroker(t, []protocol{2}, func(c *cluster) {
		c.limitBatches(200)
		w := c.openWith(kgo.GzipCompression())

		var values []string
		for i := range 300 {
			values = append(values, strings.Repeat(fmt.Sprint(i*i), 20))
			w.send("a", values[i])
		}
		c.must(w.Commit(c.Context()))
		c.expect(values...)
	})
}

func TestARecordThatIsTooLargeAloneIsNamed(t *testing.T) {
	withBroker(t, transactional, func(c *cluster) {
		c.limitBatches(3000)
		w := c.open()
		for _, size := range []int{10, 10, 5000, 10} {
			w.send("a", strings.Repeat("x", size))
		}

		err := w.Commit(c.Context())
		c.expectFailure(err, "a", kerr.MessageTooLarge)
		if !strings.Contains(err.Error(), "a record has 5000 bytes") {
			c.Errorf("got %v", err)
		}

		c.must(w.Abort(c.Context()))
		c.expect()
	})
}

func TestAThrottledWriterKeepsToItsQuotaWithLittleInItsBuffer(t *testing.T) {
	withBroker(t, allProtocols, func(c *cluster) {
		const rate, recordBytes = 50_000, 1000
		c.setQuota(rate)
		c.maxBatchBytes = produce.MaxBatchBytes
		c.bufferBytes = 16 << 20
		w := c.open()

		began, written := time.Now(), 0
		for time.Since(began) < 2*time.Minute {
			w.send("a", strings.Repeat("x", recordBytes))
			written += recordBytes
		}

		// The writer waits for a throttle now. Its client must not.
		c.expectDuration("another request", 0, time.Second/10, func() { c.must(w.Client().Ping(c.Context())) })
		c.expectDuration("the commit", 0, 8*time.Second, func() { c.must(w.Commit(c.Context())) })

		seconds := time.Since(began).Seconds()
		if got := float64(written); got < 0.9*rate*seconds || got > 1.3*rate*seconds {
			c.Errorf("it has written %d bytes in %.0f seconds", written, seconds)
		}
		if got := w.Throttled().Seconds(); got < 0.9*seconds || got > seconds {
			c.Errorf("it reports throttles of %.0f in %.0f seconds", got, seconds)
		}
	})
}

func (c *cluster) expectDuration(what string, least, most time.Duration, f func()) {
	c.Helper()
	began := time.Now()
	f()
	if took := time.Since(began); took < least || took > most {
		c.Errorf("%s has taken %s of the bubble's time", what, took)
	}
}

func TestAWriterThatWaitsNamesTheQuota(t *testing.T) {
	withBroker(t, []protocol{idempotent}, func(c *cluster) {
		c.setQuota(100)
		w := c.open()
		w.send("a", strings.Repeat("x", 3000))
		c.must(w.Flush(c.Context()))

		stalls := make(chan error, 1)
		time.AfterFunc(time.Second, func() { stalls <- w.Stall() })
		w.send("a", "next")
		c.expectDuration("the flush", 15*time.Second, 25*time.Second, func() { c.must(w.Flush(c.Context())) })

		if stall := <-stalls; !errors.Is(stall, produce.ErrThrottled) || w.Stall() != nil {
			c.Errorf("the stall was %v, and is %v", stall, w.Stall())
		}
	})
}

func TestAWriterGoesOnAfterItHasAbortedAcknowledgedRecords(t *testing.T) {
	withBroker(t, transactional, func(c *cluster) {
		w := c.open()
		w.send("a", "aborted")
		c.must(w.Flush(c.Context()))
		c.must(w.Abort(c.Context()))

		w.send("a", "committed")
		c.must(w.Commit(c.Context()))
		c.expect("committed")
	})
}

func TestAWriterObeysTheAcksOfItsClient(t *testing.T) {
	for name, acks := range map[string]kgo.Acks{"none": kgo.NoAck(), "leader": kgo.LeaderAck()} {
		t.Run(name, func(t *testing.T) {
			withBroker(t, []protocol{idempotent}, func(c *cluster) {
				c.access = append(c.access, kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite())
				w := c.open()
				for _, value := range []string{"one", "two"} {
					w.send("a", value)
					c.must(w.Flush(c.Context()))
				}

				c.expect("one", "two")
				if id := c.committed("a")[0].ProducerID; id != -1 {
					c.Errorf("a record has the producer id %d", id)
				}
			})
		})
	}
}

func TestAWriterGoesOnAfterTheBrokersHaveForgottenIt(t *testing.T) {
	withEach(t, []protocol{idempotent}, func(c *cluster) {
		c.startNodes(1, "producer.id.expiration.ms=1000", "producer.id.expiration.check.interval.ms=1000")
		w := c.open()
		for _, value := range []string{"one", "two"} {
			w.send("a", value)
			c.must(w.Flush(c.Context()))
			time.Sleep(time.Minute)
		}
		c.expect("one", "two")
	})
}

func TestCloseEndsAFlush(t *testing.T) {
	withBroker(t, allProtocols, func(c *cluster) {
		c.inject(klamm.Fault{API: "Produce", Error: "NOT_ENOUGH_REPLICAS"})
		w := c.open()
		w.send("a", "stuck")

		time.AfterFunc(time.Second, w.Close)
		c.expectDuration("the commit", time.Second, 2*time.Second, func() {
			if w.Commit(c.Context()) == nil {
				c.Error("a closed writer has committed")
			}
		})
	})
}
