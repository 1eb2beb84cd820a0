package scheduler

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/topics"
)

// erase erases a record that was sent. Its arrival is an error from then on.
func (f *fixture) erase(r *kgo.Record) {
	ctx := f.t.Context()
	topic, err := topics.FindOne(ctx, f.cl, later)
	f.check(err)

	at := records.Position{Partition: r.Partition, Offset: r.Offset}
	plan, err := erasures.Find(ctx, f.cl, topic, erasures.Selection{Positions: []records.Position{at}})
	f.check(err)

	request := erasures.NewRequest()
	id, err := plan.Apply(ctx, f.cl, request)
	f.check(err)
	f.check(erasures.AwaitHidden(ctx, f.cl, request, id))

	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.due, string(r.Value))
}

func TestErasedRecordsAreNotDeliveredFromMemory(t *testing.T) {
	inBubble(t, 3, func(t *testing.T, f *fixture) {
		f.createLater()
		f.start(Options{})
		f.send(f.record(0))
		f.await(1)

		// The scheduler has the contents of the first, and only an entry for the second.
		soon, distant := f.record(3*time.Second), f.record(time.Minute)
		f.send(soon, distant, f.record(3*time.Second), f.record(3*time.Second), f.record(61*time.Second))

		time.Sleep(2 * time.Second)
		f.erase(soon)
		f.await(3)

		f.erase(distant)
		if pending := f.pending().Records; pending != 1 {
			t.Errorf("%d records are pending", pending)
		}
		if late := f.await(4); late > time.Second {
			t.Errorf("a record was %s late", late)
		}
		if strings.Contains(f.log.String(), "delay_delivery_failed") {
			t.Error("an erasure counts as a failure")
		}
	})
}
