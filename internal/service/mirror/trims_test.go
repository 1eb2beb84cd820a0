package mirror

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/queue"
)

func TestATrimOfFinishedRecordsStopsNoCopy(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		const takesLetters = "errors.deadletterqueue.group.enable=true"
		f.old.createDelayed("jobs", queue.KeyEnable+"=true")
		f.old.CreateTopic(t, "dlq.jobs", 1, 1, takesLetters, "retention.ms=-1")
		f.old.CreateTopic(t, "dlq.expiring", 1, 1, takesLetters)

		topics := []string{"dlq.expiring", "dlq.jobs", "jobs", "jobs.later"}
		for _, topic := range topics {
			f.old.mustWrite(topic, 0, numbered("a", 3)...)
		}
		s := f.start()
		f.create()
		f.caughtUp()

		s.kill()
		for _, topic := range topics {
			f.old.mustWrite(topic, 0, numbered("b", 7)...)
			f.old.trim(topic, 6)
		}

		f.start()
		f.awaitProblem("deleted offsets 3 to 5")
		d := f.await("the others are copied", func(d *mirrors.Description) bool { return d.Offsets != nil && *d.Offsets == 7 })
		for _, topic := range topics[1:] {
			if f.same(topic, 1) != 4 {
				t.Errorf("topic %s lacks records", topic)
			}
		}

		if problems := d.Problems(); len(problems) != 1 || problems[0].Name != "dlq.expiring/0" ||
			strings.Count(fmt.Sprint(d.Notes), "3 offsets before they were copied; that is normal") != 3 {
			t.Errorf("%v", d.Notes)
		}
	})
}

func TestASkipEndsMoreTransactionsThanItHasOffsets(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "jobs", 1, 1, queue.KeyEnable+"=true")
		first := f.old.begin("first", "jobs", "a")
		second := f.old.begin("second", "jobs", "b")
		s := f.start()
		f.create()
		f.caughtUp()

		s.kill()
		first(true)
		second(true)
		f.old.mustWrite("jobs", 0, "pending=1")
		f.old.trim("jobs", 3)

		f.start()
		if d := f.caughtUp(); f.same("jobs", 1) != 1 || len(d.Problems()) > 0 {
			t.Errorf("%+v", d)
		}
	})
}

// keepReading runs a member of the group reader until the test ends.
func (c *cluster) keepReading(topic string) {
	c.f.t.Helper()
	c.commit("reader", topic, 0)

	assigned := make(chan struct{})
	signal := sync.OnceFunc(func() { close(assigned) })
	c.Client(c.f.t, kgo.ConsumerGroup("reader"), kgo.ConsumeTopics(topic),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { signal() }))
	<-assigned
}

func TestATrimPastAStandbysCopyHoldsUpNoGroup(t *testing.T) {
	for _, transactions := range []bool{false, true} {
		t.Run(fmt.Sprint("transactions=", transactions), func(t *testing.T) {
			inBubble(t, 1, func(t *testing.T, f *fixture) {
				f.old.CreateTopic(t, "logs", 1, 1)
				f.old.mustWrite("logs", 0, "l=1")
				s := f.billedStandby()
				end := func(bool) {}
				if transactions {
					end = f.old.begin("logger", "logs", "open")
					f.awaitCut()
				}
				f.new.keepReading("orders") // only a reader of the trimmed topic counts

				s.kill()
				end(true)
				f.old.mustWrite("logs", 0, numbered("b", 7)...)
				f.old.trim("logs", 6)
				f.old.commit("billing", "orders", 7)

				f.start()
				f.awaitCut()
				f.awaitGroup("billing", mirrors.GroupReady)
				if d := f.caughtUp(); len(d.Problems()) > 0 || !strings.Contains(fmt.Sprint(d.Notes), "before they were copied") {
					t.Errorf("the notes are %v", d.Notes)
				}

				// The group may have written its results to logs, so its offset must not arrive without them.
				f.take(mirrors.Failover)
				if at := f.new.offset("billing", "orders"); at != 7 || f.same("logs", 1) == 0 {
					t.Errorf("the group is at offset %d, and the copy has %v", at, f.new.read("logs", 0, true))
				}
			})
		})
	}
}

