package testcluster_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/kgotxn"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// committed reads all committed values of a topic up to its last stable offsets.
func committed(t *testing.T, c *testcluster.Cluster, topic string, n int) (values []string) {
	t.Helper()
	client := c.Client(t, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	for len(values) < n && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	slices.Sort(values)
	return values
}

// Transactions write to several partitions of a topic, and every third is aborted. Readers of committed records get the
// others, whole.
func TestTransactionsAreCommittedWhole(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			c := testcluster.Start(t, nodes)
			c.CreateTopic(t, "events", 4, int16(nodes))
			producer := c.Client(t, kgo.TransactionalID("payments"), kgo.DefaultProduceTopic("events"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.TransactionTimeout(30*time.Second))
			ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
			defer cancel()
			var want []string
			for i := range 30 {
				if err := producer.BeginTransaction(); err != nil {
					t.Fatal(err)
				}
				var values []string
				for k := range 5 {
					v := fmt.Sprintf("%03d-%d", i, k)
					values = append(values, v)
					if err := producer.ProduceSync(ctx, kgo.StringRecord(v)).FirstErr(); err != nil {
						t.Fatalf("transaction %d: %v", i, err)
					}
				}
				commit := i%3 != 2
				if err := kgotxn.End(ctx, producer, commit); err != nil {
					t.Fatalf("end transaction %d: %v", i, err)
				}
				if commit {
					want = append(want, values...)
				}
			}
			if got := committed(t, c, "events", len(want)); !slices.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			admin := kadm.NewClient(producer)
			if list, err := admin.ListTransactions(ctx, nil, nil); err != nil || len(list) != 1 || list["payments"].State == "" {
				t.Errorf("list of transactions: %v, %v", list, err)
			}
		})
	}
}

// Two processes copy records from one topic to another, exactly once, while nodes die: the leaders of the records, and the
// coordinators of the group and of the transactions.
func TestRecordsAreCopiedExactlyOnceWhileNodesDie(t *testing.T) {
	t.Parallel()
	const records = 3000
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "in", 4, 3, "min.insync.replicas=2")
	c.CreateTopic(t, "out", 4, 3, "min.insync.replicas=2")
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	source := c.Client(t, kgo.DefaultProduceTopic("in"))
	var want []string
	for i := range records {
		v := fmt.Sprintf("%06d", i)
		want = append(want, v)
		source.Produce(ctx, kgo.StringRecord(v), func(_ *kgo.Record, err error) {
			if err != nil {
				t.Errorf("%s: %v", v, err)
			}
		})
	}
	if err := source.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	var copied atomic.Int64
	var all sync.WaitGroup
	working, stop := context.WithCancel(ctx)
	for i := range 2 {
		all.Go(func() {
			for working.Err() == nil { // after an error, a new process takes over
				if err := copyRecords(working, ctx, c, fmt.Sprint("copier ", i), &copied); err != nil {
					t.Logf("copier %d: %v", i, err)
				}
			}
		})
	}
	for i := range 3 {
		c.Until(t, "records are copied", func(context.Context) bool { return copied.Load() >= int64((i+1)*records/5) })
		id := int32(i + 1)
		c.Kill(id)
		c.Start(id)
	}
	got := committed(t, c, "out", records)
	stop()
	all.Wait()
	if !slices.Equal(got, want) {
		missing, twice := 0, 0
		seen := map[string]int{}
		for _, v := range got {
			if seen[v]++; seen[v] == 2 {
				twice++
			}
		}
		for _, v := range want {
			if seen[v] == 0 {
				missing++
			}
		}
		t.Errorf("of %d records, %d are missing and %d are there twice", records, missing, twice)
	}
}

// copyRecords copies records from topic in to topic out, in transactions that commit the offsets too, until working ends or a
// transaction fails.
func copyRecords(working, ctx context.Context, c *testcluster.Cluster, id string, copied *atomic.Int64) error {
	s, err := kgo.NewGroupTransactSession(append(c.Options(), kgo.TransactionalID(id), kgo.ConsumerGroup("copiers"), kgo.ConsumeTopics("in"), kgo.DefaultProduceTopic("out"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.SessionTimeout(6*time.Second))...)
	if err != nil {
		return err
	}
	defer s.Close()
	for {
		f := s.PollRecords(working, 50)
		if working.Err() != nil {
			return nil
		}
		if f.NumRecords() == 0 {
			continue
		}
		if err := s.Begin(); err != nil {
			return err
		}
		e := kgo.AbortingFirstErrPromise(s.Client())
		f.EachRecord(func(r *kgo.Record) { s.Produce(ctx, &kgo.Record{Value: r.Value}, e.Promise()) })
		committed, err := s.End(ctx, e.Err() == nil)
		if err != nil {
			return err
		}
		if committed {
			copied.Add(int64(f.NumRecords()))
		}
	}
}

// A leader hangs after it has taken the records of a transaction. The transaction is committed all the same, and readers get its records
// from the next leader, although the one that hangs never answers the coordinator.
func TestATransactionEndsWhileALeaderHangs(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 3, "request.timeout.ms=2147483647")
	var hanging atomic.Int32
	over := make(chan struct{})
	defer func() { hanging.Store(0); close(over) }()
	for id, n := range c.Nodes {
		n.Dial = func(_ context.Context, addr string, connect func() (net.Conn, error)) (net.Conn, error) {
			conn, err := connect()
			if err != nil {
				return nil, err
			}
			return &hangingConn{Conn: conn, closed: make(chan struct{}), over: over, hangs: func() bool {
				node := hanging.Load()
				return node == id || strings.HasPrefix(addr, fmt.Sprintf("node%d:", node))
			}}, nil
		}
	}
	c.Start()
	c.CreateTopic(t, "events", 1, 3, "min.insync.replicas=2")
	leader := c.Leader(t, "events", 0)
	others := kgo.SeedBrokers(c.Nodes[leader%3+1].Addr, c.Nodes[(leader+1)%3+1].Addr)
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	id, admin := "", kadm.NewClient(c.Client(t))
	c.Until(t, "another node coordinates a transactional id", func(ctx context.Context) bool {
		id += "x"
		at := admin.FindTxnCoordinators(ctx, id)[id]
		return at.Err == nil && at.NodeID != leader
	})
	producer := c.Client(t, others, kgo.TransactionalID(id), kgo.DefaultProduceTopic("events"))
	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := producer.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	hanging.Store(leader)
	if err := kgotxn.End(ctx, producer, true); err != nil {
		t.Fatal(err)
	}
	consumer := c.Client(t, others, kgo.ConsumeTopics("events"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.MetadataMaxAge(time.Second)) // the old leader still thinks that it leads
	for {
		f := consumer.PollFetches(ctx)
		if f.NumRecords() > 0 {
			return
		}
		if ctx.Err() != nil {
			t.Fatal("readers of committed records never get the records of the transaction")
		}
	}
}

// hangingConn is a connection between nodes on which nothing arrives once one of them hangs.
type hangingConn struct {
	net.Conn
	hangs  func() bool
	over   <-chan struct{} // closed when the test ends
	once   sync.Once
	closed chan struct{}
}

func (c *hangingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil || !c.hangs() {
		return n, err
	}
	select {
	case <-c.closed:
	case <-c.over:
	}
	return 0, net.ErrClosed
}

func (c *hangingConn) Write(b []byte) (int, error) {
	if c.hangs() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *hangingConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}
