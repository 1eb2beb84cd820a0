package integration_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// sendExpiring sends a job for each time to live. 0 leaves the header out.
func (f *fixture) sendExpiring(duration time.Duration, ttls ...time.Duration) {
	f.Helper()

	var jobs []*kgo.Record
	for _, ttl := range ttls {
		job := &kgo.Record{
			Topic:     "q",
			Partition: int32(f.sent) % f.partitions,
			Key:       []byte(strconv.Itoa(f.sent)),
			Value:     []byte(duration.String()),
			Timestamp: time.Now().Add(-48 * time.Hour), // as from a stream processor, which passes on its input's time
		}
		if ttl > 0 {
			job.Headers = []kgo.RecordHeader{{Key: queue.HeaderTTL, Value: fmt.Append(nil, ttl.Milliseconds())}}
		}

		jobs = append(jobs, job)
		f.sent++
	}
	f.must(f.cl.ProduceSync(f.Context(), jobs...).FirstErr())
}

func (f *fixture) setTTL(ttl time.Duration) {
	f.Helper()

	configs := map[string]string{queue.KeyTTL: fmt.Sprint(ttl.Milliseconds())}
	f.must(queues.Alter(f.Context(), f.cl, "q", queues.Spec{Topic: configs}))
	time.Sleep(time.Second) // until every broker knows
}

// awaitDead returns the dead jobs by their names, once there are so many.
func (f *fixture) awaitDead(count int) map[string]queues.DeadJob {
	f.Helper()

	var list []queues.DeadJob
	f.await(fmt.Sprint(count, " jobs are dead"), time.Minute, func() bool {
		var err error
		list, _, err = queues.ListDead(f.Context(), f.cl, "q", 0)
		f.must(err)
		return len(list) >= count
	})

	dead := map[string]queues.DeadJob{}
	for _, job := range list {
		dead[job.Key] = job
	}
	if len(list) != count || len(dead) != count {
		f.Errorf("%d jobs have %d letters, want %d", len(dead), len(list), count)
	}
	return dead
}

func TestEachJobOfABacklogRunsOrHasExpired(t *testing.T) {
	for name, configs := range map[string][]string{
		"leases":          {"klamm.share.max.waiting.records=100"},
		"in order":        {"klamm.share.max.waiting.records=100", queues.KeyOrdering + "=key_strict"},
		"like Kafka's":    {queue.KeyMaxRun + "=0", queues.KeyRetryDelay + "=0", "share.partition.max.record.locks=100"},
		"default windows": nil,
	} {
		t.Run(name, func(t *testing.T) {
			withQueue(t, 1, 2, configs, func(f *fixture) {
				f.setTTL(time.Minute)

				r := rand.New(rand.NewPCG(1, 2))
				var ttls []time.Duration
				for len(ttls) < 1500 {
					ttl := []time.Duration{0, time.Second, time.Hour}[r.IntN(3)]
					for range []int{1, 1, 3, 300}[r.IntN(4)] {
						ttls = append(ttls, ttl)
					}
				}
				f.sendExpiring(0, ttls...)
				time.Sleep(time.Minute)

				f.library("first")
				f.library("second")
				f.awaitDone(time.Minute)

				expired := 0
				for _, ttl := range ttls {
					if ttl < time.Hour {
						expired++
					}
				}

				dead := f.awaitDead(expired)
				for job, ttl := range ttls {
					letter, isDead := dead[strconv.Itoa(job)]
					hasExpired := isDead && letter.Reason == queue.ReasonExpired && letter.Attempts == 0 && letter.Value == "0s"
					if runs := len(f.runsOf(job)); ttl < time.Hour && (runs > 0 || !hasExpired) || ttl == time.Hour && runs != 1 {
						f.Fatalf("job %d with %v has %d runs, and the letter %+v", job, ttl, runs, letter)
					}
				}
			})
		})
	}
}

func TestJobsThatWereReadWhileTheyLivedStillExpire(t *testing.T) {
	for name, own := range map[string]time.Duration{"by their headers": 25 * time.Second, "by a new setting": 0} {
		t.Run(name, func(t *testing.T) {
			withQueue(t, 1, 1, nil, func(f *fixture) {
				f.sendExpiring(10*time.Second, own, own, own, own, own)
				f.command(queues.WorkOptions{Parallel: 1})

				f.await("the second job runs", time.Minute, func() bool { return len(f.runsOf(1)) == 1 })
				f.setTTL(25 * time.Second)
				f.awaitDone(time.Minute)

				// The third job was running when its time ended.
				dead := f.awaitDead(2)
				if dead["3"].Reason != queue.ReasonExpired || len(f.runsOf(2)) != 1 || len(f.runsOf(3)) > 0 {
					f.Errorf("the dead jobs are %+v, and the runs %+v", dead, f.runs)
				}
			})
		})
	}
}

func TestAFailingJobExpiresBetweenItsAttemptsAndKeepsItsIDWhenItIsRetried(t *testing.T) {
	withQueue(t, 3, 1, []string{queues.KeyAttempts + "=100"}, func(f *fixture) {
		ids := make(chan string, 100)
		f.command(queues.WorkOptions{Parallel: 1, Handle: func(job *kgo.Record) (sharemember.Verdict, error) {
			ids <- queues.JobID(job)
			return sharemember.Release, nil
		}})

		sent := time.Now().UnixMilli()
		f.sendExpiring(0, 20*time.Second)
		first := f.awaitDead(1)["0"]
		if first.Reason != queue.ReasonExpired || first.Attempts != len(ids) || first.SentAt < sent || first.SentAt > sent+1000 {
			f.Errorf("after %d attempts since %d: %+v", len(ids), sent, first)
		}

		_, err := queues.Retry(f.Context(), f.cl, "q", queues.SettleOptions{IDs: []string{first.ID}})
		f.must(err)
		second := f.awaitDead(1)["0"]
		if second.ID != first.ID || second.SentAt != first.SentAt || second.Place == first.Place || second.Attempts < 2 {
			f.Errorf("%+v has become %+v", first, second)
		}

		for len(ids) > 0 {
			if id := <-ids; id != first.ID {
				f.Errorf("the worker got %s, want %s", id, first.ID)
			}
		}
	})
}

func TestAQueueRefusesAMalformedTimeToLive(t *testing.T) {
	withQueue(t, 1, 1, nil, func(f *fixture) {
		for _, topic := range []string{"q", "q.later"} {
			job := &kgo.Record{Topic: topic, Headers: []kgo.RecordHeader{{Key: queue.HeaderMessageTTL, Value: []byte("5m")}}}
			if err := f.cl.ProduceSync(f.Context(), job).FirstErr(); !errors.Is(err, kerr.InvalidRecord) {
				f.Errorf("%s: got %v", topic, err)
			}
		}
	})
}