func TestAStandbyCountsEachOffsetThatItSkipsOnce(t *testing.T) {
	for _, c := range []struct{ copied, start int64 }{{1, 6}, {1, 8}, {0, 6}, {0, 8}} { // the original ends at 8
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			inBubble(t, 1, func(t *testing.T, f *fixture) {
				f.old.CreateTopic(t, "logs", 1, 1)
				f.old.mustWrite("logs", 0, numbered("a", int(c.copied))...)
				s := f.billedStandby()
				f.caughtUp()
				f.awaitCut()
				s.kill()

				f.old.mustWrite("logs", 0, numbered("b", int(8-c.copied))...)
				f.old.trim("logs", c.start)

				skipped := c.start - c.copied
				note := fmt.Sprintf("deleted %d offsets before they were copied", skipped)
				for _, counted := range []int64{skipped, 0} {
					s := f.start()
					f.awaitCut()
					if d := f.caughtUp(); len(d.Notes) != 1 || !strings.Contains(d.Notes[0].What, note) {
						t.Errorf("the notes are %v, want %q", d.Notes, note)
					}
					if got := f.skippedBy(s); got != counted {
						t.Errorf("the metric is %d, want %d", got, counted)
					}
					s.kill()
				}
			})
		})
	}
}

// skippedBy returns how many skipped offsets the metrics of an instance count.
func (f *fixture) skippedBy(s *instance) int64 {
	families, err := s.metrics.Gather()
	f.check(err)

	for _, family := range families {
		if family.GetName() == "klamm_mirror_skipped_offsets_total" {
			return int64(family.Metric[0].GetCounter().GetValue())
		}
	}
	return 0
}

func TestATrimPastAPlainMirrorsCopyStopsNoOtherTopic(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		for _, topic := range []string{"orders", "logs"} {
			f.old.CreateTopic(t, topic, 1, 1)
			f.old.mustWrite(topic, 0, numbered("a", 3)...)
		}
		f.old.commit("billing", "orders", 2)

		s := f.start()
		f.create()
		f.caughtUp()
		f.awaitGroup("billing", mirrors.GroupReady)
		s.kill()

		f.old.mustWrite("logs", 0, numbered("b", 5)...)
		f.old.trim("logs", 6)
		f.start()
		d := f.awaitProblem("deleted offsets 3 to 5 before they were copied")
		if try := d.Problems()[0].Try; !strings.Contains(try, "klamm mirror resync "+name+" logs") {
			t.Errorf("the remedy is %q", try)
		}

		f.old.mustWrite("orders", 0, numbered("b", 5)...)
		f.old.commit("billing", "orders", 7)
		f.await("the other topic is copied", func(*mirrors.Description) bool { return len(f.new.read("orders", 0, true)) == 8 })

		// The group may have written its results to logs, so it would skip work after a failover.
		f.await("the group names the remedy", func(d *mirrors.Description) bool {
			return strings.Contains(fmt.Sprint(d.Groups), "klamm mirror resync "+name+" logs")
		})
		if at := f.new.offset("billing", "orders"); at != 2 {
			t.Errorf("the group is at offset %d", at)
		}

		f.take(mirrors.Resync, "logs")
		f.await("the offsets follow", func(*mirrors.Description) bool { return f.new.offset("billing", "orders") == 7 })
	})
}

func TestATrimStopsAStandbysCopyThatAGroupIsReading(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billedStandby().kill()
		f.new.keepReading("orders")
		f.old.mustWrite("orders", 0, numbered("b", 3)...)
		f.old.trim("orders", 11)

		f.start()
		f.awaitProblem("deleted offsets 9 to 10 before they were copied, and group reader reads the copy")
	})
}
