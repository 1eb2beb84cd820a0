package mirror

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/service/mirror/layout"
	"github.com/klamm/klamm/internal/service/mirror/offsets"
	"github.com/klamm/klamm/internal/service/mirror/rewind"
	"github.com/klamm/klamm/internal/service/mirror/setup"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// billedStandby returns once a standby's cut has the group billing at offset 2 of the nine records in the topic orders.
func (f *fixture) billedStandby() *instance {
	f.old.CreateTopic(f.t, "orders", 1, 1)
	f.old.mustWrite("orders", 0, numbered("a", 9)...)
	f.old.commit("billing", "orders", 2)

	s := f.start()
	f.create(standby)
	f.awaitGroup("billing", mirrors.GroupReady)
	f.awaitCut()
	return s
}

// failOverWithCut kills an instance and the source, replaces a topic of the stored cut, and fails the named topics over.
func (f *fixture) failOverWithCut(s *instance, topic string, cut *mirrors.CutTopic, names ...string) {
	handle, _ := f.handle(s)
	s.kill()
	f.old.KillAll()

	// The leaders forget the floors of the real cut.
	f.new.KillAll()
	f.new.Start()

	store, handle := mirrors.OpenHandle(f.new.cl, handle)
	defer store.Close()
	f.check(handle.Update(f.ctx, func(m *mirrors.Stored) []statelog.Record {
		return []statelog.Record{m.PutCutTopic(topic, cut)}
	}))

	f.start()
	f.take(mirrors.Failover, names...)
}

func TestLateCommitsDoNotMoveAGroupAfterAFailover(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		s := f.billedStandby()
		handle, topics := f.handle(s)
		s.kill()

		store, handle := mirrors.OpenHandle(f.new.cl, handle)
		defer store.Close()

		f.old.commit("billing", "orders", 7)
		frozen := &offsets.Mover{Handle: handle, Definition: f.definition(standby), Source: f.old.cl, Home: f.new.cl}
		reading, err := frozen.Read(f.ctx, topics)
		f.check(err)

		f.old.KillAll()
		f.start()
		f.take(mirrors.Failover)

		unchanged := func(_ mirrors.PartitionID, offset int64, _ bool) (int64, error) { return offset, nil }
		if err := frozen.Apply(f.ctx, reading, true, unchanged); err == nil || f.new.offset("billing", "orders") != 2 {
			t.Errorf("a late copy has moved the group to offset %d: %v", f.new.offset("billing", "orders"), err)
		}

		// Another instance is still carrying out the failover, while the group goes on.
		f.new.commit("billing", "orders", 8)
		copies, err := layout.Of(f.ctx, f.new.cl, []string{"orders"})
		f.check(err)

		late := rewind.Topics{Layout: copies, Mirror: name, Epochs: map[string]int32{"orders": 1}}
		for _, cut := range []*mirrors.CutGroup{{Offsets: []mirrors.CutOffset{{Topic: "orders", Offset: 2}}}, {}} {
			_, err := late.SetGroups(f.ctx, map[string]*mirrors.CutGroup{"billing": cut})
			if at := f.new.offset("billing", "orders"); !errors.Is(err, kerr.PolicyViolation) || at != 8 {
				t.Errorf("a late step has moved the group to offset %d: %v", at, err)
			}
		}
	})
}

func TestATopicThatIsTooNewForTheCommandFailsOverToo(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		s := f.billedStandby()
		f.old.CreateTopic(t, "refunds", 1, 1)
		f.old.begin("payer", "refunds", "r")(true)
		f.awaitCut()

		f.failOverWithCut(s, "refunds", nil, "orders")
		if left := f.new.read("refunds", 0, true); len(left) > 0 {
			t.Errorf("the topic has %v, which is after the cut", left)
		}
		f.new.mustWrite("refunds", 0, "new=")
	})
}

