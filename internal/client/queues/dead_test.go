package queues_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/testing/testclient"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// withDeadJobs returns a queue that has given up on some jobs. Their values are their offsets.
func withDeadJobs(t *testing.T, count int) fixture {
	f := newFixture(t, queues.Spec{})

	var jobs []string
	for n := range count {
		jobs = append(jobs, fmt.Sprint(n))
	}
	f.send(f.cl, jobs...)
	f.rejectAll(count)
	return f
}

func (f fixture) rejectAll(count int) {
	f.work(min(count, 200), int64(count), func(job *kgo.Record) sharemember.Verdict {
		sharemember.SetReason(job, fmt.Sprintf("no %.9s", job.Value))
		return sharemember.Reject
	})

	for len(f.dead()) < count && !f.Failed() {
		f.await(fmt.Sprint(count, " dead"))
	}
}

func (f fixture) dead() []queues.DeadJob {
	f.Helper()
	jobs, _, err := queues.ListDead(f.Context(), f.cl, "q", 0)
	f.must(nil, err)

	slices.SortFunc(jobs, func(x, y queues.DeadJob) int { return strings.Compare(x.Place, y.Place) })
	return jobs
}

// retried returns the jobs that the queue has from an offset on.
func (f fixture) retried(from int64) (jobs []*kgo.Record) {
	f.Helper()
	query := records.Query{Topics: []string{"q"}, Range: records.Whole(), ReadOptions: records.ReadOptions{Committed: true}}
	f.must(nil, records.Scan(f.Context(), f.cl, query, func(job *kgo.Record) error {
		if job.Offset >= from {
			jobs = append(jobs, job)
		}
		return nil
	}))

	return jobs
}

func ids(list ...string) queues.SettleOptions { return queues.SettleOptions{IDs: list} }

func TestSomeDeadJobsAreRetriedOrDiscardedAndTheOthersStayAsTheyWere(t *testing.T) {
	f := withDeadJobs(t, 5)
	before := f.dead()
	if job := before[3]; job.Place != "0:3" || job.Reason != "no 3" || job.Attempts != 1 || job.Value != "3" {
		t.Errorf("got %+v", job)
	}

	_, err := queues.Retry(t.Context(), f.cl, "q", ids("0:1", "0:9"))
	if !strings.Contains(fmt.Sprint(err), "no dead job 0:9") {
		t.Errorf("got %v", err)
	}
	f.must(queues.Retry(t.Context(), f.cl, "q", ids("0:3", "0:3")))
	f.must(queues.Discard(t.Context(), f.cl, "q", ids("0:1")))

	if got, want := f.dead(), []queues.DeadJob{before[0], before[2], before[4]}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if jobs := f.retried(5); len(jobs) != 1 || string(jobs[0].Value) != "3" || queues.JobID(jobs[0]) != before[3].ID {
		t.Errorf("got %+v", jobs)
	}
	f.await("1 waiting 0 delayed 0 running 3 dead")

	if _, err := queues.Discard(t.Context(), f.cl, "q", ids()); !strings.Contains(fmt.Sprint(err), "nothing was discarded") {
		t.Errorf("without ids: %v", err)
	}
	if done, err := queues.Discard(t.Context(), f.cl, "q", queues.SettleOptions{All: true}); done.Found != 3 || err != nil {
		t.Errorf("got %+v, %v", done, err)
	}
	f.await("1 waiting 0 delayed 0 running 0 dead")
}

func TestDiscardingAllSparesTheJobsThatHaveDiedSinceItsDryRun(t *testing.T) {
	f := withDeadJobs(t, 2)
	shown := queues.Extent{}
	f.must(queues.Discard(t.Context(), f.cl, "q", queues.SettleOptions{All: true, DryRun: true, Extent: shown}))

	f.send(f.cl, "late")
	f.work(1, 1, func(*kgo.Record) sharemember.Verdict { return sharemember.Reject })
	for len(f.dead()) < 3 && !f.Failed() {
		f.await("3 dead")
	}

	f.must(queues.Discard(t.Context(), f.cl, "q", queues.SettleOptions{All: true, Extent: shown}))
	if left := f.dead(); len(left) != 1 || left[0].Value != "late" {
		t.Errorf("got %+v", left)
	}
}

