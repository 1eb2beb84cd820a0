package mirror

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/setup"
)

// obstacles each keep the topic logs from being copied. It has a copy with one record before.
var obstacles = map[string]func(f *fixture){
	"stopped": func(f *fixture) {
		f.new.keepReading("logs")
		f.check(f.store.Pause(f.ctx, name))
		time.Sleep(5 * time.Second)
		f.old.mustWrite("logs", 0, "l=2", "l=3")
		f.old.trim("logs", 3)
		f.check(f.store.Resume(f.ctx, name))
	},
	"created again": func(f *fixture) {
		_, err := f.old.cl.Admin.DeleteTopic(f.ctx, "logs")
		f.check(err)
		f.old.CreateTopic(f.t, "logs", 1, 1)
	},
	"without a copy": func(f *fixture) {
		f.new.CreateTopic(f.t, "taken", 1, 1)
		f.new.mustWrite("taken", 0, "own=1")
		f.old.CreateTopic(f.t, "taken", 1, 1)
		f.old.mustWrite("taken", 0, "t=1")
	},
}

func TestACutGoesOnWithoutALaggingTopicThatHasNoTransactions(t *testing.T) {
	for what, obstruct := range obstacles {
		t.Run(what, func(t *testing.T) {
			inBubble(t, 1, func(t *testing.T, f *fixture) {
				f.old.createJobTopics()
				f.old.CreateTopic(t, "logs", 1, 1)
				f.old.mustWrite("logs", 0, "l=1")
				service := f.billedStandby()
				stop := f.old.runJob(1, 0)

				obstruct(f)
				f.old.commit("billing", "orders", 7)
				f.awaitCut()
				f.awaitCut()

				verdict := f.describe().Failover
				if verdict.Repeats.Seconds <= *verdict.CutSeconds || !strings.Contains(verdict.Summary, "repeats up to") {
					t.Errorf("the verdict hides the age of the last whole cut: %+v", verdict)
				}

				time.Sleep(2 * time.Second)
				service.kill()
				stop()
				f.old.KillAll()
				f.start()
				f.take(mirrors.Failover)

				// The group may have written its results to the topic that is missing.
				if at := f.new.offset("billing", "orders"); at != 2 || len(f.new.read("logs", 0, true)) != 1 {
					t.Errorf("the group is at offset %d, and the copy has %v", at, f.new.read("logs", 0, true))
				}
				if at := f.new.offset("job", "input"); at < 100 {
					t.Errorf("the job is back at offset %d", at)
				}
				f.new.expectExact()
			})
		})
	}
}

func TestACutIsWholeAgainAfterAResync(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "logs", 1, 1)
		f.old.mustWrite("logs", 0, "l=1")
		f.billedStandby()

		obstacles["stopped"](f)
		f.old.commit("billing", "orders", 7)
		f.awaitCut()

		f.take(mirrors.Resync)
		f.await("a whole cut", func(d *mirrors.Description) bool {
			return d.Failover.CutSeconds != nil && d.Failover.Repeats.Seconds == *d.Failover.CutSeconds
		})

		f.take(mirrors.Failover)
		if at := f.new.offset("billing", "orders"); at != 7 {
			t.Errorf("the group is at offset %d", at)
		}
	})
}

func TestACutWaitsForALaggingTopicThatAnExactlyOnceJobReads(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.createJobTopics()
		f.billedStandby()
		stop := f.old.runJob(1, 0)
		f.awaitCut()

		f.new.keepReading("input")
		f.check(f.store.Pause(f.ctx, name))
		time.Sleep(10 * time.Second)
		stop()
		f.old.trim("input", f.old.offset("job", "input"))
		f.check(f.store.Resume(f.ctx, name))

		time.Sleep(mirrors.MaxLag)
		f.awaitProblem("no recent cut")
	})
}

func TestAFailoverIncludesACopyWhoseRecordWasNeverStored(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billedStandby().kill()
		f.old.CreateTopic(t, "refunds", 1, 1)
		f.old.mustWrite("refunds", 0, "r=1")

		link := setup.Link{Name: name, From: f.old.cl, To: f.new.cl, Keeps: true}
		f.check(link.CreateTopics(f.ctx, []string{"refunds"})["refunds"])
		f.old.KillAll()

		f.start()
		f.take(mirrors.Failover)
		f.take(mirrors.Failover, "refunds")
		f.new.mustWrite("refunds", 0, "new=")

		f.old.Start()
		f.take(mirrors.Reverse)
		f.caughtUp()
		f.same("refunds", 1)

		if log := f.log.String(); strings.Contains(log, "mirror_key_corrected") {
			t.Errorf("the old primary's return has logged a warning:\n%s", log)
		}
	})
}

func TestATopicThatAFrozenInstanceFindsLateDoesNotTurnTheDirection(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billedStandby().stop()
		f.old.CreateTopic(t, "refunds", 1, 1)

		reached, release := f.new.hold(kmsg.CreateTopics, []byte("refunds"))
		_, linger := f.loneReconciler(standby)

		var running sync.WaitGroup
		running.Go(linger)
		<-reached

		// Another instance fails over, and the way back begins, while the copy is being created.
		f.old.KillAll()
		f.start()
		f.take(mirrors.Failover)
		_, err := f.store.Begin(f.ctx, name, mirrors.Reverse, nil)
		f.check(err)
		release()
		running.Wait()

		f.old.Start()
		f.new.mustWrite("refunds", 0, "new=")
		f.caughtUp()
		f.same("refunds", 1)
	})
}
