package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/settings"
)

func (f *fixture) awaitReason(topic, part string) {
	f.t.Helper()
	f.await("a reason: "+part, func(d *mirrors.Description) bool {
		return slices.ContainsFunc(d.Topics, func(t mirrors.TopicDescription) bool {
			return t.Name == topic && strings.Contains(t.Reason, part)
		})
	})
}

func TestAPromotionWaitsUntilNothingIsMissing(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		for _, topic := range []string{"orders", "stock", "payments"} {
			f.old.CreateTopic(t, topic, 1, 1)
			f.old.mustWrite(topic, 0, numbered("a", 5)...)
		}
		end := f.old.begin("t", "orders", "open")
		f.start()
		f.create()
		f.caughtUp()

		topics, err := f.store.Begin(f.ctx, name, mirrors.Promote, []string{"orders", "stock"})
		f.check(err)
		f.awaitReason("orders", "open transaction from offset 5")
		f.awaitReason("stock", "together with topic orders")

		// A producer that has moved early waits, and has the id that the old cluster's first one has.
		var early sync.WaitGroup
		early.Go(func() {
			if err := f.new.write("orders", 0, "new=1"); err != nil {
				t.Error(err)
			}
		})

		end(true)
		for i := range 20 {
			f.old.mustWrite("orders", 0, fmt.Sprint("late=", i))
			time.Sleep(time.Second)
		}
		f.old.commit("billing", "orders", 27)

		_, err = f.store.Await(f.ctx, name, mirrors.Promote, topics, nil)
		f.check(err)
		early.Wait()

		want, got := f.old.read("orders", 0, true), f.new.read("orders", 0, true)
		if len(got) != 27 || !slices.Equal(got[:26], want) || !strings.HasPrefix(got[26].text, "new=1") ||
			f.new.offset("billing", "orders") != 27 {
			t.Errorf("got %v, want %v and one more", got, want)
		}

		// The other topic is still copied, and a write to the old one does not go unnoticed.
		f.old.mustWrite("payments", 0, "b=1")
		f.old.mustWrite("orders", 0, "forgotten=1")
		f.awaitProblem("1 offset from after the promotion")
		if f.caughtUp(); f.same("payments", 1) != 6 {
			t.Error("payments lacks a record")
		}

		if _, err := f.store.Delete(f.ctx, name, false); err == nil || !strings.Contains(err.Error(), "payments") {
			t.Errorf("deleting gave %v", err)
		}
		f.take(mirrors.Promote)
		_, err = f.store.Delete(f.ctx, name, false)
		f.check(err)
		if all, err := f.store.List(f.ctx); err != nil || len(all) > 0 {
			t.Errorf("%v, %v", all, err)
		}
	})
}

func TestAPromotionWaitsForACopyThatLacksOldRecords(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.old.mustWrite("orders", 0, numbered("a", 10)...)
		f.start()
		f.create()
		f.caughtUp()
		f.new.trim("orders", 4)

		topics, err := f.store.Begin(f.ctx, name, mirrors.Promote, nil)
		f.check(err)
		f.awaitReason("orders", "lacks offsets 0 to 3")

		f.old.trim("orders", 4)
		_, err = f.store.Await(f.ctx, name, mirrors.Promote, topics, nil)
		f.check(err)
	})
}

func TestAProblemWithSettingsEndsWithTheResyncThatSolvesIt(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.start()
		f.create()
		f.caughtUp()

		_, err := f.new.cl.Admin.UpdatePartitions(f.ctx, 2, "orders")
		f.check(err)
		f.awaitProblem("2 partitions in the destination")

		f.take(mirrors.Resync, "orders")
		f.caughtUp()
		if problems := f.caughtUp().Problems(); len(problems) > 0 {
			t.Error(problems)
		}
	})
}

func TestACancelledPromotionLeavesAMirrorTopic(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.old.begin("t", "orders", "open")
		f.start()
		f.create()
		f.caughtUp()

		_, err := f.store.Begin(f.ctx, name, mirrors.Promote, nil)
		f.check(err)
		f.awaitReason("orders", "open transaction")
		f.take(mirrors.CancelPromotion)

		if err := f.new.write("orders", 0, "x=1"); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("a producer got %v", err)
		}
	})
}

