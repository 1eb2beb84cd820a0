package integration_test

import (
	"context"
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

const lock = 30 * time.Second

// fixture is a cluster in virtual time with the queue q. The value of a job is how long it takes, and its key is its name.
type fixture struct {
	*testing.T
	cluster    *testcluster.Cluster
	cl         *client.Client
	partitions int32

	ctx     context.Context // of the workers
	workers sync.WaitGroup

	mu   sync.Mutex // guards the rest
	sent int
	runs map[string][]run // by job
}

// run is one run of a job.
type run struct {
	worker  string
	attempt int
	began   time.Time
}

// withQueue runs a test on a queue with leases, and with more configs of its group as key=value.
func withQueue(t *testing.T, nodes int, partitions int32, configs []string, test func(f *fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, partitions: partitions, runs: map[string][]run{}}
		f.cluster = testcluster.Start(t, nodes, "offsets.topic.num.partitions=3",
			"share.coordinator.state.topic.num.partitions=3")
		f.cl = f.connect()

		_, err := queues.Create(t.Context(), f.cl, "q", queues.Spec{Partitions: partitions, Replicas: int16(nodes)})
		f.must(err)
		f.configure(append([]string{queue.KeyMaxRun + "=1800000"}, configs...)...)

		var stop context.CancelFunc
		f.ctx, stop = context.WithCancel(t.Context())
		defer f.workers.Wait()
		defer stop()

		test(f)
	})
}

func (f *fixture) connect(options ...kgo.Opt) *client.Client {
	cl := f.cluster.Client(f, append(options, records.FixedPartitioner())...)
	config, err := client.NewConfig(nil, nil)
	f.must(err)

	return &client.Client{Client: cl, Config: config, Admin: kadm.NewClient(cl), Timeout: 30 * time.Second, Now: time.Now}
}

func (f *fixture) must(errs ...error) {
	f.Helper()
	if err := errors.Join(errs...); err != nil {
		f.Fatal(err)
	}
}

// configure sets configs of the group q, given as key=value.
func (f *fixture) configure(configs ...string) {
	f.Helper()

	group := map[string]string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		group[key] = value
	}
	f.must(queues.Alter(f.Context(), f.cl, "q", queues.Spec{Group: group}))
	time.Sleep(time.Second) // until every broker knows
}

// send sends jobs to one partition after the other. Their names count from 0.
func (f *fixture) send(count int, duration time.Duration) {
	f.Helper()

	jobs := make([]*kgo.Record, count)
	for i := range jobs {
		jobs[i] = f.job(int32(f.sent)%f.partitions, duration)
	}
	f.must(f.cl.ProduceSync(f.Context(), jobs...).FirstErr())
}

// job returns the next job, and counts it as sent.
func (f *fixture) job(partition int32, duration time.Duration) *kgo.Record {
	name := strconv.Itoa(f.sent)
	f.sent++

	return &kgo.Record{Topic: "q", Partition: partition, Key: []byte(name), Value: []byte(duration.String())}
}

// do does a job, or as much of it as there is time for.
func (f *fixture) do(ctx context.Context, worker string, job *kgo.Record, attempt int) {
	f.mu.Lock()
	f.runs[string(job.Key)] = append(f.runs[string(job.Key)], run{worker, attempt, time.Now()})
	f.mu.Unlock()

	duration, _ := time.ParseDuration(string(job.Value))
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
}

func (f *fixture) runsOf(job int) []run {
	f.mu.Lock()
	defer f.mu.Unlock()

	return f.runs[strconv.Itoa(job)]
}

// library starts the loop from franz-go's manual, with its defaults.
func (f *fixture) library(name string, options ...kgo.Opt) *process {
	p := &process{dial: f.cluster.Dial, test: f.ctx}
	p.life, p.stop = context.WithCancel(f.ctx)

	cl := f.cluster.Client(f, append(options, kgo.ShareGroup("q"), kgo.ConsumeTopics("q"), kgo.Dialer(p.connect))...)
	f.workers.Go(func() {
		for p.life.Err() == nil {
			for job := range cl.PollFetches(p.life).RecordsAll() {
				if p.life.Err() == nil {
					f.do(p.life, name, job, int(job.DeliveryCount()))
					job.Ack(kgo.AckAccept)
				}
			}
		}
	})

	return p
}