func TestAllDeadJobsAreRetriedInAClusterThatCannotBeginATransaction(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := testcluster.Start(t, 1, "transaction.state.log.replication.factor=3")
		raw := cluster.Client(t, sharemember.ClientOption())
		config, _ := client.NewConfig(nil, nil)
		cl := &client.Client{Client: raw, Config: config, Admin: kadm.NewClient(raw), Timeout: 30 * time.Second, Now: time.Now}

		f := fixture{T: t, cl: cl}
		f.must(queues.Create(t.Context(), cl, "q", queues.Spec{}))
		f.send(cl, "job")
		f.rejectAll(1)

		done, err := queues.Retry(t.Context(), cl, "q", queues.SettleOptions{Extent: queues.Extent{}})
		if err != nil || done.Written != 0 {
			t.Errorf("a job beyond the extent: got %+v, %v", done, err)
		}

		var notes string
		note := func(format string, args ...any) { notes += fmt.Sprintf(format, args...) }
		done, err = queues.Retry(t.Context(), cl, "q", queues.SettleOptions{Note: note})
		if err != nil || done.Written != 1 || !strings.Contains(notes, "cannot begin a transaction") {
			t.Errorf("got %+v, %v and the notes %q", done, err, notes)
		}
		f.await("1 waiting 0 delayed 0 running 0 dead")
	})
}

// dyingConn ends all connections of its client for good, just before some request of a kind would be sent.
type dyingConn struct {
	net.Conn
	key  kmsg.Key
	left *atomic.Int32
	died func()
}

func (c dyingConn) Write(request []byte) (int, error) {
	if len(request) > 5 && kmsg.Key(request[5]) == c.key {
		c.left.Add(-1)
	}
	if c.left.Load() <= 0 {
		c.died()
		return 0, errors.New("killed")
	}

	return c.Conn.Write(request)
}

func TestARetryThatIsKilledAtAnyStepSendsEachJobOnce(t *testing.T) {
	for _, kill := range []struct {
		key   kmsg.Key
		count int32
		dead  int // afterwards
	}{
		{kmsg.TxnOffsetCommit, 1, 4},
		{kmsg.EndTxn, 1, 4},
		{kmsg.DeleteRecords, 2, 3},
		{kmsg.EndTxn, 2, 3},
	} {
		t.Run(fmt.Sprint(kill.key.Name(), kill.count), func(t *testing.T) {
			f := withDeadJobs(t, 4)

			var left atomic.Int32
			left.Store(kill.count)
			died := make(chan struct{})
			die := sync.OnceFunc(func() { close(died) })
			victim := testclient.Connect(t, f.addr, client.WrapConns(func(conn net.Conn) net.Conn {
				return dyingConn{conn, kill.key, &left, die}
			}))

			var running sync.WaitGroup
			defer running.Wait()
			running.Go(func() { _, _ = queues.Retry(t.Context(), victim, "q", ids("0:2")) })
			<-died
			f.await(fmt.Sprint(kill.dead, " dead"))

			f.must(queues.Retry(t.Context(), f.cl, "q", ids()))
			if jobs := f.retried(4); len(jobs) != 4 {
				t.Errorf("%d jobs were sent", len(jobs))
			}
			f.await("4 waiting 0 delayed 0 running 0 dead")
			left.Store(100) // it wakes up, and finds that it is fenced
			running.Wait()
			f.await("4 waiting 0 delayed 0 running 0 dead")
		})
	}
}

func TestRetriesAtTheSameTimeSendEachJobOnce(t *testing.T) {
	const count = 1200
	f := withDeadJobs(t, count)

	var running sync.WaitGroup
	for range 3 {
		running.Go(func() {
			_, err := queues.Retry(t.Context(), f.cl, "q", ids())
			if err != nil && !strings.Contains(err.Error(), "taken over") {
				t.Error(err)
			}
		})
	}
	running.Wait()

	sent := client.Map(f.retried(count), func(job *kgo.Record) string { return string(job.Value) })
	slices.Sort(sent)
	if len(sent) != count || len(slices.Compact(sent)) != count || len(f.dead()) > 0 {
		t.Errorf("%d jobs were sent, and %d are dead", len(sent), len(f.dead()))
	}
}

func TestAJobThatFitsOnlyWithItsSendersCompressionIsRetried(t *testing.T) {
	f := newFixture(t, queues.Spec{Topic: map[string]string{queues.KeyMaxBytes: "200000"}})

	// Only zstd sees a repetition at this distance.
	part := make([]byte, 50_000)
	f.must(rand.NewChaCha8([32]byte{}).Read(part))
	sender := testclient.Connect(t, f.addr, kgo.ProducerBatchCompression(kgo.ZstdCompression().WithLevel(4)))
	f.send(sender, "small")
	f.send(sender, strings.Repeat(string(part), 9))
	f.rejectAll(2)

	if done, err := queues.Retry(t.Context(), f.cl, "q", ids()); done.Written != 2 || err != nil {
		t.Errorf("got %+v, %v", done, err)
	}
	f.await("2 waiting 0 delayed 0 running 0 dead")
}
