package survivors

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/restore"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// site is an address with one cluster after another behind it.
type site struct {
	t    *testing.T
	ctx  context.Context
	addr string

	store   *slowStore
	cluster *testcluster.Cluster
	// admin reaches the cluster even while addr does not.
	admin  *client.Client
	served atomic.Pointer[testcluster.Cluster]

	lostID string
	point  points.ID
}

func newSite(t *testing.T) *site {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	t.Cleanup(cancel)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &site{t: t, ctx: ctx, addr: listener.Addr().String(), store: &slowStore{Store: objectstore.NewMemory()}}

	var serving sync.WaitGroup
	serving.Go(func() { s.serve(listener) })
	t.Cleanup(func() {
		listener.Close()
		serving.Wait()
	})

	s.startCluster("3")
	s.connect()
	return s
}

// startCluster starts a new cluster whose coordinators' topics get a number of partitions. No session expires in it.
func (s *site) startCluster(partitions string) {
	c := testcluster.New(s.t, 1,
		"advertised.listeners=PLAINTEXT://"+s.addr+",REPLICATION://node1:9094",
		"remote.log.storage.system.enable=true",
		"klamm.backup.scope=all",
		"offsets.topic.num.partitions="+partitions,
		"transaction.state.log.num.partitions="+partitions,
		"share.coordinator.state.topic.num.partitions="+partitions,
		"group.streams.initial.rebalance.delay.ms=0",
		"group.streams.min.heartbeat.interval.ms=50",
		"group.streams.heartbeat.interval.ms=50",
		"group.share.min.heartbeat.interval.ms=50",
		"group.share.heartbeat.interval.ms=50",
	)
	c.Store = s.store
	s.must(c.Nodes[1].Start())
	c.Nodes[1].Await()

	config, err := client.NewConfig(s.properties(), nil)
	s.must(err)
	config.UseDialer(func(ctx context.Context, network, _ string) (net.Conn, error) {
		return c.Dial(ctx, network, c.Nodes[1].Addr)
	})

	admin, err := config.Connect(s.ctx, kgo.ProducerLinger(0))
	s.must(err)
	s.t.Cleanup(admin.Close)
	s.cluster, s.admin = c, admin
}

func (s *site) properties() map[string]string { return map[string]string{"bootstrap.servers": s.addr} }

// connect lets clients reach the current cluster.
func (s *site) connect() { s.served.Store(s.cluster) }

func (s *site) takePoint() {
	point, err := backups.Create(s.ctx, s.admin, backups.CreateOptions{})
	s.must(err)
	s.point = point.ID
}

// lose replaces the cluster with an unused one, which clients do not reach yet.
func (s *site) lose() {
	s.lostID = s.cluster.Nodes[1].Run().Info().ClusterID
	s.served.Store(nil)
	s.cluster.KillAll()
	s.startCluster("2")
}

// restore restores the point. Once that has begun, it connects the clients and calls during, which may be nil.
func (s *site) restore(during func()) {
	release := s.store.hold()
	defer release()

	ended := make(chan error, 1)
	go func() {
		result, err := restore.Cluster(s.ctx, s.admin, restore.Options{From: s.lostID, Point: s.point})
		if err == nil && len(result.Failures) > 0 {
			err = result.Failures[0]
		}
		ended <- err
	}()

	s.until("the restore has begun", func() bool {
		now, _ := incarnation.Fetch(s.ctx, s.admin)
		return now.Restoring || len(ended) > 0
	})
	s.connect()
	if during != nil && len(ended) == 0 {
		during()
	}

	release()
	s.must(<-ended)
}

func (s *site) createTopics(names ...string) {
	created, err := s.admin.Admin.CreateTopics(s.ctx, 1, 1, nil, names...)
	s.must(errors.Join(err, created.Error()))
}

// produce writes records whose keys are their values.
func (s *site) produce(topic string, values ...string) {
	for _, value := range values {
		r := &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)}
		s.must(s.admin.ProduceSync(s.ctx, r).FirstErr())
	}
}

// read returns the committed values of a topic, up to the first that is last.
func (s *site) read(topic, last string) string {
	return s.pollUntil(s.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted())), last)
}

func (s *site) pollUntil(cl *kgo.Client, last string) string {
	s.t.Helper()
	var values []string
	for s.ctx.Err() == nil {
		for r := range cl.PollFetches(s.ctx).RecordsAll() {
			values = append(values, string(r.Value))
			if string(r.Value) == last {
				return strings.Join(values, " ")
			}
		}
	}

	s.t.Fatalf("%s did not follow %q", last, values)
	return ""
}

// client returns a client that connects through the site's address.
func (s *site) client(opts ...kgo.Opt) *kgo.Client {
	return testclient.Connect(s.t, s.addr, append(opts, kgo.FetchMaxWait(50*time.Millisecond))...).Client
}

func (s *site) until(what string, holds func() bool) {
	s.t.Helper()
	testcluster.Until(s.t, what, func(context.Context) bool { return holds() })
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) serve(listener net.Listener) {
	var relays sync.WaitGroup
	defer relays.Wait()

	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		relays.Go(func() { s.relay(conn) })
	}
}

// relay joins a client to the cluster that is served, until one of them hangs up.
func (s *site) relay(conn net.Conn) {
	defer conn.Close()
	c := s.served.Load()
	if c == nil {
		return
	}
	broker, err := c.Dial(context.Background(), "tcp", c.Nodes[1].Addr)
	if err != nil {
		return
	}

	var requests sync.WaitGroup
	defer requests.Wait()
	requests.Go(func() {
		_, _ = io.Copy(broker, conn)
		broker.Close()
	})

	_, _ = io.Copy(conn, broker)
	conn.Close()
}

// slowStore can keep a restore from ending.
type slowStore struct {
	objectstore.Store
	held atomic.Pointer[chan struct{}]
}

// hold makes reads of records wait until release is called.
func (s *slowStore) hold() (release func()) {
	released := make(chan struct{})
	s.held.Store(&released)
	return sync.OnceFunc(func() { close(released) })
}

func (s *slowStore) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	hasRecords := strings.HasSuffix(key, points.PackExtension) || strings.HasSuffix(key, points.LogExtension)
	if held := s.held.Load(); held != nil && hasRecords {
		select {
		case <-*held:
		case <-ctx.Done():
		}
	}

	return s.Store.GetRange(ctx, key, offset, into)
}