func TestAFailoverNeedsNoSourceAndAbortsWhatIsOpen(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "input", 1, 1)
		f.old.CreateTopic(t, "orders", 1, 1)
		f.old.mustWrite("input", 0, numbered("a", 9)...)
		f.old.commit("app", "input", 2)
		s := f.start()
		f.create()
		f.awaitGroup("app", mirrors.GroupReady)

		// The results of offsets 2 to 8 are not committed in the copy, so the group must not pass them there.
		f.old.begin("t", "orders", "open")
		f.old.commit("app", "input", 9)
		f.awaitGroup("app", mirrors.GroupWaiting)
		f.caughtUp()

		f.old.Kill(11)
		s.kill()
		f.start()
		topics := f.take(mirrors.Failover)
		if len(topics[1].Aborted) != 1 || topics[1].Aborted[0].FirstOffset != 0 || f.new.offset("app", "input") != 2 {
			t.Errorf("%+v, and the group is at %d", topics, f.new.offset("app", "input"))
		}

		f.new.mustWrite("orders", 0, "new=1")
		if got := f.new.read("orders", 0, true); len(got) != 1 || got[0].offset != 2 {
			t.Errorf("got %v", got)
		}
		time.Sleep(2 * time.Minute)
		if d := f.describe(); d.State != mirrors.StatePromoted || len(d.Problems()) > 0 ||
			d.Groups[0].State != mirrors.GroupReady {
			t.Errorf("%+v", d)
		}

		if notes := f.describe().Notes; len(notes) != 1 || !strings.Contains(notes[0].Try, "can reach the source") {
			t.Errorf("%#v", notes)
		}

		// The old cluster returns with a transaction that it has yet to end.
		f.old.Start()
		f.take(mirrors.Reverse, "input")
		if _, err := f.try(mirrors.Reverse, "orders"); err == nil || !strings.Contains(err.Error(), "open transaction") {
			t.Errorf("the reversal gave %v", err)
		}

		f.take(mirrors.Resync, "orders")
		if d := f.caughtUp(); f.same("orders", 1) != 1 || len(d.Problems()) > 0 {
			t.Errorf("%+v", d)
		}

		f.awaitGroup("app", mirrors.GroupReady)
		if here, there := f.new.offset("app", "input"), f.old.offset("app", "input"); here != 2 || there != 2 {
			t.Errorf("the group is at %d here, and at %d in the old cluster", here, there)
		}
	})
}

func TestAGroupIsLeftAloneOnceItHasMoved(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.old.mustWrite("orders", 0, numbered("a", 20)...)
		for _, group := range []string{"stays", "commits", "joins", "secret"} {
			f.old.commit(group, "orders", 8)
		}
		s := f.start()
		f.create("groups.exclude=secret")
		f.awaitGroup("commits", mirrors.GroupReady)

		fetched, err := f.new.cl.Admin.FetchOffsets(f.ctx, "stays")
		if o, _ := fetched.Lookup("orders", 0); err != nil || o.At != 8 || o.LeaderEpoch != -1 || o.Metadata != "of stays" {
			t.Errorf("%+v, %v", o, err)
		}

		s.kill()
		f.new.commit("commits", "orders", 9)
		join := func(c *cluster) *kgo.Client {
			cl := c.Client(t, kgo.ConsumerGroup("joins"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
			if records := cl.PollFetches(f.ctx).Records(); records[0].Offset != 8 {
				t.Errorf("the group continues at %d", records[0].Offset)
			}
			return cl
		}
		moved, forgotten := join(f.new), join(f.old)
		f.old.commit("stays", "orders", 3) // back, as after a seek
		f.old.commit("commits", "orders", 15)

		f.start()
		f.awaitGroup("joins", mirrors.GroupSplit)
		moved.Close()
		forgotten.Close()
		f.old.commit("joins", "orders", 15)
		f.awaitGroup("joins", mirrors.GroupMoved)
		f.awaitGroup("commits", mirrors.GroupMoved)

		for group, want := range map[string]int64{"stays": 3, "commits": 9, "joins": 8, "secret": -1} {
			if got := f.new.offset(group, "orders"); got != want {
				t.Errorf("group %s is at %d instead of %d", group, got, want)
			}
		}

		_, err = f.new.cl.Admin.DeleteGroup(f.ctx, "commits")
		f.check(err)
		if f.awaitGroup("commits", mirrors.GroupReady); f.new.offset("commits", "orders") != 15 {
			t.Error("a group that was deleted here is not copied again")
		}
	})
}

