package kafka_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/fetch"
)

// fetchCounter counts a client's Fetch requests.
type fetchCounter struct{ atomic.Int64 }

func (c *fetchCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Fetch.Int16() {
		c.Add(1)
	}
}

// The times are the bubble's.
func TestARestingFetcherSavesRequestsAndDelaysNoRecord(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.write(2, "early")
		details, err := w.admin.ListTopics(w.Context(), topicName)
		w.must(err)
		topic := fetch.Topic{Name: topicName, ID: details[topicName].ID}

		var fetches fetchCounter
		f := fetch.New(w.cluster.Client(t, kgo.WithHooks(&fetches)), fetch.Options{
			PartitionBytes: 1 << 20,
			MemoryBytes:    1 << 20,
			MayRest:        true,
			Observer:       w.cluster.Client(t),
		})
		ctx, stop := context.WithCancel(w.Context())
		defer stop()
		go f.Run(ctx)

		ready := make(chan struct{}, 1)
		expectAtOnce := func(c *fetch.Cursor, value string) {
			t.Helper()
			began := time.Now()
			batch := c.Take(1)
			for ; len(batch.Records) == 0; batch = c.Take(1) {
				w.must(batch.Err)
				<-ready
			}
			if took := time.Since(began); string(batch.Records[0].Value) != value || took > 200*time.Millisecond {
				t.Errorf("got %q after %s, and want %q", batch.Records[0].Value, took, value)
			}
		}

		first := f.Open(topic, 0, 0, ready)
		<-time.After(time.Minute)
		if n := fetches.Load(); n > 60 {
			t.Errorf("an idle minute has cost %d requests", n)
		}
		w.write(0, "late")
		expectAtOnce(first, "late")

		// Partition 2 has the same leader, whose long request has just begun.
		<-time.After(10 * time.Second)
		for before := fetches.Load(); fetches.Load() == before; {
			<-time.After(10 * time.Millisecond)
		}
		expectAtOnce(f.Open(topic, 2, 0, ready), "early")
	})
}
