package integration_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/queue"
)

func TestLibraryWorkersRunEachHealthyJobOnce(t *testing.T) {
	withQueue(t, 3, 6, nil, func(f *fixture) {
		for worker := range 4 {
			f.library(fmt.Sprint("worker ", worker))
		}
		time.Sleep(10 * time.Second)

		// 80 s of work, which the four share.
		f.send(400, 200*time.Millisecond)
		f.awaitDone(28 * time.Second)

		f.send(3000, time.Millisecond)
		f.awaitDone(5 * time.Second)

		// While one of these runs, franz-go closes the connections over which it has prefetched the next.
		time.Sleep(10 * time.Second)
		f.send(12, 90*time.Second)
		f.awaitDone(4*90*time.Second + 5*time.Second)

		f.expectRuns(nil)
		if expired := f.backlog().Expired; expired != 0 {
			f.Errorf("%d locks have expired", expired)
		}
	})
}

func TestSlowJobsBehindQuickOnesAreSpreadToo(t *testing.T) {
	withQueue(t, 1, 1, nil, func(f *fixture) {
		for worker := range 3 {
			f.library(fmt.Sprint("worker ", worker))
		}
		time.Sleep(10 * time.Second)

		f.configure(queue.KeyPaused + "=true")
		f.send(300, time.Millisecond)
		f.send(18, 5*time.Second)
		f.configure(queue.KeyPaused + "=false")

		f.awaitDone(45 * time.Second) // one worker would need 90 s, and three need 30 s at best
		f.expectRuns(nil)
	})
}

func TestWorkUntilEmptyDoesNotWaitForARetryOrAPause(t *testing.T) {
	withQueue(t, 1, 2, []string{queues.KeyOrdering + "=key_strict", queues.KeyRetryDelay + "=3600000"}, func(f *fixture) {
		for range 2 {
			f.must(f.cl.ProduceSync(f.Context(), &kgo.Record{Topic: "q", Key: []byte("same")}).FirstErr())
		}

		began := time.Now()
		fail := func(*kgo.Record) (sharemember.Verdict, error) { return sharemember.Release, nil }
		if tally := f.command(queues.WorkOptions{Parallel: 1, UntilEmpty: true, Handle: fail})(); tally.Failed != 1 {
			f.Errorf("behind a retry, the tally is %+v", tally)
		}

		f.configure(queue.KeyPaused + "=true")
		f.send(2, 0)
		if tally := f.command(queues.WorkOptions{Parallel: 1, UntilEmpty: true})(); tally.Done != 0 || time.Since(began) > lock {
			f.Errorf("after %v, the tally of the paused queue is %+v", time.Since(began), tally)
		}
	})
}

func TestAnIdleWorkerGetsTheJobsOfEveryPartition(t *testing.T) {
	withQueue(t, 1, 2, []string{queue.KeyMaxRun + "=0"}, func(f *fixture) {
		f.library("first")
		f.library("second")
		time.Sleep(10 * time.Second)
		f.configure(queue.KeyMaxRun + "=1800000") // after the partitions were divided
		time.Sleep(15 * time.Second)

		f.partitions = 1
		f.send(2, time.Minute)
		f.awaitDone(65 * time.Second)
		f.expectRuns(nil)
	})
}

func TestAWorkerThatHasStoppedLosesOnlyItsJobWithinALock(t *testing.T) {
	for name, stop := range map[string]func(*process){"killed": (*process).kill, "frozen": (*process).freeze} {
		t.Run(name, func(t *testing.T) {
			withQueue(t, 3, 1, nil, func(f *fixture) {
				victim := f.library("victim")
				f.send(1, 80*time.Second)
				time.Sleep(40 * time.Second)

				f.library("survivor")
				f.send(5, time.Second)
				time.Sleep(20 * time.Second)
				stop(victim)

				f.await("the job runs again", lock+3*time.Second, func() bool { return len(f.runsOf(0)) == 2 })
				f.awaitDone(85 * time.Second)
				f.expectRuns(map[int]int{0: 2})
				if expired := f.backlog().Expired; expired != 0 {
					f.Errorf("%d jobs count as lost by a living worker", expired)
				}
			})
		})
	}
}

func TestALivingWorkerKeepsAJobUntilTheMaxRunAndThatIsCounted(t *testing.T) {
	for maxRun, keeps := range map[string]time.Duration{"0": lock, "100000": 100 * time.Second} {
		t.Run(maxRun, func(t *testing.T) {
			withQueue(t, 3, 3, []string{queue.KeyMaxRun + "=" + maxRun}, func(f *fixture) {
				f.library("hung")
				f.send(1, time.Hour)
				f.await("the job begins", lock, func() bool { return len(f.runsOf(0)) == 1 })

				time.Sleep(keeps - time.Second)
				if b := f.backlog(); b.Running != 1 || b.Expired != 0 {
					f.Errorf("just before its time, the backlog is %+v", b)
				}
				f.await("the loss is counted", 2*time.Second, func() bool { return f.backlog().Expired == 1 })
			})
		})
	}
}

