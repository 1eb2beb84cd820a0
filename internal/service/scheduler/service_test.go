package scheduler

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/kafka/kgotxn"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/recurring"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

const (
	target, later = "orders", "orders.later"
	partitions    = 2
)

// fixture is a cluster in virtual time, with a delay topic and a reader of its target.
type fixture struct {
	*testcluster.Cluster
	t        *testing.T
	cl       *client.Client
	producer *kgo.Client
	log      testcluster.Log
	dials    atomic.Int64 // of schedulers
	memory   *budget.Pool

	mu      sync.Mutex
	due     map[string]time.Time
	arrived map[string][]*kgo.Record
	latest  time.Duration
	// scheduled has the jobs of each schedule.
	scheduled map[string][]*kgo.Record
}

func inBubble(t *testing.T, nodes int, test func(*testing.T, *fixture), config ...string) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		config = append(config, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
			"group.initial.rebalance.delay.ms=0")
		f := &fixture{Cluster: testcluster.Start(t, nodes, config...), t: t, due: map[string]time.Time{},
			arrived: map[string][]*kgo.Record{}, scheduled: map[string][]*kgo.Record{}}
		f.producer = f.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))

		clientConfig, err := client.NewConfig(f.properties(), nil)
		f.check(err)
		clientConfig.UseDialer(f.Dial)
		f.cl, err = clientConfig.Connect(t.Context())
		f.check(err)
		t.Cleanup(f.cl.Close)

		f.CreateTopic(t, target, partitions, int16(nodes))
		reader := f.Client(t, kgo.ConsumeTopics(target), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.MetadataMinAge(50*time.Millisecond))
		var reading sync.WaitGroup
		reading.Go(func() {
			for t.Context().Err() == nil {
				reader.PollFetches(t.Context()).EachRecord(f.receive)
			}
		})
		t.Cleanup(reading.Wait)

		test(t, f)
		if t.Failed() {
			t.Log(f.log.String())
		}
	})
}

func (f *fixture) check(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err, "\n", f.log.String())
	}
}

func (f *fixture) properties() map[string]string {
	var brokers []string
	for _, n := range f.Nodes {
		brokers = append(brokers, n.Addr)
	}

	return map[string]string{"bootstrap.servers": strings.Join(brokers, ",")}
}

func (f *fixture) createLater(configs ...string) {
	f.CreateTopic(f.t, later, -1, int16(len(f.Nodes)), append(configs, delay.KeyTarget+"="+target)...)
}

// scheduler is a running Service.
type scheduler struct {
	*Service
	stop func()

	mu    sync.Mutex
	conns []net.Conn
	dead  bool
}

func (f *fixture) start(o Options) *scheduler {
	s := &scheduler{}
	if o.MaxPending == 0 {
		o.MaxPending = defaultMaxPending
	}

	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		f.dials.Add(1)
		conn, err := f.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}

		s.mu.Lock()
		defer s.mu.Unlock()
		if s.dead {
			return nil, errors.Join(net.ErrClosed, conn.Close())
		}
		s.conns = append(s.conns, conn)
		return conn, nil
	}

	var err error
	s.Service, err = New(o, service.Env{
		Client: f.properties(), Dial: dial, Logger: slog.New(&f.log), Metrics: prometheus.NewRegistry(), Memory: f.memory,
	})
	f.check(err)

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx) })
	s.stop = func() {
		cancel()
		running.Wait()
	}
	f.t.Cleanup(s.stop)
	return s
}

// kill ends a scheduler without letting it say anything more.
func (s *scheduler) kill() {
	s.mu.Lock()
	s.dead = true
	for _, conn := range s.conns {
		_ = conn.Close()
	}
	s.mu.Unlock()

	s.stop()
}

// record returns a record that is expected to arrive after wait.
func (f *fixture) record(wait time.Duration) *kgo.Record {
	f.mu.Lock()
	defer f.mu.Unlock()

	value := strconv.Itoa(len(f.due))
	f.due[value] = time.Now().Add(wait)
	return &kgo.Record{
		Topic:     later,
		Partition: int32(len(f.due) % partitions),
		Value:     []byte(value),
		Headers:   []kgo.RecordHeader{{Key: delay.HeaderDelay, Value: strconv.AppendInt(nil, wait.Milliseconds(), 10)}},
	}
}

