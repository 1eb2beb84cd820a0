package queues_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/testing/testclient"
)

// fixture is a broker with the queue "q".
type fixture struct {
	*testing.T
	addr string
	cl   *client.Client
}

func newFixture(t *testing.T, spec queues.Spec) fixture {
	t.Parallel()
	broker, err := klamm.Start(context.Background(), klamm.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = broker.Close() })

	f := fixture{T: t, addr: broker.Addr(), cl: testclient.Connect(t, broker.Addr(), sharemember.ClientOption())}
	f.must(queues.Create(t.Context(), f.cl, "q", spec))
	return f
}

func (f fixture) must(_ any, err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f fixture) send(cl *client.Client, jobs ...string) {
	f.Helper()
	batch := client.Map(jobs, func(job string) *kgo.Record { return &kgo.Record{Topic: "q", Value: []byte(job)} })
	f.must(nil, cl.ProduceSync(f.Context(), batch...).FirstErr())
}

func (f fixture) work(parallel int, limit int64, handle func(job *kgo.Record) sharemember.Verdict) queues.Tally {
	tally, err := queues.Work(f.Context(), f.cl, "q", queues.WorkOptions{
		Parallel: parallel,
		Limit:    limit,
		Handle:   func(job *kgo.Record) (sharemember.Verdict, error) { return handle(job), nil },
		Note:     f.Logf,
	})
	if err != nil {
		f.Error(err)
	}
	return tally
}

// await waits until the state of the queue contains a text.
func (f fixture) await(want string) {
	f.Helper()

	var got string
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for deadline := time.Now().Add(2 * time.Minute); !strings.Contains(got, want); <-ticker.C {
		if time.Now().After(deadline) {
			f.Errorf("got %s, want %s", got, want)
			return
		}

		d, err := queues.Describe(f.Context(), f.cl, "q")
		starts, _ := f.cl.Admin.ListStartOffsets(f.Context(), "q")
		got = fmt.Sprintf("%d waiting %d delayed %d running %d dead from %d %v %v", client.Deref(d.Waiting),
			client.Deref(d.Delayed), client.Deref(d.Running), client.Deref(d.Dead), starts["q"][0].Offset, d.Problems, err)
	}
}

func TestASlowJobKeepsItsLockAndItsRecordWhileOthersFlow(t *testing.T) {
	f := newFixture(t, queues.Spec{Topic: map[string]string{queue.KeyKeepFinished: "0"}})
	f.send(f.cl, "a", "slow", "b", "c", "d")

	tally := f.work(2, 5, func(job *kgo.Record) sharemember.Verdict {
		if string(job.Value) == "slow" {
			first := sharemember.Deadline(job)
			for renewed := false; !renewed && !t.Failed(); renewed = sharemember.Deadline(job).After(first) {
				f.await("0 waiting 0 delayed 1 running 0 dead from 1 []")
			}
		}
		return sharemember.Accept
	})

	if tally != (queues.Tally{Done: 5}) {
		t.Errorf("got %+v", tally)
	}
	f.await("0 waiting 0 delayed 0 running 0 dead from 5 []")
}

func TestOnlyCommittedJobsAreCountedAndDone(t *testing.T) {
	f := newFixture(t, queues.Spec{Group: map[string]string{queues.KeyRetryDelay: "3600000"}})
	sender := testclient.Connect(t, f.addr, kgo.TransactionalID("sender"))
	for _, job := range []string{"first", "aborted", "second"} {
		f.must(nil, sender.BeginTransaction())
		f.send(sender, job)
		f.must(nil, sender.EndTransaction(t.Context(), job != "aborted"))
	}
	f.await("2 waiting 0 delayed")

	verdicts := map[string]sharemember.Verdict{"first": sharemember.Release, "second": sharemember.Reject}
	f.work(1, 2, func(job *kgo.Record) sharemember.Verdict { return verdicts[string(job.Value)] })
	f.await("0 waiting 1 delayed 0 running 1 dead from 0 []")
}

