package kafka_test

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/kafka"
	"github.com/klamm/klamm/internal/kafka/kgotxn"
)

type (
	record  = kafka.Record[int, string]
	options = kafka.SourceOptions[int, string]
)

// fixture is a broker with the topic "in".
type fixture struct {
	*testing.T
	broker   *klamm.Broker
	cluster  kafka.Cluster
	admin    *kadm.Client
	received atomic.Int64 // bytes, by sources and sinks
}

type countingConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}

func inBubble(t *testing.T, partitions int32, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		topics := []klamm.Topic{{Name: "in", Partitions: partitions}}
		broker, err := klamm.Start(t.Context(), klamm.Options{DialerOnly: true, Topics: topics})
		f := &fixture{T: t, broker: broker}
		f.must(err)
		defer broker.Close()
		client, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.Dialer(broker.Dialer()))
		f.must(err)
		defer client.Close()
		f.admin = kadm.NewClient(client)
		f.cluster.Brokers = []string{broker.Addr()}
		f.cluster.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := broker.Dialer()(ctx, network, addr)
			return countingConn{conn, &f.received}, err
		}
		test(f)
	})
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) sink(topic string) flow.Sink[record] {
	return kafka.To(f.cluster, topic, kafka.SinkOptions[int, string]{})
}

func (f *fixture) produce(n int, value func() string) {
	records := make([]record, n)
	for i := range records {
		records[i] = record{Key: i, Value: value()}
	}
	f.must(flow.Of(records...).To(f.Context(), f.sink("in")))
}

func small() string { return "x" }

// start runs the group g into a sink, until stop is called.
func (f *fixture) start(sink flow.Sink[record]) (stop func()) {
	ctx, cancel := context.WithCancel(f.Context())
	done := make(chan error)
	go func() { done <- kafka.From(f.cluster, "in", options{Group: "g"}).To(ctx, sink) }()
	return func() {
		cancel()
		if err := <-done; err != context.Canceled {
			f.Errorf("the run ended with %v", err)
		}
	}
}

// expectCommitted checks the sum of the offsets of the group g.
func (f *fixture) expectCommitted(want int64) {
	f.Helper()
	offsets, err := f.admin.FetchOffsets(f.Context(), "g")
	f.must(err)
	var got int64
	offsets.Each(func(o kadm.OffsetResponse) { got += max(o.At, 0) })
	if got != want {
		f.Errorf("committed %d, want %d", got, want)
	}
}

func TestCommitsStopAtTheFirstUnfinishedRecord(t *testing.T) {
	inBubble(t, 1, func(f *fixture) {
		f.produce(100, small)
		release := make(chan struct{})
		worker := flow.ForEach(func(_ context.Context, r record) error {
			if r.Key == 40 {
				<-release
			}
			return nil
		})
		defer f.start(flow.Balance(worker, worker))()
		time.Sleep(20 * time.Second)
		f.expectCommitted(40)
		close(release)
		time.Sleep(2 * time.Second)
		f.expectCommitted(100)
	})
}

func TestAStalledSinkStopsFetchingAndStaysInTheGroup(t *testing.T) {
	inBubble(t, 2, func(f *fixture) {
		const n = 1000
		f.produce(n, func() string { // 20 MB that do not compress
			data := make([]byte, 20_000)
			rand.Read(data)
			return string(data)
		})
		defer f.start(flow.ToChan(make(chan record)))()
		time.Sleep(6 * time.Minute)
		if received := f.received.Load(); received > 9<<20 {
			f.Errorf("the stalled source has fetched %d bytes", received)
		}
		f.expectCommitted(0)

		// The stalled member still takes part in a rebalance.
		second := make(chan record, n)
		defer f.start(flow.ToChan(second))()
		time.Sleep(20 * time.Second)
		groups, err := f.admin.DescribeGroups(f.Context(), "g")
		f.must(err)
		if g := groups["g"]; g.State != "Stable" || len(g.Members) != 2 || len(second) == 0 || len(second) == n {
			f.Errorf("the group is %s with %d members, and the second has read %d records", g.State, len(g.Members), len(second))
		}
		f.expectCommitted(int64(len(second)))
	})
}

func TestLateAcksDoNotMoveTheOffsetsOfTheNextOwner(t *testing.T) {
	inBubble(t, 2, func(f *fixture) {
		f.produce(100, small)
		first := make(chan record)
		buffered := func(s flow.Source[record]) flow.Source[record] { return s.Buffer(100, flow.Backpressure) }
		defer f.start(flow.Via(buffered, flow.ToChan(first)))()
		time.Sleep(20 * time.Second)
		taken := make(chan record)
		defer f.start(flow.ToChan(taken))()
		time.Sleep(20 * time.Second)
		moved := (<-taken).Partition
		kept := int64(0)
		for range 100 {
			if r := <-first; r.Partition != moved {
				kept++
			}
		}
		time.Sleep(5 * time.Second)
		f.expectCommitted(kept + 1)
	})
}

