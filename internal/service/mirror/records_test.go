package mirror

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/process/budget"
)

func TestRecordsKeepTheirOffsetsAndTransactions(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 3, 1)
		f.old.CreateTopic(t, "left-out", 1, 1)
		f.old.mustWrite("orders", 0, numbered("a", 10)...)
		f.old.trim("orders", 4)
		f.old.begin("t1", "orders", "aborted")(false)
		f.old.begin("t2", "orders", "committed")(true)
		end := f.old.begin("t3", "orders", "open")
		f.old.mustWrite("orders", 2, numbered("b", 5)...)

		s := f.start()
		f.create("topics.exclude=left-.*")
		f.caughtUp()
		if n := f.same("orders", 3); n != 12 {
			t.Errorf("%d committed records", n)
		}

		end(true)
		_, err := f.old.cl.Admin.UpdatePartitions(f.ctx, 4, "orders")
		f.check(err)
		f.old.CreateTopic(t, "later", 1, 1)
		f.old.producer.ForceMetadataRefresh()
		f.old.mustWrite("later", 0, "c=1")
		f.old.mustWrite("orders", 3, "d=1")
		f.old.trim("orders", 7)

		d := f.caughtUp()
		if n := f.same("orders", 4) + f.same("later", 1); n != 12 || len(d.Topics) != 2 || len(d.Notes) > 0 {
			t.Errorf("%d committed records in %+v", n, d)
		}
		if err := f.new.write("orders", 0, "x=1"); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("a producer got %v", err)
		}

		families, err := s.metrics.Gather()
		f.check(err)
		series := map[string]int{}
		for _, family := range families {
			series[family.GetName()] = len(family.Metric)
		}
		if series["klamm_mirror_lag_offsets"] != 5 || series["klamm_mirror_partition_state"] != 5 ||
			series["klamm_mirror_problems"] != 1 {
			t.Errorf("the metrics are %v", series)
		}
		if said := f.log.String(); strings.Contains(said, "WARN") || strings.Contains(said, "ERROR") || s.Health(f.ctx) != nil {
			t.Errorf("a healthy mirror complains: %s", said)
		}

		s.stop()
		if used := f.memory.Used(); used != 0 {
			t.Errorf("%d bytes of the budget are still taken", used)
		}
	})
}

func TestInstancesThatDieAndElectionsLoseAndRepeatNothing(t *testing.T) {
	inBubble(t, 3, func(t *testing.T, f *fixture) {
		const partitions, rounds = 6, 40
		random := rand.New(rand.NewPCG(1, 2))
		f.old.CreateTopic(t, "orders", partitions, 3)

		instances := []*instance{f.start(), f.start()}
		f.create()
		for round := range rounds {
			for p := range int32(partitions) {
				f.old.mustWrite("orders", p, numbered(fmt.Sprint(round, "-"), 3)...)
			}
			time.Sleep(time.Duration(random.IntN(2000)) * time.Millisecond)

			switch i := random.IntN(8); i {
			case 0, 1:
				instances[i].kill()
				instances[i] = f.start()
			case 2:
				leader := f.old.Leader(t, "orders", 0)
				f.old.Kill(leader)
				f.old.Start(leader)
			case 3:
				f.new.PowerOff(1)
				f.new.Start()
			}
		}

		if d := f.caughtUp(); f.same("orders", partitions) != partitions*rounds*3 || len(d.Problems()) > 0 {
			t.Errorf("%+v", d)
		}
	})
}

// stopsAndKeeps checks that the topic orders stops for a cause with its records as they were, and that resync mends it.
func (f *fixture) stopsAndKeeps(cause string, kept []entry) {
	f.t.Helper()
	d := f.awaitProblem(cause)
	if got := f.new.read("orders", 0, false); !slices.Equal(got, kept) || d.State != mirrors.StateStopped {
		f.t.Fatalf("the copy has %v instead of %v in %+v", got, kept, d)
	}
	if _, err := f.try(mirrors.Promote, "orders"); err == nil || !strings.Contains(err.Error(), cause) {
		f.t.Fatalf("the promotion gave %v", err)
	}

	f.take(mirrors.Resync)
	if d := f.caughtUp(); f.same("orders", 1) == 0 || len(d.Problems()) > 0 {
		f.t.Fatalf("after the resync: %+v", d)
	}
}

