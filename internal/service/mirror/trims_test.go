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