func TestALeaseOutlastsItsCoordinator(t *testing.T) {
	withQueue(t, 3, 3, nil, func(f *fixture) {
		coordinator := f.cl.Admin.FindGroupCoordinators(f.Context(), "q")["q"].NodeID
		partition := int32(0)
		for f.cluster.Leader(f, "q", partition) == coordinator {
			partition++
		}

		f.library("worker")
		f.sent++
		job := &kgo.Record{Topic: "q", Partition: partition, Key: []byte("0"), Value: []byte("2m")}
		f.must(f.cl.ProduceSync(f.Context(), job).FirstErr())
		f.await("the job begins", lock, func() bool { return len(f.runsOf(0)) == 1 })

		time.Sleep(lock - time.Second)
		f.cluster.Kill(coordinator)
		f.library("other")
		f.awaitDone(2 * time.Minute)
		f.expectRuns(nil)
	})
}

func TestTheCommandRunsEachJobOnceThroughARollingRestart(t *testing.T) {
	withQueue(t, 3, 6, nil, func(f *fixture) {
		f.send(6, 90*time.Second)
		for range 60 {
			f.send(1, 5*time.Second)
			f.send(20, 250*time.Millisecond)
			f.send(5, time.Millisecond)
		}

		var tallies []func() queues.Tally
		for range 4 {
			tallies = append(tallies, f.command(queues.WorkOptions{Parallel: 4, UntilEmpty: true}))
		}
		time.Sleep(2 * time.Second)
		f.restartEach()
		if b := f.backlog(); b.Next == int64(f.sent) {
			f.Errorf("the jobs have ended before the restarts: %+v", b)
		}

		var done int64
		for _, wait := range tallies {
			done += wait().Done
		}
		if done != int64(f.sent) {
			f.Errorf("the workers have stored the results of %d jobs, want %d", done, f.sent)
		}
		f.expectRuns(nil)
	})
}

func TestRestartsOfASingleNodeCostNeitherARunNorAnAttempt(t *testing.T) {
	configs := []string{queues.KeyOrdering + "=key_strict", queues.KeyAttempts + "=2"}
	withQueue(t, 1, 1, configs, func(f *fixture) {
		f.send(1, 3*time.Minute)
		f.send(1, 20*time.Second) // which ends during an outage
		wait := f.command(queues.WorkOptions{Parallel: 2, UntilEmpty: true})
		f.command(queues.WorkOptions{Parallel: 2})

		for _, outage := range []time.Duration{time.Second, 2 * lock, time.Second} {
			time.Sleep(5 * time.Second)
			f.cluster.Stop(1)
			time.Sleep(outage)
			f.cluster.Start(1)
		}

		f.awaitDone(3 * time.Minute)
		if tally := wait(); tally.Lost != 0 {
			f.Errorf("the tally is %+v", tally)
		}
		f.expectRuns(nil)
	})
}

func TestTheJobOfAWorkerThatEndsWithItsBrokerWaitsAgain(t *testing.T) {
	withQueue(t, 1, 1, nil, func(f *fixture) {
		worker := f.library("worker")
		f.send(1, time.Hour)
		f.await("the job begins", lock, func() bool { return len(f.runsOf(0)) == 1 })
		f.cluster.Stop(1)
		worker.kill()
		f.cluster.Start(1)

		f.await("the job waits", lock+15*time.Second, func() bool { return f.backlog().Waiting == 1 })
		f.library("next")
		f.await("the job begins again", 10*time.Second, func() bool { return len(f.runsOf(0)) == 2 })
		if again := f.runsOf(0)[1]; again.attempt != 1 {
			f.Errorf("the second run is %+v", again)
		}
	})
}

func TestARetryIsDueAtItsTimeWhateverHappensMeanwhile(t *testing.T) {
	withQueue(t, 3, 1, []string{queues.KeyRetryDelay + "=100000"}, func(f *fixture) {
		fail := func(*kgo.Record) (sharemember.Verdict, error) { return sharemember.Release, nil }
		f.send(1, 0)
		f.command(queues.WorkOptions{Parallel: 1, Limit: 1, Handle: fail})()
		failed := time.Now()

		time.Sleep(50 * time.Second)
		f.cluster.Kill(f.cluster.Leader(f, "q", 0))
		time.Sleep(time.Until(failed.Add(98 * time.Second)))
		if b := f.backlog(); b.Delayed != 1 {
			f.Errorf("before its time, the backlog is %+v", b)
		}

		time.Sleep(time.Until(failed.Add(120 * time.Second)))
		if b := f.backlog(); b.Waiting != 1 {
			f.Errorf("after its time, the backlog is %+v", b)
		}
		if tally := f.command(queues.WorkOptions{Parallel: 1, UntilEmpty: true})(); tally.Done != 1 {
			f.Errorf("the next worker has %+v", tally)
		}
	})
}