func TestASourceThatLosesCopiedRecordsStopsThePartition(t *testing.T) {
	for _, written := range []int{2, 5, 9} { // less than, as much as, and more than what is lost
		t.Run(fmt.Sprint(written), func(t *testing.T) {
			inBubble(t, 1, func(t *testing.T, f *fixture) {
				f.old.CreateTopic(t, "orders", 1, 1, "flush.before.ack=false")
				f.old.mustWrite("orders", 0, numbered("a", 5)...)
				f.old.Stop(11)
				f.old.Start()

				s := f.start()
				f.create()
				f.caughtUp()

				// The disk goes back to this moment.
				f.old.Kill(11)
				before := f.old.Nodes[11].Disk.Clone(1)
				f.old.Start()
				f.old.mustWrite("orders", 0, numbered("lost", 5)...)
				f.caughtUp()
				kept := f.new.read("orders", 0, false)
				s.kill()

				f.old.Kill(11)
				f.old.Nodes[11].Disk = before
				f.old.Start()
				f.old.producer = f.old.Client(t)
				f.old.mustWrite("orders", 0, numbered("other", written)...)

				f.start()
				f.stopsAndKeeps("the original", kept)
			})
		})
	}
}

func TestATopicThatIsCreatedAgainStops(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.old.mustWrite("orders", 0, numbered("a", 3)...)
		f.start()
		f.create()
		f.caughtUp()
		kept := f.new.read("orders", 0, false)

		_, err := f.old.cl.Admin.DeleteTopic(f.ctx, "orders")
		f.check(err)
		f.awaitProblem("the original was deleted")
		if _, err := f.try(mirrors.Resync); err == nil || !strings.Contains(err.Error(), "the copy was kept") {
			t.Errorf("a resync without an original gave %v", err)
		}

		f.old.CreateTopic(t, "orders", 1, 1)
		f.old.producer = f.old.Client(t)
		f.old.mustWrite("orders", 0, numbered("b", 7)...)
		f.stopsAndKeeps("created again", kept)
	})
}

func TestRetentionThatPassesTheMirrorStopsIt(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		for _, topic := range []string{"orders", "app-x-repartition"} {
			f.old.CreateTopic(t, topic, 1, 1)
			f.old.mustWrite(topic, 0, numbered("a", 3)...)
		}
		end := f.old.begin("t", "app-x-repartition", "open")

		f.start()
		f.create()
		f.caughtUp()
		kept := f.new.read("orders", 0, false)

		f.check(f.store.Pause(f.ctx, name))
		end(true)
		for _, topic := range []string{"orders", "app-x-repartition"} {
			f.old.mustWrite(topic, 0, numbered("b", 7)...)
			f.old.trim(topic, 6)
		}
		if d := f.await("a lag", func(d *mirrors.Description) bool {
			return d.Offsets != nil && *d.Offsets == 15
		}); len(d.Problems()) > 0 {
			t.Errorf("a pause is a problem: %+v", d)
		}

		f.check(f.store.Resume(f.ctx, name))
		f.stopsAndKeeps("deleted offsets 3 to 5", kept)

		// The marker of the open transaction was among the skipped offsets.
		const note = "deleted 2 offsets before they were copied; that is normal"
		if d := f.describe(); f.same("app-x-repartition", 1) != 6 || !strings.Contains(fmt.Sprint(d.Notes), note) {
			t.Errorf("%+v", d)
		}
	})
}

func TestTheFirstCopyFollowsRetention(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		for i := range 100 {
			f.old.mustWrite("orders", 0, fmt.Sprintf("k%d=%x", i, rand.Uint64()))
		}

		f.start()
		f.create(mirrors.KeyRate + "=200")
		d := f.await("some progress", func(d *mirrors.Description) bool { return d.Offsets != nil && *d.Offsets < 100 })
		if *d.Offsets < 80 {
			t.Fatalf("the rate allows no lag of %d", *d.Offsets)
		}

		f.old.trim("orders", 90)
		if d := f.caughtUp(); f.same("orders", 1) != 10 || len(d.Problems()) > 0 || len(d.Notes) != 1 {
			t.Errorf("%+v", d)
		}
	})
}