func TestTheSourceKeepsItsCutUntilItKnowsOfALateTopic(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		s := f.billedStandby()
		f.startIn(f.old)
		f.take(mirrors.Promote)
		f.take(mirrors.Reverse)
		f.inOld().awaitCut()

		// The poll stalls in a write to the counterpart, and the home fails over meanwhile.
		reached, release := f.old.hold(kmsg.Produce, []byte(mirrors.StateTopic))
		_, err := f.store.Begin(f.ctx, name, mirrors.Failover, nil)
		f.check(err)
		<-reached
		f.held.Store(nil)

		isPromoted := func(d *mirrors.Description) bool { return d.State == mirrors.StatePromoted }
		f.await("the failover has ended", isPromoted)

		// Another instance has just copied a topic, whose original the operator deletes.
		f.new.CreateTopic(t, "refunds", 1, 1)
		link := setup.Link{Name: name, From: f.new.cl, To: f.old.cl, Keeps: true}
		f.check(link.CreateTopics(f.ctx, []string{"refunds"})["refunds"])
		_, err = f.new.cl.Admin.DeleteTopic(f.ctx, "refunds")
		f.check(err)

		handle, _ := f.handle(s)
		f.check(handle.Update(f.ctx, func(m *mirrors.Stored) []statelog.Record {
			return []statelog.Record{m.PutTopic("refunds", &mirrors.Topic{Phase: mirrors.Copying, Reversed: true})}
		}))

		// The next cut is due before the stalled write times out.
		time.Sleep(4 * time.Second)
		release()

		f.await("the late topic has failed over", isPromoted)
		f.old.mustWrite("refunds", 0, "new=")
	})
}

func TestAGroupThatRunsInTheStandbyDoesNotSkipWhatReplacesTruncatedRecords(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		s := f.billedStandby()
		f.old.begin("payer", "orders", "b", "c")(true)
		f.awaitCut()
		f.new.commit("billing", "orders", 11)
		f.awaitGroup("billing", mirrors.GroupMoved)

		f.failOverWithCut(s, "orders", &mirrors.CutTopic{Ends: []int64{9}})
		if at := f.new.offset("billing", "orders"); at != 9 {
			t.Errorf("the group is at offset %d, and the topic ends at 9", at)
		}
	})
}

func TestATopicThatLeavesTheMirrorLeavesItsCut(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "doomed", 1, 1)
		f.old.mustWrite("doomed", 0, "d=1")
		s := f.billedStandby()

		// A topic with transactions that has stopped keeps the cut where it is.
		f.new.keepReading("doomed")
		f.check(f.store.Pause(f.ctx, name))
		f.old.begin("payer", "doomed", "d2", "d3")(true)
		f.old.trim("doomed", 3)
		for _, c := range []*cluster{f.old, f.new} {
			_, err := c.cl.Admin.DeleteTopic(f.ctx, "orders")
			f.check(err)
		}
		f.check(f.store.Resume(f.ctx, name))

		f.await("the topic has left", func(d *mirrors.Description) bool {
			return !slices.ContainsFunc(d.Topics, func(t mirrors.TopicDescription) bool { return t.Name == "orders" })
		})
		handle, _ := f.handle(s)
		handle.View(func(m *mirrors.Stored) {
			if cut := m.CutTopics["orders"]; cut != nil {
				t.Errorf("a new topic with its name would return to %+v", cut)
			}
		})
	})
}

func TestTheHomeClaimsTheCutOfTheSourceForAFailover(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		s := f.billedStandby()
		f.take(mirrors.Promote)
		f.take(mirrors.Reverse)
		f.inOld().awaitCut()
		f.take(mirrors.Failover)

		handle, _ := f.handle(s)
		store, handle := mirrors.OpenHandle(f.old.cl, handle)
		defer store.Close()

		f.check(handle.Read(f.ctx, func(m *mirrors.Stored) {
			if cut := m.CutTopics["orders"]; cut == nil || !cut.Claimed {
				t.Errorf("an instance that was frozen could replace %+v", cut)
			}
		}))
	})
}