func TestAJobOutlastsItsDeadLetterTopicAndItsGroupsSettings(t *testing.T) {
	f := newFixture(t, queues.Spec{Topic: map[string]string{queue.KeyKeepFinished: "0"}})
	f.send(f.cl, "good", "precious")

	unsafe := map[string]string{"share.auto.offset.reset": "latest", "errors.deadletterqueue.copy.record.enable": "false"}
	f.must(nil, queues.Alter(t.Context(), f.cl, "q", queues.Spec{Group: unsafe}))
	f.must(f.cl.Admin.DeleteTopic(t.Context(), "dlq.q"))

	verdicts := map[string]sharemember.Verdict{"good": sharemember.Accept, "precious": sharemember.Reject}
	f.work(1, 2, func(job *kgo.Record) sharemember.Verdict { return verdicts[string(job.Value)] })
	f.await("1 dead from 1 [jobs that it gives up on stay in its topic")

	f.must(queues.Create(t.Context(), f.cl, "q", queues.Spec{}))
	f.await("1 dead from 2 []")

	letters := testclient.Connect(t, f.addr, kgo.ConsumeTopics("dlq.q")).PollFetches(t.Context()).Records()
	if len(letters) != 1 || string(letters[0].Value) != "precious" {
		t.Errorf("got %v", letters)
	}
}

func TestNoSettingLetsAQueueLoseJobs(t *testing.T) {
	f := newFixture(t, queues.Spec{})

	for key, value := range map[string]string{"retention.ms": "1", "retention.bytes": "1", "cleanup.policy": "compact"} {
		spec := queues.Spec{Topic: map[string]string{key: value}}
		_, createErr := queues.Create(t.Context(), f.cl, "other", spec)

		for _, err := range []error{createErr, queues.Alter(t.Context(), f.cl, "q", spec)} {
			if !strings.Contains(fmt.Sprint(err), "could lose unfinished jobs") {
				t.Errorf("%s: %v", key, err)
			}
		}
	}

	listed, err := f.cl.Admin.ListTopics(kadm.WithAuthorizedOps(t.Context()))
	if got := fmt.Sprint(listed.Names()); got != "[dlq.q q q.later]" {
		t.Errorf("a refused queue has left %s, %v", got, err)
	}
}

func TestAnOrderedQueueRunsOneJobOfAKeyAtATime(t *testing.T) {
	const keys, each = 5, 20
	f := newFixture(t, queues.Spec{Partitions: 3, Group: map[string]string{queues.KeyOrdering: "key_strict"}})
	for n := range keys * each {
		f.cl.Produce(t.Context(), &kgo.Record{Topic: "q", Key: []byte{byte(n % keys)}, Value: []byte{byte(n / keys)}}, nil)
	}

	var mu sync.Mutex
	var next [keys]byte
	f.work(8, keys*each, func(job *kgo.Record) sharemember.Verdict {
		mu.Lock()
		defer mu.Unlock()

		if key := job.Key[0]; job.Value[0] != next[key] {
			t.Errorf("key %d got job %d, want %d", key, job.Value[0], next[key])
		}
		next[job.Key[0]]++
		return sharemember.Accept
	})
}

func TestARestoredQueueCountsOnlyItsUnfinishedJobs(t *testing.T) {
	f := newFixture(t, queues.Spec{Topic: map[string]string{queue.KeyKeepFinished: "3600000"}})
	f.send(f.cl, "a", "b", "c")
	f.work(1, 2, func(*kgo.Record) sharemember.Verdict { return sharemember.Accept })

	f.must(topics.Delete(t.Context(), f.cl, topics.Doomed{Names: []string{"q"}}))
	f.must(topics.Restore(t.Context(), f.cl, "q", topics.RestoreOptions{}))
	f.await("1 waiting")
}

func TestAnEmptyQueueFreesItsSpace(t *testing.T) {
	f := newFixture(t, queues.Spec{Topic: map[string]string{queue.KeyKeepFinished: "0"}})
	job := make([]byte, 900_000)
	f.must(rand.NewChaCha8([32]byte{}).Read(job))
	f.send(f.cl, string(job), string(job))

	f.work(1, 2, func(*kgo.Record) sharemember.Verdict { return sharemember.Accept })
	f.await("from 2")

	dirs, err := f.cl.Admin.DescribeAllLogDirs(t.Context(), kadm.TopicsSet{"q": {0: {}}})
	if size := dirs[1].Size(); size > 0 || len(dirs[1]) == 0 {
		t.Errorf("the topic has %d bytes in %v, %v", size, dirs, err)
	}
}