func (f *fixture) send(records ...*kgo.Record) {
	f.t.Helper()
	f.check(f.producer.ProduceSync(f.t.Context(), records...).FirstErr())
}

func (f *fixture) receive(r *kgo.Record) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if name := headerOf(r, recurring.HeaderName); name != "" {
		f.scheduled[name] = append(f.scheduled[name], r)
		return
	}

	value := string(r.Value)
	due, expected := f.due[value]
	if !expected || time.Now().Before(due) || len(f.arrived[value]) > 0 {
		f.t.Errorf("record %s: expected %t, %s before its time, has arrived %d times before",
			value, expected, time.Until(due), len(f.arrived[value]))
	}

	f.arrived[value] = append(f.arrived[value], r)
	f.latest = max(f.latest, time.Since(due))
}

// await waits until count records have arrived, and returns the greatest lateness.
func (f *fixture) await(count int) time.Duration {
	f.t.Helper()
	var latest time.Duration
	f.Until(f.t, fmt.Sprint(count, " records arrive"), func(context.Context) bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		latest = f.latest
		return len(f.arrived) >= count
	})

	return latest
}

func (f *fixture) awaitProblem(s *scheduler, want string) {
	f.t.Helper()
	f.Until(f.t, "the scheduler's problem is "+strconv.Quote(want), func(ctx context.Context) bool {
		problem := s.Health(ctx)
		return problem == nil && want == "" || problem != nil && want != "" && strings.Contains(problem.Error(), want)
	})
}

func (f *fixture) pending() *delays.Pending {
	f.t.Helper()
	found, err := delays.FindPending(f.t.Context(), f.cl, later, delays.PendingOptions{Limit: 2})
	f.check(err)
	return found
}

// report writes the report of a scheduler once, as its monitor would.
func (f *fixture) report(s *scheduler) {
	f.t.Helper()
	writer := reports.NewWriter(f.cl.Config, "scheduler", "test")
	defer writer.Close()

	own, _ := s.Report()
	f.check(writer.Write(f.t.Context(), own))
}

func (f *fixture) health() health.Result {
	f.t.Helper()
	report, err := health.Check(f.t.Context(), f.cl, health.Options{})
	f.check(err)

	for _, result := range report {
		if result.Check == health.DelayTopics {
			return result
		}
	}

	return health.Result{}
}

func TestRecordsArriveOnTimeAsTheyWereSent(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		s := f.start(Options{AwaitTopics: f.Nodes[1].Run().AwaitDelayTopics})
		time.Sleep(time.Minute)
		if s.Health(t.Context()) != nil || f.dials.Load() > 0 || f.health().Check != "" {
			t.Errorf("without a delay topic, the scheduler has connected %d times, and the check is %+v",
				f.dials.Load(), f.health())
		}

		f.createLater()
		time.Sleep(5 * time.Second)

		first := f.record(70 * time.Second)
		first.Key = []byte("key")
		first.Timestamp = time.Now().Add(-time.Hour) // the producer's clock does not count
		first.Headers = append(first.Headers, kgo.RecordHeader{Key: "trace", Value: []byte("7")})

		absolute := f.record(time.Minute)
		absolute.Headers[0] = kgo.RecordHeader{Key: delay.HeaderDeliverAt,
			Value: strconv.AppendInt(nil, time.Now().Add(time.Minute).UnixMilli(), 10)}
		plain := f.record(0)
		plain.Headers = nil
		f.send(first, absolute, plain, f.record(0), f.record(time.Second))

		f.await(3)
		if p := f.pending(); p.Records != 2 || !p.Scheduler || !p.Complete || p.Overdue != 0 || *p.Next[0].Value != "1" ||
			*p.Next[1].Key != "key" {
			t.Errorf("pending: %+v", p)
		}

		if latest := f.await(5); latest > time.Second {
			t.Errorf("a record was %s late", latest)
		}
		got := f.arrived["0"][0]
		if got.Partition != first.Partition || string(got.Key) != "key" ||
			fmt.Sprint(got.Headers) != fmt.Sprint(first.Headers[1:]) {
			t.Errorf("got %+v", got)
		}

		f.Until(t, "delivered records are removed", func(ctx context.Context) bool {
			starts, _ := f.cl.Admin.ListStartOffsets(ctx, later)
			return starts[later][0].Offset+starts[later][1].Offset == 5
		})
		f.report(s)
		if result := f.health(); result.Status != "ok" || f.pending().Records != 0 {
			t.Errorf("%+v, %+v", result, f.pending())
		}
	})
}