func TestAPausedQueueFinishesItsJobsAndDeliversNoOthers(t *testing.T) {
	withQueue(t, 3, 1, nil, func(f *fixture) {
		f.library("worker")
		f.send(3, time.Minute)
		f.await("a job begins", lock, func() bool { return len(f.runsOf(0)) == 1 })

		f.configure(queue.KeyPaused + "=true")
		time.Sleep(3 * time.Minute)
		if b := f.backlog(); b.Running != 0 || len(f.runsOf(1)) != 0 {
			f.Errorf("while it is paused, the backlog is %+v and the second job has the runs %v", b, f.runsOf(1))
		}

		f.configure(queue.KeyPaused + "=false")
		f.awaitDone(2*time.Minute + 5*time.Second)
		f.expectRuns(nil)
	})
}

func TestADeadJobKeepsTheReasonOfItsLastAttempt(t *testing.T) {
	withQueue(t, 3, 1, []string{queues.KeyAttempts + "=2"}, func(f *fixture) {
		f.send(3, 0)
		verdicts := []sharemember.Verdict{sharemember.Reject, sharemember.Reject, sharemember.Release}
		f.command(queues.WorkOptions{Parallel: 3, Limit: 4, Handle: func(job *kgo.Record) (sharemember.Verdict, error) {
			reason := fmt.Sprintf("job %s, attempt %d \xff%s", job.Key, sharemember.Deliveries(job), strings.Repeat("ä", 1000))
			sharemember.SetReason(job, reason)
			return verdicts[job.Offset], nil
		}})()

		reader := f.cluster.Client(f, kgo.ConsumeTopics("dlq.q"))
		for found := 0; found < 3; {
			for letter := range reader.PollFetches(f.Context()).RecordsAll() {
				found++
				attempt := map[string]int{"0": 1, "1": 1, "2": 2}[string(letter.Key)]
				want := fmt.Sprintf("job %s, attempt %d \uFFFD%s", letter.Key, attempt, strings.Repeat("ä", 246))
				if last := letter.Headers[len(letter.Headers)-1]; last.Key != queue.HeaderReason || string(last.Value) != want {
					f.Errorf("the last header is %s=%s, want %s", last.Key, last.Value, want)
				}
			}
		}
	})
}

func TestALargeBatchIsNotSentAgainForEachOfItsJobs(t *testing.T) {
	for name, codec := range map[string]kgo.CompressionCodec{"plain": kgo.NoCompression(), "zstd": kgo.ZstdCompression()} {
		t.Run(name, func(t *testing.T) {
			withQueue(t, 1, 1, nil, func(f *fixture) {
				const count, size = 100, 40 * 26
				jobs := make([]*kgo.Record, count)
				for i := range jobs {
					jobs[i] = &kgo.Record{Topic: "q", Key: []byte(strconv.Itoa(i)), Value: []byte("2s")}
					for range 40 {
						jobs[i].Headers = append(jobs[i].Headers, kgo.RecordHeader{Value: []byte(rand.Text())})
					}
				}
				f.sent = count
				f.must(f.connect(kgo.ProducerBatchCompression(codec)).ProduceSync(f.Context(), jobs...).FirstErr())

				worker := f.library("worker")
				f.awaitDone(5 * time.Minute)
				f.expectRuns(nil)

				worker.mu.Lock()
				defer worker.mu.Unlock()
				if worker.read > 3*count*size {
					f.Errorf("the worker has read %d bytes for jobs of %d", worker.read, count*size)
				}
			})
		})
	}
}

func TestOnlyWorkersCanCreateTheGroupOfAQueue(t *testing.T) {
	withQueue(t, 1, 1, nil, func(f *fixture) {
		f.send(1, 0)

		consumer := f.cluster.Client(f, kgo.ConsumerGroup("q"), kgo.ConsumeTopics("q"))
		if err := consumer.PollFetches(f.Context()).Err(); !errors.Is(err, kerr.InconsistentGroupProtocol) {
			f.Errorf("a consumer gets %v", err)
		}
		consumer.Close()

		var offsets kadm.Offsets
		offsets.AddOffset("q", 0, 1, -1)
		if err := f.cl.Admin.CommitAllOffsets(f.Context(), "q", offsets); !errors.Is(err, kerr.GroupIDNotFound) {
			f.Errorf("a commit gets %v", err)
		}

		f.library("worker")
		f.awaitDone(lock)

		// A group that was there first keeps its name.
		f.must(f.cl.Admin.CommitAllOffsets(f.Context(), "older", offsets))
		f.cluster.CreateTopic(f, "older", 1, 1, queue.KeyEnable+"=true")
		f.must(f.cl.Admin.CommitAllOffsets(f.Context(), "older", offsets))
	})
}
