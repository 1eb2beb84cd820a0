package replica_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// offsetOf sends the first batch of an idempotent producer to topic t, and returns the offset that it gets.
func (b *broker) offsetOf(producer int64) int64 {
	b.c.t.Helper()
	answers := make(chan *wire.ProduceResponse, 1)
	b.ask(&record.Producer{ID: producer}, 1, "payment", time.Minute, func(a *wire.ProduceResponse) { answers <- a })

	result := (<-answers).Responses[0].PartitionResponses[0]
	if result.ErrorCode != 0 {
		b.c.t.Fatalf("broker %d refuses the batch with error %d", b.id, result.ErrorCode)
	}
	return result.BaseOffset
}

func (b *broker) trim(offset int64) {
	b.c.t.Helper()
	_, err := b.partition("t").DeleteRecords(b.c.t.Context(), offset)
	must(b.c.t, err)
	synctest.Wait()
}

func TestEveryCopyRecognizesARetryOfATrimmedBatch(t *testing.T) {
	// Each event returns the broker that leads afterwards.
	events := map[string]func(c *cluster) int32{
		"a move to another directory": func(c *cluster) int32 {
			from := c.brokers[1].partition("t").Directory()
			c.moveSlowly()
			time.Sleep(5 * time.Minute)
			if c.brokers[1].partition("t").Directory() == from {
				c.t.Fatal("the move has not ended")
			}
			return 1
		},
		"a new replica": func(c *cluster) int32 {
			c.reassign(all...)
			c.awaitISR(3)
			return 3
		},
		"a new replica that loses power": func(c *cluster) int32 {
			c.reassign(all...)
			c.awaitISR(3)
			c.brokers[3].crash(1, true)
			c.brokers[3].start()
			c.awaitISR(3)
			return 3
		},
		"a restart": func(c *cluster) int32 {
			c.brokers[1].crash(1, false)
			c.brokers[1].start()
			c.awaitISR(2)
			return 1
		},
	}

	for name, event := range events {
		for rest, later := range map[string][]string{"emptied": nil, "not emptied": {"later"}} {
			t.Run(name+"/"+rest, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := newClusterWith(t, 3, 2)
					c.topic("t", 1, 1, []int32{1, 2})
					first := c.brokers[1].offsetOf(7)
					c.brokers[1].produce("t", later...)
					c.brokers[1].trim(first + 1)

					leader := event(c)
					c.elect(1, leader, leader)
					if again := c.brokers[leader].offsetOf(7); again != first {
						t.Errorf("the batch has offset %d, and its retry %d", first, again)
					}
				})
			})
		}
	}
}