func TestOnlyCommittedRecordsArrive(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createLater()
		f.start(Options{})

		cl := f.Client(t, kgo.TransactionalID("shop"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, commit := range []bool{false, true, false, true} {
			r := f.record(40 * time.Second)
			if !commit {
				r.Value = []byte("aborted")
			}

			f.check(cl.BeginTransaction())
			r.Partition = 0
			f.check(cl.ProduceSync(t.Context(), r).FirstErr())
			f.check(kgotxn.End(t.Context(), cl, commit))
		}

		f.await(2)
	})
}

func TestEachRecordArrivesOnceWhileSchedulersAndBrokersDie(t *testing.T) {
	inBubble(t, 3, func(t *testing.T, f *fixture) {
		const each = 500
		rounds := 6
		if testing.Short() {
			rounds = 2
		}

		r := rand.New(rand.NewPCG(1, 2))
		f.createLater()
		schedulers := []*scheduler{f.start(Options{}), f.start(Options{})}

		for round := range rounds {
			var records []*kgo.Record
			for range each {
				records = append(records, f.record(time.Duration(r.IntN(40_000))*time.Millisecond))
			}
			f.send(records...)
			time.Sleep(time.Duration(3000+r.IntN(3000)) * time.Millisecond)

			schedulers[round%2].kill()
			schedulers[round%2] = f.start(Options{})
			if round%2 == 1 {
				victim := int32(1 + round/2)
				f.Kill(victim)
				time.Sleep(2 * time.Second)
				f.Start(victim)
			}
		}

		f.await(rounds * each)
		time.Sleep(15 * time.Second) // for duplicates
		f.awaitProblem(schedulers[0], "")
		f.awaitProblem(schedulers[1], "")
	})
}

func TestCheckpointsOutlastTheRetentionOfOffsets(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createLater()
		s := f.start(Options{})
		f.send(f.record(4*time.Minute), f.record(4*time.Minute), f.record(0), f.record(0))
		f.await(2)
		s.stop()

		time.Sleep(5 * time.Minute)
		if result, p := f.health(), f.pending(); result.Status != "bad" || p.Scheduler || p.Records != 2 || p.Overdue != 2 {
			t.Errorf("without a scheduler: %+v, %+v", result, p)
		}

		f.start(Options{})
		f.await(4)
		time.Sleep(5 * time.Second) // for duplicates
	}, "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=10000")
}

func TestAStalledSchedulerSaysWhyAndRecovers(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createLater()
		s := f.start(Options{MaxPending: 1})
		alter := func(op kadm.IncrementalOp) {
			_, err := f.cl.Admin.AlterTopicConfigs(t.Context(),
				[]kadm.AlterConfig{{Op: op, Name: "cleanup.policy", Value: new("compact")}}, target)
			f.check(err)
		}

		f.send(f.record(20 * time.Second))
		f.awaitProblem(s, "raise "+keyMaxPending)

		alter(kadm.SetConfig) // the pending record has no key
		f.awaitProblem(s, "write to topic "+target)

		alter(kadm.DeleteConfig)
		f.await(1)
		f.awaitProblem(s, "")
	})
}

func TestTrimmedRecordsAreCancelledWithAWarning(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createLater()
		f.start(Options{})
		f.send(&kgo.Record{Topic: later, Value: []byte("cancelled"),
			Headers: []kgo.RecordHeader{{Key: delay.HeaderDelay, Value: []byte("60000")}}})
		f.send(f.record(61*time.Second), f.record(61*time.Second))
		time.Sleep(10 * time.Second)

		var offsets kadm.Offsets
		offsets.AddOffset(later, 0, 1, -1)
		_, err := f.cl.Admin.DeleteRecords(t.Context(), offsets)
		f.check(err)

		if p := f.pending(); p.Records != 2 {
			t.Errorf("pending: %+v", p)
		}
		if latest := f.await(2); latest > time.Second || !strings.Contains(f.log.String(), "delay_records_missing") {
			t.Errorf("a record was %s late, or the warning is missing", latest)
		}
	})
}

