package restore

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func (c cluster) send(topic string, jobs ...string) {
	for _, job := range jobs {
		c.must(c.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Value: []byte(job)}).FirstErr())
	}
}

// work handles some jobs of the queue q, and returns them sorted. It accepts those without a verdict.
func (c cluster) work(count int64, verdicts map[string]sharemember.Verdict) (jobs []string) {
	brokers, err := c.Admin.ListBrokers(c.t.Context())
	c.must(err)
	worker := testclient.Connect(c.t, fmt.Sprintf("%s:%d", brokers[0].Host, brokers[0].Port), sharemember.ClientOption())

	_, err = queues.Work(c.t.Context(), worker, "q", queues.WorkOptions{
		Parallel: 1,
		Limit:    count,
		Note:     c.t.Logf,
		Handle: func(job *kgo.Record) (sharemember.Verdict, error) {
			jobs = append(jobs, string(job.Value))
			if verdict, has := verdicts[string(job.Value)]; has {
				return verdict, nil
			}
			return sharemember.Accept, nil
		},
	})
	c.must(err)

	slices.Sort(jobs)
	return jobs
}

func (c cluster) awaitQueue(want string) (d queues.Description) {
	c.t.Helper()
	var got string
	var err error
	defer func() {
		if got != want || err != nil {
			c.t.Logf("it has %s, with the error %v and the problems %q", got, err, d.Problems)
		}
	}()

	c.until("the queue has "+want, func() bool {
		d, err = queues.Describe(c.t.Context(), c.Client, "q")
		got = fmt.Sprintf("%d waiting, %d delayed, %d dead",
			client.Deref(d.Waiting), client.Deref(d.Delayed), client.Deref(d.Dead))
		return err == nil && got == want
	})
	return d
}

func TestAQueueComesBackWithItsFinishedDelayedAndDeadJobs(t *testing.T) {
	t.Parallel()
	c := start(t, t.TempDir(), withPoints, onRequest)
	_, err := queues.Create(t.Context(), c.Client, "q", queues.Spec{Group: map[string]string{queues.KeyRetryDelay: "3600000"}})
	c.must(err)

	// The first job keeps the group's start offset before the finished ones.
	c.send("q", "failing", "dead")
	c.work(2, map[string]sharemember.Verdict{"failing": sharemember.Release, "dead": sharemember.Reject})

	// A point between a dead letter and the state that records it has the letter written again, as a crash does. So wait
	// for the letter, and let the next job's acknowledgement store the state.
	c.until("the dead letter is written", func() bool { return c.span("dlq.q") == "0:1" })
	c.awaitQueue("0 waiting, 1 delayed, 1 dead")
	c.send("q", "finished")
	c.work(1, nil)

	c.send("q", "waiting")
	const atPoint = "1 waiting, 1 delayed, 1 dead"
	c.awaitQueue(atPoint)
	o := Options{Point: c.takePoint()}

	c.send("q", "mistake")
	c.work(2, nil)
	_, err = Queue(t.Context(), c.Client, "q", o)
	expectFailure(t, err, failure.CodeExists, "--replace")

	replace := o
	replace.Replace = true
	_, err = Queue(t.Context(), c.Client, "q", replace)
	c.must(err)
	d := c.awaitQueue(atPoint)

	own, err := queues.OwnTopics(t.Context(), c.Client, d)
	c.must(err)
	c.must(queues.Delete(t.Context(), c.Client, "q", own))
	_, err = Topic(t.Context(), c.Client, "q", "", o)
	c.must(err)
	c.awaitQueue(atPoint)

	_, err = c.Admin.DeleteTopic(t.Context(), "q.later")
	c.must(err)
	_, err = Topic(t.Context(), c.Client, "q.later", "", o)
	c.must(err)

	c.PurgeTopicsFromClient("q") // it has another id
	c.send("q", "next")
	if jobs := c.work(2, nil); !slices.Equal(jobs, []string{"next", "waiting"}) {
		t.Errorf("a worker gets %v", jobs)
	}
	_, err = queues.Create(t.Context(), c.Client, "q", queues.Spec{})
	expectFailure(t, err, failure.CodeExists, "exists already")
}

func TestADelayTopicDeliversAgainOnlyIfItIsReplaced(t *testing.T) {
	t.Parallel()
	c := start(t, t.TempDir(), withPoints, onRequest)
	c.create("target", nil)
	c.create("later", map[string]*string{delay.KeyTarget: new("target")})
	c.produce("later", 2)
	c.commit(delay.Group("later"), "later", 1, "")
	o := Options{Point: c.takePoint()}

	_, err := c.Admin.DeleteTopic(t.Context(), "later")
	c.must(err)
	result, err := Topic(t.Context(), c.Client, "later", "", o)
	c.must(err)
	expectText(t, result.Notes, "is a plain topic", "--replace")

	o.Replace = true
	_, err = Topic(t.Context(), c.Client, "later", "", o)
	c.must(err)
	got := c.value(kmsg.ConfigResourceTypeTopic, "later", delay.KeyTarget) + " " + c.offset(delay.Group("later"), "later")
	if got != "target 1/" {
		t.Errorf("its target and its checkpoint are %s", got)
	}
}

func TestATopicIsNotReplacedWhileAGroupReadsIt(t *testing.T) {
	t.Parallel()
	c := start(t, t.TempDir(), withPoints, onRequest, "group.initial.rebalance.delay.ms=0")
	c.create("orders", included)
	c.produce("orders", 2)
	c.commit("billing", "orders", 1, "")
	o := Options{Point: c.takePoint(), Replace: true}

	member, err := kgo.NewClient(append(c.Opts(), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))...)
	c.must(err)
	defer member.Close()
	c.must(member.PollFetches(t.Context()).Err())
	c.must(member.CommitUncommittedOffsets(t.Context()))

	_, err = Topic(t.Context(), c.Client, "orders", "", o)
	expectFailure(t, err, failure.CodeRefused, "billing", "stop those consumers")

	c.must(member.LeaveGroupContext(t.Context()))
	_, err = Topic(t.Context(), c.Client, "orders", "", o)
	c.must(err)
	if got := c.offset("billing", "orders"); got != "1/" {
		t.Errorf("the group is at %s", got)
	}
}
