package testcluster_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// partitionsAt returns the partitions of a topic as one broker describes them.
func partitionsAt(ctx context.Context, broker *kgo.Broker, topic string) ([]kmsg.MetadataResponseTopicPartition, error) {
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	a, err := q.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	return a.Topics[0].Partitions, nil
}

func TestANodeThatIsCutOffSendsItsClientsAway(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=300")
	c.CreateTopic(t, "events", 3, 3)
	c.InSync(t, "events")
	broker := c.Client(t, kgo.SeedBrokers(c.Nodes[3].Addr)).SeedBrokers()[0]
	c.Kill(1)
	c.Kill(2)

	id, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(t.Context(), broker)
	if err == nil {
		t.Errorf("a producer is kept waiting for an id, and then told %v", code.Error(id.ErrorCode))
	}
	c.Until(t, "the node no longer names itself as a leader", func(ctx context.Context) bool {
		list, err := partitionsAt(ctx, broker, "events")
		for _, p := range list {
			if p.Leader == 3 {
				return false
			}
		}
		return err == nil
	})
	c.Until(t, "a client that keeps asking is disconnected", func(ctx context.Context) bool {
		list, err := partitionsAt(ctx, broker, "events")
		for _, p := range list {
			if p.Leader < 0 {
				return false
			}
		}
		return !errors.Is(err, context.DeadlineExceeded) // or a busy machine has moved all leaders away from it before
	})
}

// losesAnswers is a connection that breaks when an answer arrives, once lose is set.
type losesAnswers struct {
	net.Conn
	lose *atomic.Bool
}

func (c losesAnswers) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.lose.Load() {
		return 0, io.ErrUnexpectedEOF
	}
	return n, err
}

// The metadata tells a broker that it is unfenced, so it may serve without any answer to a heartbeat.
func TestABrokerWhoseHeartbeatsWereNeverAnsweredNoticesThatItIsCutOff(t *testing.T) {
	t.Parallel()
	c := testcluster.StartWithOneVoter(t, 2, "broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=300")
	c.Stop(2)

	n := c.Nodes[2]
	n.Log = new(testcluster.Log)
	n.Dial = func(_ context.Context, _ string, connect func() (net.Conn, error)) (net.Conn, error) {
		conn, err := connect()
		lose := new(atomic.Bool)
		return requests{losesAnswers{conn, lose}, func(key int16) {
			if key == kmsg.BrokerHeartbeat.Int16() {
				lose.Store(true)
			}
		}}, err
	}
	c.Start(2)
	c.Kill(1)

	c.Until(t, "the broker says that it is cut off", func(context.Context) bool {
		return strings.Contains(n.Log.String(), "event=broker_cut_off")
	})
}

func TestALeaderWithoutTheClientsListenerIsNotNamed(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 3)
	c.Nodes[1].Config = append(c.Nodes[1].Config,
		"listeners=PLAINTEXT://node1:9092,CONTROLLER://node1:9093,REPLICATION://node1:9094,NEW://node1:9095",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,REPLICATION:PLAINTEXT,NEW:PLAINTEXT")
	c.Start()
	c.CreateTopic(t, "events", 3, 1)
	broker := c.Client(t, kgo.SeedBrokers("node1:9095")).SeedBrokers()[0]
	c.Until(t, "only the partition on node 1 has a leader", func(ctx context.Context) bool {
		list, _ := partitionsAt(ctx, broker, "events")
		for _, p := range list {
			reachable := p.Replicas[0] == 1
			if reachable != (p.Leader == 1) || !reachable && (code.Error(p.ErrorCode) != code.ListenerNotFound || p.Leader != -1) {
				return false
			}
		}
		return len(list) == 3
	})
}
