package integration_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/reassign"
)

// handoverTimeout is the default of klamm.queue.handover.timeout.ms.
const handoverTimeout = 45 * time.Second

func TestLibraryWorkersRunEachJobOnceThroughARollingRestart(t *testing.T) {
	withQueue(t, 3, 3, nil, func(f *fixture) {
		for worker := range 3 {
			f.library(fmt.Sprint("worker ", worker))
		}
		for range 60 {
			f.send(1, 8*time.Second)
			f.send(9, 200*time.Millisecond)
		}

		time.Sleep(10 * time.Second)
		f.restartEach()
		if b := f.backlog(); b.Next == int64(f.sent) {
			f.Errorf("the jobs have ended before the restarts: %+v", b)
		}

		f.awaitDone(5 * time.Minute)
		f.expectRuns(nil)
	})
}

func TestOnlyTheJobsOfItsPartitionWaitForARunningJobWhileANodeStops(t *testing.T) {
	withQueue(t, 3, 6, nil, func(f *fixture) {
		leader := f.cluster.Leader(f, "q", 0)
		other := int32(1)
		for f.cluster.Leader(f, "q", other) != leader {
			other++
		}

		f.beginJob(40 * time.Second)
		f.library("second")
		time.Sleep(10 * time.Second)

		var stop sync.WaitGroup
		stop.Go(func() { f.cluster.Stop(leader) })
		defer stop.Wait()
		time.Sleep(time.Second)

		// Each worker can fetch one job ahead, so one of these two goes to the idle worker.
		began := time.Now()
		f.sendTo(other, 0)
		f.sendTo(other, 0)
		f.await("the other partition delivers", 5*time.Second, func() bool { return len(f.runsOf(1))+len(f.runsOf(2)) > 0 })

		hasty := f.connect(kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		f.must(hasty.ProduceSync(f.Context(), f.job(0, 0)).FirstErr())
		f.sendTo(0, 0)
		if took := time.Since(began); took > 6*time.Second || f.cluster.Leader(f, "q", 0) != leader {
			f.Errorf("after %v, the leader has changed or producers have waited", took)
		}

		stop.Wait()
		f.awaitDone(10 * time.Second)
		f.expectRuns(nil)
	})
}

func TestAStopEndsInTimeAndTheJobThatOutlastsItLosesNoAttempt(t *testing.T) {
	withQueue(t, 3, 1, nil, func(f *fixture) {
		f.beginJob(time.Minute)

		began := time.Now()
		f.cluster.Stop(f.cluster.Leader(f, "q", 0))
		if took := time.Since(began); took < handoverTimeout || took > handoverTimeout+3*time.Second {
			f.Errorf("the stop took %v", took)
		}

		f.awaitDone(3 * time.Minute)
		if runs := f.runsOf(0); len(runs) != 2 || runs[1].attempt != 1 {
			f.Errorf("the job has the runs %+v", runs)
		}
	})
}

func TestASingleNodeWaitsForTheJobsOfLibrariesBeforeItStops(t *testing.T) {
	withQueue(t, 1, 1, nil, func(f *fixture) {
		f.beginJob(40 * time.Second)
		f.cluster.Stop(1)
		f.cluster.Start(1)

		f.awaitDone(2 * time.Minute)
		f.expectRuns(nil)
	})
}

func TestAnElectionWaitsForAJobAndLeavesALongOneItsLeader(t *testing.T) {
	withQueue(t, 3, 1, nil, func(f *fixture) {
		f.beginJob(25 * time.Second)
		f.must(f.electAnother())
		f.awaitDone(time.Second)

		leader := f.cluster.Leader(f, "q", 0)
		f.beginJob(8 * time.Minute)
		time.Sleep(time.Minute)
		if err := f.electAnother(); !errors.Is(err, kerr.PreferredLeaderNotAvailable) {
			f.Errorf("the election during a long job answers %v", err)
		}

		f.library("second")
		f.library("third")
		f.send(3, 0)
		f.await("jobs flow again", 10*time.Second, func() bool { return len(f.runsOf(3)) > 0 })

		f.awaitDone(8 * time.Minute)
		f.await("the preferred leader leads", 6*time.Minute, func() bool { return f.cluster.Leader(f, "q", 0) != leader })
		f.expectRuns(nil)
	})
}

func TestAMoveWaitsForAJobOfAnyAge(t *testing.T) {
	withQueue(t, 3, 1, nil, func(f *fixture) {
		leader := f.cluster.Leader(f, "q", 0)
		f.beginJob(90 * time.Second)
		time.Sleep(time.Minute)

		f.assign(slices.DeleteFunc([]int32{1, 2, 3}, func(id int32) bool { return id == leader }))
		f.await("the move ends", handoverTimeout, func() bool { return f.cluster.Leader(f, "q", 0) != leader })
		f.awaitDone(time.Second)
		f.expectRuns(nil)
	})
}

// beginJob returns once a library runs a new job of partition 0.
func (f *fixture) beginJob(duration time.Duration) {
	f.Helper()

	if f.sent == 0 {
		f.library("first")
	}

	f.sendTo(0, duration)
	f.await("the job begins", lock, func() bool { return len(f.runsOf(f.sent-1)) == 1 })
}

func (f *fixture) sendTo(partition int32, duration time.Duration) {
	f.Helper()
	f.must(f.cl.ProduceSync(f.Context(), f.job(partition, duration)).FirstErr())
}

// assign gives partition 0 other replicas.
func (f *fixture) assign(replicas []int32) {
	f.Helper()

	results, err := f.cl.Admin.AlterPartitionAssignments(f.Context(), kadm.AlterPartitionAssignmentsReq{"q": {0: replicas}})
	f.must(err, results.Error())
}

// electAnother makes the next node the preferred leader of partition 0, and returns the result of its election.
func (f *fixture) electAnother() error {
	f.Helper()

	leader := f.cluster.Leader(f, "q", 0)
	f.assign([]int32{leader%3 + 1, (leader+1)%3 + 1, leader})

	results, err := reassign.ElectLeaders(f.Context(), f.cl, kadm.ElectPreferredReplica, kadm.TopicsSet{"q": {0: {}}})
	f.must(err)
	return results["q"][0].Err
}
