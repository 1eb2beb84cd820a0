package integration_test

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/kafka/sharemember"
)

// erase erases the jobs at some offsets of partition 0.
func (f *fixture) erase(offsets ...int64) {
	f.Helper()

	var s erasures.Selection
	for _, offset := range offsets {
		s.Positions = append(s.Positions, records.Position{Offset: offset})
	}

	topic, err := topics.FindOne(f.Context(), f.cl, "q")
	f.must(err)
	plan, err := erasures.Find(f.Context(), f.cl, topic, s)
	f.must(err)

	request := erasures.NewRequest()
	id, err := plan.Apply(f.Context(), f.cl, request)
	f.must(err, erasures.AwaitHidden(f.Context(), f.cl, request, id))
}

func (f *fixture) expectNoJobs() {
	f.Helper()

	d, err := queues.Describe(f.Context(), f.cl, "q")
	f.must(err)
	if counts := []int64{*d.Waiting, *d.Delayed, *d.Running, *d.Dead}; slices.Max(counts) > 0 {
		f.Errorf("the queue has %v waiting, delayed, running and dead jobs", counts)
	}
}

// failing starts a worker that fails the jobs with some name.
func (f *fixture) failing(name string) {
	f.command(queues.WorkOptions{Parallel: 1, Handle: func(job *kgo.Record) (sharemember.Verdict, error) {
		f.do(f.ctx, "command", job, sharemember.Deliveries(job))
		if string(job.Key) == name && job.Offset == 0 {
			return sharemember.Release, nil
		}
		return sharemember.Accept, nil
	}})
}

func TestErasedJobsThatWaitReachNoWorker(t *testing.T) {
	withQueue(t, 1, 1, nil, func(f *fixture) {
		f.send(1, time.Millisecond)
		f.send(1, time.Millisecond)
		f.send(5, time.Millisecond)
		f.send(1, time.Millisecond)
		f.erase(0, 1, 4, 7)

		f.library("worker")
		f.awaitDone(20 * time.Second)
		for job := range f.sent {
			if isErased := slices.Contains([]int{0, 1, 4, 7}, job); isErased != (len(f.runsOf(job)) == 0) {
				f.Errorf("job %d has the runs %+v", job, f.runsOf(job))
			}
		}
		f.expectNoJobs()
	})
}

func TestAnErasedJobNoLongerHoldsUpItsKeyUntilItsNextAttempt(t *testing.T) {
	hour := strconv.Itoa(3600_000)
	configs := []string{queues.KeyOrdering + "=key", queues.KeyRetryDelay + "=" + hour, queues.KeyMaxRetryDelay + "=" + hour}

	withQueue(t, 3, 1, configs, func(f *fixture) {
		f.failing("0")
		f.send(1, time.Millisecond)
		f.await("the job waits for its next attempt", time.Minute, func() bool { return f.backlog().Delayed == 1 })

		f.must(f.cl.ProduceSync(f.Context(), &kgo.Record{Topic: "q", Key: []byte("0"), Value: []byte("1ms")}).FirstErr())
		f.sent++
		f.erase(0)

		f.awaitDone(10 * time.Second)
		if runs := f.runsOf(0); len(runs) != 2 || runs[1].attempt != 1 {
			f.Errorf("the key has the runs %+v", runs)
		}
		f.expectNoJobs()
	})
}

func TestAJobThatIsErasedDuringItsLastAttemptGetsNoDeadLetter(t *testing.T) {
	withQueue(t, 1, 1, []string{queues.KeyAttempts + "=2"}, func(f *fixture) {
		f.failing("0")
		f.send(1, 20*time.Second)
		f.await("the last attempt runs", 5*time.Minute, func() bool { return len(f.runsOf(0)) == 2 })

		f.erase(0)
		f.awaitDone(time.Minute)
		time.Sleep(5 * time.Second)
		f.expectNoJobs()
	})
}