func TestATransactionThatIsOpenAtTheCutIsSetAsideWhole(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		s := f.billedStandby()
		end := f.old.begin("payer", "orders", "b", "c")
		f.awaitCut()

		// The standby copies the marker, and stores no later cut.
		handle, _ := f.handle(s)
		var cut mirrors.CutTopic
		handle.View(func(m *mirrors.Stored) { cut = *m.CutTopics["orders"] })
		end(true)
		f.awaitCut()
		f.failOverWithCut(s, "orders", &cut)

		f.old.Start()
		f.take(mirrors.Reverse)

		// A cleaner may now remove these records from the topics, because they are aborted there.
		for _, c := range []*cluster{f.new, f.old} {
			listed, err := c.cl.Admin.ListTopics(f.ctx)
			f.check(err)

			var aside []string
			for _, side := range listed.Names() {
				if strings.HasPrefix(side, mirrors.SidePrefix) {
					aside = texts(c.read(side, 0, true))
				}
			}
			if len(aside) != 2 {
				t.Errorf("the side topic has %v", aside)
			}
		}
	})
}

func TestARefusedWayBackSaysWhyTheOldTopicCannotBeTruncated(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billedStandby().kill()
		f.old.mustWrite("orders", 0, "b=1", "b=2")
		f.old.trim("orders", 10)

		f.start()
		f.take(mirrors.Failover)
		if _, err := f.try(mirrors.Reverse); err == nil || !strings.Contains(err.Error(), "cannot go back that far") {
			t.Errorf("got %v", err)
		}
	})
}

// The old primary has committed the transaction, and the standby aborts it.
func TestTheWayBackIsRefusedIfOnlyTheStoreHasATransactionThatIsOpenAtTheCut(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.KillAll()
		f.old.Store = objectstore.NewMemory()
		f.old.Nodes[11].Config = append(f.old.Nodes[11].Config, "remote.log.storage.system.enable=true",
			"remote.log.manager.task.interval.ms=500", "klamm.remote.upload.interval.ms=500")
		f.old.Start()

		f.old.CreateTopic(t, "orders", 1, 1, "remote.storage.enable=true", "local.retention.ms=1", "segment.ms=1")
		s := f.start()
		f.create(standby)
		end := f.old.begin("first", "orders", "a")
		f.awaitCut()
		s.kill()

		// The second transaction keeps the uploads from passing the cut.
		f.old.begin("second", "orders", "b")
		end(true)
		f.old.Until(t, "only the store has the first record", func(ctx context.Context) bool {
			local, err := f.old.cl.Admin.ListLocalLogStartOffsets(ctx, "orders")
			return err == nil && local["orders"][0].Offset == 1
		})

		f.start()
		f.take(mirrors.Failover)
		if _, err := f.try(mirrors.Reverse); err == nil || !strings.Contains(err.Error(), "the store has the records") {
			f.caughtUp()
			t.Fatalf("got %v, and the old primary has committed %v", err, texts(f.old.read("orders", 0, true)))
		}

		f.take(mirrors.Resync, "orders")
		f.caughtUp()
		if got := f.old.read("orders", 0, true); len(got) > 0 {
			t.Errorf("the old primary has committed %v", texts(got))
		}
	})
}

func TestAFirstCopyStoresTheEndsThatItsFloorsRiseTo(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		for range 40 {
			f.old.mustWrite("orders", 0, "a="+strings.Repeat("x", 100_000))
		}

		home := f.start()
		f.create(standby, mirrors.KeyRate+"=20000")

		handle, _ := f.handle(home)
		f.await("the ends are stored", func(*mirrors.Description) (stored bool) {
			f.check(handle.Read(f.ctx, func(m *mirrors.Stored) {
				stored = m.CutTopics["orders"] != nil
				if stored && (m.CutTopics["orders"].Ends[0] != 40 || m.HasCutFor(m.Topics)) {
					t.Errorf("the first copy has the cut %+v with %+v", m.CommonCut, m.CutTopics["orders"])
				}
			}))
			return stored
		})
	})
}