func TestACompactedTopicStopsOnlyIfItMayHaveMissedATombstone(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0",
			"delete.retention.ms=300000")
		compact := func(gone string) {
			for i := 0; slices.ContainsFunc(texts(f.old.read("orders", 0, false)),
				func(s string) bool { return strings.HasPrefix(s, gone) }); i++ {
				f.old.mustWrite("orders", 0, fmt.Sprint("tick=", i))
				time.Sleep(20 * time.Second)
			}
		}

		f.old.mustWrite("orders", 0, "a=1", "b=1", "a=2")
		compact("a=1")
		s := f.start()
		f.create()
		f.caughtUp()

		// A long time without records is no lag, and a short lag is harmless.
		time.Sleep(10 * time.Minute)
		s.kill()
		f.old.mustWrite("orders", 0, "c=1", "c=2")
		compact("c=1")
		f.start()
		f.caughtUp()

		f.check(f.store.Pause(f.ctx, name))
		f.old.mustWrite("orders", 0, "b=null")
		compact("b=")
		f.check(f.store.Resume(f.ctx, name))
		f.stopsAndKeeps("delete.retention.ms", f.new.read("orders", 0, false))
	})
}

func TestWhatHoldsAMirrorUpShowsInItsStatus(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.memory = budget.New(1 << 20)
		f.old.CreateTopic(t, "orders", 1, 1)
		s := f.start()
		f.create()
		f.caughtUp()

		hog := f.memory.Open()
		f.new.Until(t, "the budget is taken", func(context.Context) bool {
			return hog.Charge("a test", 1<<20-f.memory.Used()) == nil
		})
		f.await("no memory", func(d *mirrors.Description) bool {
			_ = hog.Charge("a test", 1<<20-f.memory.Used())
			f.old.mustWrite("orders", 0, "big="+noise(200_000))
			return strings.Contains(d.Reason, "memory")
		})
		hog.Close()
		f.caughtUp()

		f.old.Stop(11)
		if d := f.awaitProblem("the source"); d.State != mirrors.StateWaiting || d.Offsets != nil || d.Seconds == 0 {
			t.Errorf("%+v", d)
		}
		f.old.Start()
		f.caughtUp()

		s.kill()
		if d := f.awaitProblem("has not reported"); d.Offsets != nil {
			t.Errorf("%+v", d)
		}
		if _, err := f.try(mirrors.Promote); err == nil || !strings.Contains(err.Error(), "does not run") {
			t.Errorf("a promotion without the service gave %v", err)
		}
	})
}

// noise returns text that does not compress much.
func noise(n int) string {
	var b strings.Builder
	for b.Len() < n {
		fmt.Fprintf(&b, "%x", rand.Uint64())
	}
	return b.String()
}

func TestAFirstAppendThatFailsIsNoLossOfRecords(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.old.mustWrite("orders", 0, append(numbered("a", 9), "doomed record=1")...)
		f.old.trim("orders", 4)

		f.losesAppends.Store(true)
		f.start()
		f.create()
		f.awaitProblem("cannot write the copy")

		f.losesAppends.Store(false)
		if f.caughtUp(); f.same("orders", 1) != 6 {
			t.Error("records are missing")
		}
	})
}

func TestACopyThatHasLostItsOldRecordsIsAProblem(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.old.mustWrite("orders", 0, numbered("a", 10)...)
		f.start()
		f.create()
		f.caughtUp()

		f.new.trim("orders", 10)
		f.awaitProblem("lacks offsets 0 to 9")

		f.take(mirrors.Resync, "orders")
		if d := f.caughtUp(); f.same("orders", 1) != 10 || len(d.Problems()) > 0 {
			t.Errorf("%+v", d)
		}
	})
}

func TestAFirstCopyThatMayHaveMissedATombstoneStopsToo(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0",
			"delete.retention.ms=3000")
		for _, value := range append(numbered("a", 20), "a0=null") {
			f.old.mustWrite("orders", 0, value)
		}

		f.start()
		f.create(mirrors.KeyRate + "=100")
		f.await("the first record", func(*mirrors.Description) bool {
			ends, _ := f.new.cl.Admin.ListEndOffsets(f.ctx, "orders")
			return ends["orders"][0].Offset > 0
		})

		f.check(f.store.Pause(f.ctx, name))
		for slices.ContainsFunc(texts(f.old.read("orders", 0, false)),
			func(s string) bool { return strings.HasPrefix(s, "a0=") }) {
			f.old.mustWrite("orders", 0, "tick=1")
		}
		f.check(f.store.Resume(f.ctx, name))
		f.awaitProblem("delete.retention.ms")
	}, "log.cleaner.backoff.ms=1000")
}