func TestAddedPartitionsAreServed(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createLater()
		f.start(Options{AwaitTopics: f.Nodes[1].Run().AwaitDelayTopics})
		grow := func(topic string) error {
			results, err := f.cl.Admin.UpdatePartitions(t.Context(), 3, topic)
			return errors.Join(err, results.Error())
		}

		f.send(f.record(time.Minute), f.record(0))
		f.await(1)
		if err := grow(later); !errors.Is(err, kerr.InvalidPartitions) {
			t.Errorf("more partitions than the target: %v", err)
		}

		f.check(grow(target))
		time.Sleep(10 * time.Second) // the client caches metadata
		if result := f.health(); result.Status != health.StatusWarning {
			t.Errorf("fewer partitions than the target: %+v", result)
		}

		f.check(grow(later))
		f.producer = f.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
		f.send(&kgo.Record{Topic: later, Partition: 2, Value: f.record(0).Value})
		f.Until(t, "the new partition has its record", func(ctx context.Context) bool {
			ends, _ := f.cl.Admin.ListCommittedOffsets(ctx, target)
			return ends[target][2].Offset > 0
		})
		f.await(2)
	})
}

func TestBrokersRefuseWhatCouldNotBeDelivered(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.CreateTopic(t, "state", 1, 1, "cleanup.policy=compact", "max.message.bytes=2000")
		f.CreateTopic(t, later, -1, 1, delay.KeyTarget+"=state", delay.KeyMaxDelay+"=60000")
		header := func(value string) []kgo.RecordHeader {
			return []kgo.RecordHeader{{Key: delay.HeaderDelay, Value: []byte(value)}}
		}

		key := []byte("k")
		for name, r := range map[string]*kgo.Record{
			"malformed":   {Key: key, Headers: header("5s")},
			"too distant": {Key: key, Headers: header("60001")},
			"no key":      {Headers: header("1")},
			"too large":   {Key: key, Value: make([]byte, 5000)},
		} {
			r.Topic = later
			if err := f.producer.ProduceSync(t.Context(), r).FirstErr(); !errors.Is(err, kerr.InvalidRecord) {
				t.Errorf("%s: %v", name, err)
			}
		}

		f.start(Options{})
		f.send(&kgo.Record{Topic: later, Key: key, Value: make([]byte, 1470), Headers: header("1")})
		f.Until(t, "the largest record is delivered", func(context.Context) bool { return f.pending().Records == 0 })

		_, err := f.cl.Admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: delay.KeyMaxDelay, Value: new("60001")}},
			later)
		f.check(err)
		f.send(&kgo.Record{Topic: later, Key: key, Headers: header("60001")})
	})
}

func TestADelayTopicCannotBeConfiguredToLoseRecords(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.createLater()
		create := func(count int32, configs ...string) string {
			values := map[string]*string{}
			for _, config := range configs {
				key, value, _ := strings.Cut(config, "=")
				values[key] = &value
			}
			result, _ := f.cl.Admin.CreateTopic(t.Context(), count, 1, values, "other")
			return result.ErrMessage
		}
		alter := func(topic string, op kadm.IncrementalOp, key, value string) string {
			results, err := f.cl.Admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Op: op, Name: key, Value: &value}},
				topic)
			f.check(err)
			return results[0].ErrMessage
		}

		const toTarget = delay.KeyTarget + "=" + target
		for _, c := range [][2]string{
			{create(-1, delay.KeyTarget+"=missing"), "does not exist"},
			{create(-1, delay.KeyTarget+"="+later), "a delay topic too"},
			{create(5, toTarget), "as many partitions"},
			{create(-1, toTarget, "retention.ms=1000"), "needs retention.ms=-1"},
			{alter(later, kadm.SetConfig, "cleanup.policy", "compact"), "needs cleanup.policy=delete"},
			{alter(later, kadm.SetConfig, "message.timestamp.type", "CreateTime"), "LogAppendTime"},
			{alter(later, kadm.DeleteConfig, delay.KeyTarget, ""), "cannot change"},
			{alter(target, kadm.SetConfig, delay.KeyTarget, later), "only a new topic"},
		} {
			if !strings.Contains(c[0], c[1]) {
				t.Errorf("got %q, want a refusal with %q", c[0], c[1])
			}
		}

		alter(later, kadm.DeleteConfig, "retention.ms", "")
		described, err := f.cl.Admin.DescribeTopicConfigs(t.Context(), later)
		f.check(err)
		for _, config := range described[0].Configs {
			if config.Key == "retention.ms" && config.MaybeValue() != "-1" {
				t.Errorf("retention.ms is %s", config.MaybeValue())
			}
		}
	})
}