func TestAShareGroupKeepsItsStart(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "jobs", 1, 1)
		f.old.mustWrite("jobs", 0, numbered("a", 20)...)
		_, err := f.old.cl.Admin.AlterShareGroupOffsets(f.ctx, "workers", at("jobs", 7))
		f.check(err)

		f.start()
		f.create()
		f.awaitGroup("workers", mirrors.GroupReady)

		described, err := f.new.cl.Admin.DescribeShareGroupOffsets(f.ctx, "workers")
		if o, _ := described["workers"].Offsets.Lookup("jobs", 0); err != nil || o.StartOffset != 7 {
			t.Errorf("%+v, %v", described, err)
		}
	})
}

func TestADeadLetterWaitsUntilItsTopicIsPromoted(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "jobs", 1, 1)
		f.old.mustWrite("jobs", 0, "a=1")
		allowed := map[string]*string{"errors.deadletterqueue.group.enable": new("true")}
		_, err := f.old.cl.Admin.CreateTopic(f.ctx, 1, 1, allowed, "dlq.jobs")
		f.check(err)
		f.start()
		f.create()
		f.caughtUp()

		changes := []settings.Change{
			{Key: "share.auto.offset.reset", Value: new("earliest")},
			{Key: "errors.deadletterqueue.topic.name", Value: new("dlq.jobs")},
		}
		f.check(settings.Alter(f.ctx, f.new.cl, kmsg.ConfigResourceTypeGroupConfig, []string{"workers"}, changes, false)[0].Err)

		worker := f.new.Client(t, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
		worker.PollFetches(f.ctx).Records()[0].Ack(kgo.AckReject)
		f.check(worker.FlushAcks(f.ctx))
		time.Sleep(time.Minute)

		f.take(mirrors.Promote)
		time.Sleep(time.Minute)
		if letters := f.new.read("dlq.jobs", 0, false); len(letters) != 1 {
			t.Errorf("the dead letters are %v", letters)
		}
	})
}

// moved returns once the topic orders and the group billing have moved to the new cluster, and the mirror is reversed.
func (f *fixture) moved() *instance {
	f.old.CreateTopic(f.t, "orders", 2, 1)
	f.old.mustWrite("orders", 0, numbered("a", 5)...)
	f.old.begin("t", "orders", "old")(true)
	f.old.commit("billing", "orders", 3)

	s := f.start()
	f.create()
	f.caughtUp()
	f.take(mirrors.Promote)
	f.new.mustWrite("orders", 0, "before=1")
	f.take(mirrors.Reverse)
	return s
}

func TestTheWayBackToKlammKeepsOffsets(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.moved()
		f.new.begin("t", "orders", "aborted")(false)
		f.new.begin("t", "orders", "committed")(true)
		f.new.mustWrite("orders", 1, "b=1")
		f.new.commit("billing", "orders", 10)

		f.awaitGroup("billing", mirrors.GroupReady)
		if err := f.old.write("orders", 1, "x=1"); !errors.Is(err, kerr.PolicyViolation) {
			t.Errorf("a producer of the old cluster got %v", err)
		}

		f.take(mirrors.Promote)
		if f.same("orders", 2) != 9 || f.old.offset("billing", "orders") != 10 {
			t.Errorf("the group is at %d", f.old.offset("billing", "orders"))
		}

		// And forth again.
		f.old.mustWrite("orders", 0, "again=1")
		f.old.commit("billing", "orders", 13)
		f.take(mirrors.Reverse)
		f.awaitGroup("billing", mirrors.GroupReady)
		if d := f.caughtUp(); f.same("orders", 2) != 10 || f.new.offset("billing", "orders") != 13 || len(d.Problems()) > 0 {
			t.Errorf("%+v", d)
		}
	})
}

