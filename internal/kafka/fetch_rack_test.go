package kafka_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

// fetchedBytes counts the bytes of the Fetch responses of each node.
type fetchedBytes [4]atomic.Int64

func (f *fetchedBytes) OnBrokerRead(b kgo.BrokerMetadata, key int16, n int, _, _ time.Duration, _ error) {
	if key == kmsg.Fetch.Int16() {
		f[b.NodeID].Add(int64(n))
	}
}

func TestAFetcherReadsInItsRackWhileItCan(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, 1)
		for id, rack := range map[int32]string{2: "far", 3: "near"} {
			c.Add(id, "process.roles=broker", "controller.quorum.bootstrap.servers=node1:9093", "broker.rack="+rack,
				"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector")
		}
		c.Start()

		w := &world{T: t, cluster: c, admin: kadm.NewClient(c.Client(t)), rack: "near"}
		w.createTopic()

		var near sync.Map
		var unreachable atomic.Bool
		dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr != c.Nodes[3].Addr {
				return c.Dial(ctx, network, addr)
			}
			if unreachable.Load() {
				return nil, net.ErrClosed
			}

			conn, err := c.Dial(ctx, network, addr)
			if err == nil {
				near.Store(conn, true)
			}
			return conn, err
		}

		var fetched fetchedBytes
		startFetcher(w, c.Client(t, kgo.Dialer(dial), kgo.WithHooks(&fetched)))
		w.reopen()

		// Node 2 leads partition 0.
		large := string(make([]byte, 500_000))
		w.write(0, large)
		w.expect(0, large)
		if fetched[2].Load() > 100_000 || fetched[3].Load() < 500_000 {
			t.Errorf("the leader has sent %d bytes, and the follower %d", fetched[2].Load(), fetched[3].Load())
		}

		unreachable.Store(true)
		for conn := range near.Range {
			_ = conn.(net.Conn).Close()
		}
		w.write(0, "from the leader")
		w.expect(0, large, "from the leader")
	})
}
