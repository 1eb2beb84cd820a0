package kafka_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm"
)

// requestCounter finds the most Produce requests that have waited for a response at once.
type requestCounter struct {
	mu             sync.Mutex
	inFlight, most int
}

func (c *requestCounter) add(key int16, requests int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if key == kmsg.Produce.Int16() {
		c.inFlight += requests
		c.most = max(c.most, c.inFlight)
	}
}

func (c *requestCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	c.add(key, 1)
}

func (c *requestCounter) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	c.add(key, -1)
}

func TestOnlyAnIdempotentBulkWriterHasSeveralBatchesOfAPartitionInFlight(t *testing.T) {
	for isIdempotent, want := range map[bool]int{true: 5, false: 1} {
		t.Run(fmt.Sprint("idempotent=", isIdempotent), func(t *testing.T) {
			withBroker(t, []protocol{pipelined}, func(c *cluster) {
				counter := &requestCounter{}
				c.access = append(c.access, kgo.WithHooks(counter))
				if !isIdempotent {
					c.access = append(c.access, kgo.DisableIdempotentWrite())
				}
				c.inject(klamm.Fault{API: "Produce", Delay: 50 * time.Millisecond})

				w := c.open()
				var values []string
				for i := range 100 {
					values = append(values, fmt.Sprintf("%01000d", i))
					w.send("a", values[i])
				}
				c.must(w.Flush(c.Context()))

				c.expect(values...)
				if counter.most != want {
					c.Errorf("%d requests were in flight, want %d", counter.most, want)
				}
			})
		})
	}
}