func TestTheWayBackToKafkaTranslatesGroupsExactly(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.likeKafka()
		s := f.moved()
		for i := range 30 {
			f.new.begin("t", "orders", fmt.Sprint("x", i), fmt.Sprint("y", i))(i%3 > 0)
			f.new.mustWrite("orders", int32(i%2), fmt.Sprint("plain=", i))
			time.Sleep(300 * time.Millisecond)
			if i%10 == 5 {
				s.kill()
				s = f.start()
			}
		}
		f.new.begin("t", "orders", "last")(false)

		records := f.new.read("orders", 0, true)
		ends, err := f.new.cl.Admin.ListEndOffsets(f.ctx, "orders")
		f.check(err)
		for offset := range ends["orders"][0].Offset + 1 {
			f.new.commit(fmt.Sprint("at-", offset), "orders", offset)
		}

		f.take(mirrors.Promote)
		back := f.old.read("orders", 0, true)
		if !slices.Equal(texts(back), texts(records)) ||
			!slices.Equal(f.old.read("orders", 1, true), f.new.read("orders", 1, true)) {
			t.Fatalf("the old cluster has\n%v\ninstead of\n%v", back, records)
		}

		rest := func(entries []entry, from int64) []string {
			return texts(slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return e.offset < from }))
		}
		for offset := range ends["orders"][0].Offset + 1 {
			there := f.old.offset(fmt.Sprint("at-", offset), "orders")
			if there < 0 || there > back[len(back)-1].offset+1 || !slices.Equal(rest(back, there), rest(records, offset)) {
				t.Errorf("offset %d became %d", offset, there)
			}
		}

		if _, err := f.try(mirrors.Reverse); err == nil || !strings.Contains(err.Error(), "in the other cluster") {
			t.Errorf("a reversal with other offsets gave %v", err)
		}
	})
}

func TestAnotherProducerStopsTheWayBackToKafka(t *testing.T) {
	for _, running := range []bool{true, false} {
		t.Run(fmt.Sprint(running), func(t *testing.T) {
			inBubble(t, 1, func(t *testing.T, f *fixture) {
				f.old.likeKafka()
				s := f.moved()
				f.caughtUp()
				if !running {
					s.kill()
				}

				f.old.mustWrite("orders", 0, "foreign=1")
				f.new.mustWrite("orders", 0, "b=1")
				if !running {
					f.start()
				}
				f.awaitProblem("another producer")

				if _, err := f.try(mirrors.Resync); err == nil || !strings.Contains(err.Error(), "deletes none") {
					t.Errorf("the resync gave %v", err)
				}
				_, err := f.old.cl.Admin.DeleteTopic(f.ctx, "orders")
				f.check(err)
				f.take(mirrors.Resync)
				f.caughtUp()

				f.old.cl.PurgeTopicsFromClient("orders")
				if got, want := texts(f.old.read("orders", 0, true)),
					texts(f.new.read("orders", 0, true)); !slices.Equal(got, want) {
					t.Errorf("got %v, want %v", got, want)
				}
			})
		})
	}
}

func TestADryRunChangesNothingAndNamesWhatCannotWork(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		for _, c := range []*cluster{f.old, f.new} {
			c.CreateTopic(t, "taken", 1, 1)
			c.mustWrite("taken", 0, "a=1")
		}
		f.old.CreateTopic(t, "orders", 1, 1)
		f.start()

		plan, err := f.store.CheckNew(f.ctx, f.definition())
		f.check(err)
		topics, _ := f.new.cl.Admin.ListTopics(f.ctx)
		if text := fmt.Sprint(plan.Items); topics.Has("orders") || !strings.Contains(text, "orders") ||
			strings.Contains(text, "taken") {
			t.Errorf("%+v", plan)
		}

		for change, want := range map[string]string{
			"bootstrap.servers=node1:9092":       "same cluster",
			"bootstrap.servers=node99:9092":      "node99",
			"bootstrap.servers=node98:9092":      "can reach the source",
			"sasl.password=${file:/secrets:old}": "config.providers",
		} {
			ctx, cancel := context.WithTimeout(f.ctx, 3*time.Minute)
			plan, err := f.store.Create(ctx, f.definition(change))
			if cancel(); err == nil || plan == nil || !strings.Contains(plan.Refusal.What+plan.Refusal.Try, want) {
				t.Errorf("%s gave %v", change, err)
			}
		}

		f.create()
		f.awaitProblem("taken")
		if got := f.new.read("taken", 0, false); len(got) != 1 {
			t.Errorf("the existing topic has %v", got)
		}
	})
}

func TestAStepThatCannotContinueIsAProblem(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "orders", 1, 1)
		f.start()
		f.create()
		f.caughtUp()
		f.take(mirrors.Promote)

		f.old.Stop(11)
		topics, err := f.store.Begin(f.ctx, name, mirrors.Reverse, nil)
		f.check(err)
		f.awaitProblem("it is still reversing")

		f.old.Start()
		_, err = f.store.Await(f.ctx, name, mirrors.Reverse, topics, nil)
		f.check(err)
		if d := f.caughtUp(); len(d.Problems()) > 0 {
			t.Errorf("%+v", d)
		}
	})
}
