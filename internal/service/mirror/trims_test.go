package mirror

import (
	"fmt"
	"strings"
	"testing"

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