// command starts the worker behind klamm queue work, and returns the function that waits for its end.
func (f *fixture) command(o queues.WorkOptions) (wait func() queues.Tally) {
	if o.Handle == nil {
		o.Handle = func(job *kgo.Record) (sharemember.Verdict, error) {
			f.do(f.ctx, "command", job, sharemember.Deliveries(job))
			return sharemember.Accept, nil
		}
	}
	o.Note = f.Logf

	tally := make(chan queues.Tally, 1)
	cl := f.connect(sharemember.ClientOption())
	f.workers.Go(func() {
		counted, err := queues.Work(f.ctx, cl, "q", o)
		if err != nil {
			f.Error(err)
		}
		tally <- counted
	})

	return func() queues.Tally { return <-tally }
}

// backlog returns the sum of what the leaders report.
func (f *fixture) backlog() (sum queue.Backlog) {
	for _, b := range shares.Ask(f.Context(), f.cl, "q").Backlogs {
		sum.Waiting += b.Waiting
		sum.Delayed += b.Delayed
		sum.Running += b.Running
		sum.Expired += b.Expired
		sum.Next += b.Next
	}

	return sum
}

// await waits in virtual time.
func (f *fixture) await(what string, limit time.Duration, holds func() bool) {
	f.Helper()

	for began := time.Now(); !holds(); time.Sleep(250 * time.Millisecond) {
		if time.Since(began) > limit {
			f.Fatalf("not within %v: %s; the backlog is %+v", limit, what, f.backlog())
		}
	}
}

// awaitDone waits until the queue has finished all jobs.
func (f *fixture) awaitDone(limit time.Duration) {
	f.Helper()

	f.await("all jobs are done", limit, func() bool {
		b := f.backlog()
		return b.Next == int64(f.sent) && b.Waiting+b.Delayed+b.Running == 0
	})
}

// expectRuns checks that each job has run once as its first attempt, except for some that have run more often.
func (f *fixture) expectRuns(except map[int]int) {
	f.Helper()

	for job := range f.sent {
		runs := f.runsOf(job)
		if want := max(except[job], 1); len(runs) != want || runs[0].attempt != 1 {
			f.Errorf("job %d has the runs %+v, want %d", job, runs, want)
		}
	}
}

// restartEach restarts one node after the other, and gives it its leaderships back.
func (f *fixture) restartEach() {
	for id := range int32(len(f.cluster.Nodes)) {
		f.cluster.Stop(id + 1)
		time.Sleep(3 * time.Second)
		f.cluster.Start(id + 1)
		for _, topic := range []string{"q", "__consumer_offsets", "__share_group_state"} {
			f.cluster.InSync(f, topic)
		}

		_, err := kmsg.NewPtrElectLeadersRequest().RequestWith(f.Context(), f.cl)
		f.must(err)
		time.Sleep(3 * time.Second)
	}
}

// process is the connections of a worker.
type process struct {
	dial func(ctx context.Context, network, addr string) (net.Conn, error)
	test context.Context // thaws the process at the end, so that its client can close
	life context.Context
	stop context.CancelFunc

	mu     sync.Mutex // guards the rest
	frozen bool
	conns  []net.Conn
	read   int // bytes
}

func (p *process) connect(ctx context.Context, network, addr string) (net.Conn, error) {
	if p.isFrozen() {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-p.test.Done():
		}
	}

	conn, err := p.dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	p.conns = append(p.conns, conn)
	return processConn{conn, p}, nil
}

// freeze is SIGSTOP: the connections stay open, and nothing is sent.
func (p *process) freeze() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.frozen = true
}

func (p *process) isFrozen() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.frozen && p.test.Err() == nil
}

// kill is SIGKILL.
func (p *process) kill() {
	p.freeze()
	p.stop()

	p.mu.Lock()
	defer p.mu.Unlock()

	for _, conn := range p.conns {
		_ = conn.Close()
	}
}

type processConn struct {
	net.Conn
	p *process
}

func (c processConn) Write(b []byte) (int, error) {
	if c.p.isFrozen() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c processConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)

	c.p.mu.Lock()
	defer c.p.mu.Unlock()

	c.p.read += n
	return n, err
}

func (c processConn) Close() error {
	if c.p.isFrozen() {
		context.AfterFunc(c.p.life, func() { _ = c.Conn.Close() })
		return nil
	}
	return c.Conn.Close()
}