func TestNothingIsCommittedUntilTheOutputIsWritten(t *testing.T) {
	inBubble(t, 1, func(f *fixture) {
		f.produce(10, small)
		remove, err := f.broker.Inject(klamm.Fault{API: "Produce", Topic: "out", DropRequest: true})
		f.must(err)
		stop := f.start(f.sink("out"))
		time.Sleep(20 * time.Second)
		stop()
		f.expectCommitted(0)
		remove()
		defer f.start(f.sink("out"))()
		time.Sleep(20 * time.Second)
		f.expectCommitted(10)
	})
}

func TestBadRecordsAreNamedOrSkippedAndNullsSurvive(t *testing.T) {
	inBubble(t, 1, func(f *fixture) {
		f.produce(1, small)
		bad := flow.Of(kafka.Record[string, string]{Key: "odd"})
		f.must(bad.To(f.Context(), kafka.To(f.cluster, "in", kafka.SinkOptions[string, string]{})))
		f.must(flow.Of(record{NullKey: true, NullValue: true, Headers: []kafka.Header{{Key: "h"}}}).To(f.Context(), f.sink("in")))

		_, err := kafka.From(f.cluster, "in", options{Group: "g"}).Collect(f.Context())
		if e, ok := errors.AsType[*kafka.RecordError](err); !ok || e.Record.Offset != 1 || string(e.Record.Key) != "odd" {
			f.Fatalf("got %v", err)
		}
		f.expectCommitted(1)
		skip := func(context.Context, *kafka.RecordError) error { return nil }
		got, err := kafka.From(f.cluster, "in", options{Group: "g", OnBadRecord: skip}).Take(1).Collect(f.Context())
		if err != nil || !got[0].NullKey || !got[0].NullValue || len(got[0].Headers) != 1 {
			f.Errorf("got %v, %v", got, err)
		}
		f.expectCommitted(3)
	})
}

func TestAGroupThatStartsAtTheEndKeepsWhatItHasNotFinished(t *testing.T) {
	inBubble(t, 1, func(f *fixture) {
		f.produce(5, small)
		source := kafka.From(f.cluster, "in", options{Group: "g", FromEnd: true})
		time.AfterFunc(20*time.Second, func() { f.produce(1, small) })
		for range 2 {
			for r, err := range source.All(f.Context()) {
				if err != nil || r.Offset != 5 {
					f.Errorf("got %v, %v", r, err)
				}
				break
			}
		}
		time.Sleep(time.Second)
	})
}

func TestAMissingTopicIsNamed(t *testing.T) {
	inBubble(t, 1, func(f *fixture) {
		_, err := kafka.From(f.cluster, "typo", options{}).Collect(f.Context())
		if err == nil || !strings.Contains(err.Error(), `"typo"`) {
			f.Errorf("got %v", err)
		}
	})
}

func TestASourceReadsOnlyCommittedTransactionsAndCommitsPastTheirMarkers(t *testing.T) {
	inBubble(t, 1, func(f *fixture) {
		producer, err := kgo.NewClient(kgo.SeedBrokers(f.broker.Addr()), kgo.Dialer(f.broker.Dialer()),
			kgo.TransactionalID("t"), kgo.TransactionTimeout(time.Minute))
		f.must(err)
		defer producer.Close()
		begin := func(value string) {
			f.must(producer.BeginTransaction())
			f.must(producer.ProduceSync(f.Context(), &kgo.Record{Topic: "in", Value: []byte(value)}).FirstErr())
		}
		received := make(chan record, 9)
		expect := func(value string, committed int64) {
			f.Helper()
			time.Sleep(20 * time.Second)
			if n := len(received); n != 1 {
				f.Fatalf("got %d records, want only %q", n, value)
			}
			if got := <-received; got.Value != value {
				f.Errorf("got %q, want %q", got.Value, value)
			}
			f.expectCommitted(committed)
		}

		begin("aborted")
		f.must(kgotxn.End(f.Context(), producer, false))
		begin("committed")
		f.must(kgotxn.End(f.Context(), producer, true))
		begin("open")
		defer f.start(flow.ToChan(received))()
		expect("committed", 4)
		f.must(kgotxn.End(f.Context(), producer, true))
		expect("open", 6)
	})
}
