package mirror

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
)

// reverseOrders leaves the topic orders with two records, and its copy in the old cluster.
func (f *fixture) reverseOrders() *instance {
	f.old.CreateTopic(f.t, "orders", 1, 1)
	f.old.mustWrite("orders", 0, "a=1")

	home := f.start()
	f.create()
	f.caughtUp()
	f.take(mirrors.Promote)
	f.take(mirrors.Reverse)

	f.new.mustWrite("orders", 0, "b=2")
	f.new.commit("billing", "orders", 1)
	f.caughtUp()
	f.awaitGroup("billing", mirrors.GroupReady)
	return home
}

// inOld returns a fixture whose commands go to the old cluster.
func (f *fixture) inOld() *fixture {
	old := &fixture{t: f.t, ctx: f.ctx, old: f.old, new: f.new, store: mirrors.Open(f.old.cl)}
	f.t.Cleanup(old.store.Close)
	return old
}

func (f *fixture) awaitNoMirror() {
	f.t.Helper()
	for range 100 {
		all, err := f.store.List(f.ctx)
		if f.check(err); len(all) == 0 {
			return
		}
		time.Sleep(time.Second)
	}
	f.t.Fatalf("the mirror stays: %+v", *f.describe())
}

func (f *fixture) awaitNote(part string) {
	f.t.Helper()
	f.await("a note: "+part, func(d *mirrors.Description) bool {
		return slices.ContainsFunc(d.Notes, func(n mirrors.Note) bool { return strings.Contains(n.What, part) })
	})
}

func TestTheSourceFailsOverByItselfAndTheHomeAdoptsThat(t *testing.T) {
	inBubble(t, 3, func(t *testing.T, f *fixture) {
		home := f.reverseOrders()
		f.startIn(f.old)
		old := f.inOld()
		if d := old.caughtUp(); len(d.Problems()) > 0 {
			t.Errorf("the counterpart has %v", d.Problems())
		}
		if _, err := old.try(mirrors.Promote); err == nil || !strings.Contains(err.Error(), "can only fail over") {
			t.Errorf("a promotion there: %v", err)
		}

		// The home goes on alone for a moment, with a record and an offset that the source never gets.
		home.kill()
		f.new.mustWrite("orders", 0, "lost=3")
		f.new.commit("billing", "orders", 3)
		old.awaitProblem("has not reported")

		old.take(mirrors.Failover)
		f.old.mustWrite("orders", 0, "c=3", "d=4")
		if _, err := old.store.Delete(f.ctx, name, false); err == nil {
			t.Error("the counterpart was deleted before the home knew of the failover")
		}

		f.start()
		f.awaitProblem("1 offset beyond what was copied before the failover")
		time.Sleep(time.Minute)
		f.old.mustWrite("orders", 0, "e=5")
		if offset := f.old.offset("billing", "orders"); offset != 1 {
			t.Errorf("the group is at %d, and skips records", offset)
		}

		if _, err := f.try(mirrors.Reverse); err == nil {
			t.Error("a topic with other records was reversed")
		}
		f.take(mirrors.Resync)
		f.caughtUp()
		if n := f.same("orders", 1); n != 5 {
			t.Errorf("both have %d records", n)
		}
		old.awaitNoMirror()
	})
}

func TestAHomeThatRunsAdoptsAFailoverAndFollowsWithoutANewCopy(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.reverseOrders()
		f.startIn(f.old)
		old := f.inOld()

		old.take(mirrors.Failover)
		f.old.mustWrite("orders", 0, "c=3")
		f.await("the failover is adopted", func(d *mirrors.Description) bool { return d.State == mirrors.StatePromoted })

		f.take(mirrors.Reverse)
		if d := f.caughtUp(); len(d.Problems()) > 0 || f.same("orders", 1) != 3 {
			t.Errorf("the mirror has %v", d.Problems())
		}
		old.awaitNoMirror()
	})
}

func TestTheWayBackNamesATopicThatTheSourceLacks(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.reverseOrders()
		f.new.CreateTopic(t, "refunds", 1, 1)
		f.awaitNote("not copied back: refunds")

		for _, side := range []*fixture{f, f.inOld()} {
			side.await("the verdict has it", func(d *mirrors.Description) bool {
				return slices.Equal(d.Failover.MissingTopics, []string{"refunds"})
			})
		}
	})
}

func TestTheVerdictLacksAPromotedTopicThatIsNotReversed(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.old.CreateTopic(t, "stranded", 1, 1)
		f.start()
		f.create()
		f.caughtUp()
		f.take(mirrors.Promote)
		f.take(mirrors.Reverse, "orders")

		for _, side := range []*fixture{f, f.inOld()} {
			side.await("the verdict has it", func(d *mirrors.Description) bool {
				return slices.Equal(d.Failover.MissingTopics, []string{"stranded"})
			})
		}
	})
}

func TestAnInstanceWithOldRecordsLeavesTheCounterpartAlone(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		home := f.reverseOrders()
		old := f.inOld()
		old.caughtUp()

		handle, _ := f.handle(home)
		cluster := old.describe().SourceCluster

		// What the instance has read before it asks the home's brokers is from before the reversal.
		isOld := true
		_, err := old.store.PutCounterpart(f.ctx, handle, func(m *mirrors.Stored) mirrors.Counterpart {
			c := mirrors.CounterpartOf(m, cluster)
			if isOld {
				isOld = false
				before := *m
				before.Topics = nil
				return mirrors.CounterpartOf(&before, cluster)
			}
			return c
		})
		f.check(err)

		if topics := old.describe().Topics; len(topics) != 1 {
			t.Errorf("the counterpart has the topics %v", topics)
		}
	})
}
